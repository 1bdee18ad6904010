//! The pure rules: token buckets, the fair queue, the subscription budget and the breaker.

use actors_channel::fairness::fair_queue::FairQueue;
use actors_channel::fairness::limits::{Amounts, Buckets, Overrides};
use actors_session::admission::breaker::{Breaker, PERIOD};
use actors_session::admission::budget::{Budget, CONNECTION_COST, rate_at};
use actors_session::admission::cpu::CpuLoad;
use cluster::host::BusyTime;
use proto::id::WorkspaceId;
use std::time::Duration;

const SECOND: Duration = Duration::from_secs(1);

fn workspaces() -> [WorkspaceId; 2] {
    ["T1", "T2"].map(|id| WorkspaceId::parse(id).unwrap())
}

/// Returns the number of commands that pass at one moment before one has to wait, up to 1,000.
fn burst(overrides: Overrides, is_another_waiting: bool, cost: Amounts) -> usize {
    let mut buckets = Buckets::new([100, 10_000, 50_000], SECOND);
    buckets.set_overrides(overrides);
    let passes = |_: &u32| {
        let passes = buckets.wait(SECOND, is_another_waiting).is_zero();
        buckets.charge(SECOND, cost);
        passes
    };
    (0..1000).take_while(passes).count()
}

#[test]
fn the_scarcest_of_messages_bytes_and_fan_out_ends_a_burst() {
    let costs = [[1, 1, 1], [1, 1000, 1], [1, 1, 10_000], [1, u64::MAX, 1]];
    assert_eq!(costs.map(|cost| burst(Overrides::default(), true, cost)), [101, 11, 6, 1]);
}

#[test]
fn defaults_need_a_waiting_neighbour_and_overrides_do_not() {
    let messages = |rate| Overrides { messages_per_s: Some(rate), ..Overrides::default() };
    assert_eq!(burst(Overrides::default(), false, [1, 1000, 10_000]), 1000);
    assert_eq!(burst(messages(20), false, [1, 1000, 10_000]), 21);
    assert_eq!(burst(messages(0), true, [1, 1, 1]), 1000);
    assert_eq!(burst(messages(0), true, [1, 1000, 1]), 11, "the other defaults still apply");
}

#[test]
fn workspaces_get_equal_cost_and_save_no_credit_while_idle() {
    let [large, small] = workspaces();
    let mut queue = FairQueue::default();
    (0..200).for_each(|_| queue.push(&large, 10_u64));
    (0..100).for_each(|_| assert_eq!(queue.pop(|cost| *cost), Some(10)));
    (0..1000).for_each(|_| queue.push(&small, 1));
    let served: Vec<u64> = (0..110).filter_map(|_| queue.pop(|cost| *cost)).collect();
    assert_eq!(served[0], 1, "the newcomer goes first");
    assert_eq!(served.iter().filter(|cost| **cost == 10).count(), 10);
}

#[test]
fn the_budget_shrinks_with_the_load_of_the_busier_pool() {
    let mut cpu = CpuLoad::default();
    let budgets =
        [(1, 100, 500), (2, 850, 500), (3, 850, 1500), (4, 850, 1500)].map(|(second, workers, shards)| {
            let busy =
                BusyTime { workers: Duration::from_millis(workers), shards: Duration::from_millis(shards) };
            rate_at(8000, cpu.measure(SECOND * second, || busy))
        });
    assert_eq!(budgets, [8000, 5000, 2000, 8000]);
}

#[test]
fn clients_wait_then_get_spread_retry_times_and_leave_room_for_other_workspaces() {
    let [storming, other] = workspaces();
    let mut budget = Budget::default();
    let per_s = 10 * CONNECTION_COST;
    let answers: Vec<_> = (0..1000).map(|_| budget.reserve(&storming, SECOND, per_s)).collect();
    assert_eq!(answers.iter().filter(|answer| answer.is_ok()).count(), 11);
    let retries: Vec<Duration> = answers.iter().filter_map(|answer| answer.err()).collect();
    assert_eq!(retries[1] - retries[0], SECOND / 10);
    assert_eq!(retries.iter().max(), Some(&(30 * SECOND)));
    assert!(budget.reserve(&other, SECOND, per_s).is_ok());
    assert_eq!(budget.reserve(&storming, 3 * SECOND, per_s), Ok(Duration::ZERO));
    budget.settle(5 * per_s, 3 * SECOND, per_s);
    assert!(budget.reserve(&other, 3 * SECOND, per_s).is_err(), "each subscription counts");
}

#[test]
fn the_breaker_opens_on_a_storm_and_closes_by_itself() {
    let mut breaker = Breaker::new(100);
    assert!((0..1000).all(|tick| !breaker.record_attempt(SECOND * tick / 100)), "a steady rate is no storm");
    let storm = 20 * SECOND;
    assert_eq!((0..1000).position(|_| breaker.record_attempt(storm)), Some(100));
    assert!(breaker.is_open(storm + PERIOD / 2) && !breaker.is_open(storm + PERIOD));
    assert_eq!((0..1000).position(|_| breaker.record_refusal(storm + PERIOD)), Some(10));
}
