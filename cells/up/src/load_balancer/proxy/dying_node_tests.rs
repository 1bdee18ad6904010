//! The proxy in front of mock nodes. A killed process accepts connections until the kernel has closed its listener.

use super::*;
use cells_machine::{Machine, Threads};
use cluster::host::Host;
use std::path::Path;
use std::sync::atomic::AtomicUsize;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;

const CALL: &str = "POST /api/chat.postMessage HTTP/1.1\r\nhost: a\r\ncontent-length: 0\r\n\r\n";
const UPGRADE: &str = "GET /connect HTTP/1.1\r\nhost: a\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n";

#[derive(Clone, Copy)]
enum Mock {
    /// Closes every connection.
    Dying,
    /// Answers probes, and its first requests with these statuses. It closes the connections of later ones.
    Answers(&'static [u16]),
}

impl Mock {
    async fn serve(self, host: Host, listener: TcpListener) {
        let requests = Arc::<AtomicUsize>::default();
        while let Ok((stream, _)) = listener.accept().await {
            host.spawn("mock connection", self.answer(stream, requests.clone()));
        }
    }

    async fn answer(self, stream: TcpStream, requests: Arc<AtomicUsize>) {
        let mut stream = BufReader::new(stream);
        let mut head = String::new();
        while stream.read_line(&mut head).await.is_ok_and(|bytes| bytes > 2) {}
        let status = match self {
            Self::Answers(_) if head.contains("/readyz") => Some(&200),
            Self::Answers(statuses) if !head.is_empty() => {
                statuses.get(requests.fetch_add(1, Ordering::Relaxed))
            }
            _ => None,
        };
        if let Some(status) = status {
            let response = format!("HTTP/1.1 {status} X\r\nconnection: close\r\ncontent-length: 0\r\n\r\n");
            stream.write_all(response.as_bytes()).await.unwrap();
        }
    }
}

/// Returns the status that a request gets from nodes that all count as ready.
fn status(request: &str, nodes: &[Mock]) -> u16 {
    let machine = Machine::start(Threads { shards: 1, workers: 1, blocking_max: 1 }).unwrap();
    let host = machine.host();
    machine.block_on(async {
        let mut balancer = LoadBalancer::new(&host, &[]);
        for node in nodes {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let backend = Backend::new("mock", &listener.local_addr().unwrap().to_string(), Path::new(""));
            backend.set_ready(true);
            balancer.backends.push(backend);
            host.spawn("mock", node.serve(host.clone(), listener));
        }
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        Arc::new(balancer).admit(listener.accept().await.unwrap().0);
        client.write_all(request.as_bytes()).await.unwrap();
        let mut start = *b"HTTP/1.1 000";
        client.read_exact(&mut start).await.unwrap();
        String::from_utf8_lossy(&start[9..]).parse().unwrap()
    })
}

#[test]
fn calls_and_websockets_outlast_nodes_that_die_together() {
    let after_a_cell = |last| [Mock::Dying, Mock::Dying, Mock::Dying, Mock::Answers(last)];
    assert_eq!(status(CALL, &after_a_cell(&[200])), 200);
    assert_eq!(status(UPGRADE, &after_a_cell(&[101])), 101);
    assert_eq!(status(UPGRADE, &[Mock::Dying; 2]), 503);
}

#[test]
fn a_refusal_for_now_is_retried_only_after_a_lost_attempt() {
    assert_eq!(status(CALL, &[Mock::Dying, Mock::Answers(&[503, 429, 200])]), 200);
    assert_eq!(status(CALL, &[Mock::Answers(&[429, 200])]), 429);
}

#[test]
fn a_request_that_three_working_nodes_lose_reaches_no_fourth() {
    let loses = Mock::Answers(&[]);
    assert_eq!(status(CALL, &[loses, loses, loses, Mock::Answers(&[200])]), 500);
    assert_eq!(status(UPGRADE, &[loses, loses, loses, Mock::Answers(&[101])]), 503);
}

#[test]
fn a_call_that_is_not_safe_to_repeat_is_sent_once_even_if_it_asks_for_an_upgrade() {
    for call in [CALL.replace("chat.postMessage", "auth.revoke"), UPGRADE.replace("/connect", "/auth.revoke")]
    {
        assert_eq!(status(&call, &[Mock::Dying, Mock::Answers(&[200])]), 500, "{call}");
    }
}

#[test]
fn a_request_that_ignores_its_key_is_repeated_only_if_that_is_harmless() {
    for (request, expected) in [
        ("POST /web/invitations/create", 500),
        ("POST /web/admin/user.create", 500),
        ("POST /web/console/run", 500),
        ("POST /oauth/v2/authorize", 500),
        ("DELETE /scim/v2/Users/U1", 500),
        ("GET /scim/v2/Users", 200),
        ("POST /web/token", 200),
        ("POST /unsubscribe/T1/U1/a", 200),
    ] {
        let call = CALL.replace("POST /api/chat.postMessage", request);
        assert_eq!(status(&call, &[Mock::Dying, Mock::Answers(&[200])]), expected, "{request}");
    }
}
