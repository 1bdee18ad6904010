//! A remote drain of a frozen cell, and its entry in the audit log.

use super::remote::{issue, run_at};
use super::{audit_log, summary};
use crate::prelude::*;

#[tokio::test]
async fn a_drain_of_the_frozen_cell_that_has_the_audit_logs_slot_works_and_is_recorded() -> Result<()> {
    let cluster = Node::open(serve_options(&[]).cells(2, 1)).await?;
    cluster.until_healthy().await?;
    let certificate = issue("ada", &cluster.data.path().join("credentials")).await?;
    // The log's slot is in one of the two cells, and each is frozen in turn.
    for (cell, frozen, other) in [("cell-1", "node-1", "node-2"), ("cell-2", "node-2", "node-1")] {
        let (pid, address) = (cluster.pid_of(frozen)?, cluster.process(other)?.address);
        let remote = async |words: &[&str]| run_at(&address, &certificate, "cluster", words).await;
        assert_eq!(remote(&["drain", cell, "--dry-run"]).await?.0, Some(0));
        send_signal(pid, libc::SIGSTOP)?;
        let drained = remote(&["drain", cell]).await;
        let entries = audit_log(&cluster.process(other)?.operator).await;
        send_signal(pid, libc::SIGCONT)?;
        let ((code, printed), entries) = (drained?, entries?);
        assert_eq!(code, Some(0), "{printed}");
        let last = &entries[entries.len() - 1];
        let found = json!([last["who"], last["verb"], last["args"]["target"], last["outcome"]]);
        assert_eq!(found, json!(["ada", "cluster.drain", cell, "done"]));
        let (code, printed) = remote(&["undrain", cell]).await?;
        assert_eq!(code, Some(0), "{printed}");
        cluster.until_healthy().await?;
    }
    let round = ["cluster.drain done", "cluster.undrain done"];
    assert_eq!(summary(&audit_log(&cluster.operator).await?)[1..], [round, round].concat());
    Ok(())
}
