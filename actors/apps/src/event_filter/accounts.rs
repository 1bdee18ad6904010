//! The events about accounts that only apps receive: the narrower forms of `user_change`, and `tokens_revoked`.

use super::EventFilter;
use crate::uninstall::app_scope;
use actors_api::webhook;
use actors_context::{Context, Pages};
use actors_model::access::may_use_credential;
use actors_slack::json::{Object, object};
use actors_store::{READ_ROWS_MAX, StoreError};
use proto::id::UserId;
use proto::ts;
use proto::v1::event::Body;
use proto::v1::{Event, TokenKind, TokenRow, UserChanged, UserProfile};
use serde_json::json;
use std::collections::BTreeSet;

const TOKENS_REVOKED: &str = "tokens_revoked";
const STATUS_CHANGED: &str = "user_status_changed";
const PROFILE_CHANGED: &str = "user_profile_changed";
/// Number of events of the workspace's log that are searched for a user's previous status.
const STATUS_SEARCH_MAX: usize = READ_ROWS_MAX;

impl EventFilter {
    /// Returns what an event of the workspace's or the bot's log adds to `first`, its first RTM event.
    #[cluster::boxed]
    pub(super) async fn account_events(
        &self,
        event: &Event,
        first: Option<&Object>,
    ) -> Result<Vec<Object>, StoreError> {
        let mut events = Vec::new();
        match (&event.body, first) {
            (Some(Body::UserChanged(changed)), Some(user_change)) => {
                let renamed = |name: &str| {
                    let mut copy = user_change.clone();
                    copy.insert("type".into(), name.into());
                    copy
                };
                if self.names(PROFILE_CHANGED) {
                    events.push(renamed(PROFILE_CHANGED));
                }
                if self.names(STATUS_CHANGED) && self.changes_status(event.seq, changed).await? {
                    events.push(renamed(STATUS_CHANGED));
                }
                if changed.deactivated && !self.app.user_scopes.is_empty() {
                    events.extend(self.tokens_revoked_of(&changed.user, event).await?);
                }
            }
            (Some(Body::TokenRevoked(revoked)), _) if !revoked.hash.is_empty() => {
                events.extend(self.tokens_revoked_of(self.login.user.as_str(), event).await?);
            }
            _ => {}
        }
        Ok(events)
    }

    /// Compares a status with the user's previous one. If that is too far back, the status counts as changed.
    async fn changes_status(&self, seq: u64, changed: &UserChanged) -> Result<bool, StoreError> {
        let Some(after) = &changed.profile else { return Ok(false) };
        let log = Context::workspace(&self.login.workspace);
        let mut at = seq.saturating_sub(STATUS_SEARCH_MAX as u64 + 1);
        let mut before = None;
        while at + 1 < seq {
            let events = self.context.store.log(&log, at, (seq - at - 1) as usize).await?.events;
            at = events.last().map_or(seq, |last| last.seq);
            for event in events.into_iter().filter(|event| event.seq < seq) {
                match event.body {
                    Some(Body::UserAdded(added)) if added.user == changed.user => {
                        before = Some(UserProfile::default());
                    }
                    Some(Body::UserChanged(earlier)) if earlier.user == changed.user => {
                        before = earlier.profile.or(before);
                    }
                    _ => {}
                }
            }
        }
        Ok(before.is_none_or(|before| {
            (&before.status_text, &before.status_emoji, before.status_until_us)
                != (&after.status_text, &after.status_emoji, after.status_until_us)
        }))
    }

    /// Builds `tokens_revoked` once the app has no valid token of a user or of its bot left. The event names users and
    /// not tokens, so an app that got it earlier would discard tokens that still work.
    pub(super) async fn tokens_revoked_of(
        &self,
        user: &str,
        event: &Event,
    ) -> Result<Option<Object>, StoreError> {
        if !self.names(TOKENS_REVOKED) {
            return Ok(None);
        }
        let Ok(id) = UserId::parse(user) else { return Ok(None) };
        let row = self.context.store.user(&self.login.workspace, &id).await?.unwrap_or_default();
        let mut tokens = self.issued_tokens().await?;
        tokens.retain(|token| token.user == user);
        let is_valid =
            |token: &TokenRow| !token.revoked && may_use_credential(&row, token.created_us).is_ok();
        Ok(if tokens.iter().any(is_valid) { None } else { self.revocation(&tokens, event) })
    }

    /// Builds `tokens_revoked` for an uninstalled app.
    #[cluster::boxed]
    pub(super) async fn all_tokens_revoked(&self, event: &Event) -> Result<Option<Object>, StoreError> {
        Ok(if self.names(TOKENS_REVOKED) {
            self.revocation(&self.issued_tokens().await?, event)
        } else {
            None
        })
    }

    fn revocation(&self, tokens: &[TokenRow], event: &Event) -> Option<Object> {
        let users = tokens.iter().map(|token| token.user.as_str());
        let (bot, oauth): (BTreeSet<&str>, BTreeSet<&str>) =
            users.partition(|user| *user == self.login.user.as_str());
        let revoked = json!({
            "type": TOKENS_REVOKED, "tokens": { "oauth": oauth, "bot": bot }, "event_ts": ts::format(event.us),
        });
        (!tokens.is_empty()).then(|| object(revoked))
    }

    /// Returns the app's bot and user tokens, including revoked ones.
    async fn issued_tokens(&self) -> Result<Vec<TokenRow>, StoreError> {
        let store = &self.context.store;
        let login = &self.login;
        let granted = app_scope(&login.user);
        let of_webhook = format!("{}:", webhook::SCOPE);
        let mut pages = Pages::new(|after| store.workspace_tokens(&login.workspace, after, READ_ROWS_MAX));
        let mut tokens = Vec::new();
        while let Some(rows) = pages.next_rows().await? {
            for (_, token) in rows {
                let is_bots = token.user == login.user.as_str()
                    && token.kind() == TokenKind::Bot
                    && !token.scopes.iter().any(|scope| scope.starts_with(&of_webhook));
                if is_bots || token.scopes.contains(&granted) {
                    tokens.push(token);
                }
            }
        }
        Ok(tokens)
    }
}
