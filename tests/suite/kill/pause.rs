//! Pauses the process (`SIGSTOP`) under load. It resumes unaware of the pause, while clients have timed out,
//! reconnected and resent their unacknowledged commands. Systems that trust a clock or a lease lose acknowledged writes
//! in this situation.
//!
//! The suite runs the short form. `WAGGLE_PAUSES=20` runs the long form.

use super::load::{LANES, SENDERS};
use super::{Load, Recorder, env_number, verify, wait_for_load, within};
use crate::prelude::*;
use cluster::host::Entropy;

/// The number of pauses in the short form.
const PAUSES_DEFAULT: u64 = 3;
/// The number of pauses from which a run counts as the long form.
const PAUSES_LONG: u64 = 20;
/// The shortest pause, and the longest pause of each form, in ms.
const PAUSE_MS: u64 = 1000;
const PAUSE_SHORT_MAX_MS: u64 = 3000;
const PAUSE_LONG_MAX_MS: u64 = 60_000;
/// The minimum number of acks between two pauses.
const ACKS_BETWEEN_MIN: u64 = 500;
/// The number of acks that may have left the node before it paused: one per lane.
const ACKS_IN_FLIGHT_MAX: u64 = (SENDERS * LANES) as u64;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn paused_node_loses_duplicates_and_moves_nothing() -> Result<()> {
    let pauses = env_number("WAGGLE_PAUSES").unwrap_or(PAUSES_DEFAULT);
    let most_ms = if pauses >= PAUSES_LONG { PAUSE_LONG_MAX_MS } else { PAUSE_SHORT_MAX_MS };
    let rng = Entropy::from_u64(env_number("WAGGLE_KILL_SEED").unwrap_or(1)).fork("pauses");
    let node = Node::acme(&[]).await?;
    let recorder = Arc::new(Recorder::open(&node).await?);
    let load = Load::start(&node, recorder.clone(), &rng).await?;
    let mut in_flight = 0;
    let mut paused_ms = 0;
    for _ in 0..pauses {
        in_flight += u64::from(wait_for_load(&load, &recorder, ACKS_BETWEEN_MIN, &rng).await?);
        node.signal(libc::SIGSTOP)?;
        let before = recorder.acks();
        let pause_ms = PAUSE_MS + rng.below(most_ms - PAUSE_MS + 1);
        let answered =
            within(Duration::from_millis(pause_ms), recorder.wait_for_acks(before + ACKS_IN_FLIGHT_MAX + 1))
                .await;
        assert!(answered.is_none(), "acks arrived while the node was paused: {answered:?}");
        paused_ms += pause_ms;
        node.signal(libc::SIGCONT)?;
    }
    step("acks after the last pause", recorder.wait_for_acks(recorder.acks() + ACKS_BETWEEN_MIN)).await??;
    let readers = verify::collect_deliveries(&node, load, &recorder).await?;
    let verdict = verify::check_run(&node.kill().await?.path(), &recorder, &readers).await?;
    println!("{pauses} pauses, {paused_ms} ms in total, {in_flight} with posts in flight\n{verdict:?}");
    assert!(verdict.acks >= (pauses + 1) * ACKS_BETWEEN_MIN);
    assert!(in_flight * 10 >= pauses * 3, "too few pauses hit a post in flight: {in_flight} of {pauses}");
    Ok(())
}
