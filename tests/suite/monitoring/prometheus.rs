//! The shipped files in a real Prometheus and Alertmanager.

use super::{FOLDER, dashboard_queries, shipped};
use crate::disk::limit_files;
use crate::prelude::*;
use crate::released::repository_path;
use std::process::Stdio;
use tokio::process::{Child, Command};

#[tokio::test]
async fn promtool_accepts_the_configuration_and_passes_the_rule_tests() -> Result<()> {
    let commands = [
        ["check", "config", "prometheus.yml"],
        ["test", "rules", "rules.test.yml"],
        ["test", "rules", "rules.daily.test.yml"],
    ];
    for args in commands {
        let output = Command::new("promtool").args(args).current_dir(repository_path(FOLDER)).output().await;
        let output = output.context("starting promtool: tests/run installs it")?;
        ensure!(output.status.success(), "{}{}", utf8(&output.stdout), utf8(&output.stderr));
    }
    Ok(())
}

/// Prometheus and Alertmanager, which run until this is dropped.
struct Monitoring {
    url: String,
    _processes: [Child; 2],
    _scratch: ScratchDir,
}

impl Monitoring {
    /// Starts both with the shipped files. Only their addresses, paths and intervals are changed.
    fn start(targets: &[String], webhook: &str) -> Result<Self> {
        let scratch = ScratchDir::new()?;
        let own = stable_port()?;
        let manager = stable_port()?;
        let own = format!("127.0.0.1:{own}");
        let manager = format!("127.0.0.1:{manager}");
        let prometheus =
            shipped("prometheus.yml")?.replace("127.0.0.1:9093", &manager).replace(": 15s", ": 500ms");
        ensure!(prometheus.contains(&manager), "prometheus.yml does not name the expected Alertmanager");
        scratch.write("prometheus.yml", &prometheus)?;
        let routes = shipped("alertmanager.yml")?.replace("/etc/prometheus/", "");
        scratch.write("alertmanager.yml", &routes.replace("group_wait: 30s", "group_wait: 0s"))?;
        scratch.write("rules.yml", &shipped("rules.yml")?)?;
        scratch.write("waggle-nodes.yml", &json!([{ "targets": targets }]).to_string())?;
        scratch.write("waggle-webhook-url", &format!("{webhook}\n"))?;
        let spawn = |program: &str, listen: &str, args: &[&str]| {
            let mut command = Command::new(program);
            command.args(args).arg(format!("--web.listen-address={listen}")).arg("--log.level=warn");
            let child = command.current_dir(scratch.root()).stdin(Stdio::null()).kill_on_drop(true).spawn();
            child.with_context(|| format!("starting {program}: tests/run installs it"))
        };
        let manager_args =
            ["--config.file=alertmanager.yml", "--storage.path=alerts", "--cluster.listen-address="];
        let processes = [
            spawn("prometheus", &own, &["--config.file=prometheus.yml", "--storage.tsdb.path=series"])?,
            spawn("prometheus-alertmanager", &manager, &manager_args)?,
        ];
        Ok(Self { url: format!("http://{own}/api/v1/query"), _processes: processes, _scratch: scratch })
    }

    /// Returns the values of a query's series. Returns none while Prometheus is starting, and fails on a bad query.
    async fn query(&self, query: &str) -> Result<Vec<f64>> {
        let encoded: String = form_urlencoded::byte_serialize(query.as_bytes()).collect();
        let url = format!("{}?query={encoded}", self.url);
        let reply = http::get(&url).await;
        let Some(reply) = reply.ok().filter(|reply| reply.status != 503) else { return Ok(Vec::new()) };
        let answer = reply.json()?;
        let series = answer["data"]["result"].as_array().with_context(|| format!("{query}: {answer}"))?;
        series.iter().map(|one| text(&one["value"][1]).parse::<f64>().context("a value")).collect()
    }

    /// Waits until a query returns a number, and returns its first.
    async fn wait_for(&self, query: &str) -> Result<f64> {
        let value = async || Ok(self.query(query).await?.into_iter().find(|value| value.is_finite()));
        eventually(&format!("data for {query}"), value).await
    }
}

