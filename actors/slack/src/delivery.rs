//! An event in delivery to a channel's subscribers. It is shared by all of them and encoded once per wire form.

use crate::native::frames_of;
use crate::public_url::PublicUrl;
use actors_model::access::settings::DEFAULT_CHANNELS_ITEM_ID;
use actors_model::access::{Actor, InWorkspace};
use actors_model::archive::DESTINATION_PREFIX;
use actors_model::command::EventContext;
use actors_model::item_table::DRAFT_PREFIX;
use actors_model::login::Login;
use actors_model::privacy;
use actors_store::LogId;
use actors_store::row_keys::kind_of;
use bytes::Bytes;
use proto::frame::WireForm;
use proto::id::ChannelId;
use proto::v1::event::Body;
use proto::v1::{self, ConversationKind, Event, ItemKind};
use std::borrow::Cow;
use std::sync::OnceLock;

/// One event of a log, as subscribers see it.
#[derive(Debug)]
pub struct Delivery {
    /// The event's log.
    pub log: LogId,
    /// The event, without the parts that subscribers must not see.
    pub event: Event,
    /// Context for Slack's event formats. It is empty in replays.
    pub aside: EventContext,
    frames: [OnceLock<Vec<Bytes>>; 3],
}

impl Delivery {
    /// Creates a delivery and removes what subscribers must not see: the fields for deduplication, credentials and, in
    /// a workspace log, the names and members of non-public conversations. Members get those from the conversation's
    /// own log.
    pub fn new(log: LogId, mut event: Event, event_context: EventContext) -> Self {
        event.fingerprint = 0;
        event.key_lead_ms = 0;
        redact_credential(&mut event);
        redact_conversation(&mut event, |kind| kind != ConversationKind::Public);
        Self { log, event, aside: event_context, frames: Default::default() }
    }
    /// Returns the event as this login may see it, if that differs.
    pub fn for_login(&self, login: &Login) -> Option<Self> {
        // Only the workspace's log differs between its subscribers.
        if !matches!(self.log.channel, ChannelId::Workspace(_)) {
            return None;
        }
        self.restricted(login.actor(), login.may_see_email())
    }
    fn restricted(&self, actor: Actor, sees_email: bool) -> Option<Self> {
        let event = restricted_event(&self.event, actor, sees_email)?;
        Some(Self { log: self.log.clone(), event, aside: self.aside.clone(), frames: Default::default() })
    }
    /// Returns the event's complete WebSocket frames in a wire form. They are encoded on first use and then shared.
    ///
    /// Files, photos and emoji get the public URL. The first call for a wire form decides it, so all callers must pass
    /// that of their node.
    pub fn frames(&self, public_url: &str, form: WireForm) -> &[Bytes] {
        let slot = match form {
            WireForm::Proto => 0,
            WireForm::Json => 1,
            WireForm::Rtm => 2,
        };
        self.frames[slot].get_or_init(|| {
            let public_url = PublicUrl::new(public_url, &self.log.workspace);
            match (public_url.event(&self.event), public_url.event_context(&self.aside)) {
                (Cow::Borrowed(_), Cow::Borrowed(_)) => frames_of(self, form),
                (event, aside) => {
                    frames_of(&Self::new(self.log.clone(), event.into_owned(), aside.into_owned()), form)
                }
            }
        })
    }
}

/// Returns an event of the workspace's log without what an actor may not see, if it has any such part.
fn restricted_event(event: &Event, actor: Actor, sees_email: bool) -> Option<Event> {
    let may = |action| actor.may(action).is_ok();
    let body = match event.body.as_ref()? {
        Body::UserAdded(added) if !sees_email => {
            Body::UserAdded(v1::UserAdded { email: String::new(), ..added.clone() })
        }
        Body::UserChanged(changed) if !sees_email => {
            Body::UserChanged(v1::UserChanged { email: String::new(), ..changed.clone() })
        }
        Body::ItemKept(_) if is_about_usergroup(event) && !may(InWorkspace::UseUsergroups) => {
            Body::ItemKept(v1::ItemKept::default())
        }
        // The destination of an import may be a private channel.
        Body::ItemKept(kept) if kept.id.starts_with(DESTINATION_PREFIX) => {
            Body::ItemKept(v1::ItemKept::default())
        }
        Body::ItemKept(kept) if names_channels(&kept.id) && !may(InWorkspace::Explore) => {
            Body::ItemKept(v1::ItemKept::default())
        }
        Body::ConversationAdded(_) | Body::ConversationRenamed(_) | Body::Erased(_)
            if !may(InWorkspace::Explore) =>
        {
            let mut event = event.clone();
            redact_conversation(&mut event, |_| true);
            return Some(event);
        }
        _ => return None,
    };
    Some(Event { body: Some(body), ..event.clone() })
}

