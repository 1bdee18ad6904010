//! The released forms of types that are now private. Rust has no alias for a field or a variant, so these are separate
//! types that convert to the current ones. A node uses none of them.
//!
//! Owns: each actor here has the current actor as its child.
//! Promises: messages reach the child in order, and each of the two ends when the other does.
//! May lose: the messages that the child has not handled when either ends.
//! Never does: act on a message itself.
#![allow(missing_docs, reason = "the current types document the fields and variants")]

use crate::channel::append::{AppendOutcome, Appender};
use crate::channel::degraded_read::{DegradedRead, DegradedReadResult};
use crate::channel::load::{LoadedChannel, RowRead};
use crate::channel::replay::{Replay, ReplayRequest};
use crate::channel::subscribers::{GatewaySink, Subscribers};
use crate::channel::{ChannelActor, ChannelMsg, ChannelSetup, UnconfirmedReply};
use crate::config::Config;
use crate::mailbox_limiter::{PendingReply, Permit};
use crate::ownership::{OwnershipCheck, ServingMode};
use crate::router::{PresenceWatcher, Router};
use crate::slot::{PresenceReply, SlotActor, SlotMsg, SlotSetup, TailReply};
use actors_model::aggregate::MissingRow;
use actors_model::command::{Command, ReplyTo};
use actors_store::batcher::Batcher;
use actors_store::{LogId, StoreError};
use cluster::ownership::slots::Slot;
use cluster::ownership::slots::changed::ChangedSlots;
use proto::id::UserId;
use proto::ts::Micros;
use proto::v1::Head;
use ractor::{Actor, ActorCell, ActorId, ActorProcessingErr, ActorRef, ActorRuntime, SupervisionEvent};
use ractor_cluster::RactorMessage;
use std::sync::Arc;
use tokio::sync::oneshot;

type ActorResult<T = ()> = Result<T, ActorProcessingErr>;

/// How reads and subscriptions for a slot are served.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReadMode {
    Sure,
    Stale(Micros),
    Silent,
    Replaced,
}

impl OwnershipCheck {
    /// Returns how to serve the slot from memory. Reads the claim unless it was confirmed recently.
    pub async fn read_mode(&self, slot: Slot) -> ReadMode {
        match self.serving_mode(slot).await {
            ServingMode::Fresh => ReadMode::Sure,
            ServingMode::Stale(since) => ReadMode::Stale(since),
            ServingMode::Silent => ReadMode::Silent,
            ServingMode::Replaced => ReadMode::Replaced,
        }
    }
}

/// A message to a [`SlotSupervisor`].
#[derive(RactorMessage)]
pub enum SlotMessage {
    Do(LogId, Command, ReplyTo, Permit),
    Read(LogId, u64, usize, oneshot::Sender<Result<Replay, StoreError>>, Permit),
    Recall(LogId, UserId, (u64, usize), oneshot::Sender<Result<DegradedReadResult, StoreError>>, Permit),
    Subscribe(LogId, GatewaySink, TailReply, Permit),
    Tail(LogId, TailReply, Permit),
    Stood(LogId, u64, u64),
    Stands(LogId, u64),
    Unsubscribe(LogId, Arc<str>),
    Forget(Arc<str>),
    Typing(LogId, UserId),
    Presence(LogId, Option<PresenceWatcher>, PresenceReply, Permit),
    Unwatch(LogId, Arc<str>),
    ByHand(LogId, bool),
    HandRead(LogId, bool),
    Look(LogId),
    TailSeen(LogId, u64),
    Passive(LogId, ActorId, u64, u64),
}

