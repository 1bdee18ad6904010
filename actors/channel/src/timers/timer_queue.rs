//! Logs, ordered by the time at which their timers fire. It is pure.

use actors_store::LogId;
use proto::ts::Micros;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// When a log's timer fires.
#[derive(Debug, Clone, Copy)]
pub enum FireTime {
    /// At this wall-clock time.
    At(Micros),
    /// After this delay, regardless of changes to the wall clock.
    After(Duration),
}

/// The next action of the timer task.
#[derive(Debug, PartialEq, Eq)]
pub enum TimerAction {
    /// Fire this log's timer. It has been removed from the queue.
    Fire(LogId),
    /// Reload the schedules from the store, because an evicted timer is due.
    Reload,
    /// Wait until this time.
    WaitUntil(Micros),
    /// No timer is set.
    Idle,
}

/// One queue per clock. A delay measured on the wall clock would grow if that clock were set back.
#[derive(Debug)]
pub(super) struct TimerQueues {
    wall: TimerQueue,
    monotonic: TimerQueue,
}

impl TimerQueues {
    pub(super) fn new(logs_max: usize) -> Self {
        Self { wall: TimerQueue::new(logs_max), monotonic: TimerQueue::new(logs_max) }
    }

    /// Makes the log's timer fire no later than `when`. Returns true if the waiting task must be woken.
    pub(super) fn put(&mut self, log: &LogId, when: FireTime, monotonic: Duration) -> bool {
        match when {
            FireTime::At(at_us) => self.wall.put(log, at_us),
            FireTime::After(pause) => self.monotonic.put(log, micros(monotonic + pause)),
        }
    }

    /// Returns the next action. A time to wait for is expressed on the current wall clock.
    pub(super) fn next(&mut self, now: Micros, monotonic: Duration) -> TimerAction {
        let due = match self.wall.next(now) {
            TimerAction::WaitUntil(at_us) => Some(at_us),
            TimerAction::Idle => None,
            at_once => return at_once,
        };
        let delayed = match self.monotonic.next(micros(monotonic)) {
            TimerAction::WaitUntil(at_us) => Some(now + (at_us - micros(monotonic))),
            TimerAction::Idle => None,
            at_once => return at_once,
        };
        due.into_iter().chain(delayed).min().map_or(TimerAction::Idle, TimerAction::WaitUntil)
    }
}

fn micros(time: Duration) -> Micros {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}

/// A bounded queue that retains the earliest timers.
#[derive(Debug)]
struct TimerQueue {
    logs_max: usize,
    times: BTreeMap<LogId, Micros>,
    order: BTreeSet<(Micros, LogId)>,
    /// The earliest time of any evicted timer.
    evicted_from: Option<Micros>,
}

impl TimerQueue {
    fn new(logs_max: usize) -> Self {
        Self { logs_max, times: BTreeMap::new(), order: BTreeSet::new(), evicted_from: None }
    }

    /// Makes the log's timer fire no later than `at_us`. Returns true if it is now first, so the waiting task must be
    /// woken.
    fn put(&mut self, log: &LogId, at_us: Micros) -> bool {
        if self.times.get(log).is_some_and(|known| *known <= at_us) {
            return false;
        }
        if let Some(later) = self.times.insert(log.clone(), at_us) {
            self.order.remove(&(later, log.clone()));
        }
        self.order.insert((at_us, log.clone()));
        if self.order.len() > self.logs_max
            && let Some((at_us, last)) = self.order.pop_last()
        {
            self.times.remove(&last);
            self.evicted_from = Some(self.evicted_from.map_or(at_us, |beyond| beyond.min(at_us)));
        }
        self.order.first().is_some_and(|(_, first)| first == log)
    }

    /// Returns the next action.
    fn next(&mut self, now: Micros) -> TimerAction {
        let first = self.order.first().map(|(at_us, _)| *at_us);
        let beyond = self.evicted_from.filter(|beyond| first.is_none_or(|first| *beyond < first));
        match (beyond, first) {
            (Some(beyond), _) if beyond <= now => {
                self.evicted_from = None;
                TimerAction::Reload
            }
            (None, Some(first)) if first <= now => {
                let Some((_, log)) = self.order.pop_first() else { return TimerAction::Idle };
                self.times.remove(&log);
                TimerAction::Fire(log)
            }
            (beyond, first) => beyond.or(first).map_or(TimerAction::Idle, TimerAction::WaitUntil),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use actors_store::LogId;
    use proto::id::{UserId, WorkspaceId};

    fn log(number: usize) -> LogId {
        let workspace = WorkspaceId::parse("T1").unwrap();
        LogId::of_user(&workspace, &UserId::parse(&format!("U{number}")).unwrap())
    }

    #[test]
    fn backward_clock_jump_delays_only_wall_clock_timers() {
        let mut queues = TimerQueues::new(10);
        let us = Duration::from_micros;
        queues.put(&log(1), FireTime::At(9_020), us(0));
        queues.put(&log(2), FireTime::After(us(30)), us(0));
        assert_eq!(queues.next(9_000, us(0)), TimerAction::WaitUntil(9_020));
        let put_back = [(10, 10), (30, 30), (30, 30)].map(|(now, monotonic)| queues.next(now, us(monotonic)));
        assert_eq!(
            put_back,
            [TimerAction::WaitUntil(30), TimerAction::Fire(log(2)), TimerAction::WaitUntil(9_020)]
        );
    }

    #[test]
    fn timers_fire_in_order_and_never_early() {
        let mut queue = TimerQueue::new(10);
        assert_eq!(queue.next(100), TimerAction::Idle);
        let first = [(1, 50), (2, 40), (3, 60)].map(|(number, at_us)| queue.put(&log(number), at_us));
        assert_eq!(first, [true, true, false], "only a new earliest timer wakes the task");
        let done = [39, 50, 50, 50].map(|now| queue.next(now));
        assert_eq!(
            done,
            [
                TimerAction::WaitUntil(40),
                TimerAction::Fire(log(2)),
                TimerAction::Fire(log(1)),
                TimerAction::WaitUntil(60)
            ]
        );
    }

    #[test]
    fn timer_only_moves_earlier() {
        let mut queue = TimerQueue::new(10);
        queue.put(&log(1), 50);
        assert!(!queue.put(&log(1), 70), "firing too early is harmless");
        assert_eq!(queue.next(0), TimerAction::WaitUntil(50));
        assert!(queue.put(&log(1), 30));
        assert_eq!([30, 99].map(|now| queue.next(now)), [TimerAction::Fire(log(1)), TimerAction::Idle]);
        assert!(queue.put(&log(1), 70), "the earlier timer has fired");
    }

    #[test]
    fn evicted_timers_are_reloaded_before_later_ones_fire() {
        let mut queue = TimerQueue::new(2);
        for (number, at_us) in [(1, 50), (2, 40), (3, 60), (4, 30)] {
            queue.put(&log(number), at_us);
        }
        // 30 and 40 remain; 50 and 60 were evicted.
        assert_eq!(
            [40, 40].map(|now| queue.next(now)),
            [TimerAction::Fire(log(4)), TimerAction::Fire(log(2))]
        );
        queue.put(&log(5), 55);
        assert_eq!(
            [49, 55, 55].map(|now| queue.next(now)),
            [TimerAction::WaitUntil(50), TimerAction::Reload, TimerAction::Fire(log(5))]
        );
    }
}
