//! Collects what librdkafka reports only through callbacks: the reasons for errors, and changes of the assignment.

use parking_lot::Mutex;
use rdkafka::ClientContext;
use rdkafka::consumer::{BaseConsumer, ConsumerContext, Rebalance};
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use std::sync::atomic::{AtomicBool, Ordering};

#[derive(Default)]
pub(super) struct Context {
    reason: Mutex<Option<String>>,
    is_refused: AtomicBool,
    is_member: AtomicBool,
    is_reassigned: AtomicBool,
}

impl Context {
    /// Returns the reason that the client gave last, because an error has only a code.
    pub(super) fn explain(&self, error: &KafkaError) -> String {
        let reason = self.reason.lock().clone();
        reason.unwrap_or_else(|| error.to_string())
    }

    /// Returns whether a TLS handshake or a login has failed.
    pub(super) fn is_refused(&self) -> bool {
        self.is_refused.load(Ordering::Acquire)
    }

    /// Returns whether the client has an assignment in its group, which may be empty.
    pub(super) fn is_member(&self) -> bool {
        self.is_member.load(Ordering::Acquire)
    }

    /// Returns whether partitions were assigned since the last call.
    pub(super) fn take_is_reassigned(&self) -> bool {
        self.is_reassigned.swap(false, Ordering::AcqRel)
    }
}

impl ClientContext for Context {
    fn error(&self, error: KafkaError, reason: &str) {
        let code = error.rdkafka_error_code();
        let is_refusal = matches!(code, Some(RDKafkaErrorCode::Authentication | RDKafkaErrorCode::SSL));
        self.is_refused.fetch_or(is_refusal, Ordering::AcqRel);
        // This code only sums up the errors before it.
        if code != Some(RDKafkaErrorCode::AllBrokersDown) {
            *self.reason.lock() = Some(reason.to_owned());
        }
    }
}

impl ConsumerContext for Context {
    fn post_rebalance(&self, _: &BaseConsumer<Self>, rebalance: &Rebalance<'_>) {
        let is_assigned = matches!(rebalance, Rebalance::Assign(_));
        self.is_member.store(is_assigned, Ordering::Release);
        self.is_reassigned.fetch_or(is_assigned, Ordering::AcqRel);
    }
}