fn names_channels(item_id: &str) -> bool {
    item_id == DEFAULT_CHANNELS_ITEM_ID || privacy::channel_of_item(item_id).is_some()
}

/// Returns whether an event creates or changes a user group.
pub fn is_about_usergroup(event: &Event) -> bool {
    let Some(Body::ItemKept(kept)) = &event.body else { return false };
    kept.item.as_ref().map(kind_of) == Some(ItemKind::Usergroup)
}

/// Blanks an event that stores or removes a credential. Only its position remains, so that cursors stay dense.
fn redact_credential(event: &mut Event) {
    match &mut event.body {
        Some(Body::ItemKept(kept)) if kept.item.as_ref().map(kind_of) == Some(ItemKind::Credential) => {
            *kept = v1::ItemKept::default();
        }
        Some(Body::ItemDropped(dropped)) if dropped.kind() == ItemKind::Credential => dropped.id.clear(),
        Some(Body::ItemKept(kept)) => redact_file(kept),
        _ => {}
    }
}

/// Removes what the file pipeline knows about other users' files, and all of a draft but its id.
fn redact_file(kept: &mut v1::ItemKept) {
    match kept.item.as_mut().and_then(|item| item.what.as_mut()) {
        Some(v1::item_row::What::FileRecord(_)) if kept.id.starts_with(DRAFT_PREFIX) => kept.item = None,
        Some(v1::item_row::What::FileRecord(_)) => *kept = v1::ItemKept::default(),
        Some(v1::item_row::What::KeptFile(v1::KeptFile { file: Some(file), .. })) => {
            file.stored_under.clear()
        }
        _ => {}
    }
}

/// Blanks a workspace event about a conversation whose kind matches the predicate.
fn redact_conversation(event: &mut Event, is_hidden: impl Fn(ConversationKind) -> bool) {
    match &mut event.body {
        Some(Body::ConversationAdded(added)) if is_hidden(added.kind()) => {
            *added = v1::ConversationAdded { kind: added.kind, ..v1::ConversationAdded::default() };
        }
        Some(Body::Erased(erased))
            if !erased.channel.is_empty() && (!erased.was_public || is_hidden(ConversationKind::Public)) =>
        {
            erased.channel.clear()
        }
        Some(Body::ConversationRenamed(renamed)) if is_hidden(renamed.kind()) => {
            *renamed = v1::ConversationRenamed { kind: renamed.kind, ..v1::ConversationRenamed::default() };
        }
        _ => return,
    }
    event.sender.clear();
    event.key.clear();
}

#[cfg(test)]
mod tests {
    use super::*;
    use actors_model::command::EventContext;
    use actors_store::LogId;
    use proto::id::WorkspaceId;

    #[test]
    fn redaction_is_idempotent() {
        let workspace = WorkspaceId::parse("T1").expect("a workspace");
        let log = LogId::new(workspace.clone(), proto::id::ChannelId::Workspace(workspace));
        let channel = "C1".to_owned();
        let name = "general".to_owned();
        let added = |kind| {
            let creator = "U1".into();
            let members = vec!["U1".into()];
            let channel = channel.clone();
            let name = name.clone();
            Body::ConversationAdded(v1::ConversationAdded {
                channel,
                name,
                kind,
                creator,
                members,
                created_us: 0,
            })
        };
        let renamed = |kind| {
            let channel = channel.clone();
            let name = name.clone();
            Body::ConversationRenamed(v1::ConversationRenamed {
                channel,
                name,
                kind,
                topic: "t".into(),
                ..Default::default()
            })
        };
        let public = i32::from(ConversationKind::Public);
        // The unknown kind, the four existing kinds, and a kind from a newer build.
        for (kind, body) in (0..6).flat_map(|kind| [(kind, added(kind)), (kind, renamed(kind))]) {
            let event = Event {
                seq: 7,
                us: 8,
                sender: "U1".into(),
                key: "k".into(),
                fingerprint: 9,
                key_lead_ms: 1,
                body: Some(body),
                ..Event::default()
            };
            let once = Delivery::new(log.clone(), event.clone(), EventContext::default()).event;
            let twice = Delivery::new(log.clone(), once.clone(), EventContext::default()).event;
            assert_eq!(twice, once);
            let shown = Event { fingerprint: 0, key_lead_ms: 0, ..event };
            assert_eq!(once == shown, kind == public, "{once:?}");
            assert!(kind == public || !format!("{once:?}").contains("general"), "{once:?}");
        }
    }
}
