//! Holds a call whose home region is lost until another region has taken over, if a load balancer asks for that.
//!
//! The balancer may have sent the call to the lost region first. Slack's SDKs do not know its key, so they would
//! repeat a refused call under a new one, and it could take effect twice.

use super::{Forwarder, LocalRoutes, RoutingKey, failure, is_repeatable};
use crate::proxy::{RequestBody, SendError};
use crate::route::Route;
use crate::{HttpResponse, count_refusal};
use hyper::http::request::Parts;
use std::time::Duration;

const HEADER: &str = "waggle-await-home";
/// No further attempt starts after this time. Slack's SDK for Python gives up after 30 s.
const WAIT_MAX: Duration = Duration::from_secs(25);
const RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// Marks the response to a request that no home has answered.
#[derive(Clone, Copy)]
pub(super) struct NoHome;

/// Returns whether a request asks to wait, and is a call that its key makes safe to repeat.
pub(super) fn is_requested(head: &Parts) -> bool {
    head.headers.contains_key(HEADER)
        && matches!(Route::of(head.uri.path()), Route::Api(_) | Route::Webhook(_) | Route::Respond(_))
        && is_repeatable(head)
}

impl Forwarder<'_> {
    /// Like [`Self::deliver`], for a body that was read whole. If no home answers in time, the outcome is unknown.
    pub(super) async fn deliver_or_await(
        self,
        key: &RoutingKey,
        head: &Parts,
        mut body: RequestBody,
        local: &LocalRoutes<'_>,
    ) -> HttpResponse {
        let host = &self.context.host;
        let deadline = host.monotonic() + WAIT_MAX;
        let first = Box::pin(self.deliver(key, head, body.for_attempt(), local)).await;
        if first.extensions().get::<NoHome>().is_none() {
            return first;
        }

        let Ok(_permit) = self.state.awaiting.try_acquire() else {
            count_refusal("calls_max");
            return failure(head, SendError::Unknown);
        };
        while host.monotonic() < deadline {
            host.sleep(RETRY_INTERVAL).await;
            let response = Box::pin(self.deliver(key, head, body.for_attempt(), local)).await;
            if SendError::reported_by(&response).is_none() {
                return response;
            }
        }
        failure(head, SendError::Unknown)
    }
}
