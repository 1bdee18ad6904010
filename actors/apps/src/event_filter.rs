//! Translates log events into Slack's Events API. Selects the events that an app subscribes to and has the scopes for,
//! and builds their envelopes. Both transports deliver only what passes this filter.

use crate::outbox::Envelope;
use crate::{event_scopes, home, interaction};
use actors_context::Context;
use actors_context::app_registry::{APP, app_settings, domain_of, is_uninstalled};
use actors_conversations::user_events;
use actors_model::command::EventContext;
use actors_model::login::Login;
use actors_model::message_text::MessageText;
use actors_model::privacy;
use actors_model::schedule::uses_http;
use actors_model::scopes::Scopes;
use actors_slack::json::stored::StoredJson;
use actors_slack::json::{Object, object};
use actors_slack::rtm;
use actors_store::{LogId, StoreError};
use proto::id::{ChannelId, ConversationId, WorkspaceId, mint};
use proto::ts::Micros;
use proto::v1::event::Body;
use proto::v1::item_row::What;
use proto::v1::{App, AskedKind, ConversationKind, Event, MessageRow, TokenKind};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// Maximum time by which an event may be newer than the settings that filter it. Logs are not ordered with each other,
/// so during catch-up an event can arrive before an earlier change of the settings.
const SETTINGS_LAG_MAX_US: Micros = 1_000_000;

/// Filters and translates events for one app.
pub struct EventFilter {
    /// The form of stored JSON in the envelopes.
    pub(crate) stored_json: StoredJson,
    context: Context,
    /// The bot's login, with the app's bot scopes.
    login: Login,
    app: App,
    /// The time at which `app` was read.
    app_read_us: Micros,
    /// The pairs of event type and missing scope that were already logged.
    warned: BTreeSet<(String, String)>,
    /// The cached kinds of conversations that had events. Bounded by one connection's subscription limit.
    kinds: BTreeMap<ConversationId, ConversationKind>,
    is_uninstalled: bool,
}

impl EventFilter {
    /// Loads the app's settings.
    pub async fn open(context: Context, login: Login) -> Result<Self, StoreError> {
        let is_uninstalled = is_uninstalled(&context, &Context::user(&login.workspace, &login.user)).await?;
        let (app, warned, kinds) = Default::default();
        let stored_json = StoredJson::Parsed;
        let mut filter =
            Self { stored_json, context, login, app, app_read_us: 0, warned, kinds, is_uninstalled };
        filter.read_settings().await?;
        Ok(filter)
    }

    /// Reads the app's current settings. A bot that an operator created without a manifest has the default scopes.
    async fn read_settings(&mut self) -> Result<(), StoreError> {
        let (log, now_us) =
            (Context::user(&self.login.workspace, &self.login.user), self.context.host.now_us());
        let default = || App { scopes: Scopes::default_for(TokenKind::Bot).to_vec(), ..App::default() };
        self.app = app_settings(&self.context, &log).await?.unwrap_or_else(default);
        self.app_read_us = now_us;
        // The scopes also decide whether user events contain email addresses.
        self.login.scopes = Scopes::of(TokenKind::Bot, self.app.scopes.clone());
        Ok(())
    }

    /// Returns the envelopes for an event in a log that the bot subscribes to. After an error, the caller must supply
    /// the event again.
    pub async fn envelopes_for(
        &mut self,
        channel: &ChannelId,
        event: &Event,
    ) -> Result<Vec<Envelope>, StoreError> {
        self.envelopes_with(channel, event, None).await
    }

