//! Renamed simulator options: both names select the same run, text shows the current name, and JSON the released one.

use crate::prelude::*;
use std::process::Stdio;
use tests::harness::binary;
use tokio::process::Command;

/// The options of a run that takes a fraction of a second.
const SHORT_RUN: &str = "--scenario supervision --hours 0.01";

/// Runs `waggle-sim` with space-separated arguments, and returns its standard output.
async fn output_of(line: &str) -> Result<String> {
    let mut command = Command::new(binary("waggle-sim")?);
    command.args(line.split(' ')).stdin(Stdio::null()).kill_on_drop(true);
    let output = step(line, command.output()).await??;
    ensure!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}

/// Checks that two command lines print the same output, and returns it.
async fn same_output(released: &str, current: &str) -> Result<String> {
    let output = output_of(released).await?;
    assert_eq!(output, output_of(current).await?, "{released} differs from {current}");
    Ok(output)
}

#[tokio::test]
async fn both_names_of_a_workload_or_fault_generate_the_same_plan() -> Result<()> {
    let plan = same_output(
        "plan 7 --scenario weather --workload commuters --fault lying-store",
        "plan 7 --scenario chaos --workload reconnect-heavy --fault ambiguous-store",
    )
    .await?;
    assert!(plan.contains("\"commuters\"") && plan.contains("\"LyingStore\""), "{plan}");
    Ok(())
}

#[tokio::test]
async fn both_names_of_a_scenario_or_flag_give_the_same_run() -> Result<()> {
    let line =
        same_output("replay 1 --json --scenario yard --hours 0.01", &format!("replay 1 --json {SHORT_RUN}"))
            .await?;
    assert_eq!(serde_json::from_str::<Value>(&line)?["scenario"], "yard");
    let trace = same_output("replay 1 --story", "replay 1 --trace").await?;
    assert!(trace.contains("all faults heal"), "{trace}");

    let directory = ScratchDir::new()?;
    let file = directory.path().join("seeds.txt");
    std::fs::write(&file, "5 an example\n")?;
    let run = |flag: &str| format!("run {SHORT_RUN} {flag} {}", file.display());
    let seeds = same_output(&run("--kept"), &run("--regressions")).await?;
    assert!(seeds.starts_with("seed 5 passed"), "{seeds}");
    Ok(())
}

#[tokio::test]
async fn the_list_and_the_help_show_only_current_names() -> Result<()> {
    for (line, current, released) in [
        ("list", "  chaos ", "weather"),
        ("list", "  large-channel ", "stadium"),
        ("list", "  tcp-delay ", "spared-probes"),
        ("list", "  convergence ", "everybody is level"),
        ("run --help", "[default: chaos]", "weather"),
        ("run --help", "--regressions", "--kept"),
        ("replay --help", "--trace", "--story"),
    ] {
        let text = output_of(line).await?;
        assert!(text.contains(current) && !text.contains(released), "{line}: {current}:\n{text}");
    }
    Ok(())
}
