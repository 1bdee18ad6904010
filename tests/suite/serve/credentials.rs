//! `waggle admin cluster`: the certificates with which nodes authenticate each other. These commands need no running
//! node.

use crate::prelude::*;

#[tokio::test]
async fn creates_ca_and_node_certificates_without_overwriting() -> Result<()> {
    let scratch = ScratchDir::new()?;
    let folder = scratch.file("made/here");
    let cluster =
        async |verb: &str| run_waggle(&format!("admin cluster {verb} --credentials {folder}")).await;
    cluster("cert node-1").await?.assert_error(1, &["authority.key: No such file"]);

    assert_eq!(cluster("init").await?.stdout, format!("{folder}/authority.pem\n"));
    assert_eq!(cluster("cert node-1").await?.stdout, format!("{folder}/node-1.pem\n"));
    let made = cluster("cert node-2 --role store --json").await?.json()?;
    assert_fields(&made, json!({ "roles": ["store"], "key": format!("{folder}/node-2.key") }));

    cluster("init").await?.assert_error(1, &["File exists"]);
    cluster("cert node-1").await?.assert_error(1, &["File exists"]);
    cluster("cert node-3 --role boss").await?.assert_exit(2, &[]);
    let misnamed = ["admin", "cluster", "cert", "node 3", "--credentials", &folder];
    Exited::of(&misnamed, &[]).await?.assert_exit(1, &[]);
    Ok(())
}
