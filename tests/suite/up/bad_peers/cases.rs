//! The kinds of bad peers: how each connects, what it sends, and what the node must report.

use crate::prelude::*;
use actors_channel::peer_client::CHANNELS;
use bytes::Bytes;
use cells_transport::credentials::folder::{AUTHORITY_FILE, AUTHORITY_KEY_FILE};
use cells_transport::credentials::{CertificateAuthority, Credentials, folder};
use cells_transport::links::Transport;
use cells_transport::links::tls::TlsTransport;
use cluster::host::Host;
use cluster::membership::swim::seal::Seal;
use cluster::node::{BootId, CellId, Node, NodeId};
use cluster::release::Release;
use cluster::transport::link::codec::encode;
use cluster::transport::link::hello;
use cluster::transport::rpc::fragments;
use proto::ts::Micros;
use proto::v1::{Call, LinkBatch, LinkClass, LinkEnvelope, LinkHello, parcel::What};
use tokio::io::{AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream, UdpSocket};

/// The validity of test certificates, in days.
const DAYS: u32 = 90;
const DAY_US: Micros = 24 * 3600 * 1_000_000;
/// A length prefix, and three bytes that are no message.
const MALFORMED: &[u8] = b"\0\0\0\x03???";

/// How a peer connects to a node.
pub(crate) enum PeerTransport {
    Tls(Credentials),
    Tcp,
    Udp,
}

/// A peer that the node must reject.
pub(super) struct BadPeer {
    pub(super) what: &'static str,
    pub(super) by: PeerTransport,
    pub(super) sends: Vec<Bytes>,
    /// The metric that counts the rejection, and its reason label.
    pub(super) counted: (&'static str, &'static str),
    /// Text that the node must log.
    pub(super) expected_log: &'static str,
}

pub(crate) type PeerWriter = Box<dyn AsyncWrite + Send + Unpin>;

/// Connects to `to` and sends the messages. Returns the connection, which stays open until it is dropped. Returns
/// `None` for UDP, or if the node closed the connection.
pub(crate) async fn connect_and_send(
    host: &Host,
    by: &PeerTransport,
    to: &str,
    sends: &[Bytes],
) -> Result<Option<PeerWriter>> {
    let mut line: PeerWriter = match by {
        PeerTransport::Tls(credentials) => {
            let transport = TlsTransport::new(host, TcpListener::bind("127.0.0.1:0").await?, credentials)?;
            let Ok(met) = transport.connect(&to.to_owned()).await else { return Ok(None) };
            Box::new(met.stream)
        }
        PeerTransport::Tcp => Box::new(TcpStream::connect(to).await?),
        PeerTransport::Udp => {
            let socket = UdpSocket::bind("127.0.0.1:0").await?;
            for datagram in sends {
                socket.send_to(datagram, to).await?;
            }
            return Ok(None);
        }
    };
    let sent = async {
        line.write_all(&sends.concat()).await?;
        line.flush().await
    };
    Ok(sent.await.is_ok().then_some(line))
}

pub(super) fn me() -> Result<Node> {
    Ok(Node { id: NodeId::parse("stranger")?, boot: BootId(7), cell: CellId::parse("cell-1")? })
}

/// Issues credentials at time `made_us` from the certificate authority in this directory.
pub(super) fn credentials(folder: &Path, role: &str, made_us: Micros) -> Result<Credentials> {
    let text = |file| fs::read_to_string(folder.join(file));
    let authority = CertificateAuthority::from_key(&text(AUTHORITY_KEY_FILE)?)?;
    let issued = authority.issue(&me()?.id, None, &[role.to_owned()], made_us, DAYS)?;
    Ok(Credentials::from_pem(&text(AUTHORITY_FILE)?, &issued)?)
}

/// Encodes a link batch that contains one call.
pub(super) fn calls(seq: u64, service: u32, body: Bytes) -> Result<Bytes> {
    let payloads = fragments::encode(What::Call(Call { number: seq, service, body }), || seq)?;
    let envelope = |payload| LinkEnvelope { class: LinkClass::Urgent.into(), payload };
    let envelopes = payloads.into_iter().map(envelope).collect();
    Ok(encode(&LinkBatch { seq, envelopes, ..LinkBatch::default() }))
}

