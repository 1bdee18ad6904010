//! Encoding of operations, with one message type per operation.

use crate::command::Operation;
use crate::item_table::PutCondition;
use actors_store::peer_codec::{PeerError, decode_user, required};
use proto::id::{ConversationId, UserId};
use proto::ts::Micros;
use proto::v1::event::Body;
use proto::v1::peer_verb::Verb as Wire;
use proto::v1::{
    Content, ConversationKind, Event, ItemKind, ItemRow, PeerVerb, TokenKind, VerbAddConversation,
    VerbAddUser, VerbArchive, VerbChangeUser, VerbCreate, VerbCreateWorkspace, VerbDelete, VerbDrop,
    VerbEdit, VerbField, VerbImport, VerbInvite, VerbIssueToken, VerbJoin, VerbKeep, VerbKeepWhen, VerbKick,
    VerbLeave, VerbMark, VerbNoteJoined, VerbNoteLeft, VerbNoteMention, VerbPost, VerbReact, VerbRename,
    VerbRenameConversation, VerbRevokeToken, VerbRing, VerbSetPurpose, VerbSetTopic, VerbSettle,
    VerbUnarchive, VerbUnfurl, VerbUnreact, VerbWhisper,
};

impl From<&Operation> for PeerVerb {
    fn from(verb: &Operation) -> Self {
        Self { verb: Some(encode(verb.clone())) }
    }
}

fn encode(verb: Operation) -> Wire {
    match verb {
        Operation::Create { name, kind, members } => {
            Wire::Create(VerbCreate { name, kind: kind.into(), members: texts(&members) })
        }
        Operation::Post { content, thread_us, reply_broadcast, client_msg_id } => {
            Wire::Post(VerbPost { content: Some(content), thread_us, reply_broadcast, client_msg_id })
        }
        Operation::Edit { target_us, content } => Wire::Edit(VerbEdit { target_us, content: Some(content) }),
        Operation::Unfurl { target_us, attachments } => Wire::Unfurl(VerbUnfurl { target_us, attachments }),
        Operation::Delete { target_us } => Wire::Delete(VerbDelete { target_us }),
        Operation::React { target_us, name } => Wire::React(VerbReact { target_us, name }),
        Operation::Unreact { target_us, name } => Wire::Unreact(VerbUnreact { target_us, name }),
        Operation::Join => Wire::Join(VerbJoin {}),
        Operation::Leave => Wire::Leave(VerbLeave {}),
        Operation::Invite { user } => Wire::Invite(VerbInvite { user: user.to_string() }),
        Operation::Kick { user } => Wire::Kick(VerbKick { user: user.to_string() }),
        Operation::SetTopic { topic } => Wire::SetTopic(VerbSetTopic { topic }),
        Operation::SetPurpose { purpose } => Wire::SetPurpose(VerbSetPurpose { purpose }),
        Operation::Rename { name, by } => Wire::Rename(VerbRename { name, by }),
        Operation::Archive => Wire::Archive(VerbArchive {}),
        Operation::Unarchive => Wire::Unarchive(VerbUnarchive {}),
        Operation::CreateWorkspace { name, domain } => {
            Wire::CreateWorkspace(VerbCreateWorkspace { name, domain })
        }
        Operation::AddUser { user, name, real_name, email, bot_id, admin } => {
            let user = user.to_string();
            Wire::AddUser(VerbAddUser { user, name, real_name, email, bot_id, admin })
        }
        Operation::AddConversation { channel, name, kind, members } => {
            encode_add_conversation(&channel, name, kind, &members)
        }
        Operation::RenameConversation { channel, name } => {
            Wire::RenameConversation(VerbRenameConversation { channel: channel.to_string(), name })
        }
        Operation::ChangeUser { user, fields } => {
            let fields = fields.into_iter().map(|(name, value)| VerbField { name, value }).collect();
            Wire::ChangeUser(VerbChangeUser { user: user.to_string(), fields })
        }
        Operation::NoteJoined { channel, seq, kind } => {
            Wire::NoteJoined(VerbNoteJoined { channel: channel.to_string(), seq, kind: kind.into() })
        }
        Operation::NoteLeft { channel, seq } => {
            Wire::NoteLeft(VerbNoteLeft { channel: channel.to_string(), seq })
        }
        Operation::NoteMention { channel, target_us } => {
            Wire::NoteMention(VerbNoteMention { channel: channel.to_string(), target_us })
        }
        Operation::Mark { channel, target_us, seq, countable, broadcast } => {
            let channel = channel.to_string();
            Wire::Mark(VerbMark { channel, target_us, seq, countable, broadcast })
        }
        Operation::IssueToken { hash, kind, scopes } => {
            Wire::IssueToken(VerbIssueToken { hash, kind: kind.into(), scopes })
        }
        Operation::RevokeToken { hash } => Wire::RevokeToken(VerbRevokeToken { hash }),
        Operation::Whisper { channel, sender, content, thread_us } => {
            encode_whisper(&channel, &sender, content, thread_us)
        }
        Operation::Ask(asked) => Wire::Ask(asked),
        Operation::Ring => Wire::Ring(VerbRing {}),
        Operation::Settle { what } => Wire::Settle(VerbSettle { what: Some(what) }),
        Operation::Keep { id, item, when } => encode_put_item(id, item, when),
        Operation::Drop { kind, id } => Wire::Drop(VerbDrop { kind: kind.into(), id }),
        Operation::Import { at_us, after_us, what } => encode_import(at_us, after_us, *what),
    }
}

