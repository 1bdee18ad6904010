//! Three cells on a real Cassandra, under load. No acknowledged command is lost, duplicated or moved, and the views
//! equal the log.
//!
//! The suite runs one failover on a single database node. The module `three_replicas` belongs to the nightly run.

use super::load::{LANES, Load, SENDERS};
use super::recorder::Recorder;
use super::verify;
use crate::cassandra::PATIENT;
use crate::prelude::*;
use cells_machine::{Machine, Threads};
use cells_store_cassandra::statement::{Get, Partition, ReadMode, Register, Select, Statements, Table};
use cells_store_cassandra::{Config, Database};
use cluster::host::Entropy;
use tests::harness::cassandra::{new_url, shared_contact};

const CELLS: [&str; 3] = ["cell-1", "cell-2", "cell-3"];
/// The number of attempts to stop an owner in the middle of an append.
const FREEZES_MAX: usize = 20;
/// How long the database gets to finish the statements of frozen nodes.
const SETTLE_TIME: Duration = Duration::from_millis(700);

/// A cluster under load.
struct Run {
    cells: Node,
    recorder: Arc<Recorder>,
    load: Load,
    config: Config,
    machine: Machine,
}

impl Run {
    async fn start(config: Config, env: &[(&str, &str)]) -> Result<Self> {
        let config = Config { timeout_ms: 60_000, ..config };
        let machine = Machine::start(Threads { shards: 1, workers: 1, blocking_max: 1 })?;
        Box::pin(cells_store_cassandra::connect(&machine.host(), &config)).await?;
        let database = Box::pin(Database::connect(&machine.host(), &config)).await?;
        let replicas = Box::pin(database.check()).await?.replicas;
        ensure!(replicas == config.url.split(',').count(), "{} has {replicas} replicas", config.url);
        drop(database);
        let serve = serve_options(env).cells(CELLS.len(), 1).args(&["--store", &config.url]);
        let cells = Node::balanced(serve).await?;
        ensure!(cells.pid_of("store").is_err(), "there must be no store process");
        let recorder = Arc::new(Recorder::open(&cells).await?);
        let load = Box::pin(Load::start(&cells, recorder.clone(), &Entropy::from_u64(1))).await?;
        let run = Self { cells, recorder, load, config, machine };
        run.served("the start").await?;
        Ok(run)
    }

    /// Waits until every sender has an ack for a command that it sent after this call.
    async fn served(&self, after: &str) -> Result<()> {
        for _ in 0..2 {
            let everyone = self.recorder.wait_for_all_lanes(SENDERS * LANES, self.recorder.acks());
            step(&format!("an ack for every sender after {after}"), everyone).await??;
        }
        let waited = self.recorder.longest_wait();
        let refused = self.load.refused();
        println!("after {after}: the longest wait was {waited:?}; {refused} retryable refusals so far");
        Ok(())
    }

    /// Kills an owner whose conditional write is committed and whose plain writes were never sent. Returns its cell.
    async fn kill_within_an_append(&mut self) -> Result<String> {
        let database = Box::pin(Database::connect(&self.machine.host(), &self.config)).await?;
        let statements = Box::pin(database.open()).await?;
        let logs = statements.list(Register::Head, None, 1000).await?;
        for _ in 0..FREEZES_MAX {
            let mut owners = Vec::new();
            for channel in &self.load.channels {
                let log = logs.iter().find(|log| log.ends_with(channel)).context("the channel's log")?;
                owners.push((log, self.cells.owner(channel).await?));
            }
            // With all nodes frozen, nothing completes an append while this test looks for one.
            CELLS.iter().try_for_each(|cell| self.cells.signal_cell(cell, libc::SIGSTOP))?;
            sleep(SETTLE_TIME).await;
            let mut victim = None;
            for (log, owner) in owners {
                if victim.is_none() && lacks_last_event(&*statements, log).await? {
                    victim = Some(self.cells.process(&owner)?.cell);
                }
            }
            if let Some(cell) = &victim {
                self.cells.kill_cell(cell).await?;
            }
            let mut others = CELLS.iter().filter(|cell| victim.as_deref() != Some(**cell));
            others.try_for_each(|cell| self.cells.signal_cell(cell, libc::SIGCONT))?;
            match victim {
                Some(cell) => return Ok(cell),
                None => self.served("a pause of all nodes").await?,
            }
        }
        bail!("none of {FREEZES_MAX} pauses fell within an append")
    }

    /// Stops the load and the cluster, and checks the invariants against the database.
    async fn verify(self) -> Result<()> {
        let readers = verify::collect_deliveries(&self.cells, self.load, &self.recorder).await?;
        self.cells.stop_all().await?;
        let store = Box::pin(cells_store_cassandra::connect(&self.machine.host(), &self.config)).await?;
        println!("{:?}", Box::pin(verify::check_store(&store, &self.recorder, &readers)).await?);
        Ok(())
    }
}

