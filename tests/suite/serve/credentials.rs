//! `waggle admin cluster`: the certificates with which nodes authenticate each other. These commands need no running
//! node.

use crate::prelude::*;

#[tokio::test]
async fn creates_ca_and_node_certificates_without_overwriting() -> Result<()> {
    let scratch = ScratchDir::new()?;
    let folder = scratch.path().join("made/here");
    let folder = folder.to_str().context("a path in UTF-8")?;
    let cluster = async |verb: &[&str]| {
        let words = [&["admin", "cluster"], verb, &["--credentials", folder]].concat();
        waggle(&words, &[]).await
    };
    let early = cluster(&["cert", "node-1"]).await?;
    assert_eq!(early.status.code(), Some(1));
    assert!(utf8(&early.stderr).contains("authority.key: No such file"), "{}", utf8(&early.stderr));

    let init = cluster(&["init"]).await?;
    assert_eq!(utf8(&init.stdout), format!("{folder}/authority.pem\n"), "{}", utf8(&init.stderr));
    let cert = cluster(&["cert", "node-1"]).await?;
    assert_eq!(utf8(&cert.stdout), format!("{folder}/node-1.pem\n"), "{}", utf8(&cert.stderr));
    let json = cluster(&["cert", "node-2", "--role", "store", "--json"]).await?;
    let made: Value = serde_json::from_slice(&json.stdout)?;
    assert_eq!(made["roles"], json!(["store"]));
    assert_eq!(made["key"], format!("{folder}/node-2.key"));

    for again in [&["init"][..], &["cert", "node-1"]] {
        let refused = cluster(again).await?;
        assert_eq!(refused.status.code(), Some(1));
        assert!(utf8(&refused.stderr).contains("File exists"), "{}", utf8(&refused.stderr));
    }
    let unknown = cluster(&["cert", "node-3", "--role", "boss"]).await?;
    assert_eq!(unknown.status.code(), Some(2), "{}", utf8(&unknown.stderr));
    let unnamed = cluster(&["cert", "node 3"]).await?;
    assert_eq!(unnamed.status.code(), Some(1));
    Ok(())
}
