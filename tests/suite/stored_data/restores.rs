//! Every shape of installation, restored or copied into every other. CI runs a few pairs, and the nightly run all.

use super::installation::Installation;
use super::{PATIENT, is_copied, options, scratch};
use crate::prelude::*;
use tests::harness::cassandra::{new_url, shared_contact};

/// The number of workspaces besides those of [`Installation`]. Each has its slots in another part of the ring.
const WORKSPACES: usize = 3;
/// A message is scheduled this many seconds ahead, so that it normally becomes due after its source has stopped.
const DUE_SECONDS: u64 = 6;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Nodes {
    Standalone,
    OneCell,
    ThreeCells,
}

/// The shape of an installation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Shape {
    Embedded(Nodes),
    Cassandra(Nodes),
}

/// The place of an installation's data.
struct Site {
    nodes: Nodes,
    data: Arc<ScratchDir>,
    keyspace: Option<String>,
    /// The setting for the file storage.
    files: String,
}

impl Site {
    fn new(shape: Shape) -> Result<Self> {
        let (nodes, keyspace) = match shape {
            Shape::Embedded(nodes) => (nodes, None),
            Shape::Cassandra(nodes) => (nodes, Some(new_url(&shared_contact()))),
        };
        let data = scratch()?;
        Ok(Self { nodes, keyspace, files: format!("files.folder={}", arg(&data.root().join("files"))), data })
    }

    fn store(&self) -> String {
        self.keyspace.clone().unwrap_or_else(|| arg(&self.data.path()))
    }

    async fn start(&self) -> Result<Node> {
        let mut serve = options(&self.data, &[&self.files, PATIENT]);
        serve.args.extend(self.keyspace.iter().flat_map(|url| ["--store".to_owned(), url.clone()]));
        let serve = match self.nodes {
            Nodes::Standalone => serve,
            Nodes::OneCell => serve.up(2),
            Nodes::ThreeCells => serve.cells(3, 1),
        };
        Node::serve(serve).await
    }

    /// Runs `restore` or `store copy` with the flag that this site's directory needs.
    async fn fill(&self, words: &[&str]) -> Result<String> {
        let is_for_up = self.keyspace.is_none() && self.nodes != Nodes::Standalone;
        let flags: Vec<&str> =
            ["--set", &self.files].into_iter().chain(is_for_up.then_some("--up")).collect();
        waggle_ok(&[&["admin"], words, &flags].concat(), &[]).await
    }
}

/// A stopped installation, with what its successors must show.
struct Source {
    site: Site,
    installation: Installation,
    /// A token and a channel of each further workspace.
    members: Vec<Author>,
    answers: BTreeMap<String, String>,
    identity: Value,
}

async fn identity(node: &Node) -> Result<Value> {
    Ok(node.cluster_json(&["status"]).await?["store"].take())
}

/// Posts a message, and schedules another this many seconds after it.
async fn post_and_schedule(node: &Node, member: &Author, word: &str, seconds: u64) -> Result<()> {
    let Author { token, channel } = member;
    let posted = node.ok("chat.postMessage", token, json!({ "channel": channel, "text": word })).await?;
    let at = string(&posted["ts"])?.parse::<f64>()? as u64 + seconds;
    let timer = json!({ "channel": channel, "text": format!("{word} timer"), "post_at": at });
    node.ok("chat.scheduleMessage", token, timer).await.map(drop)
}

impl Source {
    async fn create(shape: Shape) -> Result<Self> {
        let site = Site::new(shape)?;
        let node = site.start().await?;
        let installation = Installation::new(&node).await?;
        installation.populate(&node).await?;
        installation.upload(&node, "before.bin", sample_bytes(1000)).await?;
        let mut members = Vec::new();
        for name in (0..WORKSPACES).map(|number| format!("team{number}")) {
            let user = node.workspace_of(&name, "ada").await?;
            let token = node.admin(&["token", "create", "--workspace", &name, "--user", &user]).await?;
            members.push(Author::in_new_channel(&node, &token, "work").await?);
        }
        if site.nodes == Nodes::ThreeCells {
            // Every target has a cell of this name, and some have no other.
            node.until_healthy().await?;
            node.run("cluster drain cell-1").await?.assert_exit(0, &[]);
        }
        let mut answers = installation.answers(&node).await?;
        let identity = identity(&node).await?;
        // The timers change the counts.
        answers.remove("store stat");
        for member in &members {
            post_and_schedule(&node, member, "before", DUE_SECONDS).await?;
        }
        if site.keyspace.is_none() {
            node.backup().await?;
        }
        node.stop().await?;
        Ok(Self { site, installation, members, answers, identity })
    }

