//! Remembers how the node's last email went, for `waggle cluster health` and `waggle doctor`.

use crate::transport::{Mail, Mailer, SendError};
use actors_context::Context;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use std::sync::Arc;

/// Maximum length of the reason for a failure, in characters.
const REASON_CHARS_MAX: usize = 300;

/// The result of the last attempt. Clones share it.
#[derive(Clone, Default)]
struct Last(Arc<Mutex<Option<Result<(), String>>>>);

/// Returns the result of the node's last attempt to send an email, if it has made one.
pub fn result(context: &Context) -> Option<Result<(), String>> {
    context.router.extensions().get::<Last>()?.0.lock().clone()
}

/// Returns a mailer that records the result of each attempt.
pub(crate) fn observed(context: &Context, mailer: Arc<dyn Mailer>) -> Arc<dyn Mailer> {
    Arc::new(Observed { mailer, last: context.router.extensions().get_or_default() })
}

struct Observed {
    mailer: Arc<dyn Mailer>,
    last: Last,
}

impl Mailer for Observed {
    fn send(&self, mail: Mail) -> BoxFuture<'_, Result<(), SendError>> {
        Box::pin(async move {
            let result = self.mailer.send(mail).await;
            let reason = |error: SendError| {
                error.to_string().replace(char::is_control, " ").chars().take(REASON_CHARS_MAX).collect()
            };
            *self.last.0.lock() = Some(result.clone().map_err(reason));
            result
        })
    }

    fn connections_max(&self) -> usize {
        self.mailer.connections_max()
    }
}
