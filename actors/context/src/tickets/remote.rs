//! Redeems tickets that other nodes issued.

use super::Tickets;
use actors_model::login::Login;
use actors_model::scopes::Scopes;
use bytes::Bytes;
use cluster::node::NodeId;
use cluster::transport::link::Priority;
use cluster::transport::rpc::{Rpc, Service};
use futures::FutureExt;
use futures::future::{BoxFuture, ready};
use prost::Message;
use proto::id::{UserId, WorkspaceId};
use proto::v1::{TicketAnswer, TicketCall, TicketLogin};
use std::time::Duration;

/// The RPC service number.
pub const TICKETS: u32 = 4;
/// Timeout for the issuing node's response. After it, the ticket counts as invalid.
const REDEEM_TIMEOUT: Duration = Duration::from_secs(3);

/// Redeems a ticket at the node that issued it. Without a response the ticket counts as invalid, and the client
/// requests another.
pub(super) async fn redeem(rpc: &Rpc, issuer: &NodeId, ticket: &str) -> Option<Login> {
    let call = TicketCall { ticket: ticket.to_owned() }.encode_to_vec().into();
    let answer = match rpc.call(issuer, Priority::Normal, TICKETS, call, REDEEM_TIMEOUT).await {
        Ok(answer) => answer,
        Err(error) => {
            tracing::info!(%issuer, %error, "failed to redeem a ticket at the issuing node");
            return None;
        }
    };
    login_from_proto(TicketAnswer::decode(answer).ok()?.login?)
}

/// Decodes a login from another node. Returns `None` if its workspace or user id is invalid.
pub fn login_from_proto(login: TicketLogin) -> Option<Login> {
    Some(Login {
        workspace: WorkspaceId::parse(&login.workspace).ok()?,
        user: UserId::parse(&login.user).ok()?,
        token_hash: login.token_hash,
        scopes: Scopes::of_unknown_kind(login.scopes),
        bot_id: login.bot_id,
        app_id: login.app_id,
        batches_presence: login.batches_presence,
        is_guest: login.guest,
    })
}

/// Encodes a login for another node.
pub fn login_to_proto(login: &Login) -> TicketLogin {
    TicketLogin {
        workspace: login.workspace.to_string(),
        user: login.user.to_string(),
        token_hash: login.token_hash.clone(),
        scopes: login.scopes.to_vec(),
        bot_id: login.bot_id.clone(),
        app_id: login.app_id.clone(),
        batches_presence: login.batches_presence,
        guest: login.is_guest,
    }
}

impl Service for Tickets {
    fn call(&self, from: &NodeId, body: Bytes) -> BoxFuture<'static, Bytes> {
        let login = match TicketCall::decode(body) {
            Ok(TicketCall { ticket }) => self.redeem_local(&ticket),
            Err(error) => {
                tracing::warn!(peer = %from, %error, "failed to decode a ticket request from a peer");
                None
            }
        };
        let login = login.as_ref().map(login_to_proto);
        ready(TicketAnswer { login }.encode_to_vec().into()).boxed()
    }
    fn notice(&self, from: &NodeId, _: Bytes) {
        tracing::debug!(peer = %from, "ignored a one-way message to the ticket service");
    }
}
