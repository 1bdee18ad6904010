//! One attempt to sign in. The browser that starts it keeps a secret text, and the server stores nothing.
//!
//! The state, the nonce and the PKCE verifier are hashes of that text. Any node can therefore finish the attempt, but
//! only for that browser, and the provider's signature on the nonce covers the workspace and the expiry.

use crate::failure;
use crate::records::Records;
use crate::settings::Settings;
use actors_access::auth;
use actors_context::Context;
use actors_slack::failure::Failure;
use proto::code;
use proto::id::{UserId, WorkspaceId};
use proto::ts::Micros;
use serde_json::json;

/// The time that a person has at the provider.
const FLOW_TTL_US: Micros = 15 * 60 * 1_000_000;
/// How far the clocks of two nodes may differ.
const CLOCK_SKEW_MAX_US: Micros = 5 * 60 * 1_000_000;
/// Maximum number of a person's finished attempts that have not expired.
const FINISHED_MAX: usize = 50;
/// Number of random bytes in the secret.
const SECRET_BYTES: usize = 32;
/// Stands in the place of a ticket in a test sign-in. It is not a valid ticket, so such an attempt signs nobody in.
pub(crate) const TRIAL: &str = "test";

pub(crate) struct Flow {
    pub(crate) workspace: WorkspaceId,
    /// The ticket of the account to link, [`TRIAL`], or empty.
    pub(crate) ticket: String,
    until_us: Micros,
    secret: String,
}

pub(crate) fn invalid() -> Failure {
    failure(
        code::INVALID_SSO_STATE,
        "This sign-in has expired, has been used, or began in another browser. Start again.",
    )
}

impl Flow {
    pub(crate) fn new(context: &Context, workspace: WorkspaceId, ticket: String) -> Self {
        let until_us = context.host.now_us() + FLOW_TTL_US;
        Self { workspace, ticket, until_us, secret: auth::secret::<SECRET_BYTES>(context) }
    }

    /// Parses the text of an attempt that has not expired.
    pub(crate) fn parse(text: &str, now_us: Micros) -> Option<Self> {
        let mut parts = text.splitn(4, '.');
        let workspace = WorkspaceId::parse(parts.next()?).ok()?;
        let until_us = parts.next()?.parse().ok()?;
        let flow = Self { workspace, until_us, secret: parts.next()?.into(), ticket: parts.next()?.into() };
        (now_us..now_us + FLOW_TTL_US + CLOCK_SKEW_MAX_US).contains(&until_us).then_some(flow)
    }

    pub(crate) fn is_trial(&self) -> bool {
        self.ticket == TRIAL
    }

    /// Returns the text that the browser keeps.
    pub(crate) fn text(&self) -> String {
        format!("{}.{}.{}.{}", self.workspace, self.until_us, self.secret, self.ticket)
    }

    /// Derives a value for one purpose. A change of provider changes it, and so ends the attempt.
    pub(crate) fn derive(&self, purpose: &str, settings: &Settings) -> String {
        auth::hash(&json!([purpose, settings.issuer, settings.client_id, self.text()]).to_string())
    }

    /// Marks the attempt as finished. It then fails on every node, even if the provider accepts a code twice.
    pub(crate) async fn use_up(&self, context: &Context, user: &UserId) -> Result<(), Failure> {
        let finished = Records::<Micros>::new(context, Context::user(&self.workspace, user), "sso-used:");
        let mut count = 0;
        for (name, until_us) in finished.all().await? {
            if until_us + CLOCK_SKEW_MAX_US < context.host.now_us() {
                finished.remove(&name).await?;
            } else {
                count += 1;
            }
        }
        if count >= FINISHED_MAX {
            return Err(Failure::named(code::RATELIMITED));
        }
        if finished.add(&auth::hash(&self.text()), &self.until_us).await? { Ok(()) } else { Err(invalid()) }
    }
}
