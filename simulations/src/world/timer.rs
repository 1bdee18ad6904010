//! A sleep that is completed by the event queue.

use crate::world::World;
use crate::world::machine::MachineIncarnation;
use crate::world::queue::EventAction;
use parking_lot::Mutex;
use std::{
    future::Future,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, Waker},
    time::Duration,
};

/// State shared by the sleeper and the queue. The queue discards it if the sleeper was dropped.
#[derive(Default)]
pub(crate) struct Timer(Mutex<(bool, Option<Waker>)>);

impl Timer {
    /// Marks the timer as expired and wakes the sleeper.
    pub(crate) fn fire(&self) {
        let mut state = self.0.lock();
        state.0 = true;
        let waker = state.1.take();
        drop(state);
        if let Some(waker) = waker {
            waker.wake();
        }
    }
}

/// A future that completes when the queue fires its timer.
pub(crate) struct Sleep(Arc<Timer>);

impl Future for Sleep {
    type Output = ();

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        let mut state = self.0.0.lock();
        if state.0 {
            return Poll::Ready(());
        }
        state.1 = Some(context.waker().clone());
        Poll::Pending
    }
}

impl World {
    /// Completes after `delay` of world time. Intended for scenarios and clients, which belong to no machine.
    pub fn sleep(&self, delay: Duration) -> impl Future<Output = ()> + Send + use<> {
        self.sleep_of(None, delay)
    }

    pub(crate) fn sleep_of(&self, owner: Option<MachineIncarnation>, delay: Duration) -> Sleep {
        let timer = Arc::new(Timer::default());
        let at = self.now_ns().saturating_add(super::clock::nanos(delay));
        self.schedule_at(at, owner, "sleep", [0, 0], EventAction::Wake(timer.clone()));
        Sleep(timer)
    }
}
