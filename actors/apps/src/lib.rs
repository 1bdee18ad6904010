//! Slack apps. An app receives the events that its bot can see, over Socket Mode or HTTP, and acknowledges them.
//!
//! Each app has one dispatcher (`dispatcher.rs`), on the node that owns its bot's log, and up to
//! [`APP_CONNECTIONS_MAX`] connections (`socket_mode.rs`) on any nodes. Each connection registers with the dispatcher
//! (`registration.rs`, `remote.rs`), and with the dispatchers of other workspaces where the app is installed
//! (`other_workspaces.rs`). The dispatcher subscribes like a native client (`in_process_socket.rs`), turns events into
//! Slack envelopes (`event_filter.rs`) if the app's scopes allow them (`event_scopes.rs`), assigns each to one
//! connection, and tracks the unacknowledged ones (`outbox.rs`, `progress.rs`).
//!
//! Interactions are appended to the bot's user log and delivered like any other event: slash commands
//! (`interaction.rs`), shortcuts (`shortcut.rs`), block actions (`block_actions.rs`), external menus (`options.rs`),
//! modals (`view.rs`, `external_id.rs`) and the Home tab (`home.rs`). `response.rs` handles the app's responses.
//!
//! If an app has a request URL instead of connections, the node that owns its bot's log delivers over HTTP
//! (`events_http.rs`). Users authorize an app on the OAuth page (`oauth.rs`), which installs it in their workspace
//! (`install.rs`). The app then exchanges the authorization code for its tokens (`token_exchange.rs`).

pub mod agent;
pub mod attachment_actions;
pub mod block_actions;
pub mod dispatcher;
pub mod event_filter;
pub mod event_scopes;
pub mod home;
pub mod install;
pub mod interaction;
pub mod manifest;
mod message_content;
pub mod oauth;
pub mod options;
pub mod outbox;
pub mod remote;
pub mod response;
pub mod shared_links;
pub mod shortcut;
pub mod socket_mode;
pub mod token_exchange;
pub mod uninstall;
pub mod upkeep;
pub mod view;

mod ephemeral;
mod events_http;
mod external_id;
mod failure_rate;
mod in_process_socket;
mod other_workspaces;
mod progress;
mod registration;

use actors_channel::router::Router;
use actors_context::Context;
use actors_model::login::Login;
use actors_session::gateway::Gateway;
use actors_store::LogId;
use cluster::host::Host;
use cluster::ownership::slots::Slot;
use cluster::transport::rpc::Rpc;
use dispatcher::{AppDispatcher, JoinRequest, ToAppDispatcher};
use futures::future::join_all;
use parking_lot::Mutex;
use proto::id::{ChannelId, UserId, WorkspaceId};
use registration::{DispatcherHandle, RegistrationError};
use remote::RemoteConnections;
use socket_mode::ToAppConnection;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};

/// Maximum number of connections per app (Slack's limit).
pub const APP_CONNECTIONS_MAX: usize = 10;
/// Capacity of a dispatcher's mailbox. Senders wait when it is full.
const MAILBOX_MAX: usize = 256;
/// How long a stopping node waits for dispatchers to save their progress.
const SAVE_TIMEOUT: Duration = Duration::from_secs(2);

/// Identifies a bot by workspace and user id.
type BotKey = (WorkspaceId, UserId);

/// Returns the slot of the bot's log.
fn slot(login: &Login) -> Slot {
    Router::slot(&Context::user(&login.workspace, &login.user))
}

/// The dispatchers that run on this node, and access to those on other nodes. Cheap to clone.
#[derive(Clone)]
pub struct AppDispatchers {
    running: Arc<Mutex<BTreeMap<BotKey, mpsc::Sender<ToAppDispatcher>>>>,
    /// Apps for which this node runs HTTP delivery.
    http_apps: Arc<Mutex<BTreeSet<BotKey>>>,
    /// Connections whose dispatcher is on another node. `None` on a standalone node.
    remotes: Option<RemoteConnections>,
}

impl AppDispatchers {
    /// Creates an empty registry.
    pub fn new(others: Option<Rpc>) -> Self {
        let posted = Default::default();
        Self { running: Default::default(), http_apps: posted, remotes: others.map(RemoteConnections::new) }
    }

    /// Returns the state that the node stored in its context at start-up.
    pub fn of(context: &Context) -> &Self {
        context.apps.get().expect("a node creates its context with this type of app state")
    }

    /// Registers a connection with its app's dispatcher, on whichever node that runs. Returns a handle and the app's
    /// connection count.
    pub(crate) async fn join(
        &self,
        gateway: &Gateway,
        login: &Login,
        number: u64,
        line: mpsc::Sender<ToAppConnection>,
    ) -> Result<(DispatcherHandle, usize), RegistrationError> {
        let router = &gateway.context().router;
        let slot = slot(login);
        let owner = router.table().now().owner(slot).map(|owner| owner.node.id.clone());
        match (&self.remotes, owner) {
            (Some(remotes), Some(owner)) if !router.is_local(slot) => {
                let (handle, count) = remotes.join(owner, login, number, line).await?;
                Ok((DispatcherHandle::Remote(handle), count))
            }
            _ => {
                let (dispatcher, count) = self.join_local(gateway, login, number, line).await?;
                Ok((DispatcherHandle::Local(dispatcher), count))
            }
        }
    }

