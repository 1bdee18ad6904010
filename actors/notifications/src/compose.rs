//! Writes the text of emails and push messages. Names and messages are plain text in both.

use super::facts::{is_direct, usergroup};
use super::transport::Mail;
use super::unread::Unread;
use super::{Notifier, logs, unsubscribe};
use actors_context::Context;
use actors_model::access::{Actor, InConversation, Place};
use actors_model::language::Language;
use actors_model::message_text::{Mentions, MessageText, linked_conversations, plain};
use actors_model::time_zone::Zone;
use actors_slack::json::real_name;
use actors_store::{LogId, StoreError};
use proto::id::{UserId, WorkspaceId};
use proto::refusal::Refusal;
use proto::ts;
use proto::v1::UserRow;
use serde_json::json;
use std::collections::btree_map::{BTreeMap, Entry};

/// Maximum number of messages that an email quotes. It counts the earlier ones.
const QUOTED_MAX: usize = 20;
/// Maximum length of a quoted message, in characters.
const MAIL_CHARS_MAX: usize = 2000;
/// Maximum length of a pushed message, in characters. The payload must fit into 4 KiB.
const PUSH_CHARS_MAX: usize = 300;
/// Maximum length of a name, in characters.
const NAME_CHARS_MAX: usize = 80;
/// Maximum number of linked conversations that are looked up for one message. Further ones appear as their ids.
const LINKS_MAX: usize = 50;

/// The user to whom a notification is written.
#[derive(Clone, Copy)]
pub(super) struct Recipient<'a> {
    pub(super) user: &'a UserId,
    pub(super) row: &'a UserRow,
    pub(super) language: Language,
}

/// A message as a notification shows it.
struct Shown {
    /// The sender and, unless it is direct, the conversation.
    heading: String,
    text: String,
    /// The path of the message's permalink, without a leading slash.
    path: String,
}

/// Cuts a text to a length, and replaces control characters other than the newline with spaces.
fn printable(text: &str, chars_max: usize) -> String {
    let is_control =
        |char: char| (char.is_control() && char != '\n') || matches!(char, '\u{2028}' | '\u{2029}');
    let kept = text.chars().take(chars_max).map(|char| if is_control(char) { ' ' } else { char });
    kept.chain(text.chars().nth(chars_max).map(|_| '…')).collect()
}

/// Returns a name as one line that a mail client does not decode as an encoded word (RFC 2047).
pub(super) fn one_line(name: &str) -> String {
    printable(name, NAME_CHARS_MAX).replace('\n', " ").replace("=?", "= ?").trim().to_owned()
}

fn name_of(row: &UserRow) -> String {
    one_line(if row.display_name.is_empty() { real_name(row) } else { &row.display_name })
}

/// Returns a conversation's name for a recipient. One that they cannot see looks like one that does not exist.
#[cluster::boxed]
async fn conversation_name(
    context: &Context,
    log: &LogId,
    Recipient { user, row, language }: Recipient<'_>,
) -> Result<String, StoreError> {
    let found = context.views().uncached().membership(log, user).await?;
    let may_see =
        |one: &_| Actor::of(row).may_in(Place::new(one, found.is_member), InConversation::See).is_ok();
    Ok(match &found.conversation {
        Some(one) if may_see(one) && is_direct(one) => language.text("direct-message").to_owned(),
        Some(one) if may_see(one) => one_line(&one.name),
        _ => language.text("private-channel").to_owned(),
    })
}

/// Renders a message. `names` caches the names for this recipient, in the form that [`plain`] takes.
async fn show(
    context: &Context,
    workspace: &WorkspaceId,
    recipient: Recipient<'_>,
    unread: &Unread,
    chars_max: usize,
    names: &mut BTreeMap<String, String>,
) -> Result<Shown, StoreError> {
    let Unread { channel, channel_name, row, .. } = unread;
    let language = recipient.language;
    let content = row.content.clone().unwrap_or_default();

    let Mentions { mut users, groups, .. } = Mentions::of(&content);
    for id in groups {
        let group = usergroup(context, workspace, &id).await?;
        names.extend(group.map(|group| (id, one_line(&group.handle))));
    }
    users.extend(UserId::parse(&row.sender).ok());
    for user in users {
        if !names.contains_key(user.as_str()) {
            let found = context.store.user(workspace, &user).await?;
            names.insert(user.to_string(), found.as_ref().map_or_default(name_of));
        }
    }

    let mut heading = match names.get(&row.sender) {
        _ if !content.username.is_empty() => one_line(&content.username),
        Some(name) => name.clone(),
        None => "Waggle".to_owned(),
    };
    if let Some(name) = channel_name {
        heading =
            language.fill("{sender} in #{channel}", &[("sender", &heading), ("channel", &one_line(name))]);
    }

    let preview = MessageText::of(&content).preview();
    let mut lookups = 0..LINKS_MAX;
    for id in linked_conversations(&preview) {
        if let Entry::Vacant(entry) = names.entry(format!("#{id}")) {
            let log = Context::conversation(workspace, &id);
            entry.insert(match lookups.next() {
                Some(_) => conversation_name(context, &log, recipient).await?,
                None => id.to_string(),
            });
        }
    }

    let text = match content.files.iter().find(|file| !file.deleted) {
        _ if !preview.is_empty() => plain(&preview, names),
        Some(file) => language.fill("Shared the file {name}", &[("name", &file.name)]),
        None => language.text("Sent an attachment").to_owned(),
    };

    let mut path = format!("archives/{channel}/p{}", ts::format(row.us).replace('.', ""));
    if row.thread_us != 0 {
        path = format!("{path}?thread_ts={}&cid={channel}", ts::format(row.thread_us));
    }
    Ok(Shown { heading, text: printable(&text, chars_max), path })
}

