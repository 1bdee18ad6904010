//! Tells the import of a later archive what the earlier ones have stored: which messages, and under which authors.

use super::placement::{GAP_MAX, MILLISECOND_US};
use super::target;
use crate::{AdminError, arguments, define_commands, define_results, find, usage};
use actors_context::Context;
use actors_store::{LogId, MessageRange, READ_ROWS_MAX, message_pages};
use proto::id::{ConversationId, UserId, WorkspaceId};
use proto::ts::Micros;
use proto::v1::{ConversationKind, MessageKind, MessageRow};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

define_commands! {
    pub(crate) const COMMANDS for Context;

    StoredMessages {
        verb: "archive.stored",
        right: Operate,
        effect: FrequentRead,
        apply_takes: (Context),
        output: StoredPage,
    }
    Authors {
        verb: "archive.authors",
        right: Operate,
        effect: FrequentRead,
        apply_takes: (Context),
        output: Found,
    }
    Partners {
        verb: "archive.partners",
        right: Operate,
        effect: FrequentRead,
        apply_takes: (Context),
        output: Found,
    }
}

/// Maximum number of samples in a request.
pub const SAMPLES_MAX: usize = 200;

arguments! {
    /// Asks for a page of the times of imported messages.
    pub struct StoredMessages {
        /// Workspace name or id.
        workspace: String,
        /// The conversation's id in this installation.
        channel: String,
        /// The time of the parent, for a thread's replies.
        #[arg(skip)]
        thread_us: Option<u64>,
        /// The `next_us` of the previous page.
        #[arg(skip)]
        from_us: Option<u64>,
    }

    /// Asks who wrote some messages of a channel.
    pub struct Authors {
        /// Workspace name or id.
        workspace: String,
        /// The channel's id in this installation.
        channel: String,
        /// A list of [`Sample`]s.
        #[arg(skip)]
        samples: Value,
    }

    /// Asks who else is in a direct conversation, of which some members and the time of a message are known.
    pub struct Partners {
        /// Workspace name or id.
        workspace: String,
        /// The known members.
        #[arg(skip)]
        members: Vec<String>,
        /// The number of the others.
        #[arg(skip)]
        unknown: u64,
        /// The time of the message.
        #[arg(skip)]
        us: u64,
    }
}

define_results! {
    /// The result of [`StoredMessages`].
    struct StoredPage {
        /// The imported messages that have not been deleted.
        imported: Vec<Micros>,
        /// The messages that have replies.
        parents: Vec<Micros>,
        next_us: Option<Micros>,
    }

    /// Describes a message of an export that records only milliseconds.
    struct Sample {
        /// The start of its millisecond.
        us: Micros,
        /// A word of its text, or an empty string.
        word: String,
    }

    /// The result of [`Authors`] and [`Partners`].
    struct Found {
        /// The ids of the users that fit, for each sample or conversation.
        users: Vec<BTreeSet<String>>,
    }
}

impl StoredMessages {
    async fn apply(self, context: &Context) -> Result<StoredPage, AdminError> {
        let (_, _, log) = target(context, &self.workspace, &self.channel).await?;
        let from_us = self.from_us.unwrap_or(0);
        let range = MessageRange { from_us, to_us: Micros::MAX, newest_first: false, limit: READ_ROWS_MAX };
        let (rows, next_us) =
            message_pages::read(&*context.store, &log, self.thread_us.unwrap_or(0), range).await?;

        let times = |keep: fn(&&MessageRow) -> bool| rows.iter().filter(keep).map(|row| row.us).collect();
        Ok(StoredPage {
            imported: times(|row| row.imported && row.kind() != MessageKind::Tombstone),
            parents: times(|row| row.reply_count > 0),
            next_us,
        })
    }
}

impl Authors {
    async fn apply(self, context: &Context) -> Result<Found, AdminError> {
        let (_, _, log) = target(context, &self.workspace, &self.channel).await?;
        let samples: Vec<Sample> = serde_json::from_value(self.samples)
            .map_err(|error| AdminError::Usage(format!("samples is invalid: {error}")))?;
        if samples.len() > SAMPLES_MAX {
            return usage(format!("samples must have at most {SAMPLES_MAX} entries"));
        }

        let mut by_time = BTreeMap::<Micros, Vec<usize>>::new();
        for (at, sample) in samples.iter().enumerate() {
            by_time.entry(sample.us).or_default().push(at);
        }

        let mut users = vec![BTreeSet::new(); samples.len()];
        for (us, positions) in by_time {
            for (author, text) in imported_at(context, &log, us).await? {
                for at in positions.iter().filter(|at| text.contains(&samples[**at].word)) {
                    users[*at].insert(author.clone());
                }
            }
        }
        Ok(Found { users })
    }
}

/// Returns the author and the text of each imported message of a millisecond. Their microseconds are consecutive,
/// except where one has been deleted.
async fn imported_at(
    context: &Context,
    log: &LogId,
    from_us: Micros,
) -> Result<Vec<(String, String)>, AdminError> {
    let mut found = Vec::new();
    let mut gap = 0;
    for us in from_us..from_us.saturating_add(MILLISECOND_US) {
        let Some(row) = context.store.message(log, us).await? else {
            gap += 1;
            if gap == GAP_MAX {
                break;
            }
            continue;
        };

        gap = 0;
        if let Some(content) = row.content
            && row.imported
            && !row.sender.is_empty()
        {
            found.push((row.sender, content.text));
        }
    }
    Ok(found)
}

impl Partners {
    async fn apply(self, context: &Context) -> Result<Found, AdminError> {
        let workspace = find::workspace(context, &self.workspace).await?;
        let Some(first) = self.members.first().and_then(|id| UserId::parse(id).ok()) else {
            return usage("members must begin with a user's id");
        };

        let mut users = Vec::new();
        for (channel, joined) in context.all_joined(&workspace, &first).await? {
            if matches!(joined.kind(), ConversationKind::Im | ConversationKind::Mpim) {
                users.extend(self.others_in(context, &workspace, &channel).await?);
            }
        }
        Ok(Found { users })
    }

    /// Returns the unknown members of a conversation, if it fits the description.
    async fn others_in(
        &self,
        context: &Context,
        workspace: &WorkspaceId,
        channel: &ConversationId,
    ) -> Result<Option<BTreeSet<String>>, AdminError> {
        let log = Context::conversation(workspace, channel);
        if !context.store.message(&log, self.us).await?.is_some_and(|row| row.imported) {
            return Ok(None);
        }

        let members = context.all_members(&log).await?;
        let mut others: BTreeSet<String> = members.iter().map(|(user, _)| user.to_string()).collect();
        let has_all = self.members.iter().all(|member| others.remove(member));
        Ok((has_all && others.len() as u64 == self.unknown).then_some(others))
    }
}
