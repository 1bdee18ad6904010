//! Requests that the server rejects: every HTTP status and close code in `docs/reference/native-protocol.md`.

use crate::accounts::sessions::expect_revoked;
use crate::fixtures::raw_socket::{HandshakeResult, JSON, PROTO, Received};
use crate::prelude::*;
use proto::close::CloseCode;
use proto::v1::event::Body;
use tests::client::ClientError;
use tungstenite::Message;

async fn status(url: &str, subprotocol: Option<&str>, bearer: Option<&str>) -> Result<u16> {
    match RawSocket::open(url, subprotocol, bearer).await? {
        HandshakeResult::Socket(_) => Ok(101),
        HandshakeResult::Refused(status, _) => Ok(status),
    }
}

async fn connect_error(node: &Node, user: &TestUser) -> Result<Option<ClientError>> {
    Ok(step("a refusal", Client::connect(node.options(user))).await?.err())
}

fn hello(id: u64) -> Value {
    json!({ "id": id.to_string(), "hello": {} })
}

#[tokio::test]
async fn handshakes_that_cannot_be_taken_are_answered_with_a_status() -> Result<()> {
    let (node, ada) = Node::with_person("ada", &[]).await?;
    let url = node.url();
    let token = Some(&ada.token[..]);
    for (query, subprotocol, bearer, expected, why) in [
        ("", None, token, 400, "no subprotocol"),
        ("", Some("mqtt"), token, 400, "unknown subprotocol"),
        ("", Some(JSON), Some("xoxp-nobody"), 401, "unknown token"),
        ("?ticket=used-up", Some(JSON), None, 401, "unknown ticket"),
        ("", Some("mqtt, waggle.v1.proto"), token, 101, "the first known subprotocol is chosen"),
        ("", Some(JSON), None, 101, "the token may come in hello"),
    ] {
        assert_eq!(status(&format!("{url}{query}"), subprotocol, bearer).await?, expected, "{why}");
    }
    Ok(())
}

#[tokio::test]
async fn connections_beyond_the_limit_get_a_retry_delay() -> Result<()> {
    let (node, ada) = Node::with_person("ada", &[("WAGGLE_ACTORS__SESSIONS_MAX", "2")]).await?;
    let url = node.url();
    let mut held = Vec::new();
    for _ in 0..2 {
        held.push(RawSocket::welcomed(&url, &ada.token, json!([])).await?);
    }
    match RawSocket::open(&url, Some(JSON), Some(&ada.token)).await? {
        HandshakeResult::Refused(status, wait) => {
            assert!([429, 503].contains(&status), "{status}");
            assert!(wait.is_some_and(|seconds| seconds.parse::<u32>().is_ok_and(|s| s >= 1)), "Retry-After");
        }
        HandshakeResult::Socket(mut raw) => raw.closed(CloseCode::TooManyConnections).await?,
    }
    drop(held.pop());
    let again = async || Ok(status(&url, Some(JSON), Some(&ada.token)).await? == 101);
    eventually("a free session permit", again).await
}

#[tokio::test]
async fn missing_hello_times_out() -> Result<()> {
    let (node, ada) = Node::with_person("ada", &[("WAGGLE_ACTORS__HELLO_TIMEOUT_MS", "200")]).await?;
    RawSocket::json(&node.url(), &ada.token).await?.closed(CloseCode::HelloTimeout).await
}

#[tokio::test]
async fn client_that_ignores_pings_is_closed_as_idle() -> Result<()> {
    let (node, ada) = Node::with_person("ada", &[("WAGGLE_ACTORS__PING_INTERVAL_MS", "100")]).await?;
    let mut raw = RawSocket::at(&node.base_url, &ada.token).await?;
    // The client does not read meanwhile, so it answers no ping.
    node.until_metric("waggle_sessions_closed_total", 1.0..).await?;
    raw.closed(CloseCode::Idle).await
}

