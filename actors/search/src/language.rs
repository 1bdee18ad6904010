//! The setting for a workspace's language, and its effect on the index.
//!
//! Each change of the language starts a new *generation*. The index keeps the generation in the high bits of cursors
//! and versions. A cursor of an older generation counts as 0, so the workspace is indexed again, and a late write in
//! the previous language loses against every write in the new one. No node has to be paused or even told.
//!
//! A region also starts a generation when it discards its copy of the workspace, because the logs may be rewound.

pub(crate) mod indexer;

use crate::control::Control;
use crate::words::language::Language;
use actors_context::Context;
use actors_model::item_table::PutCondition;
use actors_store::{LogId, Store, StoreError};
use proto::id::WorkspaceId;
use proto::refusal::Refusal;
use proto::v1::item_row::What;
use proto::v1::{ItemKind, ItemRow, Preference};

/// The start of the id of a generation's item. The rest counts down, so that the newest item comes first.
const ITEM_PREFIX: &str = "language:";
/// Maximum number of changes of a workspace's language.
const GENERATION_MAX: u64 = 99_999;
/// The number of bits that hold the seq in a cursor or version.
const SEQ_BITS: u32 = 44;

/// The step of the generation when a copy is discarded. It exceeds the changes of language that a rewind can undo.
const DISCARD_STEP: u64 = 64;

/// A workspace's language since one change.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Generation {
    pub(crate) number: u64,
    pub(crate) language: Language,
    /// The number of times that this region has discarded its copy of the workspace.
    discards: u32,
}

impl Generation {
    pub(crate) async fn read(store: &dyn Store, workspace: &WorkspaceId) -> Result<Self, StoreError> {
        let log = LogId::of_workspace(workspace);
        let page = store.items(&log, ItemKind::Preference, Some(ITEM_PREFIX.to_owned()), 1).await?;
        Ok(page.rows.first().and_then(|(id, item)| Self::of_item(id, item)).unwrap_or_default())
    }

    /// Turns the stored setting into this region's generation.
    pub(crate) fn after_discards(self, discards: u32) -> Self {
        Self { number: self.number + DISCARD_STEP * u64::from(discards), discards, ..self }
    }

    /// Returns the tag of the documents of the current copy, unless it is the first.
    pub(crate) fn copy_tag(self) -> Option<String> {
        (self.discards > 0).then(|| format!("copy:{}", self.discards))
    }

    fn of_item(id: &str, item: &ItemRow) -> Option<Self> {
        let number = GENERATION_MAX.checked_sub(id.strip_prefix(ITEM_PREFIX)?.parse().ok()?)?;
        let Some(What::Preference(stored)) = &item.what else { return None };
        Some(Self {
            number,
            discards: 0,
            language: Language::parse(stored.value.trim_matches('"')).unwrap_or(Language::NONE),
        })
    }

    /// Returns a seq as the index stores it.
    fn stamp(self, seq: u64) -> u64 {
        (self.number << SEQ_BITS) | seq
    }

    /// Returns the seq up to which a log with this stored cursor is indexed.
    pub(crate) fn seq(self, cursor: u64) -> u64 {
        if cursor < self.stamp(0) { 0 } else { cursor % (1 << SEQ_BITS) }
    }
}

/// Reads a workspace's language.
#[cluster::boxed]
pub async fn read(context: &Context, workspace: &WorkspaceId) -> Result<Language, StoreError> {
    Ok(Generation::read(&*context.store, workspace).await?.language)
}

/// Sets a workspace's language, and asks all nodes to index the workspace again in the background. Of two concurrent
/// changes, one is refused with `item_exists`.
#[cluster::boxed]
pub async fn set(context: &Context, workspace: &WorkspaceId, language: Language) -> Result<(), Refusal> {
    let current = Generation::read(&*context.store, workspace).await?;
    if current.language != language {
        let id = format!("{ITEM_PREFIX}{:05}", GENERATION_MAX.saturating_sub(current.number + 1));
        let what = What::Preference(Preference { value: format!("\"{}\"", language.name()) });
        context.put_item(&Context::workspace(workspace), &id, what, PutCondition::Absent).await?;
    }
    if let Some(control) = context.router.extensions().get::<Control>() {
        context.host.spawn("search language", control.announce_language(workspace.clone()));
    }
    Ok(())
}
