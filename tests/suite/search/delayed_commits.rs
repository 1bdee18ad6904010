//! When the embedded index commits, and what a kill before that leaves.

use super::Team;
use super::contract::{change, channel, check, found, phrase, workspace};
use super::recovery::restart;
use crate::prelude::*;
use actors_search::index::{Index, Order};
use actors_store::LogId;
use cells_machine::{Machine, Threads};
use cells_search::embedded::EmbeddedIndex;
use cluster::host::Host;

/// A delay that no test outlasts.
const NEVER: Duration = Duration::from_secs(36_000);

struct Delayed {
    host: Host,
    index: EmbeddedIndex,
    folder: PathBuf,
}

impl Delayed {
    /// Runs a test on an index that has committed the message 1, "tea".
    fn run(delay: Duration, test: impl AsyncFnOnce(&Self)) {
        let root = tempfile::tempdir().unwrap();
        let machine = Machine::start(Threads { shards: 1, workers: 1, blocking_max: 2 }).unwrap();
        let index = EmbeddedIndex::new(machine.host(), root.path().join("search")).with_commit_delay(delay);
        let this = Self { host: machine.host(), index, folder: root.path().join("search/2") };
        machine.block_on(Box::pin(async {
            this.write(1, 1, Some("tea")).await;
            assert_eq!((this.index.count().await, this.committed()), (Ok(1), 1));
            test(&this).await;
        }));
    }

    fn log() -> LogId {
        LogId::of_conversation(&workspace(1), &channel(1))
    }

    async fn write(&self, seq: u64, us: u64, text: Option<&str>) {
        self.index.apply(vec![change(us, seq, text)], vec![(Self::log(), seq - 1, seq)]).await.unwrap();
    }

    /// Returns the cursor that is on the disk.
    fn committed(&self) -> u64 {
        let meta: Value = serde_json::from_slice(&fs::read(self.folder.join("meta.json")).unwrap()).unwrap();
        meta["payload"].as_str().unwrap().split_once('=').unwrap().1.trim().parse().unwrap()
    }

    /// Returns the matches, and the cursor on the disk afterwards.
    async fn search(&self, word: &str) -> (Vec<u64>, u64) {
        (found(&self.index, phrase(word), Order::Oldest).await, self.committed())
    }
}

#[test]
fn an_index_that_delays_commits_meets_the_contract() {
    let folder = tempfile::tempdir().unwrap();
    check(|host| Box::new(EmbeddedIndex::new(host, folder.path().join("search")).with_commit_delay(NEVER)));
}

#[test]
fn a_search_finds_new_messages_without_a_commit_and_commits_changed_matches() {
    Delayed::run(NEVER, async |delayed| {
        for seq in 2..=50 {
            delayed.write(seq, seq, Some(&format!("note {seq}"))).await;
        }
        assert_eq!(delayed.index.cursors(vec![Delayed::log()]).await, Ok(vec![50]));
        assert_eq!(delayed.search("tea").await, (vec![1], 1));
        assert_eq!(delayed.search("7").await, (vec![7], 1));
        assert_eq!(delayed.index.count().await, Ok(50));
        delayed.write(51, 7, Some("edited")).await;
        assert_eq!(delayed.search("tea").await, (vec![1], 50));
        assert_eq!(delayed.search("7").await, (vec![], 51));
        delayed.write(52, 1, None).await;
        assert_eq!(delayed.search("tea").await, (vec![], 52));
    });
}

#[test]
fn committed_and_new_matches_are_merged_in_each_order() {
    Delayed::run(NEVER, async |delayed| {
        delayed.write(2, 2, Some("tea with milk and two spoons of sugar")).await;
        delayed.write(3, 3, Some("tea tea tea")).await;
        for committed in [1, 3] {
            for (order, expected) in
                [(Order::Oldest, [1, 2, 3]), (Order::Newest, [3, 2, 1]), (Order::Relevance, [3, 1, 2])]
            {
                assert_eq!(found(&delayed.index, phrase("tea"), order).await, expected);
            }
            assert_eq!((delayed.committed(), delayed.index.count().await), (committed, Ok(3)));
        }
    });
}

#[test]
fn a_count_and_a_delay_each_cause_a_commit() {
    Delayed::run(NEVER, async |delayed| {
        delayed.index.apply(vec![change(2, 1, Some("tea")); 39_998], Vec::new()).await.unwrap();
        for (seq, committed) in [(2, 1), (3, 3), (4, 3)] {
            delayed.write(seq, seq, Some("tea")).await;
            assert_eq!(delayed.committed(), committed);
        }
    });
    Delayed::run(Duration::from_millis(20), async |delayed| {
        for seq in [2, 3] {
            delayed.write(seq, seq, Some("tea")).await;
            eventually("a commit", async || Ok(delayed.committed() == seq)).await.unwrap();
        }
    });
}

#[test]
fn the_removal_of_erased_words_includes_uncommitted_deletions() {
    Delayed::run(NEVER, async |delayed| {
        let files = fs::read_dir(&delayed.folder).unwrap().map(|file| file.unwrap().path());
        let words: Vec<_> =
            files.filter(|path| path.extension().is_some_and(|kind| kind == "term")).collect();
        delayed.write(2, 1, None).await;
        assert!(words.len() == 1 && words[0].exists());
        delayed.host.spawn("expunge", delayed.index.clone().expunge_periodically(Duration::ZERO));
        eventually("the words to go", async || Ok(!words[0].exists())).await.unwrap();
    });
}

#[test]
fn a_failed_commit_keeps_its_writes_unless_the_index_is_lost() {
    Delayed::run(NEVER, async |delayed| {
        let aside = delayed.folder.with_extension("aside");
        delayed.write(2, 2, Some("tea")).await;
        fs::rename(&delayed.folder, &aside).unwrap();
        assert!(delayed.index.count().await.is_err());
        fs::rename(&aside, &delayed.folder).unwrap();
        assert_eq!(delayed.index.count().await, Ok(2));
        assert_eq!(delayed.search("tea").await, (vec![1, 2], 2));

        delayed.write(3, 3, Some("tea")).await;
        fs::rename(&delayed.folder, &aside).unwrap();
        assert!(delayed.index.count().await.is_err());
        assert_eq!(delayed.index.cursors(vec![Delayed::log()]).await, Ok(vec![0]));
        assert_eq!(delayed.index.count().await, Ok(0));
    });
}

#[tokio::test]
async fn a_kill_before_the_commit_loses_neither_a_post_nor_a_deletion() -> Result<()> {
    let mut team = Team::of(Node::acme(&[]).await?).await?;
    let ts = team.post(&team.ann, &team.tea, "note 0").await?;
    team.until_indexed(1, 1).await?;
    let before = team.consumed("search").await?;
    team.call(&team.ann, "chat.delete", json!({ "channel": team.tea, "ts": ts })).await?;
    for text in ["note 1", "note 2"] {
        team.post(&team.ann, &team.tea, text).await?;
    }
    eventually("the index to get the events", async || Ok(team.consumed("search").await? >= before + 3.0))
        .await?;
    team = Box::pin(restart(team, &[], |same| same)).await?;
    assert_eq!(team.found("note").await?, ["note 1", "note 2"]);
    team.until_indexed(1, 2).await
}
