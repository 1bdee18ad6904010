//! Decides what a recovery does with each orphaned event. Pure.
//!
//! Every kind of event and of item has an arm here, and every field is named, so a new one does not compile without a
//! decision. A field that is bound to `_` is repeated with its event, or follows from the others.

#![deny(clippy::wildcard_enum_match_arm)]

mod items;

use actors_store::LogId;
use actors_store::system_logs::SystemLog;
use proto::ts::Micros;
use proto::v1::event::Body;
use proto::v1::item_row::What;
use proto::v1::{self, Content, ConversationKind, Event, ItemKind, ItemRow};
use std::borrow::Cow;

/// What to do with an event, and how the report lists it if that fails.
pub(super) struct Decision<'a> {
    pub(super) action: Action<'a>,
    /// The event in plain words, without any text that a user wrote.
    pub(super) what: Cow<'static, str>,
    /// Whether its loss needs no operator, because a user repeats it in passing.
    pub(super) is_minor: bool,
}

pub(super) enum Action<'a> {
    /// The event follows from another one, or matters only at its time.
    Skip,
    /// No command repeats it, for this reason.
    Report(&'static str),
    /// It takes away access or content, or decides how a post is recovered. These go first.
    Restrict(Restriction<'a>),
    Add(Addition<'a>),
    /// It starts a conversation's log with these members.
    Create(&'a [String]),
    AddConversation {
        channel: &'a str,
        name: &'a str,
        kind: ConversationKind,
        members: &'a [String],
    },
    /// A new account is not recovered. Its handle is kept for the report.
    AddUser {
        user: &'a str,
        handle: &'a str,
    },
}

pub(super) enum Restriction<'a> {
    RevokeToken(&'a str),
    DeleteMessage(Micros),
    /// The deletion of the channel, user or workspace with this id, or else of the log's own.
    Delete(Option<&'a str>),
    ChangeUser(&'a v1::UserChanged),
    Kick(&'a str),
    /// The preference that makes a channel private, in the workspace's log or the channel's.
    MakePrivate(&'a str, &'a What),
    FellDue {
        id: &'a str,
        created_us: Micros,
        left: Option<&'a ItemRow>,
    },
    /// Unless `is_final`, a change that either home has made since stays.
    Drop {
        kind: ItemKind,
        id: &'a str,
        is_final: bool,
    },
    KeepFile {
        id: &'a str,
        file: &'a v1::KeptFile,
        created_us: Micros,
    },
    /// A credential that ends an earlier way to sign in. With `must_exist`, a first one only grants access.
    ReplaceCredential {
        id: &'a str,
        what: &'a What,
        must_exist: bool,
    },
    Uninstall(&'a What),
    ReplaceAppSecrets {
        signing_secret: &'a str,
        client_secret: &'a str,
    },
}

pub(super) enum Addition<'a> {
    Post {
        content: &'a Content,
        thread_us: Micros,
        reply_broadcast: bool,
        client_msg_id: &'a str,
    },
    Edit(Micros, &'a Content),
    React(Micros, &'a str),
    Unreact(Micros, &'a str),
    Join(&'a str),
    Leave,
    SetTopic(&'a str),
    SetPurpose(&'a str),
    Archive,
    Unarchive,
    Rename {
        channel: &'a str,
        name: &'a str,
    },
    Pin(Micros),
    /// An item that is stored as it is, if what it belongs to still exists.
    Keep(&'a str, &'a What, BelongsTo<'a>),
}

pub(super) enum BelongsTo<'a> {
    Log,
    Conversation(&'a str),
    File(&'a str),
}

const SKIP: Decision<'static> = Decision { action: Action::Skip, what: Cow::Borrowed(""), is_minor: true };
const GRANT: Action<'static> = Action::Report("grants_access");
const NOT_REPEATABLE: Action<'static> = Action::Report("not_repeatable");

fn major(what: impl Into<Cow<'static, str>>, action: Action<'_>) -> Decision<'_> {
    Decision { action, what: what.into(), is_minor: false }
}

fn minor<'a>(what: &'static str, action: Action<'a>) -> Decision<'a> {
    Decision { is_minor: true, ..major(what, action) }
}

fn is_system(log: &LogId) -> bool {
    SystemLog::of(log).is_some()
}

pub(super) fn decide<'a>(log: &LogId, event: &'a Event) -> Decision<'a> {
    let Event {
        seq: _,
        us: _,
        epoch: _,
        sender,
        key: _,
        countable: _,
        broadcast: _,
        fingerprint: _,
        key_lead_ms: _,
        past,
        body,
    } = event;
    let Some(body) = body else { return major("an event of a newer version", NOT_REPEATABLE) };

    let decision = of_body(log, sender, body);
    match decision.action {
        Action::Skip | Action::Create(_) => decision,
        Action::Report(_)
        | Action::Restrict(_)
        | Action::Add(_)
        | Action::AddConversation { .. }
        | Action::AddUser { .. } => {
            if *past {
                major("part of an import", Action::Report("imported"))
            } else {
                decision
            }
        }
    }
}

fn of_body<'a>(log: &LogId, sender: &str, body: &'a Body) -> Decision<'a> {
    use {Action::*, Addition::*, Restriction::*};
    match body {
        Body::Posted(posted) => of_post(posted),
        Body::Edited(edited) => of_edit(sender, edited),
        Body::Deleted(v1::Deleted { target_us, files: _ }) => {
            major("the deletion of a message", Restrict(DeleteMessage(*target_us)))
        }
        Body::Reacted(v1::Reacted { target_us, name }) => minor("a reaction", Add(React(*target_us, name))),
        Body::Unreacted(v1::Unreacted { target_us, name }) => {
            minor("the removal of a reaction", Add(Unreact(*target_us, name)))
        }
        Body::Joined(v1::Joined { user, inviter: _ }) => major("a new member", Add(Join(user))),
        Body::Left(v1::Left { user, by: _ }) if user == sender => minor("a member's leave", Add(Leave)),
        Body::Left(v1::Left { user, by: _ }) => major("the removal of a member", Restrict(Kick(user))),
        Body::TopicSet(v1::TopicSet { topic, set_us: _ }) => major("a topic", Add(SetTopic(topic))),
        Body::PurposeSet(v1::PurposeSet { purpose, set_us: _ }) => {
            major("a purpose", Add(SetPurpose(purpose)))
        }
        Body::Archived(v1::Archived {}) => major("the channel's archiving", Add(Archive)),
        Body::Unarchived(v1::Unarchived {}) => major("the channel's unarchiving", Add(Unarchive)),
        Body::Created(v1::Created { name: _, kind: _, members }) => {
            minor("the start of a conversation", Create(members))
        }
        Body::WorkspaceCreated(v1::WorkspaceCreated { name: _, domain: _ }) => {
            major("the workspace's creation", NOT_REPEATABLE)
        }
        Body::UserAdded(added) => of_new_user(added),
        Body::UserChanged(changed) => super::users::decide(changed),
        Body::ConversationAdded(added) => of_new_conversation(added),
        Body::ConversationRenamed(renamed) => of_rename(renamed),
        Body::TokenIssued(v1::TokenIssued { hash: _, kind: _, scopes: _ }) => {
            major("a new token or webhook", GRANT)
        }
        // It makes sessions check their logins. The recovery of its cause sends another.
        Body::TokenRevoked(v1::TokenRevoked { hash }) if hash.is_empty() => SKIP,
        Body::TokenRevoked(v1::TokenRevoked { hash }) => {
            major("the revocation of a token", Restrict(RevokeToken(hash)))
        }
        Body::FellDue(fell) => of_timer(log, fell),
        Body::ItemKept(kept) => items::of_kept(log, kept),
        Body::ItemDropped(dropped) => items::of_dropped(log, dropped),
        Body::Erased(erased) => of_erasure(log, erased),
        // Follow-ups, read marks, ephemeral messages and interactions.
        Body::Renamed(v1::Renamed { name: _, old_name: _, by: _ })
        | Body::ConversationJoined(v1::ConversationJoined { channel: _, seq: _, kind: _ })
        | Body::ConversationLeft(v1::ConversationLeft { channel: _, seq: _ })
        | Body::Mentioned(v1::Mentioned { channel: _, target_us: _ })
        | Body::Settled(v1::Settled { seq: _, refused: _, channel: _, content: _ })
        | Body::Marked(v1::Marked { channel: _, target_us: _, seq: _, countable: _, broadcast: _ })
        | Body::Whispered(v1::Whispered { channel: _, sender: _, content: _, thread_us: _ })
        | Body::Asked(v1::Asked { user: _, channel: _, kind: _, payload: _, secret: _, url: _ }) => SKIP,
    }
}

/// Returns a message's content, unless it has been removed. The post's command repeats all of it, except that it ends
/// a stream, sets `written_us`, and shows the `files` that are gone as deleted.
fn live(content: Option<&Content>) -> Option<&Content> {
    let Content {
        text: _,
        blocks: _,
        attachments: _,
        metadata: _,
        username: _,
        icon_emoji: _,
        icon_url: _,
        bot_id: _,
        app_id: _,
        redacted,
        me: _,
        streamed: _,
        streaming: _,
        files: _,
        reminder: _,
        old_name: _,
        origin: _,
        no_link_previews: _,
        no_media_previews: _,
        removed_previews: _,
        written_us: _,
        broadcast_by_edit: _,
        literal: _,
        omitted_parts: _,
        deferred: _,
    } = content?;
    if *redacted { None } else { content }
}

fn of_post(posted: &v1::Posted) -> Decision<'_> {
    // Only an import sets the last three fields.
    let v1::Posted {
        content,
        thread_us,
        reply_broadcast,
        client_msg_id,
        kind: _,
        edited_us: _,
        edited_by: _,
    } = posted;
    let thread_us = *thread_us;
    let reply_broadcast = *reply_broadcast;
    let post = |content| Action::Add(Addition::Post { content, thread_us, reply_broadcast, client_msg_id });
    major("a message", live(content.as_ref()).map_or(Action::Report("deleted"), post))
}

fn of_edit<'a>(sender: &str, edited: &'a v1::Edited) -> Decision<'a> {
    let v1::Edited { target_us, content, unfurled, edited_us: _ } = edited;
    match (unfurled, live(content.as_ref())) {
        (true, _) if sender.is_empty() => SKIP,
        (true, _) => minor("a link preview", NOT_REPEATABLE),
        (false, None) => minor("an edit", Action::Report("superseded")),
        (false, Some(content)) => major("an edit", Action::Add(Addition::Edit(*target_us, content))),
    }
}

fn of_new_user(added: &v1::UserAdded) -> Decision<'_> {
    let v1::UserAdded { user, name, real_name: _, email: _, bot, bot_id: _, app_id: _, admin: _ } = added;
    major(if *bot { "a new bot or app" } else { "a new account" }, Action::AddUser { user, handle: name })
}

fn of_new_conversation(added: &v1::ConversationAdded) -> Decision<'_> {
    let v1::ConversationAdded { channel, name, kind: _, creator: _, members, created_us } = added;
    let add = Action::AddConversation { channel, name, kind: added.kind(), members };
    major("a new conversation", if *created_us == 0 { add } else { Action::Report("imported") })
}

fn of_rename(renamed: &v1::ConversationRenamed) -> Decision<'_> {
    let v1::ConversationRenamed { channel, name, archived: _, topic: _, purpose: _, kind: _ } = renamed;
    major("a channel's new name", Action::Add(Addition::Rename { channel, name }))
}

fn of_timer<'a>(log: &LogId, v1::FellDue { id, item, left }: &'a v1::FellDue) -> Decision<'a> {
    if is_system(log) {
        return SKIP;
    }
    let created_us = item.as_ref().map_or(Micros::MAX, |item| item.created_us);
    minor("a timer", Action::Restrict(Restriction::FellDue { id, created_us, left: left.as_ref() }))
}

/// The new home repeats a deletion as a whole, and with it the redactions and the release of a name.
fn of_erasure(log: &LogId, erased: &v1::Erased) -> Decision<'static> {
    let v1::Erased { seqs: _, closed, emptied, channel: _, was_public: _ } = erased;
    if (*closed || *emptied) && !is_system(log) {
        major("a deletion", Action::Restrict(Restriction::Delete(None)))
    } else {
        SKIP
    }
}
