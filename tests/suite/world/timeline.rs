//! The page that `waggle-sim replay --html` writes.

use super::simulator_path;
use crate::prelude::*;
use std::process::{Child, Command, Stdio};

/// A short chaos run in which a node of a cluster loses power.
const RUN: [&str; 9] = ["replay", "3", "--json", "--nodes", "3", "--fault", "power-cut", "--hours", "0.004"];

#[test]
fn the_readme_shows_the_run_that_is_tested_here() -> Result<()> {
    let command = format!("--bin waggle-sim -- {} --html ", RUN.join(" ").replace(" --json", ""));
    let readme = std::fs::read_to_string(crate::released::repository_path("README.md"))?;
    assert!(readme.contains(&command), "the README lacks `{command}`");
    Ok(())
}

fn replay(page: Option<&Path>) -> Result<Child> {
    let mut command = Command::new(simulator_path());
    command.args(RUN);
    if let Some(page) = page {
        command.arg("--html").arg(page);
    }
    Ok(command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?)
}

/// Returns the page's document after its script has run.
fn render(page: &Path, scratch: &ScratchDir) -> Result<String> {
    let program = std::env::var_os("CHROMIUM").unwrap_or_else(|| "/usr/lib/chromium/chromium".into());
    let output = Command::new("timeout")
        .arg("60")
        .arg(program)
        .args([
            "--headless",
            "--no-sandbox",
            "--disable-gpu",
            "--disable-background-networking",
            "--dump-dom",
        ])
        .args(["--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND"])
        .arg(format!("--user-data-dir={}", scratch.root().join("profile").display()))
        .arg(format!("file://{}", page.display()))
        .output()?;
    ensure!(output.status.success(), "Chromium failed: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}

#[test]
fn page_shows_the_run_in_chromium_without_changing_it() -> Result<()> {
    let scratch = ScratchDir::new()?;
    let file = scratch.root().join("run.html");
    let plain = replay(None)?;
    let drawn = replay(Some(&file))?;
    let plain = plain.wait_with_output()?;
    let drawn = drawn.wait_with_output()?;
    ensure!(drawn.status.success(), "{}", String::from_utf8_lossy(&drawn.stderr));
    let result: Value = serde_json::from_slice(&drawn.stdout)?;
    assert_eq!(result, serde_json::from_slice::<Value>(&plain.stdout)?);

    let page = std::fs::read_to_string(&file)?;
    assert!(!page.contains(" src=") && !page.contains(" href="), "the page loads nothing");
    let (_, data) = page.split_once("id=\"run\">").context("the page's data")?;
    let data: Value = serde_json::from_str(data.split("</script>").next().unwrap_or_default())?;
    let list = |name: &str| data[name].as_array().cloned().unwrap_or_default();
    let faults = list("faults");
    let moves = list("moves");
    let waits = list("waits");
    assert!(faults.iter().any(|fault| fault["name"] == "power-cut"), "{faults:?}");
    assert!(list("states").iter().any(|change| change["state"] == "without power"));
    let claimed: u64 =
        moves.iter().filter(|one| one["from"].is_null()).filter_map(|one| one["slots"].as_u64()).sum();
    assert!(claimed > 0 && claimed.is_multiple_of(4096), "each slot has one first owner: {claimed}");
    assert!(moves.iter().any(|one| !one["from"].is_null() && one["from"] != one["to"]), "{moves:?}");
    assert!(
        waits.len() > 10 && waits.iter().all(|wait| wait["end"].as_f64() >= wait["start"].as_f64()),
        "{waits:?}"
    );

    let document = render(&file, &scratch)?;
    for (class, count) in [("fault", faults.len()), ("move", moves.len()), ("wait", waits.len())] {
        assert_eq!(document.matches(&format!("data-kind=\"{class}\"")).count(), count, "{class}");
    }
    Ok(())
}

#[test]
fn unwritable_file_is_reported_before_the_run() -> Result<()> {
    let scratch = ScratchDir::new()?;
    let output = replay(Some(&scratch.root().join("missing/run.html")))?.wait_with_output()?;
    assert!(!output.status.success() && output.stdout.is_empty());
    assert!(String::from_utf8_lossy(&output.stderr).contains("cannot write the timeline to"));
    Ok(())
}
