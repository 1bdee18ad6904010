//! The behaviour that scripts rely on: the ready line, exit codes, signals, settings, probes and operator commands.

mod caching;
mod clock;
mod credentials;
mod http_limits;
mod lists;
mod memory;
mod operator;

use crate::prelude::*;
use std::os::unix::fs::PermissionsExt;

#[tokio::test]
async fn ready_line_lists_all_endpoints() -> Result<()> {
    let node = Node::start().await?;
    let ready = node.ready.clone();
    let keys: BTreeSet<&str> = ready.as_object().context("an object")?.keys().map(String::as_str).collect();
    let expected = ["v", "ready", "version", "base_url", "api_url", "operator", "nodes"];
    assert_eq!(keys, BTreeSet::from(expected));
    assert_fields(&ready, json!({ "v": 1, "ready": true }));
    let base = ready["base_url"].as_str().context("a URL")?;
    assert!(base.starts_with("http://127.0.0.1:") && base.ends_with('/'), "{base}");
    assert_eq!(ready["api_url"], format!("{base}api/"));
    let me = json!({
        "node": "node-1", "cell": "cell-1", "pid": node.pid, "roles": ["gateway", "channels", "store"],
        "base_url": base, "operator": ready["operator"],
    });
    assert_eq!(ready["nodes"], json!([me]));
    let socket = std::fs::metadata(node.operator.as_str())?;
    assert_eq!(socket.permissions().mode() & 0o777, 0o600, "the operator's socket is for its owner only");
    assert_eq!(node.stop().await?, 0);
    Ok(())
}

#[tokio::test]
async fn logs_are_json_lines_and_hold_the_sign_in_link_of_a_new_directory() -> Result<()> {
    let node = Node::start().await?;
    let data = node.data.clone();
    let base = node.base_url.clone();
    assert_eq!(node.stop().await?, 0);
    let records: Vec<Value> =
        data.log_tail(1 << 20).lines().map(serde_json::from_str).collect::<Result<_, _>>()?;
    let link = records.iter().find_map(|record| record["link"].as_str()).context("a sign-in link")?;
    assert!(link.starts_with(&format!("{base}signin/")) && link.len() > base.len() + 20, "{link}");

    let again = Node::serve(ServeOptions::default().on(data.clone())).await?;
    assert_eq!(again.stop().await?, 0);
    let log = data.log_tail(1 << 20);
    assert_eq!(log.matches("\"link\"").count(), 1, "a directory is seeded once: {log}");
    Ok(())
}

#[tokio::test]
async fn a_directory_that_is_not_to_be_seeded_stays_empty() -> Result<()> {
    let node = Node::serve(ServeOptions::default().args(&["--bootstrap", "none"])).await?;
    assert_eq!(node.admin(&["workspace", "list"]).await?, "none");
    assert_eq!(node.stop().await?, 0);
    let seeded = Node::start().await?;
    let stat = seeded.admin_json("store stat").await?;
    assert_fields(&stat["workspaces"][0], json!({ "name": "demo", "users": 1, "conversations": 2 }));
    Ok(())
}

#[tokio::test]
async fn second_process_on_the_same_directory_is_refused_and_the_first_continues() -> Result<()> {
    let node = Node::start().await?;
    let data = arg(&node.data.path().canonicalize()?);
    let second = run_waggle(&format!("serve --data {data} --listen 127.0.0.1:0")).await?;
    second.assert_error(1, &[&data, &format!("in use by another waggle process (pid {})", node.pid)]);
    assert_eq!(second.stdout, "", "it is never ready");
    assert_eq!(node.get("/readyz").await?.status, 200);
    node.admin(&["workspace", "list"]).await?;
    assert_eq!(node.stop().await?, 0);
    Ok(())
}

#[tokio::test]
async fn a_directory_is_free_again_after_a_kill() -> Result<()> {
    let node = Node::start().await?.restart().await?;
    assert_eq!(node.admin(&["workspace", "list"]).await?.matches("demo").count(), 2, "name and domain");
    assert_eq!(node.stop().await?, 0);
    Ok(())
}

#[tokio::test]
async fn both_signals_exit_with_0_and_a_drain_timeout_with_5() -> Result<()> {
    for signal in [libc::SIGTERM, libc::SIGINT] {
        let node = Node::start().await?;
        let operator = node.operator.clone();
        node.signal(signal)?;
        assert_eq!(node.ended().await?, 0);
        assert!(!std::path::Path::new(&operator).exists(), "the operator socket is removed on exit");
    }
    // A connection with an incomplete request cannot be drained.
    let node = Node::demo(&["node.drain_timeout_ms=50"]).await?;
    let mut asking = http_limits::RawTcp::connect(&node).await?;
    asking.send(b"POST /api/api.test HTTP/1.1\r\nexpect: 100-continue\r\ncontent-length: 5\r\n\r\n").await?;
    asking.read_until(b"100 Continue\r\n\r\n").await?;
    node.signal(libc::SIGTERM)?;
    assert_eq!(node.ended().await?, 5);
    Ok(())
}

