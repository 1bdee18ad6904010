//! `waggle admin operator revoke`.

use super::remote::Operator;
use crate::prelude::*;

#[tokio::test]
async fn a_revoked_certificate_fails_on_every_node_and_no_other_one_does() -> Result<()> {
    let cluster = Node::serve(serve_options(&[]).up(2)).await?;
    let ada = Operator::new(&cluster, "ada").await?;
    let bo = Operator::new(&cluster, "bo").await?;
    let nodes = [cluster.process("node-1")?.address, cluster.process("node-2")?.address];
    let list = "admin workspace list";
    ada.at(&nodes[1]).ok(list).await?;

    let id = bo.ok(&format!("admin operator revoke {}", ada.certificate)).await?;
    assert!(id.starts_with("ada:"), "{id}");
    for node in &nodes {
        ada.at(node).run(list).await?.assert_exit(7, &["has been revoked"]);
        ada.at(node).run("cluster status").await?.assert_exit(7, &[]);
        bo.at(node).ok(list).await?;
    }
    assert!(cluster.admin(&["operator", "revoked"]).await?.contains(&id));

    // A new key under the same name works.
    cluster.remove_certificate("ada")?;
    Operator::new(&cluster, "ada").await?.at(&nodes[1]).ok(list).await?;
    let authority = arg(&cluster.credentials().join("authority.pem"));
    run_waggle(&format!("admin operator revoke {authority}")).await?.assert_exit(2, &["not an operator's"]);
    Ok(())
}