#[tokio::test]
async fn malformed_frames_close_the_connection_with_bad_frame() -> Result<()> {
    let (node, ada) = Node::with_person("ada", &[]).await?;
    let deep = format!("{}1{}", "[".repeat(100_000), "]".repeat(100_000));
    let twice = r#"{"id":"1","ping":{"note":"a","note":"b"}}"#;
    let two = r#"{"id":"1","ping":{},"typing":{}}"#;
    for text in ["", "no JSON", "[]", "null", "{\"id\":", &deep, twice, two, "{} and more"] {
        let mut raw = RawSocket::at(&node.base_url, &ada.token).await?;
        raw.send(Message::text(text)).await?;
        raw.closed(CloseCode::BadFrame).await?;
    }
    let truncated = [0x2a, 0x7f, 0x0a];
    for bytes in [&[0xff; 64][..], &truncated] {
        let mut raw = proto_welcomed(&node, &ada.token).await?;
        raw.send(Message::binary(bytes.to_vec())).await?;
        raw.closed(CloseCode::BadFrame).await?;
    }
    Ok(())
}

/// Opens a protobuf connection and waits for the welcome.
async fn proto_welcomed(node: &Node, token: &str) -> Result<RawSocket> {
    let opened = RawSocket::open(&node.url(), Some(PROTO), Some(token)).await?;
    let HandshakeResult::Socket(mut raw) = opened else { anyhow::bail!("the handshake was refused") };
    let hello = proto::v1::client_frame::Frame::Hello(proto::v1::Hello::default());
    let hello = proto::v1::ClientFrame { id: 1, frame: Some(hello) };
    raw.send(Message::binary(prost::Message::encode_to_vec(&hello))).await?;
    match raw.receive().await? {
        Received::Binary(_) => Ok(*raw),
        other => anyhow::bail!("no welcome: {other:?}"),
    }
}

#[tokio::test]
async fn a_frame_above_the_limit_ends_the_connection_and_one_at_the_limit_does_not() -> Result<()> {
    let (node, ada) = Node::with_person("ada", &[]).await?;
    let (mut raw, welcome) = RawSocket::welcomed(&node.url(), &ada.token, json!([])).await?;
    let limit = usize::try_from(welcome["limits"]["frameBytesMax"].as_u64().expect("a number"))?;
    assert_eq!(limit, proto::frame::FRAME_BYTES_MAX);
    let frame = |bytes: usize| {
        let bare = json!({ "id": "7", "ping": { "note": "" } }).to_string().len();
        json!({ "id": "7", "ping": { "note": "x".repeat(bytes - bare) } })
    };
    let note = raw.ask(frame(limit), "pong").await?["note"].as_str().map(str::len);
    assert!(note.is_some_and(|len| len > limit - 100), "{note:?}");
    raw.send_json(&frame(limit + 1)).await?;
    raw.closed(CloseCode::FrameTooLarge).await
}

#[tokio::test]
async fn hello_comes_first_and_once() -> Result<()> {
    let (node, ada) = Node::with_person("ada", &[]).await?;
    let mut raw = RawSocket::json(&node.url(), &ada.token).await?;
    raw.send_json(&json!({ "id": "1", "ping": {} })).await?;
    raw.closed(CloseCode::ProtocolError).await?;
    let mut raw = RawSocket::at(&node.base_url, &ada.token).await?;
    raw.send_json(&hello(2)).await?;
    raw.closed(CloseCode::ProtocolError).await
}

#[tokio::test]
async fn unauthenticated_hello_is_refused_and_closed() -> Result<()> {
    let node = Node::acme(&[]).await?;
    for (token, code) in [("", "not_authed"), ("xoxp-nobody", "invalid_auth")] {
        let HandshakeResult::Socket(mut raw) = RawSocket::open(&node.url(), Some(JSON), None).await? else {
            panic!("the handshake needs no token")
        };
        raw.send_json(&json!({ "id": "5", "hello": { "token": token } })).await?;
        assert_fields(&raw.frame().await?, json!({ "re": "5", "/refused/code": code }));
        raw.closed(CloseCode::NotAuthenticated).await?;
    }
    Ok(())
}

