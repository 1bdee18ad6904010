//! The shipped load balancer configurations in front of mock nodes: what they block, retry and never retry.

use super::balancers::{Balancer, start_shipped};
use crate::fixtures::mock_server::{Received, Responder};
use crate::prelude::*;
use futures::stream;
use hyper::Response;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_util::io::StreamReader;

/// Refuses a request that ends in `busy`, and dies on one that ends in `dies`.
fn node(request: &Received) -> Option<Response<String>> {
    let status = if request.path.ends_with("busy") { 503 } else { 200 };
    MockServer::status(status).filter(|_| !request.path.ends_with("dies"))
}

/// Starts three mock nodes and a load balancer in front of them.
async fn start(program: &str, [a, b, c]: [Responder; 3]) -> Result<([MockServer; 3], Balancer)> {
    let nodes = [MockServer::start(a).await?, MockServer::start(b).await?, MockServer::start(c).await?];
    let balancer = start_shipped(program, &nodes.each_ref().map(|node| node.url.clone())).await?;
    Ok((nodes, balancer))
}

fn is_check(path: &str) -> bool {
    path == "/readyz" || path.starts_with("/healthz")
}

/// Returns the requests that reached the nodes since the last call, other than health checks.
fn received(nodes: &[MockServer]) -> Vec<Received> {
    nodes.iter().flat_map(MockServer::take).filter(|request| !is_check(&request.path)).collect()
}

async fn status(method: &str, balancer: &Balancer, path: &str) -> Result<u16> {
    Ok(http::send(method, &format!("{}{path}", balancer.url), &[], Vec::new()).await?.status)
}

/// Posts a call whose body follows only after the load balancer has handled its headers.
async fn post_with_late_body(balancer: &Balancer, path: &str) -> Result<()> {
    let mut stream = TcpStream::connect(http::address(&balancer.url)).await?;
    let head = format!("POST /{path} HTTP/1.1\r\nhost: a\r\nconnection: close\r\ncontent-length: 4\r\n\r\n");
    stream.write_all(head.as_bytes()).await?;
    status("GET", balancer, "readyz").await?;
    stream.write_all(b"late").await?;
    step("the response", stream.read_u8()).await??;
    Ok(())
}

async fn retries_only_the_reads_of_routes_that_ignore_the_key(program: &str) -> Result<()> {
    fn dies(request: &Received) -> Option<Response<String>> {
        let ignores_key = ["/web/", "/scim/", "/oauth/"].iter().any(|start| request.path.starts_with(start));
        MockServer::status(200).filter(|_| !ignores_key)
    }
    let (nodes, balancer) = start(program, [dies; 3]).await?;
    received(&nodes);
    for (method, path, expected) in [
        ("POST", "web/invitations/create", 1),
        ("PUT", "scim/v2/Users/U1", 1),
        ("POST", "oauth/v2/authorize", 1),
        ("POST", "web/token", 2),
        ("POST", "web/drafts/list", 2),
        ("GET", "scim/v2/Users", 2),
    ] {
        status(method, &balancer, path).await?;
        assert_eq!(received(&nodes).len().min(2), expected, "the attempts of {path}, counted up to two");
    }
    Ok(())
}

async fn follows_the_rules(program: &str) -> Result<()> {
    Box::pin(retries_only_the_reads_of_routes_that_ignore_the_key(program)).await?;
    let (nodes, balancer) = start(program, [node; 3]).await?;
    for path in ["metrics", "/metrics/", "metrics?a"] {
        assert_eq!(status("GET", &balancer, path).await?, 404, "{path}");
    }
    assert!(received(&nodes).is_empty(), "the metrics are not public");

    for _ in 0..4 {
        assert_eq!(status("GET", &balancer, "files-pri/T1-F1/busy").await?, 503);
        assert_eq!(status("POST", &balancer, "api/auth.test").await?, 200, "a busy node still serves calls");
    }
    received(&nodes);

    for (method, path) in [
        ("GET", "api/oauth.v2.access?dies"),
        ("GET", "auth.revoke?dies"),
        ("GET", "api/files.upload?dies"),
        ("POST", "upload/v1/T1-F1/dies"),
    ] {
        assert_eq!(status(method, &balancer, path).await?, 502, "{path}");
        assert_eq!(received(&nodes).len(), 1, "{path} is sent once");
    }

    post_with_late_body(&balancer, "api/chat.postMessage?dies").await?;
    let attempts = received(&nodes);
    assert!(attempts.len() > 1, "a call is retried although its body came late");
    for attempt in &attempts {
        assert_eq!(attempt.body, "late");
        assert_eq!(attempt.headers["idempotency-key"], attempts[0].headers["idempotency-key"]);
    }
    Ok(())
}

#[tokio::test]
async fn haproxy_as_it_ships_follows_the_rules() -> Result<()> {
    Box::pin(follows_the_rules("haproxy")).await
}