    /// Like [`Self::envelopes_for`]. `previous` is the message before an edit, which the log does not keep.
    pub(crate) async fn envelopes_with(
        &mut self,
        channel: &ChannelId,
        event: &Event,
        previous: Option<Arc<MessageRow>>,
    ) -> Result<Vec<Envelope>, StoreError> {
        self.forget_stale_kind(channel, event);
        if let Some(Body::ItemKept(kept)) = &event.body
            && kept.id == APP
            && kept.item.as_ref().is_some_and(|item| matches!(item.what, Some(What::App(_))))
        {
            // Ignore the event's own copy. In a replay it may hold scopes that the app has since lost.
            self.read_settings().await?;
            return Ok(Vec::new());
        }
        if crate::uninstall::changes_marker(event) {
            return self.installation_changed(channel, event).await;
        }
        if self.is_uninstalled {
            return Ok(Vec::new());
        }
        let age = Duration::from_micros(self.context.host.now_us().saturating_sub(event.us));
        if let Some(Body::Asked(asked)) = &event.body
            && asked.kind() != AskedKind::Home
        {
            let Self { stored_json, context, login, .. } = &*self;
            let envelope = interaction::envelope(*stored_json, context, login, event, asked, age).await?;
            return Ok(envelope.into_iter().collect());
        }
        if age > Duration::from_secs(self.context.config.app_catch_up_hours * 3600) {
            return Ok(Vec::new());
        }
        let events = match (channel, &event.body) {
            (ChannelId::Conversation(id), _) => self.conversation_events(id, event, previous).await?,
            (_, Some(Body::Asked(opened))) => home::home_opened_event(opened, event.us).into_iter().collect(),
            _ => {
                // An ephemeral message or a view may wait in the outbox for long.
                let compact = |event| self.stored_json.fields(&Value::Object(event).to_string());
                let events = user_events::own_event(&self.context, &self.login, event).await?;
                events.into_iter().filter_map(compact).collect()
            }
        };
        if events.is_empty() {
            return Ok(Vec::new());
        }
        if event.us > self.app_read_us + SETTINGS_LAG_MAX_US {
            self.read_settings().await?;
        }
        let kind = self.source_kind(channel, event).await?;
        let subscribed = events.into_iter().filter(|event| self.is_subscribed(event));
        // Number the events before checking scopes, so that a change of scopes does not change their ids.
        let mut wanted: Vec<_> = subscribed.enumerate().collect();
        wanted.retain(|(_, slack_event)| self.check_scope(slack_event, kind));
        Ok(wanted
            .into_iter()
            .map(|(at, slack_event)| self.envelope(channel, event, at, slack_event))
            .collect())
    }

    /// Returns the kind of the conversation in which an event occurred, or `Unknown` if it has none.
    async fn source_kind(
        &mut self,
        channel: &ChannelId,
        event: &Event,
    ) -> Result<ConversationKind, StoreError> {
        let conversation = match (channel, &event.body) {
            (ChannelId::Conversation(id), _) => Some(id.clone()),
            (_, Some(Body::Whispered(ephemeral))) => ConversationId::parse(&ephemeral.channel).ok(),
            _ => None,
        };
        match conversation {
            Some(id) => self.kind(&id).await,
            None => Ok(ConversationKind::Unknown),
        }
    }

    /// Returns whether the app has the scope for this event. Logs the first event of each type that a scope withholds.
    fn check_scope(&mut self, event: &Object, kind: ConversationKind) -> bool {
        let event_type = event.get("type").and_then(Value::as_str).unwrap_or_default();
        let Some(scope) = event_scopes::missing_scope(&self.app, event_type, kind) else { return true };
        if self.warned.insert((event_type.to_owned(), scope.clone())) {
            tracing::warn!(
                workspace = %self.login.workspace, bot = %self.login.user, event_type, missing_scope = scope,
                "withholding events from an app that lacks their scope; grant it with `waggle admin app change`"
            );
        }
        false
    }

