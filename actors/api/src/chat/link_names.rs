//! Implements `link_names` and `parse=full`, which turn names in a text into references.

use crate::args::Flag;
use crate::{Call, usergroups};
use actors_access::visibility;
use actors_edge::edge_cache;
use actors_model::login::Login;
use actors_model::{markup, names};
use actors_slack::failure::Failure;
use proto::id::ConversationId;
use proto::v1::Usergroup;
use proto::v1::item_row::What;
use serde_json::Value;
use std::collections::BTreeMap;

/// Maximum number of distinct names looked up per text. Further names are left unchanged.
const NAMES_MAX: usize = 50;
/// Mentions that address many users. Each becomes `<!name>`.
const SPECIAL_MENTIONS: [&str; 3] = ["here", "channel", "everyone"];

crate::api_args! {
    /// Which names and URLs in a text become references.
    pub(crate) struct Linking<'a> {
        pub(crate) parse: Option<String>,
        link_names: Flag<false>,
    }
}

/// A segment of a text, which may become a reference.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum TextSegment<'a> {
    Text(&'a str),
    /// `@name` or `#name`: the prefix character and the name.
    Name(char, &'a str),
    Url(&'a str),
}

fn is_requested(args: &Linking<'_>) -> Result<bool, Failure> {
    Ok(args.parse.as_deref() == Some("full") || args.link_names.get()?)
}

/// Returns the text with names linked as the call's arguments request.
pub(super) async fn linkify(call: &Call, args: &Linking<'_>, mut text: String) -> Result<String, Failure> {
    if is_requested(args)? {
        link_all(call, vec![&mut text]).await?;
    }
    Ok(text)
}

/// Like [`linkify`], for the markup in a JSON list of blocks or attachments.
pub(super) async fn linkify_list(
    call: &Call,
    args: &Linking<'_>,
    list: &mut Option<String>,
) -> Result<(), Failure> {
    if let Some(json) = list
        && is_requested(args)?
        && let Ok(mut value) = serde_json::from_str::<Value>(json)
    {
        link_all(call, markup_in(&mut value)).await?;
        *json = value.to_string();
    }
    Ok(())
}

/// Returns the strings that are markup. Attachments and their fields are the objects without a type.
fn markup_in(value: &mut Value) -> Vec<&mut String> {
    let names: &[&str] = match value["type"].as_str() {
        Some("mrkdwn") if value["verbatim"] != true => &["text"],
        None if value["text"].is_null() => &["pretext", "value"],
        None => &["pretext", "text"],
        Some(_) => &[],
    };
    match value {
        Value::Array(items) => items.iter_mut().flat_map(markup_in).collect(),
        Value::Object(fields) => fields
            .iter_mut()
            .flat_map(|(name, inner)| match (name.as_str(), inner) {
                (name, Value::String(text)) => Vec::from_iter(names.contains(&name).then_some(text)),
                ("text" | "fields" | "elements" | "blocks" | "child_blocks", inner) => markup_in(inner),
                _ => Vec::new(),
            })
            .collect(),
        _ => Vec::new(),
    }
}

/// Returns a slash command's text with references for its names and URLs, as `should_escape` asks. The name of a
/// channel that is hidden from the app's bot stays as it was typed.
#[cluster::boxed]
pub async fn escape_command(call: &Call, bot: &Login, typed: &str) -> Result<String, Failure> {
    let mut text = markup::escaped(typed);
    let mut known = names_in(&[&mut text]);
    look_up(call, &mut known).await?;
    for ((_, name), found) in &mut known {
        let reference = found.clone().unwrap_or_default();
        if let Some(user) = reference.strip_prefix("<@") {
            *found = Some(format!("<@{}|{name}>", user.trim_end_matches('>')));
        } else if let Some((channel, _)) = reference.strip_prefix("<#").and_then(|rest| rest.split_once('|'))
            && let Ok(id) = ConversationId::parse(channel)
            && visibility::visible(&call.context, bot, id).await?.is_none()
        {
            *found = None;
        }
    }
    replace_names(vec![&mut text], &known);
    Ok(markup::linked(&text, call.context.config.text_chars_max))
}

async fn link_all(call: &Call, texts: Vec<&mut String>) -> Result<(), Failure> {
    let mut known = names_in(&texts);
    look_up(call, &mut known).await?;
    replace_names(texts, &known);
    Ok(())
}

/// The reference for each prefix character and name, once it is found.
type References = BTreeMap<(char, String), Option<String>>;

fn names_in(texts: &[&mut String]) -> References {
    let mut known = References::new();
    for piece in texts.iter().flat_map(|text| split_segments(text)) {
        if let TextSegment::Name(sigil, name) = piece
            && known.len() < NAMES_MAX
        {
            let name = names::fold(name);
            let is_special = sigil == '@' && SPECIAL_MENTIONS.contains(&name.as_str());
            let special = is_special.then(|| format!("<!{name}>"));
            known.insert((sigil, name), special);
        }
    }
    known
}

fn replace_names(texts: Vec<&mut String>, known: &References) {
    let render = |piece: &TextSegment<'_>| match piece {
        TextSegment::Text(plain) | TextSegment::Url(plain) => (*plain).to_owned(),
        TextSegment::Name(sigil, name) => {
            let found = known.get(&(*sigil, names::fold(name))).cloned().flatten();
            found.unwrap_or_else(|| format!("{sigil}{name}"))
        }
    };
    for text in texts {
        *text = split_segments(text).iter().map(render).collect();
    }
}

/// Resolves names to users, user groups, and conversations that the caller can see.
async fn look_up(call: &Call, known: &mut References) -> Result<(), Failure> {
    if known.values().all(Option::is_some) {
        return Ok(());
    }

    let snapshot = edge_cache::current(&call.context, call.workspace()).await?;
    for ((sigil, name), found) in known.iter_mut() {
        if *sigil == '@' && found.is_none() {
            *found = snapshot
                .read(|directory| directory.users_by_handle(name).first().map(|(id, _)| format!("<@{id}>")));
        } else if *sigil == '#'
            && let Some((id, name)) = snapshot.read(|directory| directory.channel_named(name))
            && let Some(seen) = call.visible(id).await?
        {
            *found = Some(format!("<#{}|{name}>", seen.id));
        }
    }

    if known.iter().any(|((sigil, _), found)| *sigil == '@' && found.is_none()) {
        for (id, row) in usergroups::visible(call).await? {
            if let Some(What::Usergroup(Usergroup { handle, disabled_us: 0, .. })) = &row.what
                && let Some(found) = known.get_mut(&('@', names::fold(handle)))
            {
                found.get_or_insert_with(|| format!("<!subteam^{id}|@{handle}>"));
            }
        }
    }
    Ok(())
}

/// Splits a text into standalone names, URLs and the plain text between them. Existing references and code spans count
/// as plain text.
fn split_segments(text: &str) -> Vec<TextSegment<'_>> {
    let mut pieces = Vec::new();
    let mut plain = 0;
    let mut at = 0;
    let mut before = ' ';

    while let Some(next) = text[at..].chars().next() {
        let rest = &text[at..];
        let skipped = match next {
            '<' => rest.find('>').map(|end| end + 1),
            '`' => rest[1..].find('`').map(|end| end + 2),
            _ => None,
        };
        let found = if before.is_alphanumeric() || skipped.is_some() { None } else { reference(rest) };
        if let Some((piece, length)) = found {
            if plain < at {
                pieces.push(TextSegment::Text(&text[plain..at]));
            }
            pieces.push(piece);
            plain = at + length;
            at += length;
        } else {
            at += skipped.unwrap_or(next.len_utf8());
        }
        before = text[..at].chars().next_back().unwrap_or(' ');
    }

    if plain < text.len() {
        pieces.push(TextSegment::Text(&text[plain..]));
    }
    pieces
}

