//! A remote drain of a frozen cell, and its entry in the audit log.

use super::remote::{issue, run_at};
use super::{audit_log, field_of, summary};
use crate::native::fixture::{NodeFixture, serve_options};
use crate::up::wait_until_healthy;
use anyhow::Result;
use serde_json::json;
use tests::harness::{LaunchMode, ServeOptions, send_signal};

#[tokio::test]
async fn a_drain_of_the_frozen_cell_that_has_the_audit_logs_slot_works_and_is_recorded() -> Result<()> {
    let mut options = ServeOptions { launch: LaunchMode::Up(1), ..serve_options(&[]) };
    options.args.extend(["--cells".to_owned(), "2".to_owned()]);
    let fixture = NodeFixture::open(options).await?;
    let cluster = &fixture.node;
    wait_until_healthy(cluster).await?;
    let certificate = issue("ada", &cluster.data.path().join("credentials")).await?;
    // The log's slot is in one of the two cells, and each is frozen in turn.
    for (cell, frozen, other) in [("cell-1", "node-1", "node-2"), ("cell-2", "node-2", "node-1")] {
        let (pid, address) = (cluster.pid_of(frozen)?, field_of(cluster, other, "address")?);
        let remote = async |words: &[&str]| run_at(&address, &certificate, "cluster", words).await;
        assert_eq!(remote(&["drain", cell, "--dry-run"]).await?.0, Some(0));
        send_signal(pid, libc::SIGSTOP)?;
        let drained = remote(&["drain", cell]).await;
        let entries = audit_log(&field_of(cluster, other, "operator")?).await;
        send_signal(pid, libc::SIGCONT)?;
        let ((code, printed), entries) = (drained?, entries?);
        assert_eq!(code, Some(0), "{printed}");
        let last = &entries[entries.len() - 1];
        let found = json!([last["who"], last["verb"], last["args"]["target"], last["outcome"]]);
        assert_eq!(found, json!(["ada", "cluster.drain", cell, "done"]));
        let (code, printed) = remote(&["undrain", cell]).await?;
        assert_eq!(code, Some(0), "{printed}");
        wait_until_healthy(cluster).await?;
    }
    let round = ["cluster.drain done", "cluster.undrain done"];
    assert_eq!(summary(&audit_log(&cluster.operator).await?)[1..], [round, round].concat());
    Ok(())
}