    async fn conversation_events(
        &mut self,
        id: &ConversationId,
        event: &Event,
        previous: Option<Arc<MessageRow>>,
    ) -> Result<Vec<Object>, StoreError> {
        let log = Context::conversation(&self.login.workspace, id);
        let event_context = self.event_context(&log, event, previous).await?;
        let mut events = rtm::conversation_events_as(self.stored_json, &log, event, &event_context);
        if events.is_empty() {
            return Ok(events);
        }
        let kind = user_events::kind_name(self.kind(id).await?);
        for slack_event in events.iter_mut().filter(|slack_event| slack_event["type"] == "message") {
            slack_event.insert("channel_type".into(), kind.into());
        }
        if kind == "group" {
            events.iter_mut().for_each(|slack_event| self.name_as_private(slack_event));
        }
        if kind != "im" {
            events.extend(app_mention(&events[0], self.login.user.as_str()));
        }
        events.extend(link_shared(&events[0], &self.app.unfurl_domains));
        if kind == "im"
            && matches!(event.body, Some(Body::Posted(_)))
            && event.sender != self.login.user.as_str()
        {
            crate::agent::adapt_message(&self.context, &self.login.user, &log, &mut events).await?;
        }
        events.extend(user_events::group_rename(&self.context, &self.login, id, event).await?);
        Ok(events)
    }

    /// Renames the event of a private channel that has a public one's id, because it was converted or imported. An app
    /// that subscribes only to the public name keeps that.
    fn name_as_private(&self, event: &mut Object) {
        let (name, actor_field) = match event["type"].as_str() {
            Some("channel_archive") => ("group_archive", "user"),
            Some("channel_unarchive") => ("group_unarchive", "actor_id"),
            _ => return,
        };
        if self.app.events.is_empty() || self.app.events.iter().any(|wanted| wanted == name) {
            let actor = event.remove("user").unwrap_or_default();
            event.extend(object(json!({ "type": name, actor_field: actor })));
        }
    }

    /// Reads the rows that Slack's events include in addition to the log event. They are current, so they may reflect
    /// later events.
    async fn event_context(
        &self,
        log: &LogId,
        event: &Event,
        previous: Option<Arc<MessageRow>>,
    ) -> Result<EventContext, StoreError> {
        let mut event_context = EventContext::default();
        let row = async |us| Ok::<_, StoreError>(self.context.store.message(log, us).await?.map(Arc::new));
        match &event.body {
            Some(Body::Edited(edited)) => {
                event_context.message = row(edited.target_us).await?;
                // Apps expect `previous_message`, so a replayed edit has one without content.
                let blank = |row: &MessageRow| Arc::new(MessageRow { content: None, ..row.clone() });
                event_context.previous = previous.or_else(|| event_context.message.as_deref().map(blank));
            }
            // Finds the tombstone if the message had replies.
            Some(Body::Deleted(deleted)) => event_context.message = row(deleted.target_us).await?,
            Some(Body::Reacted(reacted)) => event_context.message = row(reacted.target_us).await?,
            Some(Body::Unreacted(unreacted)) => event_context.message = row(unreacted.target_us).await?,
            Some(Body::Posted(posted)) if posted.thread_us != 0 => {
                event_context.parent = row(posted.thread_us).await?;
            }
            _ => {}
        }
        Ok(event_context)
    }

    /// A channel can become private, also while the bot is not in it.
    fn forget_stale_kind(&mut self, channel: &ChannelId, event: &Event) {
        let is_own_join =
            matches!(&event.body, Some(Body::Joined(joined)) if joined.user == self.login.user.as_str());
        if let Some(id) = channel.conversation().filter(|_| is_own_join || privacy::is_change(event)) {
            self.kinds.remove(id);
        } else if let Some(id) = privacy::channel_of(event) {
            self.kinds.entry(id).and_modify(|kind| *kind = ConversationKind::Private);
        }
    }

    async fn kind(&mut self, id: &ConversationId) -> Result<ConversationKind, StoreError> {
        if let Some(kind) = self.kinds.get(id) {
            return Ok(*kind);
        }
        let row = self.context.store.conversation(&self.login.workspace, id).await?;
        let kind = row.map_or(ConversationKind::Public, |row| row.kind());
        self.kinds.insert(id.clone(), kind);
        Ok(kind)
    }

