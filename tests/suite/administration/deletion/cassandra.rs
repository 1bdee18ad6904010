//! Deletions leave no marker in any key or value of a real Cassandra.

use super::site::{self, DELETE_CHANNEL, DELETE_WORKSPACE, ERASE_PERSON, KEPT, MARKERS, Site, markers_in};
use crate::cassandra::{PATIENT, new_keyspace};
use crate::prelude::*;
use scylla::client::session::Session;
use scylla::value::{CqlValue, Row};

/// Returns the bytes of all texts and blobs in all tables.
async fn dump(session: &Session, keyspace: &str) -> Result<Vec<u8>> {
    let query =
        async |cql: String| anyhow::Ok(Box::pin(session.query_unpaged(cql, ())).await?.into_rows_result()?);
    let tables =
        query(format!("SELECT table_name FROM system_schema.tables WHERE keyspace_name = '{keyspace}'"))
            .await?;
    let mut bytes = Vec::new();
    for table in tables.rows::<(String,)>()? {
        for row in query(format!("SELECT * FROM {keyspace}.\"{}\"", table?.0)).await?.rows::<Row>()? {
            for value in row?.columns.into_iter().flatten() {
                match value {
                    CqlValue::Blob(blob) => bytes.extend(blob),
                    other => bytes.extend(format!("{other:?}").bytes()),
                }
            }
        }
    }
    Ok(bytes)
}

#[tokio::test]
async fn no_table_keeps_a_marker() -> Result<()> {
    let (url, keyspace, session) = new_keyspace().await?;
    let node = Node::serve(site::options(&[]).args(&["--store", &url]).env(&[PATIENT])).await?;
    Box::pin(Site::new(&node)).await?;
    assert_eq!(markers_in(&dump(&session, &keyspace).await?), MARKERS);
    for line in [DELETE_CHANNEL, ERASE_PERSON, DELETE_WORKSPACE] {
        node.admin_line(line).await?;
    }
    site::until_deleted(&node).await?;
    assert_eq!(markers_in(&dump(&session, &keyspace).await?), [KEPT]);
    Ok(())
}
