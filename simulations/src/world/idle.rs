//! Detects when every task of the runtime is waiting.
//!
//! A current-thread runtime calls its park hook exactly when nothing is runnable. If the hook wakes a task, that task
//! runs and the thread does not sleep. Unlike a sleep on the paused clock, this needs no system call.

use parking_lot::Mutex;
use std::{
    future::poll_fn,
    sync::Arc,
    task::{Poll, Waker},
};

/// The signal from the park hook to the driver.
#[derive(Clone, Default)]
pub(crate) struct IdleSignal(Arc<Mutex<Waiting>>);

#[derive(Default)]
struct Waiting {
    driver: Option<Waker>,
    idle: bool,
}

impl IdleSignal {
    /// Signals that nothing is runnable. Called from the park hook.
    pub(crate) fn announce(&self) {
        let mut waiting = self.0.lock();
        if let Some(driver) = waiting.driver.take() {
            waiting.idle = true;
            drop(waiting);
            driver.wake();
        }
    }

    /// Completes when nothing but the caller is runnable.
    pub(crate) async fn wait(&self) {
        poll_fn(|context| {
            let mut waiting = self.0.lock();
            if std::mem::take(&mut waiting.idle) {
                return Poll::Ready(());
            }
            waiting.driver = Some(context.waker().clone());
            Poll::Pending
        })
        .await;
    }
}
