//! Recognises names with spaces, as in `from:@Ada Lovelace word`.

use super::{QUERY_CHARS_MAX, text, tokens};
use actors_context::Context;
use actors_edge::edge_cache::{self, directory::Directory};
use actors_store::StoreError;
use proto::id::WorkspaceId;

/// Maximum number of words in a name without quotes.
const WORDS_MAX: usize = 5;
const MODIFIERS: [&str; 4] = ["from", "in", "to", "with"];

/// Puts quotes around the full names in a query. A first word that names a user by itself is extended only with
/// `prefers_longest`.
pub async fn quoted(
    context: &Context,
    workspace: &WorkspaceId,
    query: &str,
    prefers_longest: bool,
) -> Result<String, StoreError> {
    if !query.contains(":@") || query.chars().count() > QUERY_CHARS_MAX {
        return Ok(query.to_owned());
    }
    let snapshot = edge_cache::current(context, workspace).await?;
    let plain = text::with_plain_quotes(query);
    let tokens = tokens(&plain);
    let mut terms = Vec::new();
    let mut at = 0;
    while at < tokens.len() {
        let found = snapshot.read(|directory| leading_name(directory, &tokens[at..], prefers_longest));
        let (term, count) = found.unwrap_or_else(|| (tokens[at].to_owned(), 1));
        terms.push(term);
        at += count;
    }
    Ok(if terms.len() == tokens.len() { query.to_owned() } else { terms.join(" ") })
}

/// Returns the term with a full name at the start of the tokens, and the number of tokens that it replaces.
fn leading_name(directory: &Directory, tokens: &[&str], prefers_longest: bool) -> Option<(String, usize)> {
    let (modifier, first) = tokens[0].split_once(":@")?;
    let is_name = |name: &str| !directory.users_by_full_name(name).is_empty();
    let is_complete = !prefers_longest && (is_name(first) || !directory.users_by_handle(first).is_empty());
    if is_complete || !MODIFIERS.contains(&modifier.trim_start_matches('-').to_ascii_lowercase().as_str()) {
        return None;
    }
    let is_word = |word: &&str| word.starts_with(char::is_alphanumeric) && !word.contains([':', '"', '*']);
    let words: Vec<&str> =
        [first].into_iter().chain(tokens[1..].iter().copied()).take(WORDS_MAX).take_while(is_word).collect();
    let count = (2..=words.len()).rev().find(|count| is_name(&words[..*count].join(" ")))?;
    Some((format!("{modifier}:\"@{}\"", words[..count].join(" ")), count))
}
