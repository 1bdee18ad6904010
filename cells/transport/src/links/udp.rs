//! Datagrams over UDP.

use bytes::Bytes;
use cluster::host::Host;
use cluster::membership::gossip::Datagrams;
use cluster::membership::swim::seal::SEAL_BYTES;
use cluster::membership::swim::{Address, DATAGRAM_BYTES_MAX};
use futures::future::BoxFuture;
use std::{io, sync::Arc, time::Duration};
use tokio::net::UdpSocket;

/// Backoff after a failed read, such as an ICMP error caused by a dead peer.
const READ_BACKOFF: Duration = Duration::from_millis(1);

/// A socket for gossip.
pub struct UdpDatagrams {
    host: Host,
    socket: Arc<UdpSocket>,
}

impl UdpDatagrams {
    /// Binds an address. Port 0 picks a free port.
    pub async fn bind(host: &Host, address: &str) -> io::Result<Self> {
        Ok(Self { host: host.clone(), socket: Arc::new(UdpSocket::bind(address).await?) })
    }
    /// Returns the bound address.
    pub fn address(&self) -> io::Result<Address> {
        Ok(Address::parse(self.socket.local_addr()?.to_string())
            .expect("a socket address fits the length limit"))
    }
}

impl Datagrams for UdpDatagrams {
    fn send(&self, to: &Address, datagram: Vec<u8>) {
        // Gossip normally carries socket addresses. A host name is resolved in a separate task, so the sender does not
        // wait.
        match to.as_str().parse() {
            Ok(address) => drop(self.socket.try_send_to(&datagram, address)),
            Err(_) => {
                let socket = self.socket.clone();
                let to = to.clone();
                self.host.spawn("datagram", async move {
                    if let Err(error) = socket.send_to(&datagram, to.as_str()).await {
                        tracing::debug!(%to, %error, "cannot send a datagram");
                    }
                });
            }
        }
    }

    fn next(&self) -> BoxFuture<'_, Option<(Address, Bytes)>> {
        Box::pin(async move {
            let mut buffer = [0; DATAGRAM_BYTES_MAX + SEAL_BYTES];
            loop {
                match self.socket.recv_from(&mut buffer).await {
                    Ok((length, from)) => {
                        let from =
                            Address::parse(from.to_string()).expect("a socket address fits the length limit");
                        return Some((from, Bytes::copy_from_slice(&buffer[..length])));
                    }
                    Err(error) => {
                        tracing::debug!(%error, "cannot read a datagram");
                        self.host.sleep(READ_BACKOFF).await;
                    }
                }
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cells_machine::{Machine, Threads};
    use cluster::membership::gossip::Gossip;
    use cluster::membership::swim::{Identity, Swim, SwimConfig};
    use cluster::node::{BootId, CellId, NodeId};

    /// Starts a gossip member on loopback that joins through `seed`.
    async fn join(host: &Host, number: u64, key: u8, seed: Option<&Address>) -> (Gossip, Address) {
        let socket = UdpDatagrams::bind(host, "127.0.0.1:0").await.unwrap();
        let gossip = socket.address().unwrap();
        let me = Identity {
            node: NodeId::parse(&format!("n{number}")).unwrap(),
            boot: BootId(number),
            cell: CellId::parse("a").unwrap(),
            gossip: gossip.clone(),
            link: gossip.clone(),
            rank: host.now_us(),
        };
        let seeds = seed.into_iter().cloned().collect();
        let swim = Swim::new(me, seeds, SwimConfig::default(), &host.entropy().fork(&number.to_string()));
        (Gossip::start(host, swim, &[[key; 32]], Arc::new(socket)), gossip)
    }

    #[test]
    fn nodes_join_by_one_seed_only_with_the_gossip_key() {
        let machine = Machine::start(Threads { shards: 1, workers: 2, blocking_max: 1 }).unwrap();
        machine.block_on(async {
            let host = machine.host();
            let (first, seed) = join(&host, 0, 7, None).await;
            let (outsider, _) = join(&host, 9, 8, Some(&seed)).await;
            let mut all = vec![first];
            for number in 1..4 {
                all.push(join(&host, number, 7, Some(&seed)).await.0);
            }
            for gossip in &mut all {
                while gossip.view().members.len() < 3 {
                    assert!(gossip.changed().await);
                }
                assert!(gossip.view().incarnation(&NodeId::parse("n9").unwrap()).is_none());
            }
            assert_eq!(outsider.view().members.len(), 0);
        });
    }
}
