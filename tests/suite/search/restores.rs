//! An index that is newer than its store is rebuilt.

use super::SearchFixture;
use crate::native::fixture::{NodeFixture, serve_options};
use anyhow::Result;
use serde_json::json;
use std::fs;
use tests::harness::{LaunchMode, ServeOptions};

/// How an installation is run.
pub(super) struct Setup<'a> {
    pub(super) launch: LaunchMode,
    pub(super) env: &'a [(&'a str, &'a str)],
    /// The folder of the store, within the data directory.
    pub(super) store: &'a str,
    /// The number of nodes that report on the index.
    pub(super) nodes: usize,
}

impl Setup<'_> {
    fn options(&self, is_indexing: bool) -> ServeOptions {
        let enabled = [("WAGGLE_SEARCH__ENABLED", if is_indexing { "true" } else { "false" })];
        ServeOptions { launch: self.launch.clone(), ..serve_options(&[self.env, &enabled].concat()) }
    }

    /// Stops the installation, runs `between`, and starts it again.
    async fn restart(
        &self,
        fixture: SearchFixture,
        is_indexing: bool,
        between: impl AsyncFnOnce() -> Result<()>,
    ) -> Result<SearchFixture> {
        let SearchFixture { server, ann, bob, tea } = fixture;
        let data = Some(server.node.data.clone());
        server.node.stop().await?;
        Box::pin(between()).await?;
        let server =
            Box::pin(NodeFixture::reopen(ServeOptions { data, ..self.options(is_indexing) })).await?;
        Ok(SearchFixture { server, ann, bob, tea })
    }

    /// Lets the index see a history that the store then loses: first by a restore, and then by a copy of its file.
    pub(super) async fn check(&self) -> Result<()> {
        let mut fixture = SearchFixture::of(NodeFixture::open(self.options(true)).await?).await?;
        let data = fixture.server.node.data.clone();
        let (folder, older) = (data.path().join(self.store), data.root().join("older.redb"));
        let (file, backup) =
            (folder.join("store.redb"), data.root().join("backup.zip").display().to_string());
        let ts = fixture.post(&fixture.ann, &fixture.tea, "note saved").await?;
        let lose = async |fixture: &SearchFixture, messages: usize| {
            fixture.post(&fixture.ann, &fixture.tea, "note lost").await?;
            fixture.call(&fixture.ann, "chat.delete", json!({ "channel": fixture.tea, "ts": ts })).await?;
            fixture.until_indexed(self.nodes, messages).await
        };
        fixture.server.node.admin(&["backup", &backup]).await?;
        Box::pin(lose(&fixture, 1)).await?;

        // The log grows past the index's cursor before any node compares them.
        let restore = async || {
            fs::remove_file(&file)?;
            let words = ["admin", "restore", &backup, "--data", &folder.display().to_string()];
            let output = crate::serve::waggle(&words, &[]).await?;
            anyhow::ensure!(output.status.success(), "{output:?}");
            Ok(())
        };
        fixture = Box::pin(self.restart(fixture, false, restore)).await?;
        let expected = ["note saved", "note 1", "note 2", "note 3"];
        for text in &expected[1..] {
            fixture.post(&fixture.ann, &fixture.tea, text).await?;
        }
        fixture =
            Box::pin(self.restart(fixture, true, async || Ok(fs::copy(&file, &older).map(drop)?))).await?;
        assert_eq!(fixture.found("note").await?, expected);
        fixture.until_indexed(self.nodes, expected.len()).await?;
        assert_eq!(fixture.found("note").await?, expected);

        Box::pin(lose(&fixture, expected.len())).await?;
        fixture =
            Box::pin(self.restart(fixture, true, async || Ok(fs::copy(&older, &file).map(drop)?))).await?;
        assert_eq!(fixture.found("note").await?, expected);
        fixture.until_indexed(self.nodes, expected.len()).await?;
        assert_eq!(fixture.found("note").await?, expected);
        Ok(())
    }
}

#[tokio::test]
async fn the_embedded_index_is_rebuilt_after_a_restore_and_after_a_rollback() -> Result<()> {
    Box::pin(Setup { launch: LaunchMode::Serve, env: &[], store: "", nodes: 1 }.check()).await
}
