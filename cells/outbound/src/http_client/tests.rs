//! The address guard, URLs and timeouts.

use super::*;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

#[test]
fn private_addresses_are_rejected_in_every_notation() {
    let public = ["1.1.1.1", "172.15.0.1", "172.32.0.1", "100.63.0.1", "100.128.0.1", "2606:4700::1111"];
    for address in public {
        assert!(is_public(address.parse().unwrap()), "{address}");
    }
    let private = [
        "0.0.0.0",
        "10.1.2.3",
        "100.64.0.1",
        "127.0.0.1",
        "127.9.9.9",
        "169.254.169.254",
        "172.16.0.1",
        "172.31.255.255",
        "192.0.0.1",
        "192.0.2.1",
        "192.168.1.1",
        "198.18.0.1",
        "198.51.100.7",
        "203.0.113.7",
        "224.0.0.1",
        "255.255.255.255",
        "::",
        "::1",
        "::ffff:127.0.0.1",
        "::ffff:10.0.0.1",
        "::127.0.0.1",
        "64:ff9b::7f00:1",
        "2002:7f00:1::",
        "2002:a00:1::",
        "2001:db8::1",
        "2001::1",
        "fc00::1",
        "fd12::1",
        "fe80::1",
        "fec0::1",
        "ff02::1",
    ];
    for address in private {
        assert!(!is_public(address.parse().unwrap()), "{address}");
    }
}

#[test]
fn times_out_on_a_missing_or_endless_response() {
    let machine = cells_machine::Machine::start(cells_machine::Threads::default()).unwrap();
    let config = Config { private: true, timeout_ms: 200, ..Config::default() };
    let host = machine.host();
    let http_client = HyperHttpClient::new(machine.host(), config, Network::default());
    machine.block_on(async {
        for begins in [&b""[..], b"HTTP/1.1 200 OK\r\ncontent-length: 1000000\r\n\r\n"] {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let url = format!("http://{}/", listener.local_addr().unwrap());
            let app = async {
                let (mut stream, _) = listener.accept().await.unwrap();
                stream.read_u8().await.unwrap();
                stream.write_all(begins).await.unwrap();
                while !begins.is_empty() && stream.write_all(b"x").await.is_ok() {
                    host.sleep(Duration::from_millis(20)).await;
                }
                std::future::pending().await
            };
            let post = http_client.post(WebhookRequest { url, headers: Vec::new(), body: b"hi".to_vec() });
            tokio::select! {
                reply = post => assert_eq!(reply.err(), Some(DeliveryError::Late)),
                () = app => {}
            }
        }
    });
}

#[test]
fn the_guard_allows_only_public_addresses_on_web_ports() {
    let strict = Config::default();
    let open = Config { private: true, ..Config::default() };
    let [metadata, public]: [SocketAddr; 2] =
        ["169.254.169.254:80", "1.1.1.1:80"].map(|text| text.parse().unwrap());
    assert!(allowed_addresses(&strict, "app", [metadata]).is_err());
    assert_eq!(allowed_addresses(&strict, "app", [metadata, public]), Ok(vec![public]));
    assert_eq!(allowed_addresses(&open, "app", [metadata, public]), Ok(vec![metadata, public]));
    assert_eq!([80, 443, 8080].map(|port| check_port(&strict, port).is_ok()), [true, true, false]);
    assert_eq!(check_port(&open, 8080), Ok(()));
}

#[test]
fn a_redirect_may_be_relative_but_must_stay_encrypted() {
    let target = |location| redirect_target("https://app.example/a/b?c", location).ok();
    assert_eq!(target("d?e").as_deref(), Some("https://app.example/a/d?e"));
    assert_eq!(target("//other.example").as_deref(), Some("https://other.example/"));
    assert_eq!([target("http://app.example/"), target("https://[")], [None, None]);
}

#[test]
fn finds_the_server_in_a_url() {
    for (url, name, port, header) in [
        ("http://app.example", "app.example", 80, "app.example"),
        ("HTTPS://App.example:/a", "App.example", 443, "App.example"),
        ("https://other.example:1@app.example/", "app.example", 443, "app.example"),
        ("http://app.example:80/../a#@other.example", "app.example", 80, "app.example:80"),
        ("http://[::1]/", "::1", 80, "[::1]"),
        ("http://user@[::1]:81/", "::1", 81, "[::1]:81"),
    ] {
        let target = Target::parse(url).expect(url);
        assert_eq!((&*target.name, target.port, &*host_header(&target.url)), (name, port, header), "{url}");
    }
    for url in [
        "http:///",
        "http://:80/",
        "nonsense",
        "file:///etc/passwd",
        "ftp://app.example/",
        "http://app.example:99999/",
        "http://app.example\\@other.example/",
    ] {
        assert!(Target::parse(url).is_err(), "{url}");
    }
}

/// Only resolves the hosts. No connection is attempted, even if the guard is broken.
#[test]
fn the_guard_refuses_loopback_in_every_notation() {
    let machine = cells_machine::Machine::start(cells_machine::Threads::default()).unwrap();
    let hosts = [
        "127.0.0.1",
        "localhost",
        "2130706433",
        "0x7f.1",
        "127.1",
        "[::1]",
        "[::ffff:127.0.0.1]",
        "user@127.0.0.1",
    ];
    machine.block_on(async {
        for host in hosts {
            let target = Target::parse(&format!("http://{host}/")).expect(host);
            resolve(&Config::default(), &target.name, target.port).await.expect_err(host);
        }
    });
}

#[test]
fn a_post_passes_through_the_guard() {
    let machine = cells_machine::Machine::start(cells_machine::Threads::default()).unwrap();
    let client = HyperHttpClient::new(machine.host(), Config::default(), Network::default());
    machine.block_on(async {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/", listener.local_addr().unwrap());
        let webhook = WebhookRequest { url, headers: Vec::new(), body: Vec::new() };
        let message = client.post(webhook).await.expect_err("a refusal").to_string();
        assert!(message.contains("outbound.private"), "{message}");
    });
}