#[tokio::test]
async fn token_revoked_between_handshake_and_hello_is_refused() -> Result<()> {
    let (node, ada) = Node::with_person("ada", &[]).await?;
    let mut raw = RawSocket::json(&node.url(), &ada.token).await?;
    node.admin(&["token", "revoke", &ada.token]).await?;
    raw.send_json(&hello(1)).await?;
    assert_fields(&raw.frame().await?, json!({ "re": "1", "/refused/code": "token_revoked" }));
    raw.closed(CloseCode::NotAuthenticated).await
}

#[tokio::test]
async fn a_revoked_token_ends_its_live_sessions_and_opens_no_more() -> Result<()> {
    let node = Node::acme(&[]).await?;
    let ada = node.person("ada").await?;
    let bob = node.person("bob").await?;
    let client = node.client(&ada).await?;
    let mut raw = RawSocket::at(&node.base_url, &ada.token).await?;
    let other = node.client(&bob).await?;
    let mut stays = RawSocket::at(&node.base_url, &node.token(&ada.id).await?).await?;
    node.admin(&["token", "revoke", &ada.token]).await?;
    raw.closed(CloseCode::Revoked).await?;
    expect_revoked(&client).await?;
    assert_eq!(connect_error(&node, &ada).await?, Some(ClientError::Handshake(401)));
    assert_eq!(step("a pong", other.ping("I stay")).await??, "I stay");
    while stays.until("deliver").await?["events"][0]["tokenRevoked"].is_null() {}
    let pong = stays.ask(json!({ "id": "2", "ping": { "note": "I stay too" } }), "pong").await?;
    assert_eq!(pong, json!({ "note": "I stay too" }), "a session with another token stays open");
    Ok(())
}

#[tokio::test]
async fn deactivation_closes_all_sessions_and_a_reactivated_user_needs_a_new_token() -> Result<()> {
    let (node, ada) = Node::with_person("ada", &[]).await?;
    let mut first = RawSocket::at(&node.base_url, &ada.token).await?;
    let mut second = RawSocket::at(&node.base_url, &node.token(&ada.id).await?).await?;
    node.operate("user deactivate ada").await?;
    first.closed(CloseCode::Revoked).await?;
    second.closed(CloseCode::Revoked).await?;
    assert_eq!(connect_error(&node, &ada).await?, Some(ClientError::Handshake(401)));
    node.operate("user reactivate ada").await?;
    assert_eq!(connect_error(&node, &ada).await?, Some(ClientError::Handshake(401)));
    let options = ClientOptions { token: node.token(&ada.id).await?, ..node.options(&ada) };
    let back = step("a welcome", Client::connect(options)).await??;
    assert_eq!(step("a pong", back.ping("I am back")).await??, "I am back");
    Ok(())
}

#[tokio::test]
async fn unknown_frames_are_refused_and_unknown_fields_ignored() -> Result<()> {
    let (node, ada) = Node::with_person("ada", &[]).await?;
    let mut raw = RawSocket::at(&node.base_url, &ada.token).await?;
    let refused = raw.ask(json!({ "id": "9", "teleport": { "to": "mars" } }), "refused").await?;
    assert_fields(&refused, json!({ "code": "unknown_frame", "state": "not_applied" }));
    raw.send_json(&json!({ "id": "10", "ping": { "note": "still here", "colour": "blue" } })).await?;
    assert_eq!(raw.until("pong").await?, json!({ "note": "still here" }));
    Ok(())
}

