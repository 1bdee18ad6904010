//! Every operation survives encoding and decoding, and malformed ones are rejected.

use actors_model::command::Operation;
use actors_model::item_table::PutCondition;
use actors_store::peer_codec::PeerError;
use proto::id::{ConversationId, UserId};
use proto::v1::peer_verb::Verb as Wire;
use proto::v1::{Asked, Content, ItemRow, Pin, Reacted, Settled, event::Body, item_row::What};
use proto::v1::{ConversationKind, ItemKind, PeerVerb, TokenKind};
use proto::v1::{VerbCreate, VerbEdit, VerbInvite, VerbIssueToken, VerbMark, VerbPost};

/// Enumerates the operations. The match is exhaustive, so a new variant must be added here. No two fields of an
/// operation have the same value.
fn next(verb: &Operation) -> Option<Operation> {
    let name = "general".to_owned();
    let hash = "ab12".to_owned();
    let scopes = vec!["chat:write".into(), "b".into()];
    let user = UserId::parse("U061F7AUR").expect("a user");
    let members = vec![user.clone(), UserId::parse("W2").expect("a user")];
    let channel = ConversationId::parse("C0EAQDV4Z").expect("a conversation");
    let target_us = 1_795_305_169_000_043;
    let seq = 300;
    let kind = ConversationKind::Mpim;
    let content = Content { text: "Grüße 👋".into(), blocks: "[]".into(), ..Content::default() };
    let [domain, real_name, email, bot_id, client_msg_id] =
        ["domain", "Ann B", "ann@example.org", "B1", "id"].map(str::to_owned);
    Some(match verb {
        Operation::Create { .. } => {
            Operation::Post { content, thread_us: target_us, reply_broadcast: true, client_msg_id }
        }
        Operation::Post { .. } => Operation::Edit { target_us, content },
        Operation::Edit { .. } => Operation::Unfurl { target_us, attachments: "[]".into() },
        Operation::Unfurl { .. } => Operation::Delete { target_us },
        Operation::Delete { .. } => Operation::React { target_us, name },
        Operation::React { .. } => Operation::Unreact { target_us, name },
        Operation::Unreact { .. } => Operation::Join,
        Operation::Join => Operation::Leave,
        Operation::Leave => Operation::Invite { user },
        Operation::Invite { .. } => Operation::Kick { user },
        Operation::Kick { .. } => Operation::SetTopic { topic: "topic".into() },
        Operation::SetTopic { .. } => Operation::SetPurpose { purpose: "purpose".into() },
        Operation::SetPurpose { .. } => Operation::Rename { name, by: "U1".into() },
        Operation::Rename { .. } => Operation::Archive,
        Operation::Archive => Operation::Unarchive,
        Operation::Unarchive => Operation::CreateWorkspace { name, domain },
        Operation::CreateWorkspace { .. } => {
            Operation::AddUser { user, name, real_name, email, bot_id, admin: true }
        }
        Operation::AddUser { .. } => Operation::AddConversation { channel, name, kind, members },
        Operation::AddConversation { .. } => Operation::RenameConversation { channel, name },
        Operation::RenameConversation { .. } => {
            Operation::ChangeUser { user, fields: vec![("title".into(), real_name), ("phone".into(), email)] }
        }
        Operation::ChangeUser { .. } => Operation::NoteJoined { channel, seq, kind },
        Operation::NoteJoined { .. } => Operation::NoteLeft { channel, seq },
        Operation::NoteLeft { .. } => Operation::NoteMention { channel, target_us },
        Operation::NoteMention { .. } => {
            Operation::Mark { channel, target_us, seq, countable: 200, broadcast: u64::MAX }
        }
        Operation::Mark { .. } => Operation::IssueToken { hash, kind: TokenKind::App, scopes },
        Operation::IssueToken { .. } => Operation::RevokeToken { hash },
        Operation::RevokeToken { .. } => {
            Operation::Whisper { channel, sender: user, content, thread_us: target_us }
        }
        Operation::Whisper { .. } => Operation::Ask(asked(&user, &channel, hash)),
        Operation::Ask(_) => Operation::Ring,
        Operation::Ring => {
            let refused = "is_archived".into();
            let channel = channel.to_string();
            Operation::Settle { what: Settled { seq, refused, channel, content: Some(content) } }
        }
        Operation::Settle { .. } => {
            let item = ItemRow { what: Some(What::Pin(Pin { target_us })), ..ItemRow::default() };
            Operation::Keep { id: "Pn1".into(), item, when: PutCondition::Present }
        }
        Operation::Keep { .. } => Operation::Drop { kind: ItemKind::Emoji, id: "tada".into() },
        Operation::Drop { .. } => {
            let what = Box::new(Body::Reacted(Reacted { target_us, name }));
            Operation::Import { at_us: seq, after_us: 7, what }
        }
        Operation::Import { .. } => return None,
    })
}

fn asked(user: &UserId, channel: &ConversationId, secret: String) -> Asked {
    let user = user.to_string();
    Asked { user, channel: channel.to_string(), kind: 2, payload: "{}".into(), secret, url: "x".into() }
}

/// Returns one of each operation.
pub(super) fn verbs() -> impl Iterator<Item = Operation> {
    let members = vec![UserId::parse("U1").expect("a user")];
    let first = Operation::Create { name: "random".into(), kind: ConversationKind::Private, members };
    std::iter::successors(Some(first), next)
}

#[test]
fn every_verb_arrives_as_it_was_and_with_its_fingerprint() {
    assert_eq!(verbs().count(), 34, "verbs");
    for was in verbs() {
        let arrived = Operation::try_from(PeerVerb::from(&was));
        assert_eq!(arrived.as_ref().map(Operation::fingerprint), Ok(was.fingerprint()));
        assert_eq!(arrived, Ok(was));
    }
}

#[test]
fn a_verb_that_lacks_what_it_is_about_is_not_done() {
    let of = |verb| Operation::try_from(PeerVerb { verb });
    assert_eq!(of(None), Err(PeerError::Absent("verb")));
    for empty in [Wire::Post(VerbPost::default()), Wire::Edit(VerbEdit::default())] {
        assert_eq!(of(Some(empty)), Err(PeerError::Absent("content")));
    }
    for without_user in [Wire::Invite(VerbInvite::default()), Wire::Mark(VerbMark::default())] {
        assert!(matches!(of(Some(without_user)), Err(PeerError::Id(_))));
    }
}

#[test]
fn a_later_builds_kind_is_not_taken_for_another() {
    let create = |kind| Wire::Create(VerbCreate { kind, ..VerbCreate::default() });
    let issue = |kind| Wire::IssueToken(VerbIssueToken { kind, ..VerbIssueToken::default() });
    for kind in [5, -1, i32::MAX] {
        for later in [create(kind), issue(kind)] {
            let error = Operation::try_from(PeerVerb { verb: Some(later) }).expect_err("an unknown kind");
            assert!(
                matches!(error, PeerError::Impossible(_, number) if number == i64::from(kind)),
                "{error}"
            );
        }
    }
}
