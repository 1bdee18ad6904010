//! Announces that the nodes started by a command are ready.

use crate::boot::ReadyInfo;
use crate::telemetry::Telemetry;
use std::io::{IsTerminal, Write};

/// Shown in the banner in place of a sign-in link.
const SIGN_IN_HINT: &str = "with a password, or run `waggle admin user link --workspace W NAME`";

/// Prints a banner with the sign-in link on a terminal, or the JSON ready line otherwise. A closed stdout only causes a
/// warning.
pub(super) fn announce(ready: &ReadyInfo, sign_in: Option<&str>, telemetry: &Telemetry) {
    let mut stdout = std::io::stdout();
    let terminal = stdout.is_terminal();
    let url = &ready.base_url;
    tracing::info!(url, "ready");
    telemetry.flush();
    let written = if terminal {
        writeln!(stdout, "{ready}\n  sign in   {}", sign_in.unwrap_or(SIGN_IN_HINT))
    } else {
        writeln!(stdout, "{}", ready.line())
    };
    if let Err(error) = written.and_then(|()| stdout.flush()) {
        tracing::warn!(%error, "cannot write the ready message to stdout");
    }
}