/// Returns the name or URL at the start of a text, if any, and its length in bytes.
fn reference(text: &str) -> Option<(TextSegment<'_>, usize)> {
    if text.starts_with("http://") || text.starts_with("https://") {
        let end = text.find(|c: char| c.is_whitespace() || "<>`\"|".contains(c)).unwrap_or(text.len());
        let address = text[..end].trim_end_matches(['.', ',', ';', ':', '!', '?', ')', '\'']);
        return (!address.ends_with('/') || address.len() > "https://".len())
            .then_some((TextSegment::Url(address), address.len()));
    }
    let sigil = text.chars().next().filter(|sigil| matches!(sigil, '@' | '#'))?;
    let is_part = |c: char| names::is_word_char(c) || matches!(c, '.' | '-' | '_');
    let end = text[1..].find(|c| !is_part(c)).map_or(text.len(), |end| end + 1);
    let name = text[1..end].trim_end_matches(['.', '-']);
    (!name.is_empty()).then_some((TextSegment::Name(sigil, name), name.len() + 1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_standalone_names_and_urls() {
        use crate::chat::link_names::TextSegment::{Name, Text, Url};
        let text = "@ann, see #tea-time. (https://x.org/a?b=1) a@b.org <@U1> `@code` é@é #";
        let expected = [
            Name('@', "ann"),
            Text(", see "),
            Name('#', "tea-time"),
            Text(". ("),
            Url("https://x.org/a?b=1"),
            Text(") a@b.org <@U1> `@code` é@é #"),
        ];
        assert_eq!(split_segments(text), expected);
        for unchanged in ["", "plain", "<open", "`open @", "http://", "@"] {
            let plain =
                split_segments(unchanged).iter().map(|piece| format!("{piece:?}")).collect::<String>();
            let is_one = split_segments(unchanged) == [Text(unchanged)] || unchanged.is_empty();
            assert!(is_one, "{unchanged}: {plain}");
        }
    }
}
