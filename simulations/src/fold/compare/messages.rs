//! Compares pages of messages and threads, their reactions, and individual messages.

use super::row::{maps, same};
use super::{Effort, read};
use crate::fold::ConversationFold;
use actors_store::{LogId, MessageRange, REACTION_USERS_MAX, Store, StoreFuture};
use cluster::host::Entropy;
use proto::id::UserId;
use proto::ts::Micros;
use proto::v1::MessageRow;
use std::collections::BTreeMap;

/// Number of passes over the messages in an exhaustive comparison. Most use random bounds.
const PASSES: usize = 8;
/// Maximum page size.
const PAGE_MAX: u64 = 60;
/// Maximum page size in some exhaustive passes, small enough to paginate short threads.
const SMALL_PAGE_MAX: u64 = 5;
/// Number of single rows that one pass reads.
const ROWS_MAX: usize = 24;

/// A comparison of one conversation's views with its fold.
pub(super) struct MessageComparison<'a> {
    pub(super) store: &'a dyn Store,
    pub(super) log: &'a LogId,
    pub(super) fold: &'a ConversationFold,
    pub(super) rng: &'a Entropy,
    pub(super) effort: Effort,
}

/// The reactions to one message: for each name, the count and the first users.
type Reactions = BTreeMap<String, (usize, Vec<UserId>)>;

/// Sorts a row's reply users as the fold does, because their order is not compared.
fn comparable(mut row: MessageRow) -> MessageRow {
    row.reply_users.sort_by(|a, b| a.user.cmp(&b.user));
    row
}

/// Returns the bounds that remain after a page.
fn remaining_bounds(bounds: (Micros, Micros), newest_first: bool, last: Micros) -> (Micros, Micros) {
    if newest_first { (bounds.0, last.saturating_sub(1)) } else { (last.saturating_add(1), bounds.1) }
}

