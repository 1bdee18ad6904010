//! The cursors of a client that names no generation, after the store has gone back.

use super::ping;
use crate::prelude::in_process::*;
use actors_store::rollback::{Cause, Rollback};
use proto::ts::HOUR_US;

#[test]
fn a_cursor_is_doubted_only_within_the_resume_window_of_a_rollback() {
    let config = LocalNode::config();
    let window_hours = config.resume_window_hours;
    LocalNode::run_with(config, async |node| {
        let channel = node.channel_of("general", &["ann"]).await;
        let seq = node.post_as("ann", &channel, "may have replaced a lost event").await.seq;

        for (hours_ago, is_doubted) in [(0, true), (window_hours - 1, true), (window_hours, false)] {
            let at_us = node.context.host.now_us() - hours_ago * HOUR_US;
            node.context.router.extensions().insert(Rollback::new(None, Cause::Operator, at_us, 1));

            let mut ann = node.welcomed("ann", &[(&channel, seq)]).await;
            ping(&mut ann).await;
            let is_skipped = ann.skips.iter().any(|skip| skip.channel == channel && skip.seq == seq + 1);
            assert_eq!(is_skipped, is_doubted, "{hours_ago} hours after the rollback");
        }
    });
}
