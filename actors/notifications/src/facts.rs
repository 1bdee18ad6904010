//! The facts about a message that decide whom it notifies.

use super::threads;
use actors_context::Context;
use actors_model::follow_ups::MENTIONS_MAX;
use actors_model::markup;
use actors_store::{LogId, StoreError};
use proto::id::{ConversationId, UserId};
use proto::ts::Micros;
use proto::v1::item_row::What;
use proto::v1::{ConversationKind, ConversationRow, ItemKind, MessageRow};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

/// Maximum number of user groups that one message can mention. Further mentions are ignored.
const GROUPS_MAX: usize = 10;

/// The facts about one message.
pub(super) struct Facts {
    pub(super) channel: ConversationId,
    pub(super) us: Micros,
    pub(super) sender: String,
    /// Whether the conversation is a direct one, of two or more users.
    pub(super) is_direct: bool,
    /// Whether the message is shown in the conversation, and not only in a thread.
    pub(super) is_in_channel: bool,
    /// Whether it mentions `@channel` or `@everyone`. `@here` concerns no user who is away.
    pub(super) is_broadcast: bool,
    /// The users that it mentions by name or through a group.
    pub(super) mentioned: BTreeSet<UserId>,
    /// The followers of its thread, if it is a reply.
    pub(super) followers: Arc<BTreeSet<UserId>>,
    text: String,
    tokens: OnceLock<Vec<String>>,
}

impl Facts {
    /// Returns the tokens of the text, without the ids in its references.
    pub(super) fn tokens(&self) -> &[String] {
        self.tokens.get_or_init(|| tokens(&plain_text(&self.text, &BTreeMap::new())))
    }

    /// Returns whether the text contains these tokens in a row.
    pub(super) fn contains(&self, keyword: &[String]) -> bool {
        !keyword.is_empty() && self.tokens().windows(keyword.len()).any(|window| window == keyword)
    }
}

/// Reads the facts about messages of one conversation. It reads each thread's followers once.
pub(super) struct FactReader {
    log: LogId,
    channel: ConversationId,
    is_direct: bool,
    followers: BTreeMap<Micros, Arc<BTreeSet<UserId>>>,
}

impl FactReader {
    pub(super) fn new(log: &LogId, channel: &ConversationId, is_direct: bool) -> Self {
        let followers = BTreeMap::from([(0, Arc::default())]);
        Self { log: log.clone(), channel: channel.clone(), is_direct, followers }
    }

    pub(super) async fn read(
        &mut self,
        context: &Context,
        message: &MessageRow,
    ) -> Result<Facts, StoreError> {
        let text = message.content.as_ref().map(|content| content.text.clone()).unwrap_or_default();
        let mut mentioned: BTreeSet<UserId> = mentioned_users(&text);
        let groups: Vec<String> = targets(&text, "!subteam^").take(GROUPS_MAX).map(str::to_owned).collect();
        for group in groups {
            let item =
                context.store.item(&Context::workspace(&self.log.workspace), ItemKind::Usergroup, &group);
            if let Some(What::Usergroup(group)) = item.await?.and_then(|item| item.what)
                && group.disabled_us == 0
            {
                mentioned.extend(group.users.iter().filter_map(|user| UserId::parse(user).ok()));
            }
        }
        let followers = match self.followers.get(&message.thread_us).cloned() {
            Some(followers) => followers,
            None => Arc::new(threads::followers(context, &self.log, message.thread_us).await?),
        };
        self.followers.insert(message.thread_us, followers.clone());
        let is_in_channel = message.thread_us == 0 || message.reply_broadcast;
        let is_broadcast =
            is_in_channel && targets(&text, "!").any(|name| name == "channel" || name == "everyone");
        Ok(Facts {
            channel: self.channel.clone(),
            us: message.us,
            sender: message.sender.clone(),
            is_direct: self.is_direct,
            is_in_channel,
            is_broadcast,
            mentioned,
            followers,
            text,
            tokens: OnceLock::new(),
        })
    }
}

/// Returns whether a conversation is a direct one.
pub(super) fn is_direct(row: &ConversationRow) -> bool {
    matches!(row.kind(), ConversationKind::Im | ConversationKind::Mpim)
}

/// Returns the users that a text mentions by name.
pub(super) fn mentioned_users(text: &str) -> BTreeSet<UserId> {
    targets(text, "@").take(MENTIONS_MAX).filter_map(|user| UserId::parse(user).ok()).collect()
}

/// Returns the targets of the references that start with a prefix, without it.
fn targets<'a>(text: &'a str, prefix: &'a str) -> impl Iterator<Item = &'a str> {
    let references = text.split('<').skip(1).filter_map(|rest| rest.split_once('>'));
    references.filter_map(move |(inside, _)| inside.split('|').next()?.strip_prefix(prefix))
}

/// Returns markup as a person reads it. `names` has the names of users by id.
pub(super) fn plain_text(text: &str, names: &BTreeMap<String, String>) -> String {
    let mut parts = text.split('<');
    let mut plain = markup::unescaped(parts.next().unwrap_or_default());
    for part in parts {
        let (inside, rest) = part.split_once('>').unwrap_or(("", part));
        let (target, label) = inside.split_once('|').unwrap_or((inside, ""));
        let shown = match target.chars().next() {
            Some('@') => format!("@{}", names.get(&target[1..]).map_or(label, String::as_str)),
            Some('#') => format!("#{label}"),
            Some('!') if label.is_empty() => {
                format!("@{}", target[1..].split('^').next().unwrap_or_default())
            }
            _ if label.is_empty() => target.to_owned(),
            _ => label.to_owned(),
        };
        plain.push_str(&markup::unescaped(&shown));
        plain.push_str(&markup::unescaped(rest));
    }
    plain
}

/// Splits a text into lower-case words and single other characters, so that `c++` and a phrase are keywords too. In
/// scripts without spaces, each character is a token.
pub(super) fn tokens(text: &str) -> Vec<String> {
    let (mut tokens, mut is_open) = (Vec::<String>::new(), false);
    for char in text.chars().flat_map(char::to_lowercase) {
        // Thai and Lao, Myanmar, Khmer, and kana with Han.
        let is_unspaced =
            matches!(u32::from(char), 0xe00..=0xeff | 0x1000..=0x109f | 0x1780..=0x17ff | 0x3040..=0x9fff);
        let is_letter = char.is_alphanumeric() && !is_unspaced;
        if let Some(word) = tokens.last_mut().filter(|_| is_open && is_letter) {
            word.push(char);
        } else if !char.is_whitespace() {
            tokens.push(char.to_string());
        }
        is_open = is_letter;
    }
    tokens
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn references_become_names_and_labels() {
        let names = BTreeMap::from([("U1".to_owned(), "Ann".to_owned())]);
        let text = "<@U1> &lt;3 <#C1|tea> <!channel> <!subteam^S1|@crew> <https://a.example|A &amp; B>";
        assert_eq!(plain_text(text, &names), "@Ann <3 #tea @channel @crew A & B");
    }

    #[test]
    fn tokens_are_words_and_single_characters() {
        assert_eq!(tokens("Ship C++, 北京 Été"), ["ship", "c", "+", "+", ",", "北", "京", "été"]);
    }
}
