//! An index that is newer than its store is rebuilt.

use super::Team;
use crate::prelude::*;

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
        team: Team,
        is_indexing: bool,
        between: impl AsyncFnOnce() -> Result<()>,
    ) -> Result<Team> {
        let options = self.options(is_indexing).on(team.node.data.clone());
        team.node.stop().await?;
        Box::pin(between()).await?;
        Ok(Team { node: Node::serve(options).await?, ..team })
    }

    /// Lets the index see a history that the store then loses: first by a restore, and then by a copy of its file.
    pub(super) async fn check(&self) -> Result<()> {
        let mut team = Team::of(Node::open(self.options(true)).await?).await?;
        let data = team.node.data.clone();
        let folder = data.path().join(self.store);
        let older = data.root().join("older.redb");
        let file = folder.join("store.redb");
        let backup = data.file("backup.zip");
        let ts = team.post(&team.ann, &team.tea, "note saved").await?;
        let lose = async |team: &Team, messages: usize| {
            team.post(&team.ann, &team.tea, "note lost").await?;
            team.call(&team.ann, "chat.delete", json!({ "channel": team.tea, "ts": ts })).await?;
            team.until_indexed(self.nodes, messages).await
        };
        team.node.admin(&["backup", &backup]).await?;
        Box::pin(lose(&team, 1)).await?;

        // The log grows past the index's cursor before any node compares them.
        let restore = async || {
            fs::remove_file(&file)?;
            let words = ["admin", "restore", &backup, "--data", &folder.display().to_string()];
            waggle_ok(&words, &[]).await.map(drop)
        };
        team = Box::pin(self.restart(team, false, restore)).await?;
        let expected = ["note saved", "note 1", "note 2", "note 3"];
        for text in &expected[1..] {
            team.post(&team.ann, &team.tea, text).await?;
        }
        team = Box::pin(self.restart(team, true, async || Ok(fs::copy(&file, &older).map(drop)?))).await?;
        assert_eq!(team.found("note").await?, expected);
        team.until_indexed(self.nodes, expected.len()).await?;
        assert_eq!(team.found("note").await?, expected);

        Box::pin(lose(&team, expected.len())).await?;
        team = Box::pin(self.restart(team, true, async || Ok(fs::copy(&older, &file).map(drop)?))).await?;
        assert_eq!(team.found("note").await?, expected);
        team.until_indexed(self.nodes, expected.len()).await?;
        assert_eq!(team.found("note").await?, expected);
        Ok(())
    }
}

#[tokio::test]
async fn the_embedded_index_is_rebuilt_after_a_restore_and_after_a_rollback() -> Result<()> {
    Box::pin(Setup { launch: LaunchMode::Serve, env: &[], store: "", nodes: 1 }.check()).await
}
