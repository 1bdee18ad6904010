use super::*;
use cells_machine::{Machine, Threads};
use futures::{SinkExt, StreamExt};
use std::time::Duration;
use tokio::io::{AsyncReadExt, DuplexStream, duplex};
use tokio_tungstenite::WebSocketStream;
use tungstenite::protocol::Role;

const FRAME_MAX: usize = 64 * 1024;

type Client = WebSocketStream<DuplexStream>;

fn machine() -> Machine {
    Machine::start(Threads { shards: 1, workers: 1, blocking_max: 1 }).unwrap()
}

fn limits(machine: &Machine) -> Arc<SocketLimits> {
    let close_timeout = Duration::from_millis(50);
    Arc::new(SocketLimits {
        host: machine.host(),
        frame_bytes_max: FRAME_MAX,
        control_frames_per_s_max: 10,
        close_timeout,
    })
}

/// Returns a server socket and its far end, which buffers at most `capacity` unread bytes.
fn raw(machine: &Machine, capacity: usize) -> (Socket<DuplexStream>, DuplexStream) {
    let (near, client_stream) = duplex(capacity);
    (Socket::new(near, &[], limits(machine)), client_stream)
}

async fn pair(machine: &Machine, capacity: usize) -> (Socket<DuplexStream>, Client) {
    let (socket, client_stream) = raw(machine, capacity);
    (socket, WebSocketStream::from_raw_socket(client_stream, Role::Client, None).await)
}

/// Builds a client frame with a zero mask, so the payload stays readable.
fn client_frame(first: u8, payload: &[u8]) -> Vec<u8> {
    assert!(payload.len() < 126);
    [&[first, 0x80 | payload.len() as u8, 0, 0, 0, 0], payload].concat()
}

async fn next(socket: &mut Socket<DuplexStream>) -> Option<Result<Incoming, SocketError>> {
    socket.next().await
}

#[test]
fn reassembles_fragmented_messages() {
    let machine = machine();
    machine.block_on(async {
        let (mut socket, mut client_stream) = raw(&machine, FRAME_MAX);
        let bytes = [
            client_frame(0x01, b"frag"),
            client_frame(0x89, b"between"),
            client_frame(0x80, b"mented"),
            client_frame(0x82, &[0, 255]),
            client_frame(0x8a, b""),
        ]
        .concat();
        let writer = async {
            for byte in &bytes {
                client_stream.write_all(std::slice::from_ref(byte)).await.unwrap();
                tokio::task::yield_now().await;
            }
        };
        let reader = async {
            assert_eq!(next(&mut socket).await, Some(Ok(Incoming::Text(Bytes::from_static(b"fragmented")))));
            assert_eq!(next(&mut socket).await, Some(Ok(Incoming::Binary(Bytes::from_static(&[0, 255])))));
            assert_eq!(next(&mut socket).await, Some(Ok(Incoming::Pong)));
        };
        futures::join!(writer, reader);
        let mut answer = [0; 9];
        client_stream.read_exact(&mut answer).await.unwrap();
        assert_eq!(&answer, b"\x8a\x07between", "a ping is answered with its payload");
    });
}

#[test]
fn frames_and_pongs_never_interleave() {
    let machine = machine();
    machine.block_on(async {
        let (mut socket, client) = pair(&machine, 1).await;
        let (mut to_server, mut from_server) = client.split();
        let frames: Vec<Bytes> =
            (0..200u32)
                .map(|n| {
                    if n % 7 == 0 {
                        Bytes::new()
                    } else {
                        proto::frame::text(format!("event {n}").as_bytes())
                    }
                })
                .collect();
        let server = async {
            for half in frames.chunks(100) {
                socket.send(half).await.unwrap();
                assert_eq!(next(&mut socket).await, Some(Ok(Incoming::Text(Bytes::from_static(b"go on")))));
            }
            assert_eq!(next(&mut socket).await, None);
            drop(socket);
        };
        let writer = async {
            for half in 0..2u8 {
                to_server.send(Message::Ping(vec![half].into())).await.unwrap();
                to_server.send(Message::Text("go on".into())).await.unwrap();
            }
            to_server.close().await.unwrap();
        };
        let reader = async {
            let mut texts = Vec::new();
            let mut pongs = 0;
            while let Some(Ok(message)) = from_server.next().await {
                match message {
                    Message::Text(text) => texts.push(text.to_string()),
                    Message::Pong(_) => pongs += 1,
                    _ => {}
                }
            }
            (texts, pongs)
        };
        let ((), (), (texts, pongs)) = futures::join!(server, writer, reader);
        let expected: Vec<String> = (0..200).filter(|n| n % 7 != 0).map(|n| format!("event {n}")).collect();
        assert_eq!(texts, expected);
        assert_eq!(pongs, 2);
    });
}

#[test]
fn rejects_oversized_message_from_its_header() {
    let machine = machine();
    machine.block_on(async {
        let (mut socket, mut client_stream) = raw(&machine, 4096);
        let mut head = vec![0x82, 0xff];
        head.extend_from_slice(&(FRAME_MAX as u64 + 1).to_be_bytes());
        head.extend_from_slice(&[0; 4]);
        client_stream.write_all(&head).await.unwrap();
        assert_eq!(next(&mut socket).await, Some(Err(SocketError::TooLarge)));
        let peer = async {
            let mut answer = Vec::new();
            client_stream.read_to_end(&mut answer).await.unwrap();
            drop(client_stream);
            answer
        };
        let ((), answer) = futures::join!(socket.close(4003, "frame_too_large"), peer);
        assert_eq!(answer[..4], [0x88, 17, 0x0f, 0xa3]);
        assert_eq!(&answer[4..], b"frame_too_large");
        assert_eq!(next(&mut socket).await, None);
        assert!(socket.send(&[proto::frame::text(b"late")]).await.is_err());
    });
}