#[tokio::test]
async fn invalid_settings_are_named_and_rejected_before_startup() -> Result<()> {
    let scratch = ScratchDir::new()?;
    let file = &scratch.write("waggle.toml", "[gateway]\nlistn = \"127.0.0.1:0\"\n")?;
    let data = &scratch.file("never-made");
    let missing = "/nowhere/waggle.toml";
    type Case<'a> = (&'a [&'a str], &'a [(&'a str, &'a str)], &'a str);
    let cases: [Case; 7] = [
        (&["--config", file], &[], "gateway.listn: not a known setting"),
        (&["--config", missing], &[], "cannot read the configuration file /nowhere/waggle.toml"),
        (&[], &[("WAGGLE_GATEWAY__LISTN", "x")], "WAGGLE_GATEWAY__LISTN is not a known setting"),
        (&["--set", "log.filter=a=b=c"], &[], "log.filter: "),
        (&["--set", "log.filter=inof"], &[], "log.filter: expected a level"),
        (&["--role", "gateway"], &[], "a node without role \"channels\" needs other nodes"),
        (&["--listen", "nowhere"], &[], "cannot listen on nowhere"),
    ];
    for (args, env, expected) in cases {
        let run = Exited::of(&[&["serve", "--data", data], args].concat(), env).await?;
        run.assert_error(1, &[expected]);
        assert_eq!(run.stdout, "");
    }
    assert_eq!(waggle(&["serve", "--nonsense"], &[]).await?.status.code(), Some(2));
    assert_eq!(waggle(&["srve"], &[]).await?.status.code(), Some(2));
    Ok(())
}

#[tokio::test]
async fn config_explain_prints_a_valid_config_file() -> Result<()> {
    let explained = waggle_ok(&["config", "--explain"], &[]).await?;
    let settings: toml::Table = toml::from_str(&explained)?;
    let sections: Vec<&str> = settings.keys().map(String::as_str).collect();
    let known = toml::Table::try_from(cells_config::Config::default())?;
    assert_eq!(sections.len(), known.len(), "{sections:?}");
    let scratch = ScratchDir::new()?;
    let file = scratch.write("all.toml", &explained)?;
    let node = Node::serve(ServeOptions::default().args(&["--config", &file])).await?;
    assert_eq!(node.stop().await?, 0);
    Ok(())
}

#[tokio::test]
async fn the_public_url_is_in_every_url_that_is_handed_out() -> Result<()> {
    let env = [("WAGGLE_ACTORS__PUBLIC_URL", "https://chat.example.com/")];
    let node = Node::serve(ServeOptions::default().env(&env)).await?;
    let ready = &node.ready;
    let data = &node.data;
    assert_eq!(ready["base_url"], "https://chat.example.com/");
    assert_eq!(ready["api_url"], "https://chat.example.com/api/");
    assert!(data.log_tail(1 << 16).contains("https://chat.example.com/signin/"));
    node.kill().await.map(drop)
}

#[tokio::test]
async fn serves_health_probes_and_metrics() -> Result<()> {
    let node = Node::start().await?;
    let health = node.get("/healthz").await?;
    assert_eq!((health.status, health.text().trim()), (200, "ok"));
    let ready = node.get("/readyz").await?;
    assert_eq!((ready.status, ready.json()?), (200, json!({ "ready": true })));
    assert_eq!(node.get("/nothing").await?.status, 404);
    let page = node.get("/signin/0123456789abcdef").await?;
    assert_eq!((page.status, page.header("content-type")), (200, Some("text/html; charset=utf-8")));
    let metrics = node.get("/metrics").await?;
    assert!(metrics.header("content-type").is_some_and(|kind| kind.starts_with("text/plain; version=0.0.4")));
    let lines = [
        "ws_connections_active{region=\"0\",gateway_id=\"node-1\"} 0",
        "ws_handshakes_pending 0",
        "waggle_http_requests_total{route=\"unknown\",status=\"404\"} 1",
        "waggle_gateway_refusals_total{limit=\"body_bytes_max\"} 0",
        "message_persist_latency_p99_count",
        "store_qps{",
        "# HELP ws_connections_active ",
    ];
    assert_contains(&metrics.text(), &lines);
    Ok(())
}
