//! Persists an app's delivery progress as items in its bot's log. Each item holds the positions of many logs.

use actors_channel::home::Position;
use actors_context::Context;
use actors_model::item_table::PutCondition;
use actors_store::{LogId, StoreError};
use proto::id::ChannelId;
use proto::refusal::Refusal;
use proto::v1::event::Body;
use proto::v1::item_row::What;
use proto::v1::{Event, Heard, HeardLog, ItemKind};

/// Number of log positions per item (about 20 KB).
const LOGS_PER_ITEM: usize = 1000;
/// The name under which a checkpoint holds the seq in the bot's log up to which all interactions are done. It is no
/// log's name. Without it, an unacknowledged event in that log would make later interactions repeat after a failover.
pub(super) const INTERACTIONS: &str = "interactions";

/// The name under which an item holds the workspace's generation, unless that is 0.
const GENERATION: &str = "generation";

/// An app's saved progress.
pub(super) struct SavedProgress {
    /// The position of each log. Empty if nothing was ever delivered to the app.
    pub(super) logs: Vec<(ChannelId, u64)>,
    /// See [`INTERACTIONS`].
    pub(super) interactions_seq: u64,
}

/// Reads the last saved progress. A position from before the `current` generation is lowered to its log's cut.
pub(super) async fn read(context: &Context, log: &LogId, current: u32) -> Result<SavedProgress, StoreError> {
    let parts = context.all_items(log, ItemKind::Heard).await?;
    let mut saved = SavedProgress { logs: Vec::new(), interactions_seq: 0 };
    for (_, row) in parts {
        let Some(What::Heard(Heard { logs })) = row.what else { continue };
        let number = |name: &str| logs.iter().find(|log| log.channel == name).map_or(0, |log| log.seq);
        let generation = number(GENERATION) as u32;
        saved.interactions_seq = saved.interactions_seq.max(number(INTERACTIONS));
        for HeardLog { channel, seq } in &logs {
            let Ok(channel) = ChannelId::parse(channel) else { continue };
            let of = LogId::new(log.workspace.clone(), channel);
            let seq = Position::new(generation, *seq).seq_in(current, &*context.store, &of).await?;
            saved.logs.push((of.channel, seq));
        }
    }
    Ok(saved)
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
    pub(super) generation: u32,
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
            let mut logs = logs.to_vec();
            if self.generation > 0 {
                logs.push(HeardLog { channel: GENERATION.to_owned(), seq: self.generation.into() });
            }
            let what = What::Heard(Heard { logs });
            self.context.put_item(&self.log, &number.to_string(), what, PutCondition::Either).await?;
        }
        Ok(())
    }
}
