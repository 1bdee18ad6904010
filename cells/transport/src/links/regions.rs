//! The differences of links between regions: longer timeouts, and peers whose names are not known in advance.

use super::duplicate_name::PendingQuery;
use super::{HandshakeError, Shared, StreamLinks, Transport};
use cluster::node::Node;
use cluster::region::Location;
use cluster::transport::link::{LinkConfig, hello};

impl<T: Transport> StreamLinks<T> {
    /// Returns the node at an address, and its location if it names one. A link to it verifies the name.
    ///
    /// # Errors
    /// The address is unreachable, does not respond, or rejects this node's certificate.
    #[cluster::boxed]
    pub async fn identify(&self, address: &T::Address) -> Result<(Node, Option<Location>), HandshakeError> {
        let query = self.0.host.timeout(self.0.query_timeout(), self.0.start_query(address)).await;
        let PendingQuery { hello: peer_hello, .. } = query.unwrap_or(Err(HandshakeError::Silent))?;
        Ok((hello::peer(&peer_hello)?, hello::location(&peer_hello)))
    }
}

impl<T: Transport> Shared<T> {
    /// Returns whether a peer is in another region. A peer without a location is in the home region.
    pub(super) fn is_distant(&self, peer: Option<&Location>) -> bool {
        match &self.location {
            Some(own) => own.is_distant_from(peer),
            None => peer.is_some_and(|peer| peer.is_remote),
        }
    }

    /// Returns the limits of a link to a peer. Both ends choose the same.
    pub(super) fn config_for(&self, peer: Option<&Location>) -> LinkConfig {
        if self.is_distant(peer) { self.config.between_regions() } else { self.config }
    }
}
