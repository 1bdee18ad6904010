//! The outbound HTTP client: redirects and connection reuse.

mod proxy;

use crate::fixtures::mock_server::Received;
use crate::prelude::*;
use actors_context::http_client::{DeliveryError, OutboundHttpClient, WebhookRequest};
use cells_machine::{Machine, Threads};
use cells_network::Network;
use cells_outbound::http_client::{Config, HyperHttpClient};
use tests::harness::STEP_MAX;

/// Redirects `/STATUS/REST` to `/REST`, and `/elsewhere` to a URL that the client may not use.
fn redirect(request: &Received) -> Option<hyper::Response<String>> {
    let (status, location) = match request.path[1..].split_once('/') {
        Some((status, rest)) => (status, format!("/{rest}")),
        None if request.path == "/elsewhere" => ("302", "mailto:app@app.example".to_owned()),
        None => ("200", String::new()),
    };
    hyper::Response::builder().status(status).header("location", location).body(String::new()).ok()
}

fn with_app(test: impl AsyncFnOnce(&HyperHttpClient, &MockServer)) {
    let machine = Machine::start(Threads::default()).unwrap();
    let config = Config { private: true, timeout_ms: STEP_MAX.as_millis() as u64, ..Config::default() };
    let client = HyperHttpClient::new(machine.host(), config, Network::default());
    machine.block_on(async { test(&client, &MockServer::start(redirect).await.unwrap()).await });
}

async fn post(client: &HyperHttpClient, app: &MockServer, path: &str) -> Result<u16, DeliveryError> {
    let headers = vec![("X-Slack-Signature", "v0=1".to_owned())];
    let request = WebhookRequest { url: format!("{}{path}", app.url), headers, body: b"event".to_vec() };
    client.post(request).await.map(|response| response.status)
}

#[test]
fn follows_two_redirects_with_the_signed_body() {
    with_app(async |client, app| {
        for (path, status, count) in [
            ("301/302/app", 200, 3),
            ("307/308/app", 200, 3),
            ("302/302/301/app", 301, 3),
            ("303/app", 303, 1),
        ] {
            assert_eq!(post(client, app, path).await, Ok(status), "{path}");
            let requests = app.take();
            assert_eq!(requests.len(), count, "{path}");
            for request in requests {
                assert_eq!(request.headers["x-slack-signature"], "v0=1");
                assert_eq!(request.body, "event");
            }
        }
        let refused = post(client, app, "elsewhere").await;
        assert!(matches!(refused, Err(DeliveryError::Lost(_))), "it counts as an attempt: {refused:?}");
    });
}

#[test]
fn reuses_connections() {
    const REQUESTS: usize = 20;
    with_app(async |client, app| {
        for _ in 0..REQUESTS {
            assert_eq!(post(client, app, "app").await, Ok(200));
        }
        // A request may start just before the previous connection is back in the pool.
        let connections: BTreeSet<_> = app.take().iter().map(|request| request.peer).collect();
        assert!(connections.len() < REQUESTS / 2, "{connections:?}");
    });
}
