//! The rows of a user's own log that an inbox needs, and the references among them that may be unread.
//!
//! After some months a user has about a thousand such rows, nearly all of them read. A node keeps those of a large
//! inbox for a short time, and uses them again while the user's log has the same head.

use super::references::References;
use actors_channel::views::Views;
use actors_context::Context;
use actors_model::user_log::reference::{Reference, Role};
use actors_store::{LogId, StoreError};
use cluster::cache::{FastCache, Sweep, Swept};
use futures::future::try_join3;
use proto::id::ConversationId;
use proto::ts::Micros;
use proto::v1::{JoinedRow, MarkRow};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// An inbox with fewer rows is read each time, which saves the request for the head.
const KEPT_ROWS_MIN: usize = 100;
/// Maximum number of rows that a node keeps for all users.
const KEPT_ROWS_MAX: usize = 100_000;
/// All kept rows are dropped at this interval.
const SWEEP_INTERVAL: Duration = Duration::from_secs(30);

pub(super) struct OwnRows {
    pub(super) references: References,
    /// The conversations of which the user is a member, according to the user's log.
    pub(super) joined: BTreeMap<ConversationId, JoinedRow>,
    pub(super) marks: BTreeMap<ConversationId, MarkRow>,
    /// The threads with a reply after their read position, newest first.
    pub(super) new_threads: Vec<Reference>,
    /// The mentions that no mark or thread position is known to cover.
    pub(super) new_mentions: Vec<Reference>,
    /// The tail of the user's log and its time, if they were read before the rows. A restored log reuses its seqs.
    head: Option<(u64, Micros)>,
}

struct Kept(FastCache<LogId, Arc<OwnRows>>);

impl Default for Kept {
    fn default() -> Self {
        Self(FastCache::weighted(KEPT_ROWS_MAX, |rows: &Arc<OwnRows>| rows.count()))
    }
}

impl Sweep for Kept {
    fn sweep(&mut self, _: Duration) -> bool {
        self.0.clear();
        false
    }
}

impl OwnRows {
    pub(super) async fn read(views: Views<'_>, log: &LogId) -> Result<Self, StoreError> {
        let (joined, marks, references) =
            try_join3(views.joined(log), views.marks(log), References::read_in(views, log)).await?;
        let joined = joined.into_iter().filter(|(_, row)| !row.left).collect();
        let mut new_threads = Vec::new();
        for (thread, read_us) in references.paired(Role::Reply, Role::Read) {
            if thread.at_us > read_us.max(thread.target_us) {
                new_threads.push(thread.clone());
            }
        }
        new_threads.sort_by(|a, b| b.cmp(a));
        let new_mentions = uncovered_mentions(&references, &marks);
        Ok(Self {
            references,
            joined,
            marks: marks.into_iter().collect(),
            new_threads,
            new_mentions,
            head: None,
        })
    }

    /// Reads the rows from the owner's cache, unless this node has kept them and they are current.
    pub(super) async fn read_cached(context: &Context, log: &LogId) -> Result<Arc<Self>, StoreError> {
        let kept = context.router.extensions().get_or_default::<Arc<Swept<Kept>>>();
        let known = kept.lock().0.get(log).cloned();
        let mut head = None;
        if let Some(known) = known {
            let current = context.views().heads(vec![log.clone()]).await?.pop().flatten();
            head = current.map(|head| (head.tail, head.last_us));
            if head.is_some() && head == known.head {
                return Ok(known);
            }
        }
        let views = context.views().as_of(head.map_or(0, |(tail, _)| tail));
        let rows = Arc::new(Self { head, ..Self::read(views, log).await? });
        if rows.count() >= KEPT_ROWS_MIN {
            kept.lock().0.insert(log.clone(), rows.clone());
            kept.keep_sweeping(&context.host, "inbox expiry", SWEEP_INTERVAL);
        }
        Ok(rows)
    }

    fn count(&self) -> usize {
        self.references.count()
            + self.joined.len()
            + self.marks.len()
            + self.new_threads.len()
            + self.new_mentions.len()
    }
}

fn uncovered_mentions(references: &References, marks: &[(ConversationId, MarkRow)]) -> Vec<Reference> {
    let marks: BTreeMap<&str, Micros> = marks.iter().map(|(id, mark)| (id.as_str(), mark.us)).collect();
    let is_covered = |one: &Reference| {
        (one.is_in_channel && marks.get(one.channel.as_str()).is_some_and(|us| *us >= one.target_us))
            || (one.parent_us != 0
                && references.at_us(Role::Read, &one.channel, one.parent_us) >= one.target_us)
    };
    references.of_role(Role::Mention).iter().filter(|one| !is_covered(one)).cloned().collect()
}