#[test]
fn reports_protocol_and_utf8_errors() {
    let machine = machine();
    machine.block_on(async {
        let cases: [(&[u8], bool); 5] = [
            (&[0x81, 0x81, 0, 0, 0, 0, 0xff], true),  // text that is not UTF-8
            (&[0x81, 0x01, b'x'], false),             // a client's frame without a mask
            (&[0xc1, 0x81, 0, 0, 0, 0, b'x'], false), // compression that was not negotiated
            (&[0x83, 0x80, 0, 0, 0, 0], false),       // an unknown opcode
            (&[0x80, 0x81, 0, 0, 0, 0, b'x'], false), // a continuation without a first fragment
        ];
        for (bytes, utf8) in cases {
            let (mut socket, mut client_stream) = raw(&machine, 4096);
            client_stream.write_all(bytes).await.unwrap();
            match next(&mut socket).await {
                Some(Err(SocketError::NotUtf8)) => assert!(utf8, "{bytes:?}"),
                Some(Err(SocketError::Protocol(_))) => assert!(!utf8, "{bytes:?}"),
                other => panic!("{bytes:?} gave {other:?}"),
            }
            assert_eq!(next(&mut socket).await, None);
        }
    });
}

#[test]
fn a_flood_of_pings_is_refused() {
    let machine = machine();
    machine.block_on(async {
        let (mut socket, mut client_stream) = raw(&machine, 4096);
        client_stream.write_all(&client_frame(0x89, b"x").repeat(11)).await.unwrap();
        client_stream.write_all(&client_frame(0x82, b"never seen")).await.unwrap();
        assert!(matches!(next(&mut socket).await, Some(Err(SocketError::Protocol(_)))));
        assert_eq!(next(&mut socket).await, None);
    });
}

#[test]
fn a_close_of_either_side_is_answered_and_ends_the_stream() {
    let machine = machine();
    machine.block_on(async {
        let (mut socket, mut client) = pair(&machine, 4096).await;
        let peer = async {
            client.close(Some(CloseFrame { code: 1000.into(), reason: "bye".into() })).await.unwrap();
            client.next().await
        };
        let (end, answer) = futures::join!(socket.next(), peer);
        assert_eq!(end, None);
        assert!(matches!(answer, Some(Ok(Message::Close(Some(frame)))) if u16::from(frame.code) == 1000));

        let (mut socket, mut client) = pair(&machine, 4096).await;
        let peer = async {
            let first = client.next().await;
            assert!(client.next().await.is_none_or(|end| end.is_err()));
            first
        };
        let reason = "ä".repeat(100);
        let ((), answer) = futures::join!(socket.close(4000, &reason), peer);
        let Some(Ok(Message::Close(Some(frame)))) = answer else { panic!("{answer:?}") };
        assert_eq!((u16::from(frame.code), frame.reason.as_str()), (4000, &*"ä".repeat(61)));
    });
}

#[test]
fn a_peer_that_never_answers_a_close_does_not_hold_it_up() {
    let machine = machine();
    machine.block_on(async {
        let (mut socket, mut client_stream) = raw(&machine, 4096);
        socket.close(4008, "idle").await;
        let mut answer = Vec::new();
        client_stream.read_to_end(&mut answer).await.unwrap();
        assert_eq!(answer, b"\x88\x06\x0f\xa8idle");
    });
}

#[test]
fn sends_nothing_after_a_write_is_cancelled_mid_frame() {
    let machine = machine();
    machine.block_on(async {
        let (mut socket, mut client_stream) = raw(&machine, 10);
        let frame = proto::frame::text(&[b'x'; 100]);
        let host = machine.host();
        assert!(
            host.timeout(Duration::from_millis(1), socket.send(std::slice::from_ref(&frame))).await.is_err()
        );
        assert!(socket.send(std::slice::from_ref(&frame)).await.is_err());
        assert_eq!(next(&mut socket).await, None);
        socket.close(4006, "slow_consumer").await;
        let mut got = Vec::new();
        client_stream.read_to_end(&mut got).await.unwrap();
        assert_eq!(got, &frame[..10], "nothing may be written after a partial frame");
    });
}

#[test]
fn an_idle_socket_is_small_again_after_a_large_message() {
    let machine = machine();
    machine.block_on(async {
        let (mut socket, mut client) = pair(&machine, 256).await;
        let large = "y".repeat(FRAME_MAX);
        for round in 0..3u8 {
            let exchange = async {
                client.send(Message::Text(large.clone().into())).await.unwrap();
                client.send(Message::Binary(vec![round].into())).await.unwrap();
            };
            let (one, ()) = futures::join!(socket.next(), exchange);
            assert_eq!(one, Some(Ok(Incoming::Text(Bytes::from(large.clone())))));
            assert_eq!(next(&mut socket).await, Some(Ok(Incoming::Binary(Bytes::from(vec![round])))));
            assert!(socket.context.is_some());
            assert!(futures::poll!(std::pin::pin!(socket.next())).is_pending());
            assert!(socket.context.is_none(), "the buffer of round {round} was not released");
        }
    });
}

#[test]
fn socket_fits_in_512_bytes() {
    assert!(
        size_of::<Socket<tokio::net::TcpStream>>() <= 512,
        "{}",
        size_of::<Socket<tokio::net::TcpStream>>()
    );
}
