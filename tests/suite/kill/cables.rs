//! Six nodes and a store on machines of their own, each with a cable, under load: the cable of an owner is pulled,
//! what it says is lost, what it is told is lost. The others serve its channels while it lasts; nobody who is connected
//! to them is shown an error, nothing acknowledged is lost, doubled or moved, and listeners at all nodes, the one
//! behind the cut too, are shown everything in order. `WAGGLE_SOCKETS=5000` is the long form.

use super::book::Book;
use super::load::{Crowd, LANES, SENDERS};
use super::square::Square;
use super::{at_work, judge};
use crate::native::stage::{self, Stage};
use crate::serve::{text, waggle};
use crate::up::{owner, well};
use anyhow::{Context, Result, ensure};
use cluster::host::Entropy;
use std::collections::BTreeSet;
use std::fs;
use std::sync::Arc;
use tests::harness::lan::{self, Lan, address};
use tests::harness::{Node, Program, Scratch, Serve, Starting, http, step};

/// Machines, by number; the store's comes behind those of the nodes.
const NODES: usize = 6;
const STORE: usize = NODES + 1;
/// Acks before each blow, at least.
const ACKS_BETWEEN_MIN: u64 = 300;
/// Whoever sits behind a cut finds out in three seconds instead of thirty.
const PINGS: (&str, &str) = ("WAGGLE_ACTORS__PING_INTERVAL_MS", "1000");

fn name(machine: usize) -> String {
    if machine == STORE { "store".into() } else { format!("node-{machine}") }
}

/// What is done to the cable of a machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Blow {
    /// Nothing comes or goes.
    Cut,
    /// The others do not hear it.
    Mute,
    /// It does not hear the others.
    Deaf,
}

impl Blow {
    const ALL: [Self; 3] = [Self::Cut, Self::Mute, Self::Deaf];

    async fn strike(self, lan: &Lan, machine: usize) -> Result<()> {
        for other in (1..=STORE).filter(|other| *other != machine) {
            match self {
                Self::Cut => return lan.plug(machine, false).await,
                Self::Mute => lan.lose(machine, other).await?,
                Self::Deaf => lan.lose(other, machine).await?,
            }
        }
        Ok(())
    }
    async fn heal(lan: &Lan, machine: usize) -> Result<()> {
        lan.plug(machine, true).await?;
        for machine in 1..=STORE {
            lan.lose_nothing(machine).await?;
        }
        Ok(())
    }
}

/// A cluster as somebody sets it up who has several machines.
struct Cluster {
    /// The first node.
    stage: Stage,
    /// The other nodes, and the store.
    others: Vec<Node>,
    lan: Lan,
}

impl Cluster {
    async fn start() -> Result<Self> {
        let (lan, data) = (Lan::of(STORE).await?, Arc::new(Scratch::new()?));
        let credentials = data.path().join("credentials").display().to_string();
        let admin = async |words: &[&str]| {
            let words = [&["admin", "cluster"], words, &["--credentials", &credentials]].concat();
            let made = waggle(&words, &[]).await?;
            ensure!(made.status.success(), "{}", text(&made.stderr));
            Ok(())
        };
        admin(&["init"]).await?;
        for machine in 1..=STORE {
            let role = if machine == STORE { "store" } else { "gateway,channels" };
            admin(&["cert", &name(machine), "--role", role]).await?;
            let folder = data.path().join(name(machine));
            fs::create_dir_all(&folder)?;
            fs::write(folder.join("waggle.toml"), told(machine, role, &data))?;
        }
        let serve = |machine| {
            let plain = stage::plain(&[PINGS]);
            let (program, data) = (Program::Again(format!("{}/waggle.toml", name(machine))), data.clone());
            // However the test ends, its nodes do too.
            let args = [plain.args, vec!["--stop-with-stdin".into()]].concat();
            Serve { program, data: Some(data), args, elsewhere: lan.words(machine), ..plain }
        };
        let store = Starting::spawn(serve(STORE))?.ready().await?;
        let starting: Vec<_> =
            (2..=NODES).map(|machine| Starting::spawn(serve(machine))).collect::<Result<_>>()?;
        let stage = Stage::open(serve(1)).await?;
        let mut others = Vec::new();
        for node in starting {
            others.push(node.ready().await?);
        }
        others.push(store);
        Ok(Self { stage, others, lan })
    }

    fn node(&self, machine: usize) -> &Node {
        if machine == 1 { &self.stage.node } else { &self.others[machine - 2] }
    }

    /// Who owns a channel, as soon as all nodes say the same: one that was cut off may take itself for the owner, or
    /// not yet reach the store, which knows the channel's name.
    async fn owner(&self, channel: &str) -> Result<usize> {
        loop {
            let mut owners = BTreeSet::new();
            for machine in 1..=NODES {
                owners.insert(owner(self.node(machine), channel).await.ok());
            }
            if let (1, Some(Some(one))) = (owners.len(), owners.first()) {
                return (1..=NODES).find(|machine| name(*machine) == *one).context("a node");
            }
        }
    }

