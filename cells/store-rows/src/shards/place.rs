//! The place of each row, which follows from its key. It is part of the schema.

use crate::Range;
use crate::engine::rows::{Kind, view_byte};
use actors_store::LogId;
use actors_store::keys::{Key, KeyReader};
use actors_store::row_keys::home_slot;
use actors_store::view_rows::View;
use cluster::ownership::slots::Slot;
use xxhash_rust::xxh3::xxh3_64;

/// The kinds whose keys start with a log.
const OF_LOG: [u8; 12] = [
    Kind::Head as u8,
    Kind::Bucket as u8,
    Kind::Outbox as u8,
    Kind::Event as u8,
    Kind::IdempotencyKey as u8,
    view_byte(View::Member),
    view_byte(View::Item),
    view_byte(View::Due),
    view_byte(View::Message),
    view_byte(View::Thread),
    view_byte(View::ReplyOf),
    view_byte(View::Reaction),
];
/// Those that start with a workspace, and belong to its log.
const OF_WORKSPACE: [u8; 3] =
    [view_byte(View::User), view_byte(View::Workspace), Kind::ListedConversation as u8];
/// Those that start with a workspace and a user.
const OF_USER: [u8; 2] = [view_byte(View::Joined), view_byte(View::Mark)];
const OF_SLOT: [u8; 3] = [Kind::Minutes as u8, Kind::Active as u8, Kind::DueBySlot as u8];
/// Those that start with a capture's id and a log.
const OF_CAPTURE: [u8; 2] = [Kind::CapturedAppend as u8, Kind::CapturedRetention as u8];
/// Those that start with their place.
const OF_SHARD: [u8; 2] = [Kind::Writer as u8, Kind::Lineage as u8];
/// Those of the whole cluster. They are on the first shard, so the loss of another does not affect ownership.
const OF_CLUSTER: [u8; 4] = [Kind::Slots as u8, Kind::Cell as u8, Kind::Copy as u8, Kind::Capture as u8];

/// A number by which rows are divided among shards. The rows of one place are always on the same shard.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place(u16);

impl Place {
    /// The lowest place.
    pub const FIRST: Self = Self(0);

    /// Returns the place with this number.
    pub fn new(number: u16) -> Self {
        Self(number)
    }

    /// Returns its number.
    pub fn number(self) -> u16 {
        self.0
    }

    /// Returns the place of a log's rows.
    pub fn of_log(log: &LogId) -> Self {
        Self::of_slot(home_slot(log))
    }

    /// A small workspace has 16 neighbouring slots. With the bits reversed, those spread over up to 16 shards.
    fn of_slot(slot: Slot) -> Self {
        Self(slot.number().reverse_bits())
    }

    /// Returns the place of a user's log, if these are the ids of one.
    pub(super) fn of_user(workspace: &str, user: &str) -> Option<Self> {
        let ids = Key::default().id(workspace).id(user);
        let mut parts = KeyReader::of(ids.bytes());
        Some(Self::of_log(&LogId::of_user(&parts.workspace()?, &parts.user()?)))
    }

    /// Returns the place of a row. The key of a token does not tell it.
    pub(super) fn of_key(key: &[u8]) -> Option<Self> {
        Self::with_prefix(key).map(|(place, _)| place)
    }

    /// Returns the place of a range's rows, if they all have the same.
    pub(super) fn of_range(range: &Range) -> Option<Self> {
        let (place, prefix) = Self::with_prefix(&range.low)?;
        (range.high <= Key::default().raw(prefix).end()).then_some(place)
    }

    /// Returns the place of a key, and the start of the key that decides it.
    fn with_prefix(key: &[u8]) -> Option<(Self, &[u8])> {
        let (&kind, rest) = key.split_first()?;
        let mut parts = KeyReader::of(rest);
        let place = Self::read(kind, &mut parts)?;
        Some((place, &key[..key.len() - parts.rest().len()]))
    }

    fn read(kind: u8, parts: &mut KeyReader) -> Option<Self> {
        let log = match kind {
            _ if OF_LOG.contains(&kind) => parts.log()?,
            _ if OF_WORKSPACE.contains(&kind) => LogId::of_workspace(&parts.workspace()?),
            _ if OF_USER.contains(&kind) => LogId::of_user(&parts.workspace()?, &parts.user()?),
            _ if OF_CAPTURE.contains(&kind) => parts.u64().and_then(|_| parts.log())?,
            _ if kind == view_byte(View::Conversation) => {
                LogId::of_conversation(&parts.workspace()?, &parts.conversation()?)
            }
            _ if kind == Kind::WorkspaceByName as u8 => {
                LogId::of_workspace(&parts.u64().and_then(|_| parts.workspace())?)
            }
            _ if OF_SLOT.contains(&kind) => return Slot::new(parts.u16()?).map(Self::of_slot),
            _ if OF_SHARD.contains(&kind) => return parts.u16().map(Self),
            _ if OF_CLUSTER.contains(&kind) => return Some(Self::FIRST),
            _ => return Self::read_token_index(kind, parts),
        };
        Some(Self::of_log(&log))
    }

    /// The keys of these kinds have free texts, so a text that is no id must have a place too.
    fn read_token_index(kind: u8, parts: &mut KeyReader) -> Option<Self> {
        let of_text = |text: &str| Self(xxh3_64(text.as_bytes()) as u16);
        if kind == Kind::TokenByUser as u8 {
            return Some(Self::of_user(&parts.text()?, &parts.text()?).unwrap_or_default());
        }
        if kind == Kind::TokenByWorkspace as u8 || kind == Kind::TokenPlace as u8 {
            return Some(of_text(&parts.text()?));
        }
        None
    }
}