    /// Returns whether the app subscribes to this event. An app that lists no events subscribes to all of them.
    fn is_subscribed(&self, event: &Object) -> bool {
        let text = |key| event.get(key).and_then(Value::as_str).unwrap_or_default();
        // The app has URLs only for interactions, not for events.
        if uses_http(&self.app) && self.app.request_url.is_empty() {
            return false;
        }
        let topic = match (text("type"), text("subtype")) {
            // Slack sends this subtype over RTM only.
            ("message", "message_replied") => return false,
            ("message", _) => format!("message.{}", plural(text("channel_type"))),
            (other, _) if event_scopes::event_types().any(|known| known == other) => other.to_owned(),
            _ => return false,
        };
        let among = |name: &String| *name == topic || topic.split('.').next() == Some(name);
        self.app.events.is_empty() || self.app.events.iter().any(among)
    }

    /// Returns the `app_uninstalled` event, which needs no scope. It is omitted if the app has since been reinstalled,
    /// because the app would discard its new tokens.
    async fn installation_changed(
        &mut self,
        channel: &ChannelId,
        event: &Event,
    ) -> Result<Vec<Envelope>, StoreError> {
        const NAME: &str = "app_uninstalled";
        let log = Context::user(&self.login.workspace, &self.login.user);
        self.is_uninstalled = is_uninstalled(&self.context, &log).await?;
        let takes_events = !uses_http(&self.app) || !self.app.request_url.is_empty();
        let is_subscribed = self.app.events.is_empty() || self.app.events.iter().any(|name| name == NAME);
        if !(self.is_uninstalled
            && takes_events
            && is_subscribed
            && matches!(event.body, Some(Body::ItemKept(_))))
        {
            return Ok(Vec::new());
        }
        Ok(vec![self.envelope(channel, event, 0, object(json!({ "type": NAME })))])
    }

    fn envelope(&self, channel: &ChannelId, event: &Event, at: usize, slack_event: Object) -> Envelope {
        let Login { workspace, user, app_id, .. } = &self.login;
        let named = format!("{app_id}/{workspace}/{channel}/{}/{at}", event.seq);
        let event_id = format!("Ev{}", &mint('E', xxhash_rust::xxh3::xxh3_64(named.as_bytes()))[1..]);
        let payload = json!({
            "token": "",
            "team_id": workspace.as_str(),
            "context_team_id": workspace.as_str(),
            "context_enterprise_id": null,
            "api_app_id": app_id,
            "event": slack_event,
            "type": "event_callback",
            "event_id": event_id,
            "event_time": event.us / 1_000_000,
            "authorizations": [{
                "enterprise_id": null,
                "team_id": workspace.as_str(),
                "user_id": user.as_str(),
                "is_bot": true,
                "is_enterprise_install": false,
            }],
            "is_ext_shared_channel": false,
            "event_context": event_id,
        });
        let (id, answer_at, url) = (envelope_id(workspace, &named), String::new(), String::new());
        Envelope { id, kind: "events_api", payload, answer_at, url }
    }
}

/// Builds the additional `app_mention` event for a message in which another user mentions the bot.
fn app_mention(message: &Object, bot: &str) -> Option<Object> {
    let text = |key| message.get(key).and_then(Value::as_str).unwrap_or_default();
    let is_post =
        ["", "bot_message", "me_message", "thread_broadcast", "file_share"].contains(&text("subtype"));
    let json = |key| message.get(key).unwrap_or(&Value::Null);
    let is_named = || {
        let all = MessageText::of_json(text("text"), json("blocks"), json("attachments"));
        all.named_users().any(|user| user.as_str() == bot)
    };
    if text("type") != "message" || !is_post || text("user") == bot || !is_named() {
        return None;
    }
    let mut mention = message.clone();
    mention.insert("type".into(), "app_mention".into());
    mention.remove("channel_type");
    mention.remove("subtype");
    Some(mention)
}

