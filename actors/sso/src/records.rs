//! Typed records, stored as the JSON of `Credential` items.

use actors_context::Context;
use actors_model::item_table::PutCondition;
use actors_model::login::refusal;
use actors_store::LogId;
use proto::code;
use proto::id::{UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::v1::item_row::What;
use proto::v1::{Credential, ItemKind, ItemRow};
use serde::{Serialize, de::DeserializeOwned};
use std::collections::BTreeMap;
use std::marker::PhantomData;

/// Number of items in one read of a listing.
const PAGE_ROWS: usize = 250;

/// The records of one type in one log. The id of an item is the prefix and the record's name.
pub(crate) struct Records<'a, T> {
    context: &'a Context,
    log: LogId,
    prefix: &'static str,
    person: String,
    record: PhantomData<fn() -> T>,
}

impl<'a, T: Serialize + DeserializeOwned> Records<'a, T> {
    pub(crate) fn new(context: &'a Context, log: LogId, prefix: &'static str) -> Self {
        Self { context, log, prefix, person: String::new(), record: PhantomData }
    }

    pub(crate) fn of_workspace(context: &'a Context, workspace: &WorkspaceId, prefix: &'static str) -> Self {
        Self::new(context, Context::workspace(workspace), prefix)
    }

    /// Marks what is written as a person's data. Erasure finds it by the credential's `note`.
    pub(crate) fn about(self, user: &UserId) -> Self {
        Self { person: user.to_string(), ..self }
    }

    fn id(&self, name: &str) -> String {
        format!("{}{name}", self.prefix)
    }

    fn decode(&self, row: ItemRow) -> Result<T, Refusal> {
        let record = match row.what {
            Some(What::Credential(credential)) => serde_json::from_str(&credential.data).ok(),
            _ => None,
        };
        record.ok_or_else(|| self.damaged())
    }

    fn damaged(&self) -> Refusal {
        let why = format!("a stored {:?} record is damaged", self.prefix);
        tracing::error!(log = ?self.log, "{why}");
        Refusal::Unavailable(why)
    }

    pub(crate) async fn get(&self, name: &str) -> Result<Option<T>, Refusal> {
        let row = self.context.store.item(&self.log, ItemKind::Credential, &self.id(name)).await;
        row.map_err(refusal)?.map(|row| self.decode(row)).transpose()
    }

    /// Returns all records by name.
    pub(crate) async fn all(&self) -> Result<BTreeMap<String, T>, Refusal> {
        let mut all = BTreeMap::new();
        let mut after = self.prefix.to_owned();
        loop {
            let page =
                self.context.store.items(&self.log, ItemKind::Credential, Some(after.clone()), PAGE_ROWS);
            let page = page.await.map_err(refusal)?;
            for (id, row) in page.rows {
                let Some(name) = id.strip_prefix(self.prefix) else { return Ok(all) };
                all.insert(name.to_owned(), self.decode(row)?);
                after = id;
            }
            if !page.more {
                return Ok(all);
            }
        }
    }

    pub(crate) async fn put(&self, name: &str, record: &T) -> Result<(), Refusal> {
        self.keep(name, record, PutCondition::Either).await
    }

    /// Adds a record unless its name is taken. Of concurrent calls, exactly one returns true.
    pub(crate) async fn add(&self, name: &str, record: &T) -> Result<bool, Refusal> {
        match self.keep(name, record, PutCondition::Absent).await {
            Err(Refusal::Named(code::ITEM_EXISTS)) => Ok(false),
            kept => kept.map(|()| true),
        }
    }

    /// Removes a record. Of concurrent calls, exactly one returns true.
    pub(crate) async fn remove(&self, name: &str) -> Result<bool, Refusal> {
        self.context.remove_item(&self.log, ItemKind::Credential, self.id(name)).await
    }

    async fn keep(&self, name: &str, record: &T, when: PutCondition) -> Result<(), Refusal> {
        let data =
            serde_json::to_string(record).expect("a record has only text keys, so it converts to JSON");
        let credential = Credential { data, note: self.person.clone(), ..Credential::default() };
        self.context.put_item(&self.log, &self.id(name), What::Credential(credential), when).await
    }
}

impl Records<'_, String> {
    /// Returns the user whose id a record holds.
    pub(crate) async fn user(&self, name: &str) -> Result<Option<UserId>, Refusal> {
        self.get(name).await?.map(|id| UserId::parse(&id).map_err(|_| self.damaged())).transpose()
    }
}