    /// Does it to the owner of a channel, and mends it. Answers whether that met a post on its way.
    async fn strike(&self, blow: Blow, crowd: &Crowd, book: &Book, chance: &Entropy) -> Result<bool> {
        let victim = Box::pin(step("all nodes to name the same owner", self.owner(&crowd.channels[0])));
        let victim = victim.await??;
        let well_ones: Vec<usize> = (1..=NODES).filter(|machine| *machine != victim).collect();
        let urls: Vec<String> = well_ones.iter().map(|machine| socket_url(*machine)).collect();
        crowd.move_to(&urls, &socket_url(victim));
        answered(book, "an answer for everybody at their new places").await?;
        let in_flight = at_work(crowd, book, ACKS_BETWEEN_MIN, chance).await?;

        book.longest_wait();
        blow.strike(&self.lan, victim).await?;
        let left = async {
            for channel in &crowd.channels {
                let has_it = |owner: Result<String>| owner.map_or(true, |owner| owner == name(victim));
                while has_it(owner(self.node(well_ones[0]), channel).await) {}
            }
            anyhow::Ok(())
        };
        let what = format!("others to have all channels of {} ({blow:?})", name(victim));
        Box::pin(step(&what, left)).await??;
        answered(book, &format!("an answer for everybody without {}", name(victim))).await?;
        println!("{blow:?} of {}: {:?} was the longest wait", name(victim), book.longest_wait());
        Blow::heal(&self.lan, victim).await?;
        Box::pin(well(&self.stage.node)).await?;
        Ok(in_flight)
    }
}

/// Waits until everybody has an answer to something that they asked after this: the first one may be to a question of
/// before.
async fn answered(book: &Book, what: &str) -> Result<()> {
    for _ in 0..2 {
        step(what, book.everyone(SENDERS * LANES, book.acks())).await??;
    }
    Ok(())
}

/// URL of a node's own.
fn url(machine: usize) -> String {
    format!("http://{}:8065/", address(machine))
}

fn socket_url(machine: usize) -> String {
    http::socket_url(&url(machine), "connect")
}

/// A node's configuration.
fn told(machine: usize, role: &str, data: &Scratch) -> String {
    let (name, own, data) = (name(machine), address(machine), data.path().display().to_string());
    let members: Vec<String> = (1..=NODES).map(self::name).collect();
    let (roles, seed): (Vec<&str>, _) = (role.split(',').collect(), address(STORE));
    // The store is nobody's home.
    let home = if machine == STORE { "" } else { "own" };
    format!(
        r#"
        [node]
        name = "{name}"
        roles = {roles:?}
        data = "{data}/{name}"
        [cluster]
        credentials = "{data}/credentials"
        listen = "{own}:7065"
        seeds = ["{seed}:7065"]
        members = {members:?}
        store = "store"
        [gateway]
        listen = "{own}:8065"
        [actors]
        public_url = "{}"
        gateway_url = "{home}"
        "#,
        url(1)
    )
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_whose_cables_are_pulled_loses_doubles_and_moves_nothing() -> Result<()> {
    if !lan::is_inside() {
        let own = "kill::cables::a_cluster_whose_cables_are_pulled_loses_doubles_and_moves_nothing";
        return lan::run_inside(own).await;
    }
    let chance = Entropy::from_u64(super::number("WAGGLE_KILL_SEED").unwrap_or(1)).fork("cables");
    let cluster = Box::pin(Cluster::start()).await?;
    Box::pin(well(&cluster.stage.node)).await?;
    let book = Arc::new(Book::open(&cluster.stage).await?);
    let square = Square::gather(&cluster.stage, &book).await?;
    let crowd = Crowd::gather(&cluster.stage, book.clone(), &chance).await?;
    let mut in_flight = 0;
    for blow in Blow::ALL {
        square.move_to(&(1..=NODES).map(socket_url).collect::<Vec<_>>());
        square.whole().await?;
        in_flight += usize::from(Box::pin(cluster.strike(blow, &crowd, &book, &chance)).await?);
    }
    let said = square.judge().await?;
    let readers = judge::hear(&cluster.stage.node, crowd, &book).await?;
    let data = cluster.stage.node.data.clone();
    for node in [vec![cluster.stage.node], cluster.others].into_iter().flatten() {
        ensure!(node.ended().await? == 0, "a node did not drain");
    }
    let verdict = judge::judge(&data.path().join(name(STORE)), &book, &readers).await?;
    println!("{in_flight} of {} blows with posts on their way\n{verdict:?}\n{said:?}", Blow::ALL.len());
    ensure!(in_flight > 0, "no blow met a post on its way");
    Ok(())
}
