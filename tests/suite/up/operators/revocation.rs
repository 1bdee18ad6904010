//! `waggle admin operator revoke`.

use super::remote::{issue, run_at};
use crate::prelude::*;

#[tokio::test]
async fn a_revoked_certificate_fails_on_every_node_and_no_other_one_does() -> Result<()> {
    let cluster = Node::serve(serve_options(&[]).up(2)).await?;
    let folder = cluster.data.path().join("credentials");
    let (ada, bo) = (issue("ada", &folder).await?, issue("bo", &folder).await?);
    let nodes = [cluster.process("node-1")?.address, cluster.process("node-2")?.address];
    let list = async |node: &str, certificate: &str| {
        run_at(node, certificate, "admin", &["workspace", "list"]).await
    };
    assert_eq!(list(&nodes[1], &ada).await?.0, Some(0));

    let (code, id) = run_at(&nodes[0], &bo, "admin", &["operator", "revoke", &ada]).await?;
    assert!(code == Some(0) && id.starts_with("ada:"), "{id}");
    for node in &nodes {
        let (code, printed) = list(node, &ada).await?;
        assert!(code == Some(7) && printed.contains("has been revoked"), "{code:?} {printed}");
        assert_eq!(run_at(node, &ada, "cluster", &["status"]).await?.0, Some(7));
        assert_eq!(list(node, &bo).await?.0, Some(0));
    }
    assert!(cluster.admin(&["operator", "revoked"]).await?.contains(id.trim()));

    for file in ["ada.pem", "ada.key"] {
        std::fs::remove_file(folder.join(file))?;
    }
    assert_eq!(
        list(&nodes[1], &issue("ada", &folder).await?).await?.0,
        Some(0),
        "a new key under the same name"
    );
    let authority = folder.join("authority.pem").display().to_string();
    let (code, printed) = run_waggle(&[&["admin", "operator", "revoke", &authority]]).await?;
    assert!(code == Some(2) && printed.contains("not an operator's"), "{code:?} {printed}");
    Ok(())
}
