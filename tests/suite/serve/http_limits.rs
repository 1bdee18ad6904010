//! Bad input to a real node's HTTP listener. Each case hits a named limit, gets a clear response and is counted in a
//! metric. Other clients are unaffected.

use crate::prelude::*;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// A TCP connection that sends exactly the bytes that a test gives it.
pub(super) struct RawTcp(TcpStream);

impl RawTcp {
    pub(super) async fn connect(node: &Node) -> Result<Self> {
        let address = node.base_url.trim_start_matches("http://").trim_end_matches('/');
        Ok(Self(step("a connection", TcpStream::connect(address)).await??))
    }
    pub(super) async fn send(&mut self, bytes: &[u8]) -> Result<()> {
        Ok(step("a write", self.0.write_all(bytes)).await??)
    }
    /// Reads up to and including `end`.
    pub(super) async fn read_until(&mut self, end: &[u8]) -> Result<String> {
        let mut received = Vec::new();
        while !received.ends_with(end) {
            received.push(step("an answer", self.0.read_u8()).await??);
        }
        Ok(String::from_utf8(received)?)
    }
    /// Reads until the connection closes.
    async fn read_to_end(mut self) -> Result<String> {
        let mut received = Vec::new();
        step("the end of the connection", self.0.read_to_end(&mut received)).await??;
        Ok(String::from_utf8(received)?)
    }
}

async fn node(settings: &[(&str, &str)]) -> Result<Node> {
    let env = settings.iter().map(|(key, value)| (format!("WAGGLE_{key}"), (*value).to_owned())).collect();
    Node::serve(ServeOptions { env, ..Default::default() }).await
}

/// Returns a metric's value. `name` includes the labels, as they appear in `/metrics`.
async fn metric(node: &Node, name: &str) -> Result<f64> {
    let text = node.get("/metrics").await?.text();
    metrics::sum(&text, name, &[]).with_context(|| format!("{name} is not in\n{text}"))
}

#[tokio::test]
async fn a_request_that_is_too_large_in_any_way_is_answered_and_counted() -> Result<()> {
    let node = node(&[("GATEWAY__BODY_BYTES_MAX", "4096")]).await?;
    let mut raw = RawTcp::connect(&node).await?;
    raw.send(format!("GET / HTTP/1.1\r\nhost: x\r\nx: {}\r\n\r\n", "y".repeat(8192)).as_bytes()).await?;
    assert!(raw.read_to_end().await?.starts_with("HTTP/1.1 431 "));
    assert_eq!(metric(&node, "waggle_http_errors_total{kind=\"header_bytes_max\"}").await?, 1.0);

    let url = format!("{}chat.postMessage", node.api_url);
    for body in [vec![b'x'; 4097], vec![b'x'; 3_000_000]] {
        let kind = [("content-type", "application/x-www-form-urlencoded")];
        let reply = http::send("POST", &url, &kind, body).await?;
        assert_eq!((reply.status, &reply.json()?["error"]), (200, &json!("invalid_arguments")));
        assert!(reply.text().contains("larger than 4096 bytes"), "{}", reply.text());
        assert!(reply.header("x-slack-req-id").is_some_and(|id| id.len() == 16));
    }
    assert_eq!(metric(&node, "waggle_gateway_refusals_total{limit=\"body_bytes_max\"}").await?, 2.0);
    Ok(())
}

/// Returns a process's peak resident memory, in bytes.
fn peak_memory(pid: u32) -> Result<u64> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status"))?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")?.strip_suffix(" kB"));
    Ok(line.context("VmHWM")?.trim().parse::<u64>()? * 1024)
}

#[tokio::test]
async fn concurrent_oversized_bodies_are_not_buffered() -> Result<()> {
    let node = node(&[]).await?;
    let body = [b"{\"text\":\"", &vec![b'x'; 64 << 20][..], b"\"}"].concat();
    let head = "POST /api/chat.postMessage HTTP/1.1\r\nhost: x\r\ncontent-type: application/json\r\n";
    let (length, chunk) = (
        format!("content-length: {}", body.len()),
        format!("transfer-encoding: chunked\r\n\r\n{:x}", body.len()),
    );
    let before = peak_memory(node.pid)?;
    let send = async |number: usize| {
        let framing =
            if number.is_multiple_of(2) { format!("{length}\r\n\r\n") } else { format!("{chunk}\r\n") };
        let mut raw = RawTcp::connect(&node).await?;
        raw.send(format!("{head}{framing}").as_bytes()).await?;
        let RawTcp(stream) = raw;
        let (mut answers, mut bodies) = stream.into_split();
        // The server may close the connection before the whole body is sent.
        let sending = async { _ = bodies.write_all(&body).await };
        let hearing = async {
            let mut received = vec![0; 4096];
            let count = answers.read(&mut received).await?;
            anyhow::Ok(String::from_utf8_lossy(&received[..count]).into_owned())
        };
        let (_, received) = step("an answer", futures::future::join(sending, hearing)).await?;
        let received = received?;
        assert!(received.contains("larger than 1048576 bytes"), "{received}");
        anyhow::Ok(())
    };
    futures::future::try_join_all((0..16).map(send)).await?;
    let grown = peak_memory(node.pid)?.saturating_sub(before);
    assert!(grown < 64 << 20, "memory grew by {grown} bytes while refusing 1 GiB");
    Ok(())
}

