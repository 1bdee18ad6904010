//! Names of earlier releases that have moved or were renamed. They keep existing programs compiling; new code
//! uses the names that they point to.

mod method_args;
mod unparsed;

impl crate::Call {
    #[deprecated(note = "renamed to `viewer`")]
    #[doc(hidden)]
    pub fn eyes(&self) -> actors_slack::json::Viewer {
        self.viewer()
    }
    #[deprecated(note = "renamed to `require_scope`")]
    #[doc(hidden)]
    pub fn need(&self, scope: &str) -> Result<(), actors_slack::failure::Failure> {
        self.require_scope(scope)
    }
    #[deprecated(note = "renamed to `execute_in`")]
    #[doc(hidden)]
    pub async fn tell(
        &self,
        channel: &proto::id::ConversationId,
        verb: actors_model::command::Operation,
    ) -> Result<actors_model::command::CommandResult, actors_slack::failure::Failure> {
        self.execute_in(channel, verb).await
    }
    #[deprecated(note = "renamed to `mark_applied`")]
    #[doc(hidden)]
    pub fn did(&self) {
        self.mark_applied()
    }
}

impl crate::items::ItemErrors {
    #[deprecated(note = "renamed to `put`")]
    #[doc(hidden)]
    pub async fn keep(
        &self,
        call: &crate::Call,
        log: actors_store::LogId,
        item: (String, proto::v1::item_row::What),
        when: actors_model::item_table::PutCondition,
    ) -> Result<actors_model::command::CommandResult, actors_slack::failure::Failure> {
        self.put(call, log, item, when).await
    }
    #[deprecated(note = "renamed to `remove`")]
    #[doc(hidden)]
    pub async fn drop(
        &self,
        call: &crate::Call,
        log: actors_store::LogId,
        kind: proto::v1::ItemKind,
        id: String,
    ) -> Result<actors_model::command::CommandResult, actors_slack::failure::Failure> {
        self.remove(call, log, kind, id).await
    }
    #[deprecated(note = "renamed to `get`")]
    #[doc(hidden)]
    pub async fn one(
        &self,
        call: &crate::Call,
        log: &actors_store::LogId,
        kind: proto::v1::ItemKind,
        id: &str,
    ) -> Result<proto::v1::ItemRow, actors_slack::failure::Failure> {
        self.get(call, log, kind, id).await
    }
}

impl crate::page::NumberedPage {
    #[deprecated(note = "renamed to `to_json`")]
    #[doc(hidden)]
    pub fn shape(self) -> serde_json::Value {
        self.to_json()
    }
    #[deprecated(note = "renamed to `search_results`")]
    #[doc(hidden)]
    pub fn found(self, matches: Vec<serde_json::Value>) -> serde_json::Value {
        self.search_results(matches)
    }
}

impl crate::scan::MessageScan {
    #[deprecated(note = "renamed to `start`")]
    #[doc(hidden)]
    pub async fn of(call: &crate::Call) -> Result<Self, actors_slack::failure::Failure> {
        Self::start(call).await
    }
}

pub(crate) mod args {
    crate::method_args! {
        Thread { thread_ts: time("invalid_thread_ts") }
        Unparsed { blocks: text, channels: text, limit: text, oldest: text, latest: text }
    }
}

pub(crate) mod bookmarks {
    crate::method_args! {
        Place { channel_id: required text }
    }
}

pub(crate) mod calls {
    crate::method_args! {
        Users { users: text }
    }
}

pub(crate) mod membership {
    crate::method_args! {
        Users { users: list }
    }
}

pub(crate) mod read_state {
    crate::method_args! {
        Selection { channels: any }
    }
}

pub(crate) mod usergroups {
    crate::method_args! {
        Disabled { include_disabled: flag(false) }
        Id { usergroup: required text }
    }
}

pub(crate) mod access {
    pub use super::unparsed::{visible_channel, visible_for_change, visible_with_scope};
}

pub(crate) mod history {
    pub use super::unparsed::single_message;
}

pub(crate) mod items {
    pub use super::unparsed::message;
}

pub(crate) mod page {
    pub use super::unparsed::by_number_or_cursor;
}

pub(crate) mod reactions {
    pub use super::unparsed::item;
}