    /// Restores the backup. A keyspace is filled from a directory that has been restored first.
    async fn restore(&self, shape: Shape) -> Result<Site> {
        let target = Site::new(shape)?;
        let backup = arg(&self.site.data.root().join("backup.zip"));
        let directory =
            if target.keyspace.is_some() { target.data.root().join("between") } else { target.data.path() };
        target.fill(&["restore", &backup, "--data", &arg(&directory)]).await?;
        if let Some(url) = &target.keyspace {
            target.fill(&["store", "copy", "--from", &arg(&directory), "--to", url]).await?;
        }
        Ok(target)
    }

    async fn copy(&self, shape: Shape) -> Result<Site> {
        let target = Site { files: self.site.files.clone(), ..Site::new(shape)? };
        let from = self.site.store();
        let to = target.store();
        // The database notices late that the source's nodes have disconnected.
        let words = ["store", "copy", "--from", &from, "--to", &to];
        eventually("a copy", async || is_copied(target.fill(&words).await)).await?;
        Ok(target)
    }

    /// Starts the target, and checks its data, posts, timers, files, search and health.
    async fn check(&self, target: &Site) -> Result<Node> {
        let node = target.start().await?;
        for member in &self.members {
            post_and_schedule(&node, member, "after", 3).await?;
        }
        let mut answers = self.installation.answers(&node).await?;
        answers.remove("store stat");
        assert_eq!(answers, self.answers);
        self.installation.assert_writable(&node, "written afterwards").await?;
        let file = self.installation.upload(&node, "after.bin", sample_bytes(2000)).await?;
        assert!(self.installation.download(&node, &file["url_private"]).await? == sample_bytes(2000));
        for Author { token, .. } in &self.members {
            let mut texts = Vec::new();
            eventually("both timers to fire", async || {
                let query = json!({ "query": "in:#work -joined" });
                let found = node.ok("search.messages", token, query).await?;
                texts = column(&found["messages"]["matches"], "text");
                Ok(texts.len() >= 4)
            })
            .await?;
            texts.sort_by_key(text);
            assert_eq!(texts, ["after", "after timer", "before", "before timer"]);
        }
        eventually("every index to be current", async || {
            let status = node.admin_json("search status").await?;
            Ok(elements(&status["nodes"]).all(|node| node["state"] == "current" && node["messages"] != 0))
        })
        .await?;
        node.until_healthy().await?;
        for Process { name, url, .. } in node.processes() {
            assert_eq!(readiness(&url).await?["ready"], true, "{name}");
        }
        let own = identity(&node).await?;
        assert!(own.is_string() && self.identity.is_string() && own != self.identity, "{own}");
        Ok(node)
    }

    async fn check_and_stop(&self, target: Site, what: &str) -> Result<()> {
        let checked = Box::pin(self.check(&target)).await;
        let node = checked.with_context(|| format!("{what}: {}", target.data.log_tail(4096)))?;
        node.stop().await.map(drop)
    }
}

#[tokio::test]
async fn three_cells_are_restored_to_one_node_and_copied_to_one_cell() -> Result<()> {
    let source = Box::pin(Source::create(Shape::Embedded(Nodes::ThreeCells))).await?;
    source.check_and_stop(source.restore(Shape::Embedded(Nodes::Standalone)).await?, "the restore").await?;
    source.check_and_stop(source.copy(Shape::Embedded(Nodes::OneCell)).await?, "the copy").await
}

mod cassandra {
    use super::*;

    #[tokio::test]
    async fn three_cells_are_copied_to_one_cell_that_no_node_on_the_old_keyspace_joins() -> Result<()> {
        let source = Box::pin(Source::create(Shape::Cassandra(Nodes::ThreeCells))).await?;
        let target = source.copy(Shape::Cassandra(Nodes::OneCell)).await?;
        let mut node = Box::pin(source.check(&target)).await?;
        node.stop_node("node-2").await?;
        let launch = LaunchMode::Again("node-2/waggle.toml".to_owned());
        let old = options(&target.data, &[&format!("cassandra.url={}", source.site.store())]);
        let ours = string(&source.identity)?;
        let theirs = string(&identity(&node).await?)?;
        assert_refused(Node::serve(ServeOptions { launch, ..old }).await, &["cannot join", &ours, &theirs]);
        node.stop().await.map(drop)
    }

    /// The nightly run's 36 copies and 18 restores.
    #[tokio::test]
    async fn whole_matrix() -> Result<()> {
        let nodes = [Nodes::Standalone, Nodes::OneCell, Nodes::ThreeCells];
        let shapes = [nodes.map(Shape::Embedded), nodes.map(Shape::Cassandra)].concat();
        for from in &shapes {
            let source = Box::pin(Source::create(*from)).await.with_context(|| format!("{from:?}"))?;
            for to in &shapes {
                source.check_and_stop(source.copy(*to).await?, &format!("{from:?} copied to {to:?}")).await?;
                if source.site.keyspace.is_none() {
                    let what = format!("{from:?} restored to {to:?}");
                    source.check_and_stop(source.restore(*to).await?, &what).await?;
                }
                println!("{from:?} to {to:?}: passed");
            }
        }
        Ok(())
    }
}
