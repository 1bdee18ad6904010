//! What `store check` and `cluster health` learn of the servers, as an ordinary user.

use super::{MACHINE, config};
use crate::prelude::in_process::*;
use cells_store_postgres::{Config, Database, Report};
use tests::harness::postgres::{Postgres, url_of};

async fn report(config: &Config) -> Result<Report> {
    Ok(Database::connect(&MACHINE.host(), config).await?.report().await?)
}

fn mentions(sentences: &[String], text: &str) -> bool {
    sentences.iter().any(|sentence| sentence.contains(text))
}

#[tokio::test]
async fn a_subscriber_that_can_replace_the_standby_and_a_second_primary_are_issues() -> Result<()> {
    let primary = Postgres::start(None)?;
    primary.sql("ALTER SYSTEM SET wal_level = logical").await?;
    primary.control(&["restart"]).await?;
    primary.sql("SELECT pg_create_logical_replication_slot('reports', 'pgoutput')").await?;
    let standby = Postgres::start(Some(&primary))?;
    primary.require_standby().await?;
    let mut config = config(&url_of(&[&primary, &standby]));
    let named = report(&config).await?;
    assert!(
        named.issues.is_empty() && mentions(&named.unverified, "not WAL archivers: standby"),
        "{named:?}"
    );
    primary.sql("GRANT pg_read_all_stats TO waggle").await?;
    assert_eq!(report(&config).await?.warnings(), Vec::<String>::new());

    primary.set("synchronous_standby_names", "ANY 1 (*)").await?;
    primary.set("fsync", "off").await?;
    assert!(mentions(&report(&config).await?.issues, "the logical subscriber reports"));
    config.accepted_settings = vec!["synchronous_standby_names".into()];
    let accepted = report(&config).await?;
    assert!(matches!(&accepted.issues[..], [issue] if issue.contains("fsync off")), "{accepted:?}");
    assert!(mentions(&accepted.warnings(), "the logical subscriber reports"));
    config.accept_unsafe_settings = true;
    assert_eq!(report(&config).await?.issues, Vec::<String>::new());

    let twice = config.with_url(&url_of(&[&primary, &primary]));
    assert_eq!(report(&twice).await?.issues, Vec::<String>::new(), "one server has two addresses");
    standby.control(&["promote"]).await?;
    assert!(mentions(&report(&config).await?.issues, "two primaries"));
    Ok(())
}