/// The fields of a journal's stored batch that name its appends.
#[derive(Clone, PartialEq, prost::Message)]
struct Entries(#[prost(message, repeated, tag = "1")] Vec<Entry>);
#[derive(Clone, PartialEq, prost::Message)]
struct Entry(#[prost(string, tag = "1")] String, #[prost(message, required, tag = "2")] LogHead);
#[derive(Clone, PartialEq, prost::Message)]
struct LogHead(#[prost(message, required, tag = "1")] proto::v1::Head);

impl proto::record::Record for Entries {
    const KIND: u8 = 113;
}

/// Returns whether an open journal has committed an event of this log whose row is missing.
async fn lacks_last_event(statements: &dyn Statements, log: &str) -> Result<bool> {
    for key in statements.list(Register::Cell, None, 1000).await? {
        let get = Get { register: Register::Cell, key: key.clone(), mode: ReadMode::WithRedo };
        let stored = statements.get(get).await?.context("a listed row")?;
        let location = [&stored.version.to_be_bytes(), key.as_bytes(), &[0]].concat();
        let Ok(Entries(entries)) = proto::record::open_at(&location, &stored.redo) else { continue };
        let Some(Entry(_, LogHead(head))) = entries.into_iter().find(|entry| entry.0 == log) else {
            continue;
        };
        let part = actors_store::row_keys::bucket_of(head.tail).into();
        let partition = Partition { table: Table::Log, scope: log.to_owned(), part };
        let [from, before] = [head.tail, head.tail + 1].map(|seq| seq.to_be_bytes().to_vec());
        return Ok(statements
            .select(Select { partition, from, before, descending: false, limit: 1 })
            .await?
            .is_empty());
    }
    Ok(false)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_owner_killed_before_its_view_writes_loses_nothing() -> Result<()> {
    let config = Config { url: new_url(&shared_contact()), ..Config::default() };
    let mut run = Box::pin(Run::start(config, &[PATIENT])).await?;
    Box::pin(run.kill_within_an_append()).await?;
    run.served("the kill of an owner within an append").await?;
    Box::pin(run.verify()).await
}

mod three_replicas {
    use super::*;
    use crate::cassandra::guide::{GuideDatabase, login_of};
    use tests::harness::cassandra::Cassandra;

    /// How long Cassandra caches roles and permissions by default.
    const AUTH_CACHE_TIME: Duration = Duration::from_secs(2);
    /// The node whose tokens include the role `waggle`. By default, no other has that role.
    const ROLE_OWNER: &str = "1";

    async fn restart_replicas(cassandra: &Cassandra) -> Result<()> {
        cassandra.control(&["start"]).await?;
        cassandra.control(&["wait"]).await
    }

    /// Starts the production guide's database, and three cells with the default timeouts.
    async fn start() -> Result<(GuideDatabase, Run)> {
        let database = Box::pin(GuideDatabase::start(false)).await?;
        let run = Box::pin(Run::start(database.config.clone(), &login_of(&database.config))).await?;
        Ok((database, run))
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn the_guides_login_outlasts_the_zone_that_first_held_it() -> Result<()> {
        let database = Box::pin(GuideDatabase::start(true)).await?;
        let serve = serve_options(&login_of(&database.config)).env(&[PATIENT]);
        let node = Node::open(serve.args(&["--store", &database.config.url])).await?;
        let (ann, channel) = node.person_in("ann", "tea").await?;
        database.cassandra.control(&["kill", ROLE_OWNER]).await?;
        sleep(AUTH_CACHE_TIME).await;
        assert_contains(&database.check().await?, &["did not report"]);
        for _ in 0..20 {
            node.post(&ann.token, &channel, "after").await?;
        }
        let page = node.ok("conversations.history", &ann.token, json!({ "channel": channel })).await?;
        assert_eq!(elements(&page["messages"]).filter(|message| message["text"] == "after").count(), 20);
        Ok(())
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_frozen_and_a_killed_replica_lose_nothing() -> Result<()> {
        let (database, run) = start().await?;
        let cassandra = &database.cassandra;
        cassandra.control(&["pause", "2"]).await?;
        run.served("the freeze of a replica").await?;
        cassandra.control(&["resume", "2"]).await?;
        cassandra.control(&["wait"]).await?;
        run.served("the thaw").await?;
        // The first replica is also the first contact point.
        cassandra.control(&["kill", "1"]).await?;
        run.served("the kill of a replica").await?;
        Box::pin(run.verify()).await
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn a_killed_owner_and_a_lost_zone_lose_nothing() -> Result<()> {
        let (database, mut run) = start().await?;
        let cassandra = &database.cassandra;
        let cell = Box::pin(run.kill_within_an_append()).await?;
        run.served("the kill of an owner within an append").await?;
        run.cells.restart_cell(&cell).await?;
        run.cells.until_up().await?;
        run.cells.cluster_json(&["rebalance"]).await?;
        let home = run.cells.home_of(&run.load.channels[0]).await?;
        run.served("its restart").await?;
        let replica = home.trim_start_matches("cell-");
        let kill = ["kill", replica];
        tokio::try_join!(cassandra.control(&kill), run.cells.kill_cell(&home))?;
        run.served("the kill of a cell and its replica").await?;
        Box::pin(run.verify()).await
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn killing_everything_loses_nothing() -> Result<()> {
        let (database, mut run) = start().await?;
        let cassandra = &database.cassandra;
        CELLS.iter().try_for_each(|cell| run.cells.signal_cell(cell, libc::SIGSTOP))?;
        for replica in ["1", "2", "3"] {
            cassandra.control(&["kill", replica]).await?;
        }
        for cell in CELLS {
            run.cells.kill_cell(cell).await?;
        }
        restart_replicas(cassandra).await?;
        let nodes: Vec<String> = run.cells.members().into_iter().map(|node| node.name).collect();
        run.cells.restart_nodes(&nodes).await?;
        run.served("the kill and restart of everything").await?;
        Box::pin(run.verify()).await
    }
}