fn encode_add_conversation(
    channel: &ConversationId,
    name: String,
    kind: ConversationKind,
    members: &[UserId],
) -> Wire {
    let channel = channel.to_string();
    Wire::AddConversation(VerbAddConversation { channel, name, kind: kind.into(), members: texts(members) })
}

fn encode_whisper(channel: &ConversationId, sender: &UserId, content: Content, thread_us: Micros) -> Wire {
    let channel = channel.to_string();
    Wire::Whisper(VerbWhisper { channel, sender: sender.to_string(), content: Some(content), thread_us })
}

fn encode_import(at_us: Micros, after_us: Micros, body: Body) -> Wire {
    Wire::Import(VerbImport { at_us, after_us, what: Some(Event { body: Some(body), ..Event::default() }) })
}

fn encode_put_item(id: String, item: ItemRow, when: PutCondition) -> Wire {
    let when = match when {
        PutCondition::Absent => VerbKeepWhen::Absent,
        PutCondition::Present => VerbKeepWhen::Present,
        PutCondition::Either => VerbKeepWhen::Either,
    };
    Wire::Keep(VerbKeep { id, item: Some(item), when: when.into() })
}

impl TryFrom<PeerVerb> for Operation {
    type Error = PeerError;
    fn try_from(verb: PeerVerb) -> Result<Self, PeerError> {
        decode(required(verb.verb, "verb")?)
    }
}

fn decode(verb: Wire) -> Result<Operation, PeerError> {
    Ok(match verb {
        Wire::Create(VerbCreate { name, kind, members }) => {
            Operation::Create { name, kind: conversation_kind(kind)?, members: users(&members)? }
        }
        Wire::Post(VerbPost { content, thread_us, reply_broadcast, client_msg_id }) => {
            let content = required(content, "content")?;
            Operation::Post { content, thread_us, reply_broadcast, client_msg_id }
        }
        Wire::Edit(VerbEdit { target_us, content }) => {
            Operation::Edit { target_us, content: required(content, "content")? }
        }
        Wire::Unfurl(VerbUnfurl { target_us, attachments }) => Operation::Unfurl { target_us, attachments },
        Wire::Delete(VerbDelete { target_us }) => Operation::Delete { target_us },
        Wire::React(VerbReact { target_us, name }) => Operation::React { target_us, name },
        Wire::Unreact(VerbUnreact { target_us, name }) => Operation::Unreact { target_us, name },
        Wire::Join(VerbJoin {}) => Operation::Join,
        Wire::Leave(VerbLeave {}) => Operation::Leave,
        Wire::Invite(VerbInvite { user }) => Operation::Invite { user: decode_user(&user)? },
        Wire::Kick(VerbKick { user }) => Operation::Kick { user: decode_user(&user)? },
        Wire::SetTopic(VerbSetTopic { topic }) => Operation::SetTopic { topic },
        Wire::SetPurpose(VerbSetPurpose { purpose }) => Operation::SetPurpose { purpose },
        Wire::Rename(VerbRename { name, by }) => Operation::Rename { name, by },
        Wire::Archive(VerbArchive {}) => Operation::Archive,
        Wire::Unarchive(VerbUnarchive {}) => Operation::Unarchive,
        Wire::CreateWorkspace(VerbCreateWorkspace { name, domain }) => {
            Operation::CreateWorkspace { name, domain }
        }
        Wire::AddUser(VerbAddUser { user: id, name, real_name, email, bot_id, admin }) => {
            Operation::AddUser { user: decode_user(&id)?, name, real_name, email, bot_id, admin }
        }
        Wire::AddConversation(VerbAddConversation { channel, name, kind, members }) => {
            let channel = conversation(&channel)?;
            let kind = conversation_kind(kind)?;
            Operation::AddConversation { channel, name, kind, members: users(&members)? }
        }
        Wire::RenameConversation(VerbRenameConversation { channel, name }) => {
            Operation::RenameConversation { channel: conversation(&channel)?, name }
        }
        Wire::ChangeUser(VerbChangeUser { user: id, fields }) => {
            let fields = fields.into_iter().map(|VerbField { name, value }| (name, value)).collect();
            Operation::ChangeUser { user: decode_user(&id)?, fields }
        }
        Wire::NoteJoined(VerbNoteJoined { channel, seq, kind }) => {
            Operation::NoteJoined { channel: conversation(&channel)?, seq, kind: conversation_kind(kind)? }
        }
        Wire::NoteLeft(VerbNoteLeft { channel, seq }) => {
            Operation::NoteLeft { channel: conversation(&channel)?, seq }
        }
        Wire::NoteMention(VerbNoteMention { channel, target_us }) => {
            Operation::NoteMention { channel: conversation(&channel)?, target_us }
        }
        Wire::Mark(VerbMark { channel, target_us, seq, countable, broadcast }) => {
            Operation::Mark { channel: conversation(&channel)?, target_us, seq, countable, broadcast }
        }
        Wire::IssueToken(VerbIssueToken { hash, kind, scopes }) => {
            Operation::IssueToken { hash, kind: token_kind(kind)?, scopes }
        }
        Wire::RevokeToken(VerbRevokeToken { hash }) => Operation::RevokeToken { hash },
        Wire::Whisper(verb) => decode_ephemeral(verb)?,
        Wire::Ask(asked) => Operation::Ask(asked),
        Wire::Ring(VerbRing {}) => Operation::Ring,
        Wire::Settle(VerbSettle { what }) => Operation::Settle { what: required(what, "event")? },
        Wire::Keep(verb) => decode_put_item(verb)?,
        Wire::Drop(verb) => decode_drop_item(verb)?,
        Wire::Import(verb) => decode_import(verb)?,
    })
}

