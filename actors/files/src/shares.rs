//! Updates the messages that show a file.

use super::records;
use actors_context::Context;
use actors_context::removals::ends_with_import;
use actors_model::command::Operation;
use actors_model::conversation::files::{message_copy, share_id};
use actors_model::item_table::PutCondition;
use actors_slack::failure::Failure;
use actors_store::{LogId, Store, StoreError};
use proto::ts::Micros;
use proto::v1::event::Body;
use proto::v1::item_row::What;
use proto::v1::{File, ItemKept, ItemKind, ItemRow, SharedFile};

/// Returns a conversation's entry for a message's file.
pub(super) async fn get(
    store: &dyn Store,
    log: &LogId,
    file: &str,
    us: Micros,
) -> Result<Option<SharedFile>, StoreError> {
    Ok(match store.item(log, ItemKind::SharedFile, &share_id(file, us)).await?.and_then(|row| row.what) {
        Some(What::SharedFile(share)) => Some(share),
        _ => None,
    })
}

/// A message that shows a file.
pub(super) struct Share<'a> {
    pub(super) context: &'a Context,
    pub(super) log: LogId,
    pub(super) us: Micros,
    pub(super) file: &'a File,
}

impl Share<'_> {
    /// Shows the file's current metadata in place of the file with this id.
    pub(super) async fn replace(&self, id: &str) -> Result<(), Failure> {
        let file = Some(message_copy(self.file));
        Box::pin(self.update(id, SharedFile { file, ..SharedFile::default() })).await
    }

    /// Lists the file in the conversation, and records whether it has text. Does nothing if that is already so.
    pub(super) async fn list(&self, has_text: bool) -> Result<(), Failure> {
        let listed = get(&*self.context.store, &self.log, &self.file.id, self.us).await?;
        if listed.is_some_and(|listed| listed.has_text || !has_text) {
            return Ok(());
        }
        Box::pin(self.update(&self.file.id, SharedFile { has_text, ..SharedFile::default() })).await
    }

    /// Sends an update. It has no effect if the message or its file has been deleted.
    async fn update(&self, id: &str, update: SharedFile) -> Result<(), Failure> {
        // An event with the current time would keep a later archive from continuing the history.
        let is_history =
            self.file.created_us != 0 && ends_with_import(&*self.context.store, &self.log).await?;
        let id = share_id(id, self.us);
        let item = ItemRow { what: Some(What::SharedFile(update)), ..ItemRow::default() };
        let verb = if is_history {
            let what = Box::new(Body::ItemKept(ItemKept { id, item: Some(item), ..ItemKept::default() }));
            Operation::Import { at_us: 0, after_us: 0, what }
        } else {
            Operation::Keep { id, item, when: PutCondition::Either }
        };
        records::execute(self.context, &self.log, verb).await?;
        Ok(())
    }
}