impl From<SlotMessage> for SlotMsg {
    fn from(message: SlotMessage) -> Self {
        match message {
            SlotMessage::Do(log, command, reply, permit) => Self::Execute(log, command, reply, permit),
            SlotMessage::Read(log, after, limit, reply, permit) => {
                Self::Read(log, after, limit, reply, permit)
            }
            SlotMessage::Recall(log, user, page, reply, permit) => {
                Self::DegradedRead(log, user, page, reply, permit)
            }
            SlotMessage::Subscribe(log, sink, reply, permit) => Self::Subscribe(log, sink, reply, permit),
            SlotMessage::Tail(log, reply, permit) => Self::Tail(log, reply, permit),
            SlotMessage::Stood(log, tail, generation) => Self::TailLoaded(log, tail, generation),
            SlotMessage::Stands(log, tail) => Self::TailInherited(log, tail),
            SlotMessage::Unsubscribe(log, gateway) => Self::Unsubscribe(log, gateway),
            SlotMessage::Forget(gateway) => Self::Forget(gateway),
            SlotMessage::Typing(log, user) => Self::Typing(log, user, 0),
            SlotMessage::Presence(log, watcher, reply, permit) => Self::Presence(log, watcher, reply, permit),
            SlotMessage::Unwatch(log, gateway) => Self::Unwatch(log, gateway),
            SlotMessage::ByHand(log, is_away) => Self::AwayChanged(log, is_away),
            SlotMessage::HandRead(log, is_away) => Self::AwayLoaded(log, is_away),
            SlotMessage::Look(log) => Self::Recheck(log),
            SlotMessage::TailSeen(log, tail) => Self::TailSeen(log, tail),
            SlotMessage::Passive(log, actor, tail, received) => Self::Passive(log, actor, tail, received),
        }
    }
}

/// The arguments of a [`SlotSupervisor`].
pub struct SlotArgs {
    pub slot: Slot,
    pub epoch: u64,
    pub pilot: Appender,
    pub router: Router,
    pub heads: Batcher<LogId, Head>,
    pub config: Arc<Config>,
    pub lost: ChangedSlots,
}

/// The state of a [`SlotSupervisor`].
pub struct SlotState(ActorRef<SlotMsg>);

/// Runs a slot actor as its child, passes messages to it, and ends with it.
pub struct SlotSupervisor;

impl Actor for SlotSupervisor {
    type Msg = SlotMessage;
    type State = SlotState;
    type Arguments = SlotArgs;

    async fn pre_start(&self, myself: ActorRef<Self::Msg>, args: SlotArgs) -> ActorResult<SlotState> {
        let SlotArgs { slot, epoch, pilot: appender, router, heads, config, lost } = args;
        let setup = SlotSetup { slot, epoch, appender, router, heads, config, lost };
        let (actor, _) = ActorRuntime::spawn_linked(None, SlotActor, setup, myself.get_cell()).await?;
        Ok(SlotState(actor))
    }

    async fn handle(
        &self,
        _: ActorRef<Self::Msg>,
        message: Self::Msg,
        state: &mut Self::State,
    ) -> ActorResult {
        let _ = state.0.cast(message.into()); // if the child has ended, this actor is about to end too
        Ok(())
    }

    async fn handle_supervisor_evt(
        &self,
        myself: ActorRef<Self::Msg>,
        event: SupervisionEvent,
        _: &mut Self::State,
    ) -> ActorResult {
        end_with_child(&myself.get_cell(), event)
    }
}

/// A message to a [`Channel`].
#[derive(RactorMessage)]
pub enum ChannelMessage {
    Do(Command, PendingReply),
    Read(ReplayRequest),
    Recall(DegradedRead),
    Replayed(Box<(ReplayRequest, Result<Replay, StoreError>)>),
    Tail(oneshot::Sender<Result<u64, StoreError>>, Permit),
    TailSeen(u64),
    Typing(UserId),
    Loaded(Box<Result<LoadedChannel, StoreError>>),
    RowLoaded(u64, MissingRow, Box<Result<RowRead, StoreError>>),
    Stalled(StoreError),
    Landed(AppendOutcome),
    Sure(Box<UnconfirmedReply>, Result<u64, StoreError>),
    Followed(LogId, Option<u64>),
    Idle,
}