fn decode_ephemeral(
    VerbWhisper { channel, sender, content, thread_us }: VerbWhisper,
) -> Result<Operation, PeerError> {
    let channel = conversation(&channel)?;
    let sender = decode_user(&sender)?;
    Ok(Operation::Whisper { channel, sender, content: required(content, "content")?, thread_us })
}

fn decode_import(VerbImport { at_us, after_us, what }: VerbImport) -> Result<Operation, PeerError> {
    let what = Box::new(required(what.and_then(|event| event.body), "event")?);
    Ok(Operation::Import { at_us, after_us, what })
}

fn decode_put_item(VerbKeep { id, item, when }: VerbKeep) -> Result<Operation, PeerError> {
    let when = match VerbKeepWhen::try_from(when).unwrap_or_default() {
        VerbKeepWhen::Absent => PutCondition::Absent,
        VerbKeepWhen::Present => PutCondition::Present,
        VerbKeepWhen::Either => PutCondition::Either,
        VerbKeepWhen::Unknown => return Err(PeerError::Impossible("condition", when.into())),
    };
    Ok(Operation::Keep { id, item: required(item, "item")?, when })
}

fn decode_drop_item(VerbDrop { kind, id }: VerbDrop) -> Result<Operation, PeerError> {
    let kind = ItemKind::try_from(kind).map_err(|_| PeerError::Impossible("item kind", kind.into()))?;
    Ok(Operation::Drop { kind, id })
}

fn texts(ids: &[UserId]) -> Vec<String> {
    ids.iter().map(UserId::to_string).collect()
}

fn users(texts: &[String]) -> Result<Vec<UserId>, PeerError> {
    texts.iter().map(|text| decode_user(text)).collect()
}

fn conversation(text: &str) -> Result<ConversationId, PeerError> {
    Ok(ConversationId::parse(text)?)
}

/// Decodes a conversation kind. Rejects a newer version's kind, which would otherwise be stored as a different one.
fn conversation_kind(kind: i32) -> Result<ConversationKind, PeerError> {
    ConversationKind::try_from(kind).map_err(|_| PeerError::Impossible("conversation kind", kind.into()))
}

/// Decodes a token kind. Rejects unknown kinds, as [`conversation_kind`] does.
fn token_kind(kind: i32) -> Result<TokenKind, PeerError> {
    TokenKind::try_from(kind).map_err(|_| PeerError::Impossible("token kind", kind.into()))
}
