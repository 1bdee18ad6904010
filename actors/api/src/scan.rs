//! A bounded scan for methods that have no index. It reads the newest messages of the caller's conversations, one
//! conversation at a time.

use crate::Call;
use actors_model::access::InConversation;
use actors_slack::failure::Failure;
use actors_slack::json::conversation::VisibleConversation;
use actors_store::{MessageRange, READ_ROWS_MAX, message_pages};
use futures::future::try_join_all;
use proto::id::ConversationId;
use proto::ts::Micros;
use proto::v1::MessageRow;

/// Maximum number of threads that are read at once.
const THREAD_READS_MAX: usize = 16;
/// Maximum number of messages that one call scans, starting with the newest of each conversation.
const SCANNED_MAX: usize = 50_000;

/// The state of a scan through the caller's conversations.
pub struct MessageScan {
    conversations: Vec<ConversationId>,
    /// The current conversation, the time from which to continue backwards, and its remaining message budget.
    current: Option<(VisibleConversation, Micros, usize)>,
    remaining: usize,
}

impl MessageScan {
    /// Starts a scan of the caller's conversations.
    pub async fn start(call: &Call) -> Result<Self, Failure> {
        let joined = call.context.all_joined(call.workspace(), call.user()).await?;
        Ok(Self {
            conversations: joined.into_iter().filter(|(_, row)| !row.left).map(|(id, _)| id).rev().collect(),
            current: None,
            remaining: SCANNED_MAX,
        })
    }

    /// Returns the next batch of messages, newest first, with their conversation. Returns `None` at the end.
    pub async fn next(
        &mut self,
        call: &Call,
        wants: impl Fn(&VisibleConversation) -> bool,
    ) -> Result<Option<(VisibleConversation, Vec<MessageRow>)>, Failure> {
        while self.remaining > 0 {
            let Some((conversation, to_us, budget)) = self.current.take() else {
                let Some(id) = self.conversations.pop() else { break };
                let conversation = call.allowing(id, InConversation::Attend).await?;
                // Divide the budget so that a long conversation does not starve the others.
                let budget = self.remaining.div_ceil(self.conversations.len() + 1);
                self.current =
                    conversation.filter(&wants).map(|conversation| (conversation, Micros::MAX, budget));
                continue;
            };

            let limit = budget.min(READ_ROWS_MAX);
            let range = MessageRange { from_us: 0, to_us, newest_first: true, limit };
            let rows = call.context.store.message_page(&call.log(&conversation.id), 0, range).await?;
            self.remaining -= rows.len();
            let Some(last) = rows.last().map(|row| row.us) else { continue };
            if (rows.len() == limit || message_pages::is_full(&rows)) && budget > rows.len() && last > 0 {
                self.current = Some((conversation.clone(), last - 1, budget - rows.len()));
            }
            return Ok(Some((conversation, rows)));
        }
        Ok(None)
    }

    /// Returns the replies to these messages that appear only in their threads.
    pub async fn replies(
        &mut self,
        call: &Call,
        conversation: &VisibleConversation,
        rows: &[MessageRow],
    ) -> Result<Vec<MessageRow>, Failure> {
        let log = call.log(&conversation.id);
        // The threads are read together, so each one's limit assumes the counted replies of those before it.
        let mut reads = Vec::new();
        let mut expected = self.remaining;
        for parent in rows.iter().filter(|row| row.reply_count > 0) {
            let limit = expected.min(READ_ROWS_MAX);
            if limit == 0 {
                break;
            }
            expected -= limit.min(parent.reply_count as usize);
            reads.push((
                parent.us,
                MessageRange { from_us: 0, to_us: Micros::MAX, newest_first: true, limit },
            ));
        }

        let mut found = Vec::new();
        for reads in reads.chunks(THREAD_READS_MAX) {
            let threads =
                reads.iter().map(|(parent_us, range)| call.context.store.thread(&log, *parent_us, *range));
            for mut replies in try_join_all(threads.collect::<Vec<_>>()).await? {
                replies.truncate(self.remaining);
                self.remaining -= replies.len();
                found.extend(replies.into_iter().filter(|row| !row.reply_broadcast));
            }
        }
        Ok(found)
    }
}