    /// Registers a connection for an app whose bot's log this node owns. Starts the dispatcher if needed.
    async fn join_local(
        &self,
        gateway: &Gateway,
        login: &Login,
        number: u64,
        line: mpsc::Sender<ToAppConnection>,
    ) -> Result<(mpsc::Sender<ToAppDispatcher>, usize), RegistrationError> {
        let router = &gateway.context().router;
        let is_home = router.require_home(&login.workspace).await.is_ok();
        if !is_home || !router.is_local(slot(login)) || gateway.is_draining() {
            return Err(RegistrationError::RetryLater);
        }

        let dispatcher = self.get_or_start(gateway, login);
        let (answer, reply) = oneshot::channel();
        if dispatcher
            .send(ToAppDispatcher::Join(JoinRequest {
                number,
                sender: line,
                answer,
                lane: outbox::Lane::Socket,
            }))
            .await
            .is_ok()
            && let Ok(count) = reply.await
        {
            return count.map(|count| (dispatcher, count)).ok_or(RegistrationError::Full);
        }
        // The dispatcher ended and dropped the message. The caller retries with its successor.
        self.remove(login, &dispatcher);
        Err(RegistrationError::RetryLater)
    }

    /// Sends a message to a bot's dispatcher, if it runs on this node.
    async fn send_to(&self, bot: &BotKey, message: ToAppDispatcher) {
        let dispatcher = self.running.lock().get(bot).cloned();
        if let Some(dispatcher) = dispatcher {
            let _ = dispatcher.send(message).await; // a stopped dispatcher does not need it
        }
    }

    fn get_or_start(&self, gateway: &Gateway, login: &Login) -> mpsc::Sender<ToAppDispatcher> {
        let mut dispatchers = self.running.lock();
        let running = dispatchers.entry((login.workspace.clone(), login.user.clone()));
        let start = || {
            let (sender, mailbox) = mpsc::channel(MAILBOX_MAX);
            let context = gateway.context().clone();
            let dispatcher =
                AppDispatcher::new(context.clone(), gateway.clone(), login.clone(), sender.downgrade());
            context.host.spawn("app dispatcher", dispatcher.run(mailbox));
            sender
        };
        running.or_insert_with(start).clone()
    }

    /// Makes all dispatchers save their progress, so that acknowledged events are not redelivered after a shutdown.
    pub async fn save(&self, host: &Host) {
        let dispatchers: Vec<_> = self.running.lock().values().cloned().collect();
        let saving = join_all(dispatchers.into_iter().map(async |dispatcher| {
            let (answer, saved) = oneshot::channel();
            if dispatcher.send(ToAppDispatcher::Save(answer)).await.is_ok() {
                let _ = saved.await; // a dispatcher that stops meanwhile saves on exit
            }
        }));
        if host.timeout(SAVE_TIMEOUT, saving).await.is_err() {
            tracing::warn!("saving app delivery progress timed out; some events will be redelivered");
        }
    }

    /// Removes a stopped dispatcher, unless another has already replaced it.
    fn remove(&self, login: &Login, ended: &mpsc::Sender<ToAppDispatcher>) {
        let mut dispatchers = self.running.lock();
        let bot = (login.workspace.clone(), login.user.clone());
        if dispatchers.get(&bot).is_some_and(|dispatcher| dispatcher.same_channel(ended)) {
            dispatchers.remove(&bot);
        }
    }

    /// Starts HTTP delivery for a bot whose log this node owns and keeps active, if its app has a request URL. Returns
    /// false if the caller should try again later.
    #[cluster::boxed]
    pub async fn start_http_delivery(&self, gateway: &Gateway, log: &LogId) -> bool {
        let context = gateway.context();
        let ChannelId::User(user) = &log.channel else { return true };
        let Some(http_client) = context.http_client.get() else { return false };
        let bot = (log.workspace.clone(), user.clone());
        let posted = || self.http_apps.lock();
        if posted().contains(&bot) {
            return true;
        }

        let Ok(row) = context.store.user(&bot.0, &bot.1).await else { return false };
        let Some(row) = row.filter(|row| row.bot) else { return true };
        // A concurrent call may have started the delivery during the read.
        if !posted().insert(bot.clone()) {
            return true;
        }

        let login = Login::of_bot(&bot.0, &bot.1, &row);
        let post = events_http::HttpDelivery {
            context: context.clone(),
            login: login.clone(),
            http_client: http_client.clone(),
        };
        let dispatchers = self.clone();
        let gateway = gateway.clone();
        context.host.spawn("app address", async move {
            post.run(|| dispatchers.get_or_start(&gateway, &login)).await;
            dispatchers.http_apps.lock().remove(&bot);
        });
        true
    }
}