impl From<ChannelMessage> for ChannelMsg {
    fn from(message: ChannelMessage) -> Self {
        match message {
            ChannelMessage::Do(command, reply) => Self::Execute(command, reply),
            ChannelMessage::Read(request) => Self::Read(request),
            ChannelMessage::Recall(request) => Self::DegradedRead(request),
            ChannelMessage::Replayed(result) => Self::Replayed(result),
            ChannelMessage::Tail(reply, permit) => Self::Tail(reply, permit),
            ChannelMessage::TailSeen(tail) => Self::TailSeen(tail),
            ChannelMessage::Typing(user) => Self::Typing(user),
            ChannelMessage::Loaded(result) => Self::Loaded(result),
            ChannelMessage::RowLoaded(read, row, result) => Self::RowLoaded(read, row, result),
            ChannelMessage::Stalled(error) => Self::Stalled(error),
            ChannelMessage::Landed(outcome) => Self::AppendFinished(outcome),
            ChannelMessage::Sure(reply, tail) => Self::TailConfirmed(reply, tail),
            ChannelMessage::Followed(log, seq) => Self::Followed(log, seq),
            ChannelMessage::Idle => Self::Idle,
        }
    }
}

/// The arguments of a [`Channel`].
pub struct ChannelArgs {
    pub id: LogId,
    pub slot: Slot,
    pub epoch: u64,
    pub audience: Arc<Subscribers>,
    pub keeper: ActorRef<SlotMessage>,
    pub pilot: Appender,
    pub router: Router,
    pub config: Arc<Config>,
}

/// The state of a [`Channel`].
pub struct ChannelState(ActorRef<ChannelMsg>);

/// Runs a channel actor as its child, passes messages to it, and ends with it.
pub struct Channel;

impl Actor for Channel {
    type Msg = ChannelMessage;
    type State = ChannelState;
    type Arguments = ChannelArgs;

    async fn pre_start(&self, myself: ActorRef<Self::Msg>, args: ChannelArgs) -> ActorResult<ChannelState> {
        let ChannelArgs { id, slot, epoch, audience: subscribers, keeper, pilot: appender, router, config } =
            args;
        let reports = SlotReports { keeper, channel: myself.get_id() };
        let (slot_actor, _) = ActorRuntime::spawn_linked(None, reports, (), myself.get_cell()).await?;
        let setup = ChannelSetup { id, slot, epoch, subscribers, slot_actor, appender, router, config };
        let (actor, _) = ActorRuntime::spawn_linked(None, ChannelActor, setup, myself.get_cell()).await?;
        Ok(ChannelState(actor))
    }

    async fn handle(
        &self,
        _: ActorRef<Self::Msg>,
        message: Self::Msg,
        state: &mut Self::State,
    ) -> ActorResult {
        let _ = state.0.cast(message.into()); // if the child has ended, this actor is about to end too
        Ok(())
    }

    async fn handle_supervisor_evt(
        &self,
        myself: ActorRef<Self::Msg>,
        event: SupervisionEvent,
        _: &mut Self::State,
    ) -> ActorResult {
        end_with_child(&myself.get_cell(), event)
    }
}

/// Passes a channel actor's reports to the actor that a program gave as its slot.
struct SlotReports {
    keeper: ActorRef<SlotMessage>,
    /// The id of the [`Channel`]. The program does not know that of its child.
    channel: ActorId,
}

impl Actor for SlotReports {
    type Msg = SlotMsg;
    type State = ();
    type Arguments = ();

    async fn pre_start(&self, _: ActorRef<SlotMsg>, (): ()) -> ActorResult {
        Ok(())
    }

    async fn handle(&self, _: ActorRef<SlotMsg>, message: SlotMsg, _: &mut ()) -> ActorResult {
        let report = match message {
            SlotMsg::AwayChanged(log, is_away) => SlotMessage::ByHand(log, is_away),
            SlotMsg::Passive(log, _, tail, received) => {
                SlotMessage::Passive(log, self.channel, tail, received)
            }
            _ => return Ok(()), // a channel sends its slot nothing else
        };
        let _ = self.keeper.cast(report); // the slot may have ended
        Ok(())
    }
}

/// Stops or fails an actor when its child does.
fn end_with_child(parent: &ActorCell, event: SupervisionEvent) -> ActorResult {
    match event {
        SupervisionEvent::ActorFailed(_, error) => return Err(error),
        SupervisionEvent::ActorTerminated(_, _, reason) => parent.stop(reason),
        _ => {}
    }
    Ok(())
}