#[tokio::test]
async fn nginx_as_it_ships_follows_the_rules() -> Result<()> {
    Box::pin(follows_the_rules("nginx")).await
}

#[tokio::test]
async fn envoy_as_it_ships_follows_the_rules() -> Result<()> {
    Box::pin(follows_the_rules("envoy")).await
}

/// Sends rounds of calls until the nodes' shares of one round are as expected, give or take two calls.
async fn wait_for_shares(balancer: &Balancer, nodes: &[MockServer], expected: [usize; 3]) -> Result<()> {
    let round = async || {
        for _ in 0..expected.iter().sum::<usize>() {
            assert_eq!(status("POST", balancer, "api/auth.test").await?, 200);
        }
        let shares: Vec<usize> = nodes.chunks(1).map(|node| received(node).len()).collect();
        Ok(shares.iter().zip(expected).all(|(share, expected)| share.abs_diff(expected) <= expected.min(2)))
    };
    eventually(&format!("the cells to get {expected:?} calls"), round).await
}

#[tokio::test]
async fn envoy_as_it_ships_follows_cell_weights_and_drains() -> Result<()> {
    static IS_DRAINED: AtomicBool = AtomicBool::new(false);
    fn drainable(request: &Received) -> Option<Response<String>> {
        MockServer::status(if request.path == "/readyz" && IS_DRAINED.load(Relaxed) { 503 } else { 200 })
    }
    let (nodes, balancer) = start("envoy", [drainable, node, node]).await?;
    wait_for_shares(&balancer, &nodes, [20, 20, 20]).await?;

    let cells = balancer.folder.file("envoy-cells.yaml");
    let text =
        fs::read_to_string(&cells)?.replacen("load_balancing_weight: 100", "load_balancing_weight: 25", 1);
    fs::rename(balancer.folder.write("edited", &text)?, cells)?;
    wait_for_shares(&balancer, &nodes, [10, 40, 40]).await?;

    IS_DRAINED.store(true, Relaxed);
    wait_for_shares(&balancer, &nodes, [0, 30, 30]).await
}

static IS_READY: AtomicBool = AtomicBool::new(true);
static IS_FROZEN: AtomicBool = AtomicBool::new(false);

fn raw_response(status: u16) -> Box<dyn AsyncRead + Send + Unpin> {
    Box::new(io::Cursor::new(format!("HTTP/1.1 {status} \r\nconnection: close\r\ncontent-length: 0\r\n\r\n")))
}

fn responding(path: &str) -> Box<dyn AsyncRead + Send + Unpin> {
    raw_response(match path {
        "/readyz" if !IS_READY.load(Relaxed) => 503,
        "/healthz/all" => 404,
        _ => 200,
    })
}

/// Once frozen, it answers no check. It refuses calls, so that the test sees them without waiting for a timeout.
fn freezing(path: &str) -> Box<dyn AsyncRead + Send + Unpin> {
    match IS_FROZEN.load(Relaxed) {
        false => responding(path),
        true if is_check(path) => Box::new(StreamReader::new(stream::pending::<std::io::Result<&[u8]>>())),
        true => raw_response(410),
    }
}

/// Waits until a round of calls, of every kind, reaches only nodes that respond.
async fn wait_until_avoided(balancer: &Balancer) -> Result<()> {
    let round = async || {
        for path in ["api/auth.test", "web/invitations/create", "upload/v1/T1-F1"].repeat(10) {
            if status("POST", balancer, path).await? != 200 {
                return Ok(false);
            }
        }
        Ok(true)
    };
    eventually("the frozen node to be avoided", round).await
}

#[tokio::test]
async fn each_balancer_as_it_ships_avoids_a_frozen_node_also_while_none_is_ready() -> Result<()> {
    for program in ["haproxy", "nginx", "envoy"] {
        IS_READY.store(true, Relaxed);
        IS_FROZEN.store(false, Relaxed);
        let nodes = [
            MockServer::raw(|path, _| Ok(freezing(path))).await?,
            MockServer::raw(|path, _| Ok(responding(path))).await?,
            MockServer::raw(|path, _| Ok(responding(path))).await?,
        ];
        let balancer = start_shipped(program, &nodes.each_ref().map(|node| node.url.clone())).await?;
        IS_FROZEN.store(true, Relaxed);
        wait_until_avoided(&balancer).await.context(program)?;

        IS_READY.store(false, Relaxed);
        for node in nodes[1..].iter().filter(|_| program != "nginx") {
            node.take();
            let mut probes = 0;
            eventually("several failed probes", async || {
                probes += node.take().len();
                Ok(probes >= 4)
            })
            .await?;
        }
        wait_until_avoided(&balancer).await.context(program)?;
    }
    Ok(())
}