#[tokio::test]
async fn commands_beyond_the_window_or_the_rate_are_refused_with_a_delay_and_not_applied() -> Result<()> {
    const POSTS: usize = 100;
    let slow = [("WAGGLE_ACTORS__RATE_PER_S", "20"), ("WAGGLE_ACTORS__RATE_BURST", "60")];
    let narrow = [("WAGGLE_ACTORS__POSTS_IN_FLIGHT_MAX", "1")];
    for settings in [&slow[..], &narrow] {
        let node = Node::acme(settings).await?;
        let (ada, channel) = node.person_in("ada", "general").await?;
        let mut raw = RawSocket::at(&node.base_url, &ada.token).await?;
        for n in 1..=POSTS {
            let post = json!({ "channel": channel, "content": { "text": format!("post {n}") } });
            raw.feed(&json!({ "id": n.to_string(), "post": post })).await?;
        }
        raw.flush().await?;
        let mut acks = 0;
        let mut refusals = 0;
        let mut seen = 0;
        while acks + refusals < POSTS || seen < acks {
            let frame = raw.frame().await?;
            acks += usize::from(!frame["ack"].is_null());
            seen += frame["deliver"]["events"].as_array().map_or(0, Vec::len);
            if let Some(refused) = frame.get("refused") {
                assert_fields(refused, json!({ "code": "ratelimited", "state": "not_applied" }));
                assert!(refused["retryAfterMs"].as_u64().is_some_and(|ms| ms > 0), "{refused:?}");
                refusals += 1;
            }
        }
        assert!(acks > 0 && refusals > 0, "{settings:?}: {acks} acks, {refusals} refusals");
        let page = step("a page", node.client(&ada).await?.range(&channel, 0, 500)).await??;
        let posted = page.events.iter().filter(|event| matches!(event.body, Some(Body::Posted(_)))).count();
        assert_eq!(posted, acks, "what was refused left no trace");
    }
    Ok(())
}

#[tokio::test]
async fn a_user_with_too_many_connections_is_refused_until_one_closes() -> Result<()> {
    let node = Node::acme(&[("WAGGLE_ACTORS__SESSIONS_PER_USER_MAX", "2")]).await?;
    let ada = node.person("ada").await?;
    let bo = node.person("bo").await?;
    let url = node.url();
    let (mut first, _) = RawSocket::welcomed(&url, &ada.token, json!([])).await?;
    let _second = RawSocket::welcomed(&url, &ada.token, json!([])).await?;
    let mut third = RawSocket::json(&url, &node.token(&ada.id).await?).await?;
    let refused = third.ask(hello(1), "refused").await?;
    assert_fields(&refused, json!({ "code": "too_many_connections", "retryAfterMs": 10_000 }));
    assert!(refused["detail"].as_str().is_some_and(|why| why.contains("2 connections")), "{refused}");
    third.closed(CloseCode::TooManyConnections).await?;
    let _other_user = RawSocket::welcomed(&url, &bo.token, json!([])).await?;

    first.send_json(&hello(2)).await?;
    first.closed(CloseCode::ProtocolError).await?;
    drop((first, third));
    node.until_metric("ws_connections_active", ..=2.0).await?;
    RawSocket::welcomed(&url, &ada.token, json!([])).await.map(drop)
}

#[tokio::test]
async fn deeply_nested_content_is_refused() -> Result<()> {
    let (node, ann, channel) = Node::with_channel(serve_options(&[])).await?;
    let mut socket = RawSocket::at(&node.base_url, &ann.token).await?;
    let deep = format!("{}{}", "[".repeat(57), "]".repeat(57));
    let cases = [
        ("post", "blocks", "invalid_blocks"),
        ("post", "metadata", "invalid_metadata_format"),
        ("edit", "attachments", "invalid_attachments"),
    ];
    for (frame, part, code) in cases {
        let content = json!({ "text": "deep", part: deep });
        socket.send_json(&json!({ "id": "2", frame: { "channel": channel, "content": content } })).await?;
        assert_eq!(socket.until("refused").await?["code"], code);
    }
    Ok(())
}
