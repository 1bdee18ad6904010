//! Delivers events from the other workspaces in which an app is installed to the app's connections.
//!
//! Owns: one connection's registrations with the app's dispatchers in those workspaces.
//! Promises: a connection receives a workspace's events soon after installation, and misses none since the
//! installation.
//! May lose: whatever its registrations may lose.
//! Never does: close the connection. Deactivating the bot in another workspace ends only that registration.

use crate::event_filter::is_from_workspace;
use crate::install::put_item;
use crate::registration::{ConnectionRegistration, EnvelopeAck};
use crate::socket_mode::ToAppConnection;
use actors_context::Context;
use actors_context::app_registry::app_settings;
use actors_model::access::{Actor, InWorkspace};
use actors_model::item_table::PutCondition;
use actors_model::login::Login;
use actors_session::gateway::Gateway;
use actors_store::{READ_ROWS_MAX, StoreError};
use proto::id::{UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::v1::item_row::What;
use proto::v1::{App, ItemKind};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::sync::mpsc;

/// Interval between checks for new installations.
const POLL_INTERVAL: Duration = Duration::from_secs(10);
/// Capacity of one registration's acknowledgement queue. An excess acknowledgement is dropped, and its event is
/// redelivered.
const ACKS_MAX: usize = 256;

/// Records an installation in another workspace. The record is stored in the bot's log in the app's original workspace.
pub(super) async fn record_installation(
    context: &Context,
    own_workspace: &WorkspaceId,
    bot: &UserId,
    other: &WorkspaceId,
) -> Result<(), Refusal> {
    let what = What::App(App::default());
    put_item(context, &Context::user(own_workspace, bot), other.as_str(), what, PutCondition::Absent).await
}

/// Manages one connection's registrations in other workspaces.
pub(super) struct OtherWorkspaces {
    pub(super) gateway: Gateway,
    /// The login with which the app connected, in its original workspace.
    pub(super) login: Login,
    pub(super) sender: mpsc::Sender<ToAppConnection>,
    /// Acknowledgements of envelopes from other workspaces.
    pub(super) acks: mpsc::Receiver<EnvelopeAck>,
}

impl OtherWorkspaces {
    /// Runs until the connection ends.
    pub(super) async fn run(mut self) {
        let host = self.gateway.context().host.clone();
        let mut registrations: BTreeMap<WorkspaceId, mpsc::Sender<EnvelopeAck>> = BTreeMap::new();
        loop {
            registrations.retain(|_, acks| !acks.is_closed());
            if let Err(error) = self.register_new(&mut registrations).await {
                tracing::info!(bot = %self.login.user, %error, "failed to read an app's installations; will retry");
            }
            let mut again = host.sleep(POLL_INTERVAL);
            loop {
                tokio::select! {
                    ack = self.acks.recv() => {
                        let Some(ack) = ack else { return };
                        let is_from = |workspace: &WorkspaceId| is_from_workspace(&ack.0, workspace);
                        let is_known = registrations.keys().any(is_from);
                        let targets = registrations.iter().filter(|(workspace, _)| !is_known || is_from(workspace));
                        targets.for_each(|(_, acks)| _ = acks.try_send(ack.clone())); // redelivered if full
                    }
                    () = &mut again => break,
                }
            }
        }
    }

    /// Registers in each workspace where the app is installed and the connection is not yet registered.
    async fn register_new(
        &self,
        registrations: &mut BTreeMap<WorkspaceId, mpsc::Sender<EnvelopeAck>>,
    ) -> Result<(), StoreError> {
        let Self { gateway, login: Login { workspace, user, .. }, sender: line, .. } = self;
        let store = &gateway.context().store;
        let recorded =
            store.items(&Context::user(workspace, user), ItemKind::App, None, READ_ROWS_MAX).await?;
        let recorded = recorded.rows.iter().filter_map(|(id, _)| WorkspaceId::parse(id).ok());

        for other in recorded.filter(|other| other != workspace) {
            if registrations.contains_key(&other) {
                continue;
            }
            let row = store.user(&other, user).await?;
            let Some(row) = row.filter(|row| Actor::of(row).may(InWorkspace::Act).is_ok()) else { continue };
            // An unfinished installation has a bot, but no settings that limit its events.
            if app_settings(gateway.context(), &Context::user(&other, user)).await?.is_none() {
                continue;
            }

            let (acks, ack_receiver) = mpsc::channel(ACKS_MAX);
            let gateway = gateway.clone();
            let login = Login::of_bot(&other, user, &row);
            let registration = ConnectionRegistration {
                gateway,
                login,
                sender: line.clone(),
                acks: ack_receiver,
                is_original_workspace: false,
            };
            self.gateway.context().host.spawn("app place", registration.run());
            registrations.insert(other, acks);
        }
        Ok(())
    }
}
