//! A remote drain of a frozen cell, and its entry in the audit log.

use super::remote::Operator;
use super::{audit_log, summary};
use crate::prelude::*;

#[tokio::test]
async fn a_drain_of_the_frozen_cell_that_has_the_audit_logs_slot_works_and_is_recorded() -> Result<()> {
    let cluster = Node::open(serve_options(&[]).cells(2, 1)).await?;
    cluster.until_healthy().await?;
    let ada = Operator::new(&cluster, "ada").await?;
    // The log's slot is in one of the two cells, and each is frozen in turn.
    for (cell, frozen, other) in [("cell-1", "node-1", "node-2"), ("cell-2", "node-2", "node-1")] {
        let ada = ada.at(&cluster.process(other)?.address);
        ada.ok(&format!("cluster drain {cell} --dry-run")).await?;
        cluster.signal_node(frozen, libc::SIGSTOP)?;
        ada.ok(&format!("cluster drain {cell}")).await?;
        let last = audit_log(&cluster.process(other)?.operator).await?.pop().context("an entry")?;
        cluster.signal_node(frozen, libc::SIGCONT)?;
        let found = json!([last["who"], last["verb"], last["args"]["target"], last["outcome"]]);
        assert_eq!(found, json!(["ada", "cluster.drain", cell, "done"]));
        ada.ok(&format!("cluster undrain {cell}")).await?;
        cluster.until_healthy().await?;
    }
    let round = ["cluster.drain done", "cluster.undrain done"];
    assert_eq!(summary(&audit_log(&cluster.operator).await?)[1..], [round, round].concat());
    Ok(())
}
