//! The follow-up that removes a deleted file from a message which was stored during its deletion.
//!
//! The message's sender does the same ([`crate::file_shares`]), but may fail or die after the append.

use super::dispatcher::last_before;
use crate::router::Router;
use actors_model::command::{Command, Operation};
use actors_model::conversation::files::{parse_share_id, share_id};
use actors_store::erasure::deletion_mark_id;
use actors_store::{LogId, READ_ROWS_MAX, Store, StoreError};
use proto::code;
use proto::id::FileId;
use proto::refusal::Refusal;
use proto::ts::Micros;
use proto::v1::event::Body;
use proto::v1::{Event, ItemKind};

/// How long before a message its file's deletion is looked for. A sender's call and the clocks' skew take far less.
const LOOK_BACK_US: Micros = 3600 * 1_000_000;

/// Returns a command for each file of a new or edited message. Only [`drop_if_deleted`] may execute them.
pub(super) fn follow_ups(log: &LogId, event: &Event) -> Vec<(LogId, Command)> {
    let (content, us) = match &event.body {
        Some(Body::Posted(posted)) if !event.past => (&posted.content, event.us),
        Some(Body::Edited(edited)) if !event.past => (&edited.content, edited.target_us),
        _ => return Vec::new(),
    };

    let files = content.iter().flat_map(|content| &content.files).filter(|file| !file.deleted);
    let verbs = files.map(|file| Operation::Drop { kind: ItemKind::SharedFile, id: share_id(&file.id, us) });
    verbs.map(|verb| (log.clone(), Command::system("", verb))).collect()
}

/// Returns the file that one of the [`follow_ups`] is about, or `None` for any other follow-up.
pub(super) fn file_of(command: &Command) -> Option<&str> {
    let Operation::Drop { kind: ItemKind::SharedFile, id } = &*command.verb else { return None };
    parse_share_id(id).map(|(file, _)| file)
}

/// Executes a follow-up of event `seq`, if its file was deleted.
#[cluster::boxed]
pub(super) async fn drop_if_deleted(
    router: &Router,
    store: &dyn Store,
    (log, seq): (&LogId, u64),
    file: &str,
    command: &Command,
) -> Result<(), Refusal> {
    if !is_deleted(store, (log, seq), file).await? {
        return Ok(());
    }

    match router.execute(log.clone(), command.clone()).await {
        Err(Refusal::Named(code::ITEM_NOT_FOUND)) => Ok(()),
        done => done.map(drop),
    }
}

/// A file that is only missing is not deleted: an import or a recovery may still bring it.
async fn is_deleted(store: &dyn Store, (log, seq): (&LogId, u64), file: &str) -> Result<bool, StoreError> {
    let Some(owner) = FileId::parse(file).ok().and_then(|id| id.owner()) else { return Ok(false) };
    let owners_log = LogId::of_user(&log.workspace, &owner);

    // The mark is removed after the file, so it must be read before the file.
    if store.item(&owners_log, ItemKind::FileRecord, &deletion_mark_id(file)).await?.is_some() {
        return Ok(true);
    }
    if store.item(&owners_log, ItemKind::File, file).await?.is_some() {
        return Ok(false);
    }

    let Some(message) = store.log(log, seq - 1, 1).await?.events.pop() else { return Ok(false) };
    was_dropped(store, &owners_log, file, message.us.saturating_sub(LOOK_BACK_US)).await
}

async fn was_dropped(
    store: &dyn Store,
    log: &LogId,
    file: &str,
    since_us: Micros,
) -> Result<bool, StoreError> {
    let drops_file = |event: &Event| match &event.body {
        Some(Body::ItemDropped(dropped)) => dropped.kind() == ItemKind::File && dropped.id == file,
        _ => false,
    };

    let mut after = last_before(store, log, since_us).await?;
    loop {
        let events = store.log(log, after, READ_ROWS_MAX).await?.events;
        if events.iter().any(drops_file) {
            return Ok(true);
        }
        let Some(last) = events.last() else { return Ok(false) };
        after = last.seq;
    }
}