/// Waits for a message about this alert in `general`, and returns it as JSON text.
async fn notification(node: &Node, token: &str, channel: &Value, alert: &str) -> Result<String> {
    let posted = async || {
        let history = node.ok("conversations.history", token, json!({ "channel": channel })).await?;
        Ok(elements(&history["messages"]).map(Value::to_string).find(|message| message.contains(alert)))
    };
    poll("the alert in the channel", std::iter::repeat_n(Duration::from_millis(100), 600), posted).await
}

/// Connects, reconnects, posts and looks a user up at every gateway, so that each panel has something to show.
async fn use_cluster(node: &Node, token: &str, channel: &str) -> Result<()> {
    for url in node.member_urls() {
        let connect = http::socket_url(&url, "connect");
        let cursors = json!([{ "channel": channel, "seq": "1" }]);
        let (_socket, _) = RawSocket::welcomed(&connect, token, cursors).await?;
        let api = format!("{url}api/");
        let post = json!({ "channel": channel, "text": "hello" });
        // A delivery is not timed while the session still catches up.
        let count = async || metrics::read(&url, "waggle_message_delivery_duration_seconds_count", &[]).await;
        let before = count().await?;
        let is_timed = async || {
            http::ok(&url, "chat.postMessage", token, post.clone()).await?;
            Ok(count().await? != before)
        };
        eventually("a timed delivery", is_timed).await?;
        http::api(&api, "users.lookupByEmail", token, &json!({ "email": "ann@example.com" })).await?;
    }
    Ok(())
}

/// A full disk refuses the alert's own post, so a second installation receives the alerts.
#[tokio::test]
async fn dashboard_has_data_and_a_full_disk_is_reported_in_a_channel() -> Result<()> {
    let receiver = Node::start().await?;
    let admin = receiver.token("admin").await?;
    let hello = receiver.post(&admin, "general", "hello").await?;
    receiver.operate("user create --bot alerts").await?;
    let webhook = receiver.operate("webhook create --channel general --user alerts").await?;

    let serve = serve_options(&[]).cells(3, 1).set(&["actors.gateway_auto_drain_disconnects=1"]);
    let node = Node::open(serve).await?;
    let address = |process: Process| process.url.replace("http://", "").replace('/', "");
    let targets: Vec<String> = node.processes().into_iter().map(address).collect();
    let monitoring = Monitoring::start(&targets, &webhook)?;
    let (ann, channel) = node.person_in("ann", "tea").await?;
    // A rate needs a change between two samples of a series.
    Box::pin(use_cluster(&node, &ann.token, &channel)).await?;
    let used_at = monitoring.wait_for("vector(time())").await?;
    monitoring.wait_for(&format!("count(timestamp(waggle_node_info) > {used_at}) == 4")).await?;
    let channel = node.channel("coffee", &[&ann]).await?;
    Box::pin(use_cluster(&node, &ann.token, &channel)).await?;
    assert_eq!(monitoring.wait_for("waggle:request_success:ratio5m").await?, 1.0);
    assert_eq!(monitoring.query("ALERTS{alertstate='firing'}").await?.len(), 0);

    limit_files(node.pid_of("store")?, Some(1))?;
    let post = json!({ "channel": channel, "text": "refused" });
    assert_eq!(node.api("chat.postMessage", &ann.token, post).await?["ok"], false);
    let message = notification(&receiver, &admin, &hello["channel"], "WaggleDiskFull").await?;
    assert_contains(&message, &["store", "docs/operating/alerts.md#wagglediskfull"]);
    monitoring.wait_for("waggle:request_success:ratio5m < 1").await?;

    let queries = dashboard_queries()?;
    assert!(queries.len() >= 20, "{queries:?}");
    for (panel, query) in queries {
        monitoring.wait_for(&query).await.with_context(|| format!("the panel {panel:?}"))?;
    }
    // Every gateway lost more clients than the limit, but their automatic drain is off by default.
    monitoring.wait_for("count(waggle_disconnects_total{cause='unplanned'} > 1) == 3").await?;
    // They are not ready while the disk is full, and all are ready again once it has room.
    monitoring.wait_for("count(waggle_gateway_ready == 0) == 3").await?;
    limit_files(node.pid_of("store")?, None)?;
    // The free space does not show a limit on file size, so only a write finds that it is gone.
    node.post(&ann.token, &channel, "stored").await?;
    monitoring.wait_for("count(waggle_gateway_ready == 1) == 3").await?;
    Ok(())
}
