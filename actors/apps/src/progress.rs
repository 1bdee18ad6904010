//! Persists an app's delivery progress as items in its bot's log. Each item holds the positions of many logs.

use actors_channel::channel::load;
use actors_context::Context;
use actors_model::command::{Command, Operation};
use actors_model::item_table::PutCondition;
use actors_store::{LogId, READ_ROWS_MAX, StoreError};
use proto::id::ChannelId;
use proto::refusal::Refusal;
use proto::v1::event::Body;
use proto::v1::item_row::What;
use proto::v1::{Event, Heard, HeardLog, ItemKind, ItemRow};

/// Number of log positions per item (about 20 KB).
const LOGS_PER_ITEM: usize = 1000;
/// The name under which a checkpoint holds the seq in the bot's log up to which all interactions are done. It is no
/// log's name. Without it, an unacknowledged event in that log would make later interactions repeat after a failover.
pub(super) const INTERACTIONS: &str = "interactions";

/// An app's saved progress.
pub(super) struct SavedProgress {
    /// The position of each log. Empty if nothing was ever delivered to the app.
    pub(super) logs: Vec<(ChannelId, u64)>,
    /// See [`INTERACTIONS`].
    pub(super) interactions_seq: u64,
}

/// Reads the last saved progress.
pub(super) async fn read(context: &Context, log: &LogId) -> Result<SavedProgress, StoreError> {
    let parts =
        load::all_pages(|after| context.store.items(log, ItemKind::Heard, after, READ_ROWS_MAX)).await?;
    let logs = parts.into_iter().filter_map(|(_, row)| match row.what? {
        What::Heard(heard) => Some(heard.logs),
        _ => None,
    });
    let named = |log: HeardLog| Some((ChannelId::parse(&log.channel).ok()?, log.seq));
    let logs: Vec<HeardLog> = logs.flatten().collect();
    let interactions_seq = logs.iter().filter(|log| log.channel == INTERACTIONS).map(|log| log.seq).max();
    let logs = logs.into_iter().filter_map(named).collect();
    Ok(SavedProgress { logs, interactions_seq: interactions_seq.unwrap_or(0) })
}

/// Returns the positions that an event of the bot's log saves, or `None` if it is not a checkpoint.
pub(super) fn checkpoint_in(event: &Event) -> Option<&[HeardLog]> {
    let Some(Body::ItemKept(kept)) = &event.body else { return None };
    match kept.item.as_ref()?.what.as_ref()? {
        What::Heard(heard) => Some(&heard.logs),
        _ => None,
    }
}

/// A snapshot of an app's delivery progress.
pub(super) struct ProgressCheckpoint {
    pub(super) context: Context,
    /// The bot's log.
    pub(super) log: LogId,
    pub(super) logs: Vec<HeardLog>,
}

impl ProgressCheckpoint {
    /// Saves the checkpoint. Returns false if the write failed or its outcome is unknown; some events may then be
    /// redelivered.
    pub(super) async fn write(self) -> bool {
        let bot = self.log.channel.clone();
        let written = self.put().await;
        if let Err(error) = &written {
            tracing::warn!(%bot, %error, "failed to save an app's delivery progress");
        }
        written.is_ok()
    }

    async fn put(self) -> Result<(), Refusal> {
        for (number, logs) in self.logs.chunks(LOGS_PER_ITEM).enumerate() {
            let what = Some(What::Heard(Heard { logs: logs.to_vec() }));
            let item = ItemRow { what, ..ItemRow::default() };
            let verb = Operation::Keep { id: number.to_string(), item, when: PutCondition::Either };
            self.context.execute(self.log.clone(), Command::system("", verb)).await?;
        }
        Ok(())
    }
}
