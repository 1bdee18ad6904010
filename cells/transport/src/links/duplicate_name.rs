//! Detects another process with this node's name. Two such processes would keep taking each other's links and slots.

use super::connection::{receive_hello, send_hello};
use super::{HandshakeError, PeerIdentity, PeerStream, Shared, StreamLinks, Transport};
use cluster::transport::link::codec::Decoder;
use cluster::transport::link::hello;
use cluster::transport::link::hello::Incarnation;
use proto::v1::LinkHello;
use std::time::Duration;

/// Timeout for a query, after which the result is unknown. A starting node waits for it.
const QUERY_TIMEOUT: Duration = Duration::from_secs(1);
/// The same for a node outside the home region. A query takes about three round trips.
const REMOTE_QUERY_TIMEOUT: Duration = Duration::from_secs(3);

/// A queried peer that has sent its hello. Its answer about the name follows on the stream.
pub(super) struct PendingQuery<S> {
    proved: Option<PeerIdentity>,
    pub(super) hello: LinkHello,
    pub(super) stream: S,
    decoder: Decoder,
}

impl<T: Transport> StreamLinks<T> {
    /// Asks the node at an address whether another live incarnation has this node's name. That may be the queried node
    /// itself or one of its connected peers. A dead incarnation stops counting as soon as its link is silent.
    ///
    /// # Errors
    /// The address is unreachable or does not respond, so the result is unknown.
    #[cluster::boxed]
    pub async fn ask_holder(&self, address: &T::Address) -> Result<Option<Incarnation>, HandshakeError> {
        self.0.query_name_holder(address).await
    }

    /// Returns the incarnation that runs under this node's name at an address, or `None` if it is this process. If the
    /// transport authenticates, the peer has presented a certificate with this name.
    ///
    /// # Errors
    /// The address is unreachable, or a different node listens there.
    #[cluster::boxed]
    pub async fn meet_namesake(&self, address: &T::Address) -> Result<Option<Incarnation>, HandshakeError> {
        let host = &self.0.host;
        let me = &self.0.node;
        let query = host.timeout(QUERY_TIMEOUT, self.0.start_query(address)).await;
        let PendingQuery { proved, hello: peer_hello, .. } = query.unwrap_or(Err(HandshakeError::Silent))?;
        let peer = hello::peer(&peer_hello)?;
        let found = proved.map_or(peer.id, |proved| proved.node);
        if found != me.id {
            return Err(HandshakeError::OtherNode { expected: me.id.clone(), found });
        }
        Ok((peer.boot != me.boot)
            .then_some(Incarnation { started_us: peer_hello.started_us, boot: peer.boot }))
    }

    /// Returns whether this incarnation is newer than `other`, and therefore keeps the name.
    pub fn outlives(&self, other: &Incarnation) -> bool {
        Incarnation { started_us: self.0.started_us, boot: self.0.node.boot } > *other
    }
}

impl<T: Transport> Shared<T> {
    pub(super) fn query_timeout(&self) -> Duration {
        if self.is_distant(None) { REMOTE_QUERY_TIMEOUT } else { QUERY_TIMEOUT }
    }

    /// See [`StreamLinks::ask_holder`].
    pub(super) async fn query_name_holder(
        &self,
        address: &T::Address,
    ) -> Result<Option<Incarnation>, HandshakeError> {
        let asking = async {
            let PendingQuery { mut stream, mut decoder, .. } = self.start_query(address).await?;
            Ok(hello::holder(&receive_hello(&mut stream, &mut decoder).await?))
        };
        self.host.timeout(self.query_timeout(), asking).await.unwrap_or(Err(HandshakeError::Silent))
    }

    /// Connects, sends a hello marked as a query, and receives the peer's hello.
    pub(super) async fn start_query(
        &self,
        address: &T::Address,
    ) -> Result<PendingQuery<T::Stream>, HandshakeError> {
        let PeerStream { mut stream, proved } = self.transport.connect(address).await?;
        let mut decoder = Decoder::new(&self.config);
        send_hello(&mut stream, &LinkHello { asks: true, ..self.hello() }).await?;
        let peer_hello = receive_hello(&mut stream, &mut decoder).await?;
        Ok(PendingQuery { proved, hello: peer_hello, stream, decoder })
    }
}
