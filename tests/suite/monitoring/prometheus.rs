//! The shipped files in a real Prometheus and Alertmanager.

use super::{FOLDER, dashboard_queries, shipped};
use crate::disk::limit_files;
use crate::native::fixture::{NodeFixture, serve_options};
use crate::native::raw::RawSocket;
use crate::released::repository_path;
use crate::serve::text;
use crate::up::processes;
use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use std::process::Stdio;
use std::time::Duration;
use tests::harness::{LaunchMode, Node, ScratchDir, ServeOptions, http, port, step};
use tokio::process::{Child, Command};

#[tokio::test]
async fn promtool_accepts_the_configuration_and_passes_the_rule_tests() -> Result<()> {
    for args in [["check", "config", "prometheus.yml"], ["test", "rules", "rules.test.yml"]] {
        let output = Command::new("promtool").args(args).current_dir(repository_path(FOLDER)).output().await;
        let output = output.context("starting promtool: tests/run installs it")?;
        ensure!(output.status.success(), "{}{}", text(&output.stdout), text(&output.stderr));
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
        let (own, manager) = (port::stable_port()?, port::stable_port()?);
        let (own, manager) = (format!("127.0.0.1:{own}"), format!("127.0.0.1:{manager}"));
        let prometheus =
            shipped("prometheus.yml")?.replace("127.0.0.1:9093", &manager).replace(": 15s", ": 500ms");
        ensure!(prometheus.contains(&manager), "prometheus.yml does not name the expected Alertmanager");
        for (name, content) in [
            ("prometheus.yml", prometheus),
            (
                "alertmanager.yml",
                shipped("alertmanager.yml")?
                    .replace("/etc/prometheus/", "")
                    .replace("group_wait: 30s", "group_wait: 0s"),
            ),
            ("rules.yml", shipped("rules.yml")?),
            ("waggle-nodes.yml", json!([{ "targets": targets }]).to_string()),
            ("waggle-webhook-url", format!("{webhook}\n")),
        ] {
            std::fs::write(scratch.root().join(name), content)?;
        }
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
        let reply = Box::pin(http::send("GET", &url, &[], Vec::new())).await;
        let Some(reply) = reply.ok().filter(|reply| reply.status != 503) else { return Ok(Vec::new()) };
        let answer = reply.json()?;
        let series = answer["data"]["result"].as_array().with_context(|| format!("{query}: {answer}"))?;
        series
            .iter()
            .map(|one| {
                one["value"][1].as_str().and_then(|value| value.parse::<f64>().ok()).context("a value")
            })
            .collect()
    }

    /// Waits until a query returns a number, and returns its first.
    async fn wait_for(&self, query: &str) -> Result<f64> {
        let polls = async {
            loop {
                if let Some(value) = self.query(query).await?.into_iter().find(|value| value.is_finite()) {
                    return anyhow::Ok(value);
                }
                pause().await;
            }
        };
        step(&format!("data for {query}"), Box::pin(polls)).await?
    }
}

#[allow(clippy::disallowed_methods)] // Real processes are polled on the real clock.
async fn pause() {
    tokio::time::sleep(Duration::from_millis(100)).await;
}

/// Waits for a message about this alert in `general`, and returns it as JSON text.
async fn notification(node: &Node, token: &str, channel: &Value, alert: &str) -> Result<String> {
    loop {
        let history = node.ok("conversations.history", token, json!({ "channel": channel })).await?;
        let mut messages = history["messages"].as_array().into_iter().flatten().map(Value::to_string);
        if let Some(message) = messages.find(|message| message.contains(alert)) {
            return Ok(message);
        }
        pause().await;
    }
}

/// Returns a gateway's line of metrics that counts its timed deliveries, if it has had one.
async fn delivery_count(url: &str) -> Result<Option<String>> {
    let page = Box::pin(http::send("GET", &format!("{url}metrics"), &[], Vec::new())).await?.text();
    let line = page.lines().find(|line| line.starts_with("waggle_message_delivery_duration_seconds_count"));
    Ok(line.map(str::to_owned))
}

