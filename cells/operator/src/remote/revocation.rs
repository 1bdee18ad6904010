//! Checks a remote operator's certificate against the list of revoked ones.

use crate::{OperatorErrorKind, Reply, Request};
use actors::node::commands::describe;
use actors_admin::command::{Effect, Right};
use actors_admin::revocations::Revocations;
use actors_context::Context;
use std::time::Duration;

/// Maximum wait for the list. An operator must be able to see the status of a cluster whose store does not answer.
const READ_TIMEOUT: Duration = Duration::from_secs(3);

/// A node's check of certificates.
pub(super) struct RevocationCheck {
    context: Context,
    known: Revocations,
}

impl RevocationCheck {
    pub(super) fn new(context: Context) -> Self {
        Self { context, known: Revocations::default() }
    }

    /// Returns whether a certificate is revoked, or `None` if the store does not say.
    pub(super) async fn is_revoked(&self, id: &str) -> Option<bool> {
        if self.known.contains(id) {
            return Some(true);
        }
        let read = self.context.host.timeout(READ_TIMEOUT, self.known.refresh(&self.context)).await;
        matches!(read, Ok(Ok(()))).then(|| self.known.contains(id))
    }

    /// Returns the refusal of a request on a connection that was admitted earlier, if it must not run.
    pub(super) async fn refusal(&self, id: &str, request: &Request) -> Option<Reply> {
        let only_observes = describe(&request.verb).is_some_and(|command| {
            command.right == Right::Observe && matches!(command.effect, Effect::Read | Effect::FrequentRead)
        });
        if only_observes && request.verb.starts_with("cluster.") {
            return None;
        }
        let why = match self.is_revoked(id).await {
            Some(false) => return None,
            Some(true) => "nothing was changed, because the certificate has been revoked",
            None => {
                "nothing was changed, because the store's list of revoked certificates cannot be read; try again"
            }
        };
        Some(Reply::refused(OperatorErrorKind::Refused, why))
    }
}