/// Returns the payload for the service worker: the newest message, and the number of earlier ones.
pub(super) async fn push(
    context: &Context,
    workspace: &WorkspaceId,
    recipient: Recipient<'_>,
    unread: &[Unread],
) -> Result<String, Refusal> {
    let newest = unread.last().expect("an empty queue is not sent");
    let shown = show(context, workspace, recipient, newest, PUSH_CHARS_MAX, &mut BTreeMap::new()).await?;
    let more = unread.len() - 1;
    let mut payload = json!({
        "title": shown.heading,
        "body": shown.text,
        "path": format!("/{}", shown.path),
        "tag": format!("{}/{}", newest.channel, newest.row.us),
        "more": more,
        "team": workspace.as_str(),
        "channel": newest.channel.as_str(),
        "ts": ts::format(newest.row.us),
        "thread_ts": (newest.row.thread_us != 0).then(|| ts::format(newest.row.thread_us)),
        "call": newest.rings,
    });

    // The service worker has these texts only in English.
    let language = recipient.language;
    if language != Language::English {
        let earlier = ["and {count} earlier message", "and {count} earlier messages"];
        payload["translated"] = json!({
            "lang": language.tag(),
            "more": language.plural(earlier, more as u64, &[]),
            "missed_call": language.text("Missed call"),
        });
    }
    Ok(payload.to_string())
}

/// Returns the email for a user's unread messages, which are in order of time.
pub(super) async fn mail(
    notifier: &Notifier,
    workspace: &WorkspaceId,
    recipient: Recipient<'_>,
    unread: &[Unread],
) -> Result<Mail, Refusal> {
    let Recipient { user, row, language } = recipient;
    let context = &notifier.0.context;
    let base = context.config.public_url.trim_end_matches('/');
    let omitted = unread.len().saturating_sub(QUOTED_MAX);

    let mut names = BTreeMap::new();
    let mut parts = Vec::new();
    let mut heading = String::new();
    if omitted > 0 {
        let forms = ["{count} earlier messages are not shown here: {url}"; 2];
        parts.push(language.plural(forms, omitted as u64, &[("url", &format!("{base}/"))]));
    }
    for message in &unread[omitted..] {
        let shown = show(context, workspace, recipient, message, MAIL_CHARS_MAX, &mut names).await?;
        parts.push(format!(
            "{}\n{}:\n> {}\n{base}/{}",
            Zone::of(row).format(language, message.row.us),
            shown.heading,
            shown.text.replace('\n', "\n> "),
            shown.path
        ));
        heading = shown.heading;
    }

    let team = one_line(&actors_context::workspaces::row(context, workspace).await?.unwrap_or_default().name);
    let subject = match unread.len() {
        1 => language.fill("New message from {sender}", &[("sender", &heading)]),
        count => {
            let forms = ["{count} new messages, the latest from {sender}"; 2];
            language.plural(forms, count as u64, &[("sender", &heading)])
        }
    };

    let unsubscribe_url =
        format!("{base}/unsubscribe/{}", unsubscribe::link(notifier, workspace, user).await?);
    let footer = language.fill(
        "You get this email because you were away from {workspace}.\nUnsubscribe: {url}",
        &[("workspace", &team), ("url", &unsubscribe_url)],
    );
    parts.push(format!("-- \n{footer}\n"));

    let keys: Vec<String> =
        unread.iter().map(|message| format!("{}/{}", message.channel, message.row.us)).collect();
    Ok(Mail {
        name: one_line(real_name(row)),
        address: row.email.clone(),
        subject: format!("[{team}] {subject}"),
        text: parts.join("\n\n"),
        unsubscribe_url,
        id: logs::short_hash(&format!("{workspace}/{user}/{}", keys.join(","))),
    })
}
