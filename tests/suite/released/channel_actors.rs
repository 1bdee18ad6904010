//! A program can still run the slot and channel actors itself, with their released messages and arguments.

use crate::fixtures::local_node::{LocalNode, node_named};
use actors_channel::channel::append::Appender;
use actors_channel::channel::{Channel, ChannelArgs, ChannelMessage};
use actors_channel::config::Config;
use actors_channel::mailbox_limiter::{MailboxLimiter, PendingReply};
use actors_channel::ownership::{OwnershipCheck, ReadMode};
use actors_channel::router::Router;
use actors_channel::slot::{SlotArgs, SlotMessage, SlotSupervisor};
use actors_model::command::{Command, CommandResult, Operation};
use actors_store::LogId;
use actors_store::batcher::{Batcher, HEADS};
use actors_store::memory::MemoryStore;
use proto::id::WorkspaceId;
use proto::refusal::Refusal;
use ractor::{Actor, ActorProcessingErr, ActorRef, ActorStatus};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};

fn workspace_log() -> LogId {
    LogId::of_workspace(&WorkspaceId::parse("T77").unwrap())
}

fn create_workspace() -> Command {
    Command::system("key", Operation::CreateWorkspace { name: "old".into(), domain: "old".into() })
}

fn appender(node: &LocalNode) -> Appender {
    let host = node.context.host.clone();
    let store = Arc::new(MemoryStore::new());
    let routes = cluster::ownership::router::Router::new(Arc::new(node_named("me", 1)), Arc::default());
    let owner = cluster::ownership::table::Owner { node: Arc::new(routes.me().clone()), epoch: 1 };
    routes.table().apply(&[(Router::slot(&workspace_log()), owner)]);
    let tenure = OwnershipCheck::new(host.clone(), store.clone(), routes.clone());
    Appender { host, store: store.clone(), claims: store, routes, tenure }
}

/// A program's own slot actor, which hands its messages to the test.
struct Keeper(mpsc::Sender<SlotMessage>);

impl Actor for Keeper {
    type Msg = SlotMessage;
    type State = ();
    type Arguments = ();
    async fn pre_start(&self, _: ActorRef<SlotMessage>, (): ()) -> Result<(), ActorProcessingErr> {
        Ok(())
    }
    async fn handle(
        &self,
        _: ActorRef<SlotMessage>,
        message: SlotMessage,
        _: &mut (),
    ) -> Result<(), ActorProcessingErr> {
        let _ = self.0.try_send(message); // the test needs only the first
        Ok(())
    }
}

#[test]
fn a_slot_executes_a_command_and_stops_with_its_children() {
    LocalNode::run(async |node| {
        let pilot = appender(node);
        let slot = Router::slot(&workspace_log());
        assert_eq!(pilot.tenure.read_mode(slot).await, ReadMode::Sure);
        let heads = Batcher::new(pilot.host.clone(), pilot.store.clone(), HEADS);
        let router = node.context.router.clone();
        let args = SlotArgs {
            slot,
            epoch: 1,
            pilot,
            router,
            heads,
            config: Arc::default(),
            lost: Default::default(),
        };
        let (actor, _) = Actor::spawn(None, SlotSupervisor, args).await.unwrap();

        let (reply, result) = oneshot::channel::<Result<CommandResult, Refusal>>();
        let permit = MailboxLimiter::new(1).try_acquire().unwrap();
        assert!(
            actor.cast(SlotMessage::Do(workspace_log(), create_workspace(), Box::new(reply), permit)).is_ok()
        );
        assert_eq!(result.await.unwrap().unwrap().seq, 1);

        let child = actor.get_children().remove(0);
        actor.stop(None);
        node.until("the child stops", async || child.get_status() == ActorStatus::Stopped).await;
    });
}

#[test]
fn a_channel_executes_a_command_and_reports_to_its_keeper() {
    LocalNode::run(async |node| {
        let (sender, mut reports) = mpsc::channel(1);
        let args = ChannelArgs {
            id: workspace_log(),
            slot: Router::slot(&workspace_log()),
            epoch: 1,
            audience: Arc::default(),
            keeper: Actor::spawn(None, Keeper(sender), ()).await.unwrap().0,
            pilot: appender(node),
            router: node.context.router.clone(),
            config: Arc::new(Config { channel_idle_ms: 0, ..Config::default() }),
        };
        let (actor, _) = Actor::spawn(None, Channel, args).await.unwrap();

        let (reply, result) = oneshot::channel::<Result<CommandResult, Refusal>>();
        assert!(
            actor
                .cast(ChannelMessage::Do(create_workspace(), PendingReply::new(Box::new(reply), None)))
                .is_ok()
        );
        assert_eq!(result.await.unwrap().unwrap().seq, 1);

        assert!(actor.cast(ChannelMessage::Idle).is_ok());
        let report = node.context.host.timeout(Duration::from_secs(30), reports.recv()).await;
        let Ok(Some(SlotMessage::Passive(log, id, tail, received))) = report else {
            panic!("no idle report")
        };
        assert_eq!((log, id, tail, received), (workspace_log(), actor.get_id(), 1, 1));

        actor.stop_children(None);
        node.until("it ends with its child", async || actor.get_status() == ActorStatus::Stopped).await;
    });
}