/// Builds the first message of a client that supports only TLS 1.2 (RFC 5246, 7.4.1.2).
fn hello_of_tls_1_2() -> Bytes {
    let session = [0];
    let ciphers = [0, 2, 0xc0, 0x2f];
    let compression = [1, 0];
    let hello = [&[3, 3][..], &[7; 32], &session, &ciphers, &compression].concat();
    let length = hello.len() as u8;
    [&[22, 3, 1, 0, length + 4, 1, 0, 0, length], &hello[..]].concat().into()
}

/// Returns the peers that are rejected during the handshake.
pub(super) fn handshake_failures(own: &Path, other_ca: &Path, now: Micros) -> Result<Vec<BadPeer>> {
    let refused = "waggle_links_refused_total";
    let unproved = "cannot authenticate the peer";
    let tls = |folder, made_us| anyhow::Ok(PeerTransport::Tls(credentials(folder, "gateway", made_us)?));
    let sent = hello::hello(&me()?, now);
    let later = encode(&LinkHello { version: 9, ..sent.clone() });
    let far = encode(&LinkHello { release: Release::CURRENT.0 + 2, started_us: u64::MAX, ..sent.clone() });
    let apart = encode(&LinkHello { cell: "cell-2".into(), ..sent });
    let expired = tls(own, now - 365 * DAY_US)?;
    let http = Bytes::from_static(b"GET / HTTP/1.1\r\n\r\n");
    let valid = || tls(own, now);
    let cases = [
        ("of another cluster", tls(other_ca, now)?, Bytes::new(), "other_authority", "\"other_authority\""),
        ("with an expired certificate", expired, Bytes::new(), "expired", "certificate expired"),
        ("with an older TLS", PeerTransport::Tcp, hello_of_tls_1_2(), "downgraded", "peer is incompatible"),
        ("without TLS", PeerTransport::Tcp, http, "unproved", unproved),
        ("with a newer wire version", valid()?, later, "hello", "the peer uses link protocol version 9"),
        ("of a much later release", valid()?, far, "other_release", "Stop all nodes"),
        ("of another cell", valid()?, apart, "other_cell", "node.cell must be the same on all nodes"),
        ("with a malformed hello", valid()?, MALFORMED.into(), "codec", "first message is not a valid hello"),
    ];
    let bad_peer = |(what, by, sends, reason, expected_log)| {
        let sends = vec![sends];
        let counted = (refused, reason);
        BadPeer { what, by, sends, counted, expected_log }
    };
    Ok(cases.into_iter().map(bad_peer).collect())
}

/// Returns the peers that establish a link and then misbehave.
pub(super) fn link_violations(own: &Path, now: Micros) -> Result<Vec<BadPeer>> {
    let down = "waggle_links_down_total";
    let envelope = Bytes::copy_from_slice(&(20u32 << 20).to_be_bytes());
    let cases = [
        ("with a 20 MB message", envelope, (down, "broken"), "a message of 20971520 bytes is longer than"),
        ("with a malformed message", MALFORMED.into(), (down, "broken"), "cannot decode the link message"),
        ("that falls silent", Bytes::new(), (down, "silent"), "no heartbeat was received in time"),
        (
            "with a call that its role does not allow",
            calls(1, CHANNELS, Bytes::new())?,
            ("waggle_calls_refused_total", "role"),
            "rejected a request: the peer lacks the required role",
        ),
    ];
    let bad_peer = |(what, sends, counted, expected_log)| {
        let by = PeerTransport::Tls(credentials(own, "store", now)?);
        let hello = encode(&hello::hello(&me()?, now));
        Ok(BadPeer { what, by, sends: vec![hello, sends], counted, expected_log })
    };
    cases.into_iter().map(bad_peer).collect()
}

/// Returns the peers that send bad datagrams.
pub(super) fn datagrams(own: &Path) -> Result<Vec<BadPeer>> {
    let once = Bytes::from(Seal::new(&folder::gossip_keys(own)?, BootId(7)).seal(b"?"));
    let foreign = Bytes::from(Seal::new(&[[7; 32]], BootId(7)).seal(b"?"));
    let cases = [
        ("that replays a datagram", vec![once.clone(), once], "replayed", ""),
        ("with another key", vec![foreign], "key", "gossip.keys must be the same on all nodes"),
    ];
    let bad_peer = |(what, sends, reason, expected_log)| BadPeer {
        what,
        by: PeerTransport::Udp,
        sends,
        counted: ("waggle_gossip_refused_total", reason),
        expected_log,
    };
    Ok(cases.into_iter().map(bad_peer).collect())
}
