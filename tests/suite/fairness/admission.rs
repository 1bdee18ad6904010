//! Admission on a real node: half-open handshakes, the subscription budget and the storm breaker.

use crate::fixtures::raw_socket::{HandshakeResult, JSON, Received};
use crate::prelude::*;
use futures::{StreamExt, TryStreamExt, stream};
use proto::close::{Close, CloseCode};
use tests::client::ClientBuilder;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tungstenite::handshake::server::{ErrorResponse, Request, Response};

const HALF_OPEN: usize = 5000;
const REQUEST_START: &str = "GET /connect HTTP/1.1\r\nhost: x\r\nupgrade: websocket\r\n";
const REQUEST_END: &str = "connection: upgrade\r\nsec-websocket-version: 13\r\n\
                           sec-websocket-protocol: waggle.v1.json\r\n\
                           sec-websocket-key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n";
/// A budget of one connection in ten seconds, and less under load.
pub(super) const TINY_BUDGET: (&str, &str) = ("WAGGLE_ACTORS__SUBSCRIPTIONS_PER_S", "2");

/// Opens a connection that stops within its request or, for every fifth, before its `hello`.
async fn half_open(address: &str, number: usize) -> Result<TcpStream> {
    let mut stream = TcpStream::connect(address).await?;
    let end = if number.is_multiple_of(5) { REQUEST_END } else { "" };
    stream.write_all(format!("{REQUEST_START}{end}").as_bytes()).await?;
    Ok(stream)
}

#[tokio::test]
async fn delivery_and_heartbeats_continue_beside_5000_half_open_handshakes() -> Result<()> {
    cells_machine::raise_open_files();
    let node = Node::acme(&[
        ("WAGGLE_GATEWAY__HANDSHAKES_MAX", "8000"),
        ("WAGGLE_GATEWAY__HANDSHAKE_TIMEOUT_MS", "600000"),
        ("WAGGLE_ACTORS__HELLO_TIMEOUT_MS", "600000"),
    ])
    .await?;
    let (ann, bob, channel) = node.pair_in(["ann", "bob"], "tea").await?;
    let writer = node.client(&ann).await?;
    let mut reader = RawSocket::at(&node.base_url, &bob.token).await?;
    let mut keys = KeyGenerator::default();
    let mut held = Vec::new();
    let address = http::address(&node.base_url);
    for round in 0..=10 {
        if round == 10 {
            node.until_metric("waggle_handshakes_pending_ratio", HALF_OPEN as f64 / 2.0..).await?;
        }
        let numbers = held.len()..HALF_OPEN.min(held.len() + HALF_OPEN / 10);
        let opening = stream::iter(numbers).map(|number| half_open(address, number)).buffered(64);
        held.extend(step("connections", opening.try_collect::<Vec<_>>()).await??);
        let key = keys.make();
        step("a post", writer.post(&channel, "still there?", &key)).await??;
        while reader.until("deliver").await?["events"][0]["key"] != key {}
        reader.ask(json!({ "id": "9", "ping": {} }), "pong").await?;
    }
    assert_eq!(writer.stats().welcomes, 1);
    RawSocket::welcomed(&node.url(), &bob.token, json!([])).await.context("a new client gets in")?;
    drop(held);
    node.until_metric("waggle_handshakes_pending_ratio", ..=0.0).await
}

/// Connects until the budget refuses a client, and returns that client's close frame.
pub(super) async fn exceed_budget(url: &str, user: &TestUser) -> Result<Close> {
    for _ in 0..5 {
        let mut socket = RawSocket::json(url, &user.token).await?;
        socket.send_json(&json!({ "id": "1", "hello": {} })).await?;
        let frame = socket.frame().await?;
        if let Some(refused) = frame.get("refused") {
            let Received::Closed(code, reason) = socket.receive().await? else { bail!("no close frame") };
            let close = Close::parse(code, &reason).context("a close code of ours")?;
            assert_fields(refused, json!({ "code": "ratelimited", "retryAfterMs": close.delay_ms }));
            return Ok(close);
        }
    }
    bail!("the budget refused no client")
}

#[tokio::test]
async fn a_client_over_budget_learns_when_and_where_and_a_storm_opens_the_breaker() -> Result<()> {
    let node = Node::acme(&[TINY_BUDGET, ("WAGGLE_ACTORS__STORM_CONNECTIONS_PER_S", "15")]).await?;
    let (ann, channel) = node.person_in("ann", "tea").await?;
    let connected = node.client(&ann).await?;
    let close = exceed_budget(&node.url(), &ann).await?;
    assert_eq!((close.code, close.address), (CloseCode::TooManyConnections, Some(node.url())));
    assert!(close.delay_ms >= Some(1000));

    let url = node.url();
    let attempts = stream::iter(0..100).map(|_| RawSocket::open(&url, Some(JSON), None)).buffered(100);
    let attempts: Vec<HandshakeResult> = attempts.try_collect().await?;
    assert!(attempts.iter().any(|attempt| matches!(attempt, HandshakeResult::Refused(503, Some(_)))));
    assert!(node.metric("waggle_admission_breaker_trips_total").await? >= 1.0);
    acked(&connected, &channel, "unaffected").await?;
    node.until_metric("waggle_admission_breaker_open", ..=0.0).await?;
    RawSocket::json(&url, &ann.token).await.map(drop)
}

#[tokio::test]
async fn the_client_waits_and_goes_where_a_gateway_over_budget_says() -> Result<()> {
    let (node, ann) = Node::with_person("ann", &[]).await?;
    // This gateway accepts one connection, so the client can succeed only at the address that it names.
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
    let mut options = node.options(&ann);
    options.url = format!("ws://{}/connect", listener.local_addr()?);
    let close = Close { code: CloseCode::TooManyConnections, delay_ms: Some(300), address: Some(node.url()) };
    let refuse = async {
        let (stream, _) = listener.accept().await?;
        let mut socket = Box::pin(tokio_tungstenite::accept_hdr_async(stream, EchoSubprotocol)).await?;
        socket.next().await.context("a hello")??;
        let refused_at = cells_machine::wall_clock_us();
        let frame = tungstenite::protocol::CloseFrame {
            code: close.code.number().into(),
            reason: close.reason().into(),
        };
        socket.close(Some(frame)).await?;
        anyhow::Ok((refused_at, socket))
    };
    let connect = Box::pin(ClientBuilder::new(options).connect());
    let (refused, connected) = step("a connection", futures::future::join(Box::pin(refuse), connect)).await?;
    let waited_us = cells_machine::wall_clock_us().saturating_sub(refused?.0);
    assert_eq!(connected?.0.stats().welcomes, 1);
    assert!(waited_us >= 300_000, "the client came back early, after {waited_us} µs");
    Ok(())
}

/// Accepts the subprotocol that the client offers.
struct EchoSubprotocol;

impl tungstenite::handshake::server::Callback for EchoSubprotocol {
    fn on_request(self, request: &Request, mut response: Response) -> Result<Response, ErrorResponse> {
        let name = "sec-websocket-protocol";
        response.headers_mut().insert(name, request.headers()[name].clone());
        Ok(response)
    }
}
