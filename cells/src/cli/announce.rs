//! Announces that the nodes started by a command are ready.

use cells_telemetry::Telemetry;
use cells_telemetry::ready::ReadyInfo;
use cells_up::RegionReady;
use serde::Serialize;
use std::io::{IsTerminal, Write};

/// Shown in the banner in place of a sign-in link.
const SIGN_IN_HINT: &str = "with a password, or run `waggle admin user link --workspace W NAME`";

/// The ready line of a cluster that has several regions.
#[derive(Serialize)]
struct WithRegions<'a> {
    #[serde(flatten)]
    ready: &'a ReadyInfo,
    regions: &'a [RegionReady],
}

/// Prints a banner with the sign-in link on a terminal, or the JSON ready line otherwise. A closed stdout only causes a
/// warning. It lists the regions if there are several.
pub(super) fn announce(
    ready: &ReadyInfo,
    regions: &[RegionReady],
    sign_in: Option<&str>,
    telemetry: &Telemetry,
) {
    let regions = if regions.len() > 1 { regions } else { &[] };
    let mut stdout = std::io::stdout();
    let terminal = stdout.is_terminal();
    let url = &ready.base_url;
    tracing::info!(url, "ready");
    telemetry.flush();

    let written = if terminal {
        let line = |at: &RegionReady| {
            let data = if at.data.is_empty() { String::new() } else { format!(", --node {}", at.data) };
            format!("\n  {:<9} {}, {}{data}", at.region, at.base_url, at.nodes.join(" "))
        };
        let regions: String = regions.iter().map(line).collect();
        writeln!(stdout, "{ready}{regions}\n  sign in   {}", sign_in.unwrap_or(SIGN_IN_HINT))
    } else if regions.is_empty() {
        writeln!(stdout, "{}", ready.line())
    } else {
        let line = serde_json::to_string(&WithRegions { ready, regions });
        writeln!(stdout, "{}", line.expect("strings and numbers always serialize to JSON"))
    };
    if let Err(error) = written.and_then(|()| stdout.flush()) {
        tracing::warn!(%error, "cannot write the ready message to stdout");
    }
}