impl MessageComparison<'_> {
    fn named(&self, view: &str) -> String {
        format!("{view} of {}", self.log.channel)
    }

    fn random_time(&self, times: &[Micros]) -> Micros {
        times[self.rng.below(times.len() as u64) as usize]
    }

    /// Compares the channel's timeline.
    pub(super) async fn timeline(&self) -> Result<(), String> {
        let shown = self.fold.timeline();
        let times: Vec<Micros> = shown.iter().map(|row| row.us).collect();
        let parity = self.rng.below(2) as usize;
        let passes = if self.effort == Effort::Exhaustive { PASSES } else { 1 };
        for pass in 0..passes {
            let narrow = pass >= 2 && !times.is_empty();
            // Random bounds may be reversed, in which case the range is empty.
            let bounds =
                if narrow { (self.random_time(&times), self.random_time(&times)) } else { (0, Micros::MAX) };
            let within = shown.iter().filter(|row| (bounds.0..=bounds.1).contains(&row.us));
            let newest_first = (pass + parity).is_multiple_of(2);
            let view = self.named("messages");
            let page = |range| self.store.messages(self.log, range);
            self.pass(&view, page, bounds, newest_first, within.cloned().collect()).await?;
        }
        Ok(())
    }

    /// Compares all threads.
    pub(super) async fn threads(&self) -> Result<(), String> {
        for parent_us in self.fold.parents() {
            let replies = self.fold.thread(parent_us);
            let turns: &[bool] = match self.effort {
                Effort::Exhaustive => &[false, true],
                Effort::Pass if replies.is_empty() => continue,
                Effort::Pass => &[self.rng.chance(1, 2)],
            };
            for newest_first in turns {
                let view = self.named(&format!("thread {parent_us}"));
                let page = |range| self.store.thread(self.log, parent_us, range);
                self.pass(&view, page, (0, Micros::MAX), *newest_first, replies.clone()).await?;
            }
        }
        Ok(())
    }

    /// Compares pages within the bounds, with their reactions, until a page is not full. `expected_rows` holds the
    /// expected rows, oldest first.
    async fn pass(
        &self,
        view: &str,
        page: impl Fn(MessageRange) -> StoreFuture<Vec<MessageRow>>,
        bounds: (Micros, Micros),
        newest_first: bool,
        mut expected_rows: Vec<MessageRow>,
    ) -> Result<(), String> {
        if newest_first {
            expected_rows.reverse();
        }
        let small = self.effort == Effort::Exhaustive && self.rng.chance(1, 2);
        let most = if small { SMALL_PAGE_MAX } else { PAGE_MAX };
        let mut expected_rows = expected_rows.into_iter();
        let mut left = bounds;
        let view = format!("{view}, {} first", if newest_first { "newest" } else { "oldest" });
        loop {
            let limit = 1 + self.rng.below(most) as usize;
            let range = MessageRange { from_us: left.0, to_us: left.1, newest_first, limit };
            let rows = read(&view, page(range).await)?;
            let expected: Vec<MessageRow> = expected_rows.by_ref().take(limit).collect();
            let actual: Vec<MessageRow> = rows.into_iter().map(comparable).collect();
            for at in 0..actual.len().max(expected.len()) {
                same(
                    || format!("{view}, row {at} of {limit} after {left:?}"),
                    &actual.get(at),
                    &expected.get(at),
                )?;
            }
            self.reactions_of_page(&actual).await?;
            match actual.last() {
                Some(end) if actual.len() == limit => left = remaining_bounds(left, newest_first, end.us),
                _ => return Ok(()),
            }
        }
    }

    /// Compares the reactions of a page, which take a second read.
    async fn reactions_of_page(&self, page: &[MessageRow]) -> Result<(), String> {
        let times = || page.iter().map(|row| row.us);
        let (Some(first), Some(last)) = (times().min(), times().max()) else { return Ok(()) };
        let found = self.reactions_between(first, last).await?;
        for us in times() {
            let actual = found.get(&us).cloned().unwrap_or_default();
            maps(&self.named(&format!("reactions to {us}")), &actual, &self.counted(us))?;
        }
        Ok(())
    }

    async fn reactions_between(
        &self,
        first: Micros,
        last: Micros,
    ) -> Result<BTreeMap<Micros, Reactions>, String> {
        let view = self.named("reactions");
        let mut found: BTreeMap<Micros, Reactions> = BTreeMap::new();
        for row in read(&view, self.store.reactions(self.log, first, last).await)? {
            let counted = (row.count as usize, row.users);
            if found.entry(row.us).or_default().insert(row.name.clone(), counted).is_some() {
                return Err(format!("{view}: {} is counted twice for {}", row.name, row.us));
            }
        }
        Ok(found)
    }

    fn counted(&self, us: Micros) -> Reactions {
        let counted = |(name, mut users): (String, Vec<UserId>)| {
            let count = users.len();
            users.truncate(REACTION_USERS_MAX);
            (name, (count, users))
        };
        self.fold.reactions(us).into_iter().map(counted).collect()
    }

    /// Compares all reactions in one read, which also exposes any left on deleted messages, and a sample by point
    /// reads.
    pub(super) async fn reactions(&self) -> Result<(), String> {
        let found = self.reactions_between(0, Micros::MAX).await?;
        let times = self.fold.times().iter().map(|us| (*us, self.counted(*us)));
        let expected_rows = times.filter(|(_, counted)| !counted.is_empty()).collect();
        maps(&self.named("reactions"), &found, &expected_rows)?;
        let names = expected_rows
            .keys()
            .flat_map(|us| self.fold.reactions(*us).into_iter().map(|names| (*us, names)));
        for (us, (name, users)) in self.effort.sample(names.collect(), ROWS_MAX, self.rng) {
            let view = self.named(&format!("reaction {name} to {us}"));
            let user_ids = self.fold.moves.keys().cloned().collect();
            for user in self.effort.sample(user_ids, 2, self.rng) {
                let actual = read(&view, self.store.reaction(self.log, us, &name, &user).await)?;
                same(|| format!("{view} by {user}"), &actual, &users.contains(&user))?;
            }
        }
        Ok(())
    }

    /// Reads single messages at the timestamps of events. Each must match the fold, or be absent from both.
    pub(super) async fn single_rows(&self) -> Result<(), String> {
        for us in self.effort.sample(self.fold.times().to_vec(), ROWS_MAX, self.rng) {
            let view = self.named(&format!("message {us}"));
            let actual = read(&view, self.store.message(self.log, us).await)?.map(comparable);
            same(|| view.clone(), &actual, &self.fold.message(us))?;
        }
        Ok(())
    }
}