/// Connects, reconnects, posts and looks a user up at every gateway, so that each panel has something to show.
async fn use_cluster(fixture: &NodeFixture, token: &str, channel: &str) -> Result<()> {
    for (_, _, url) in processes(&fixture.node)?.into_iter().filter(|(name, ..)| name != "store") {
        let (connect, cursors) =
            (http::socket_url(&url, "connect"), json!([{ "channel": channel, "seq": "1" }]));
        let (_socket, _) = RawSocket::welcomed(&connect, token, cursors).await?;
        let (api, post) = (format!("{url}api/"), json!({ "channel": channel, "text": "hello" }));
        // A delivery is not timed while the session still catches up.
        let before = delivery_count(&url).await?;
        let posts = async {
            loop {
                ensure!(http::api(&api, "chat.postMessage", token, &post).await?["ok"] == true);
                pause().await;
                if delivery_count(&url).await? != before {
                    return anyhow::Ok(());
                }
            }
        };
        step("a timed delivery", Box::pin(posts)).await??;
        http::api(&api, "users.lookupByEmail", token, &json!({ "email": "ann@example.com" })).await?;
    }
    Ok(())
}

/// A full disk refuses the alert's own post, so a second installation receives the alerts.
#[tokio::test]
async fn dashboard_has_data_and_a_full_disk_is_reported_in_a_channel() -> Result<()> {
    let receiver = Node::start().await?;
    let admin = receiver.admin(&["token", "create", "--workspace", "demo", "--user", "admin"]).await?;
    let hello =
        receiver.ok("chat.postMessage", &admin, json!({ "channel": "general", "text": "hello" })).await?;
    receiver.admin(&["user", "create", "--workspace", "demo", "--bot", "alerts"]).await?;
    let create = ["webhook", "create", "--workspace", "demo", "--channel", "general", "--user", "alerts"];
    let webhook = receiver.admin(&create).await?;

    let mut serve = ServeOptions { launch: LaunchMode::Up(1), ..serve_options(&[]) };
    serve
        .args
        .extend(["--cells", "3", "--set", "actors.gateway_auto_drain_disconnects=1"].map(str::to_owned));
    let fixture = NodeFixture::open(serve).await?;
    let address = |(_, _, url): (String, u32, String)| url.replace("http://", "").replace('/', "");
    let targets: Vec<String> = processes(&fixture.node)?.into_iter().map(address).collect();
    let monitoring = Monitoring::start(&targets, &webhook)?;
    let ann = fixture.person("ann").await?;
    let channel = fixture.channel("tea", &[&ann]).await?;
    // A rate needs a change between two samples of a series.
    Box::pin(use_cluster(&fixture, &ann.token, &channel)).await?;
    let used_at = monitoring.wait_for("vector(time())").await?;
    monitoring.wait_for(&format!("count(timestamp(waggle_node_info) > {used_at}) == 4")).await?;
    let channel = fixture.channel("coffee", &[&ann]).await?;
    Box::pin(use_cluster(&fixture, &ann.token, &channel)).await?;
    assert_eq!(monitoring.wait_for("waggle:request_success:ratio5m").await?, 1.0);
    assert_eq!(monitoring.query("ALERTS{alertstate='firing'}").await?.len(), 0);

    limit_files(fixture.node.pid_of("store")?, Some(1))?;
    let post = json!({ "channel": channel, "text": "refused" });
    assert_eq!(fixture.node.api("chat.postMessage", &ann.token, post).await?["ok"], false);
    let posted = Box::pin(notification(&receiver, &admin, &hello["channel"], "WaggleDiskFull"));
    let message = step("the alert in the channel", posted).await??;
    assert!(
        message.contains("store") && message.contains("docs/operating/alerts.md#wagglediskfull"),
        "{message}"
    );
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
    limit_files(fixture.node.pid_of("store")?, None)?;
    // The free space does not show a limit on file size, so only a write finds that it is gone.
    fixture.node.ok("chat.postMessage", &ann.token, json!({ "channel": channel, "text": "stored" })).await?;
    monitoring.wait_for("count(waggle_gateway_ready == 1) == 3").await?;
    Ok(())
}