/// Builds the additional `link_shared` event for a message that links to one of the app's domains.
fn link_shared(message: &Object, domains: &[String]) -> Option<Object> {
    let text = |key| message.get(key).and_then(Value::as_str).unwrap_or_default();
    if text("type") != "message" || ["message_changed", "message_deleted"].contains(&text("subtype")) {
        return None;
    }
    let links: Vec<Value> = urls(text("text"))
        .filter_map(|url| domain_of(&url, domains).map(|domain| json!({ "url": url, "domain": domain })))
        .collect();
    if links.is_empty() {
        return None;
    }
    let mut shared = object(json!({
        "type": "link_shared",
        "user": text("user"),
        "channel": text("channel"),
        "message_ts": text("ts"),
        "links": links,
        "source": "conversations_history",
        "unfurl_id": format!("{}.{}", text("channel"), text("ts")),
        "is_bot_user_member": true,
        "event_ts": text("ts"),
    }));
    if !text("thread_ts").is_empty() {
        shared.insert("thread_ts".into(), text("thread_ts").into());
    }
    Some(shared)
}

/// Returns the URLs in a text, whether bare or in the form `<url|label>`.
fn urls(text: &str) -> impl Iterator<Item = String> {
    let words = text.split(|c: char| c.is_whitespace() || "<>|".contains(c));
    let links = words.filter(|word| word.starts_with("http://") || word.starts_with("https://"));
    links.map(|link| link.replace("&amp;", "&"))
}

/// Returns an envelope id in the UUID format that clients expect. It is the same for every delivery of an event from
/// any node, and ends with the workspace's suffix ([`workspace_suffix`]).
pub(super) fn envelope_id(workspace: &WorkspaceId, named: &str) -> String {
    let digits = format!("{:032x}", xxhash_rust::xxh3::xxh3_128(named.as_bytes()));
    [&digits[..8], &digits[8..12], &digits[12..16], &digits[16..20], &workspace_suffix(workspace)].join("-")
}

/// Returns whether an envelope id belongs to this workspace.
pub(super) fn is_from_workspace(envelope_id: &str, workspace: &WorkspaceId) -> bool {
    envelope_id.ends_with(&workspace_suffix(workspace))
}

fn workspace_suffix(workspace: &WorkspaceId) -> String {
    format!("{:012x}", xxhash_rust::xxh3::xxh3_64(workspace.as_str().as_bytes()) >> 16)
}

/// Returns the form of a conversation kind used in subscription names.
fn plural(word: &str) -> &str {
    match word {
        "group" => "groups",
        "channel" => "channels",
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use actors_slack::json::object;

    #[test]
    fn link_shared_covers_only_registered_domains() {
        let domains = ["example.com".to_owned()];
        let slack_event = |text: &str| {
            let message =
                json!({ "type": "message", "channel": "C1", "user": "U2", "ts": "1.5", "text": text });
            link_shared(&object(message), &domains).map(|shared| shared["links"].clone())
        };
        let link = |url: &str| Some(json!([{ "url": url, "domain": "example.com" }]));
        assert_eq!(
            slack_event("see <https://example.com/a?b=1&amp;c=2|this>"),
            link("https://example.com/a?b=1&c=2")
        );
        assert_eq!(slack_event("http://wiki.Example.com:80/x is it"), link("http://wiki.Example.com:80/x"));
        for other in ["https://example.com.evil.org/", "https://notexample.com/", "example.com", ""] {
            assert_eq!(slack_event(other), None, "{other}");
        }
    }

    #[test]
    fn app_mention_ignores_own_and_system_messages() {
        let version = |message| app_mention(&object(message), "U1").is_some();
        let message = json!({ "type": "message", "user": "U2", "text": "<@U1> hi" });
        assert!(version(message.clone()));
        assert!(version(
            json!({ "type": "message", "text": "Alert", "attachments": [{ "text": "<@U1|bot>" }] })
        ));
        for (key, value) in [
            ("text", "<@U11> hi"),
            ("user", "U1"),
            ("subtype", "channel_join"),
            ("subtype", "message_changed"),
            ("type", "reaction_added"),
        ] {
            let mut other = message.clone();
            other[key] = value.into();
            assert!(!version(other), "{key}: {value}");
        }
    }
}
