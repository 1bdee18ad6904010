//! A cell whose links are slow still answers probes. It is reported as gray, drained automatically, and undrained when
//! it has recovered.

use crate::prelude::*;
use tests::harness::fault_proxy::NetworkConditions;

/// The cell behind the proxies. Its nodes' names sort last, so the other nodes dial them.
const GRAY: &str = "cell-3";
/// A round trip is late from 64 ms, and a gossip probe fails from 100 ms.
const DELAY: Duration = Duration::from_millis(40);
const SETTINGS: [(&str, &str); 3] = [
    ("WAGGLE_ACTORS__AUTO_DRAIN", "true"),
    ("WAGGLE_ACTORS__AUTO_DRAIN_AFTER_MS", "2000"),
    ("WAGGLE_ACTORS__AUTO_UNDRAIN_AFTER_MS", "2000"),
];

#[tokio::test]
async fn slow_cell_is_named_and_drained_until_it_recovers() -> Result<()> {
    let mut cells = Node::balanced(serve_options(&SETTINGS).cells(3, 2)).await?;
    let judge = cells.members_of("cell-1").remove(0).url;
    let mut proxied = Vec::new();
    for member in cells.members_of(GRAY) {
        proxied.push(cells.restart_behind_proxy(&member.name).await?);
    }
    cells.until_healthy().await?;
    let (ann, channel) = cells.person_in("ann", "tea").await?;

    let set = |conditions| proxied.iter().for_each(|proxy| proxy.set(conditions));
    set(NetworkConditions { delay: DELAY, ..NetworkConditions::HEALTHY });
    let gray = async || {
        let health = cells.run("cluster health --json").await?.json()?;
        Ok(health["gray_cells"][0].is_object().then_some(health))
    };
    let health = eventually("a gray cell", gray).await?;
    assert_eq!(health["gray_cells"].as_array().map(Vec::len), Some(1), "{health}");
    let sentence =
        format!("{GRAY} is gray: in the last 15 s, round trips from cell-1 and cell-2 were late in");
    assert!(health["troubles"].to_string().contains(&sentence), "{health}");
    metrics::until(&judge, &format!("waggle_cell_gray{{cell=\"{GRAY}\"}}"), 1.0..=1.0).await?;
    let is_drained = |status: &Value| {
        column(&status["cells"], "drain_percent") == [0, 0, 100] && status["cells"][2]["slots"] == 0
    };
    cells.until_report(&["status"], is_drained).await?;
    metrics::until(&judge, &format!("waggle_cell_drained_ratio{{cell=\"{GRAY}\"}}"), 1.0..=1.0).await?;
    cells.post(&ann.token, &channel, "still served").await?;

    set(NetworkConditions::HEALTHY);
    let is_undrained = |status: &Value| column(&status["cells"], "drain_percent") == [0, 0, 0];
    cells.until_report(&["status"], is_undrained).await?;
    let audit = cells.admin_json("audit").await?;
    let is_recorded = |entry: &Value| entry["who"] == "automatic drain" && entry["verb"] == "cluster.drain";
    assert!(audit["entries"].as_array().is_some_and(|entries| entries.iter().any(is_recorded)), "{audit}");
    cells.kill_cell(GRAY).await
}
