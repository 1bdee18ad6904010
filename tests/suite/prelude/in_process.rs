//! The prelude for tests that run nodes or stores in their own process. It adds the product's core types.

pub(crate) use super::*;
pub(crate) use crate::fixtures::json::ExpectJson as _;
pub(crate) use crate::fixtures::operations::*;
pub(crate) use crate::fixtures::read_faults::{ReadFault, ReadFaults};
pub(crate) use crate::fixtures::services::*;
pub(crate) use actors_channel::config::Config;
pub(crate) use actors_context::Context;
pub(crate) use actors_model::command::{Command, Operation};
pub(crate) use actors_model::item_table::PutCondition;
pub(crate) use actors_store::memory::MemoryStore;
pub(crate) use actors_store::{Append, Appended, LogId, MessageRange, Store, StoreError, ViewWrite};
pub(crate) use futures::FutureExt;
pub(crate) use futures::future::{BoxFuture, join, ready};
pub(crate) use proto::id::{ChannelId, ConversationId, UserId, WorkspaceId};
pub(crate) use proto::refusal::Refusal;
pub(crate) use proto::v1::{Content, ConversationKind, Event, TokenKind, event::Body, item_row::What};
pub(crate) use simulations::world::hooked_store::{
    AppendBlocker, AppendMode, HookedStore, ReadCounter, StoreHook,
};
pub(crate) use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