#[tokio::test]
async fn silent_and_stalled_clients_time_out() -> Result<()> {
    let settings = [("GATEWAY__HANDSHAKE_TIMEOUT_MS", "50"), ("GATEWAY__BODY_TIMEOUT_MS", "50")];
    let node = node(&settings).await?;
    assert_eq!(RawTcp::connect(&node).await?.read_to_end().await?, "");
    let mut half = RawTcp::connect(&node).await?;
    half.send(b"GET /api/api.test HTTP/1.1\r\nhost: ").await?;
    assert_eq!(half.read_to_end().await?, "");
    let mut stuck = RawTcp::connect(&node).await?;
    stuck.send(b"POST /api/api.test HTTP/1.1\r\nhost: x\r\ncontent-length: 100\r\n\r\nhalf").await?;
    assert!(stuck.read_to_end().await?.contains("\"error\":\"request_timeout\""));
    assert_eq!(metric(&node, "waggle_http_errors_total{kind=\"handshake_timeout_ms\"}").await?, 2.0);
    assert_eq!(metric(&node, "waggle_gateway_refusals_total{limit=\"body_timeout_ms\"}").await?, 1.0);
    Ok(())
}

#[tokio::test]
async fn silent_connections_are_bounded_by_the_handshake_limit() -> Result<()> {
    let node = node(&[("GATEWAY__HANDSHAKES_MAX", "8"), ("GATEWAY__HANDSHAKE_TIMEOUT_MS", "60000")]).await?;
    let mut held = Vec::new();
    for _ in 0..8 {
        held.push(RawTcp::connect(&node).await?);
    }
    // The ninth connection is refused immediately, before it sends a request.
    let refused = RawTcp::connect(&node).await?.read_to_end().await?;
    assert!(refused.starts_with("HTTP/1.1 503 ") && refused.contains("retry-after: 1\r\n"), "{refused}");
    // Accepted connections are served, and each one that sends a request frees a handshake permit.
    let mut first = held.pop().context("eight are held")?;
    first.send(b"GET /healthz HTTP/1.1\r\nhost: x\r\n\r\n").await?;
    first.read_until(b"ok\n").await?;
    assert_eq!(node.get("/readyz").await?.status, 200);
    assert_eq!(metric(&node, "waggle_gateway_refusals_total{limit=\"handshakes_max\"}").await?, 1.0);
    assert_eq!(metric(&node, "ws_handshakes_pending").await?, 7.0);
    Ok(())
}

#[tokio::test]
async fn rejects_invalid_utf8_and_malformed_http() -> Result<()> {
    let node = node(&[]).await?;
    for (bytes, status) in [
        (&b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03"[..], ""), // a TLS client on a plain HTTP port
        (b"GET /\xff\xfe HTTP/1.1\r\n\r\n", "HTTP/1.1 400 "),
        (b"GET / HTTP/1.1\r\nbad header\r\n\r\n", "HTTP/1.1 400 "),
        (b"POST /api/api.test HTTP/1.1\r\ncontent-length: 5\r\ncontent-length: 6\r\n\r\n", "HTTP/1.1 400 "),
        (b"DELETE /api/api.test HTTP/1.1\r\nconnection: close\r\n\r\n", "HTTP/1.1 405 "),
        (
            b"GET /api/api.test HTTP/1.1\r\nconnection: close\r\nauthorization: Bearer \xff\r\n\r\n",
            "HTTP/1.1 200 ",
        ),
    ] {
        let mut raw = RawTcp::connect(&node).await?;
        raw.send(bytes).await?;
        if status.is_empty() {
            raw.send(b"\r\n\r\n").await?;
        }
        let answer = raw.read_to_end().await?;
        assert!(
            answer.starts_with(if status.is_empty() { "HTTP/1.1 400 " } else { status }),
            "{bytes:?} {answer}"
        );
    }
    let json = [("content-type", "application/json")];
    let url = format!("{}auth.test", node.api_url);
    for (body, error) in [(vec![0xff, 0xfe], "invalid_json"), (b"[".repeat(100_000), "invalid_json")] {
        let reply = http::send("POST", &url, &json, body).await?;
        assert_eq!((reply.status, &reply.json()?["error"]), (200, &json!(error)));
    }
    assert_eq!(node.stop().await?, 0);
    Ok(())
}

#[tokio::test]
async fn exit_code_reports_a_drain_timeout() -> Result<()> {
    let node = node(&[("NODE__DRAIN_TIMEOUT_MS", "100"), ("ACTORS__HELLO_TIMEOUT_MS", "60000")]).await?;
    let mut silent = RawTcp::connect(&node).await?;
    let handshake = "GET /connect HTTP/1.1\r\nhost: x\r\nconnection: upgrade\r\nupgrade: websocket\r\n\
                     sec-websocket-version: 13\r\nsec-websocket-key: dGhlIHNhbXBsZSBub25jZQ==\r\n\
                     sec-websocket-protocol: waggle.v1.json\r\n\r\n";
    silent.send(handshake.as_bytes()).await?;
    assert!(silent.read_until(b"\r\n\r\n").await?.starts_with("HTTP/1.1 101 "));
    assert_eq!(node.stop().await?, 5);
    Ok(())
}
