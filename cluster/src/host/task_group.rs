//! The tasks of one [`Host`](super::Host), which stop together.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};

/// How far a group of tasks has got in stopping. A group also follows the one that it is part of.
#[derive(Default)]
pub(super) struct TaskGroup {
    parent: Option<Arc<TaskGroup>>,
    is_draining: AtomicBool,
    is_cancelled: AtomicBool,
}

impl TaskGroup {
    pub(super) fn part_of(parent: Arc<Self>) -> Self {
        Self { parent: Some(parent), ..Self::default() }
    }

    pub(super) fn begin_drain(&self) {
        self.is_draining.store(true, Ordering::SeqCst);
    }

    pub(super) fn cancel(&self) {
        self.begin_drain();
        self.is_cancelled.store(true, Ordering::SeqCst);
    }

    pub(super) fn is_draining(&self) -> bool {
        self.is_draining.load(Ordering::SeqCst) || self.parent.as_deref().is_some_and(Self::is_draining)
    }

    fn is_cancelled(&self) -> bool {
        self.is_cancelled.load(Ordering::SeqCst) || self.parent.as_deref().is_some_and(Self::is_cancelled)
    }
}

pin_project_lite::pin_project! {
    /// A task that ends at its next wake-up once its group is cancelled. A cancellation token would also wake it, but
    /// takes a lock that all tasks share in each poll.
    pub(super) struct InGroup<F> {
        #[pin]
        pub(super) task: F,
        pub(super) group: Arc<TaskGroup>,
    }
}

impl<F: Future<Output = ()>> Future for InGroup<F> {
    type Output = ();

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        let this = self.project();
        if this.group.is_cancelled() { Poll::Ready(()) } else { this.task.poll(context) }
    }
}
