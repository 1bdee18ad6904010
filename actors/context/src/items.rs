//! Reads, stores and removes the items that logs keep by id.

use crate::Context;
use actors_model::command::{Command, Operation};
use actors_model::conversation::calls;
use actors_model::item_table::{CALL_PREFIX, PutCondition};
use actors_store::{LogId, StoreError};
use proto::code;
use proto::refusal::Refusal;
use proto::v1::item_row::What;
use proto::v1::{ItemKind, ItemRow, Preference};

/// Returns the operation that stores an item.
pub fn keep(id: impl Into<String>, what: What, when: PutCondition) -> Operation {
    Operation::Keep { id: id.into(), item: ItemRow { what: Some(what), ..ItemRow::default() }, when }
}

/// Returns the command that stores a named value in the server's name.
pub fn set_value(id: impl Into<String>, value: String) -> Command {
    Command::system("", keep(id, What::Preference(Preference { value }), PutCondition::Either))
}

/// Returns the text of a named value's item.
pub fn value_of(item: ItemRow) -> Option<String> {
    if let Some(What::Preference(Preference { value })) = item.what { Some(value) } else { None }
}

impl Context {
    /// Reads an item's content from the store.
    #[cluster::boxed]
    pub async fn item(&self, log: &LogId, kind: ItemKind, id: &str) -> Result<Option<What>, StoreError> {
        Ok(self.store.item(log, kind, id).await?.and_then(|row| row.what))
    }

    /// Reads a named value from the store.
    #[cluster::boxed]
    pub async fn value(&self, log: &LogId, id: &str) -> Result<Option<String>, StoreError> {
        Ok(self.store.item(log, ItemKind::Preference, id).await?.and_then(value_of))
    }

    /// Stores an item in the server's name. Refusals: `item_exists` or `item_not_found` if the condition does not hold.
    #[cluster::boxed]
    pub async fn put_item(
        &self,
        log: &LogId,
        id: &str,
        what: What,
        when: PutCondition,
    ) -> Result<(), Refusal> {
        self.execute(log.clone(), Command::system("", keep(id, what, when))).await.map(drop)
    }

    /// Removes the item of a call. Nobody can leave or end the call afterwards, so its messages first show it as ended.
    #[cluster::boxed]
    pub async fn remove_call(&self, log: &LogId, id: String, item: &ItemRow) -> Result<(), Refusal> {
        for (channel, us) in calls::messages_of(item) {
            let conversation = Self::conversation(&log.workspace, &channel);
            let content =
                self.store.message(&conversation, us).await?.and_then(|row| row.content).unwrap_or_default();
            if let Some(ended) =
                calls::ended(&content, id.trim_start_matches(CALL_PREFIX), self.host.now_us())
            {
                match self.execute(conversation, calls::show(us, &ended)).await {
                    // The message or its channel may be gone by now.
                    Ok(_) | Err(Refusal::Named(_)) => {}
                    Err(refusal) => return Err(refusal),
                }
            }
        }
        self.remove_item(log, ItemKind::FileRecord, id).await.map(drop)
    }

    /// Removes an item in the server's name, if it exists. Of concurrent calls, exactly one returns true.
    #[cluster::boxed]
    pub async fn remove_item(&self, log: &LogId, kind: ItemKind, id: String) -> Result<bool, Refusal> {
        match self.execute(log.clone(), Command::system("", Operation::Drop { kind, id })).await {
            Err(Refusal::Named(code::ITEM_NOT_FOUND)) => Ok(false),
            removed => removed.map(|_| true),
        }
    }
}
