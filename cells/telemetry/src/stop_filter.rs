//! Leaves out the warnings that a process causes by its own stop.
//!
//! Background tasks run until the process exits. Between the end of the actors and that exit, each may find the store
//! closed, and warn that it will retry. The work is stored, and the next owner continues it, so an operator has nothing
//! to do. Errors are always logged, and so is everything if `log.filter` enables `debug`.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use tracing::level_filters::LevelFilter;
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::layer::{Context, Layer};

/// The modules that announce retries which a draining node leaves to others. Its peers may be stopping too.
const RETRYING: [&str; 3] =
    ["actors_channel::router::activation", "cells_transport::storing_regions", "cluster::jobs"];
/// The prefix of the engines' crates. They work until the exit, so their warnings count.
const ENGINES: &str = "cells_store";

/// How far the stop has got. Clones share it.
#[derive(Clone, Default)]
pub(crate) struct StopFilter {
    pub(crate) is_draining: Arc<AtomicBool>,
    pub(crate) has_ended: Arc<AtomicBool>,
}

impl StopFilter {
    fn hides(&self, level: Level, target: &str) -> bool {
        let is_interrupted = || self.has_ended.load(Relaxed) && !target.starts_with(ENGINES);
        let is_retry =
            || self.is_draining.load(Relaxed) && RETRYING.iter().any(|module| target.starts_with(module));
        level == Level::WARN && (is_interrupted() || is_retry())
    }
}

impl<S: Subscriber> Layer<S> for StopFilter {
    fn event_enabled(&self, event: &Event<'_>, _: Context<'_, S>) -> bool {
        !self.hides(*event.metadata().level(), event.metadata().target())
            || LevelFilter::current() >= LevelFilter::DEBUG
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_and_the_warnings_of_the_store_outlast_a_stop() {
        let filter = StopFilter::default();
        let targets = ["cluster::jobs::status", "actors::node::clustered", "cells_store_redb::checkpointer"];
        let hidden = |level| targets.map(|target| filter.hides(level, target));
        assert_eq!(hidden(Level::WARN), [false; 3]);
        filter.is_draining.store(true, Relaxed);
        assert_eq!(hidden(Level::WARN), [true, false, false]);
        filter.has_ended.store(true, Relaxed);
        assert_eq!((hidden(Level::WARN), hidden(Level::ERROR)), ([true, true, false], [false; 3]));
    }
}
