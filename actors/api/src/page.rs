//! Page tokens (cursors), which are opaque to clients. A token encodes a position rather than an offset, so that new
//! entries do not shift later pages.

use crate::Call;
use crate::args::{Limit, Number};
use actors_slack::failure::Failure;
use actors_slack::json::stored::JsonList;
use actors_slack::json::{Object, object};
use base64::Engine;
use base64::prelude::{BASE64_STANDARD, BASE64_STANDARD_NO_PAD};
use proto::code;
use proto::ts::Micros;
use serde_json::{Value, json};
use std::fmt::Display;
use std::ops::Range;
use std::str::FromStr;

/// Maximum accepted length of a page token, in bytes.
const TOKEN_BYTES_MAX: usize = 256;

/// Size in bytes at which a page of items, files or search results ends. The entry that reaches it is the last.
pub(crate) const LIST_BYTES_MAX: usize = 4 * 1024 * 1024;
/// The kind of the tokens that continue a numbered page.
const REST_KIND: &str = "rest";
const NUMBER: &str = "must be a number";

crate::api_args! {
    /// A page by its number. The cursor continues a page that was too large.
    pub struct Numbered<'a> {
        count: Number<usize>,
        page: Number<usize>,
        cursor: Option<String>,
    }

    /// A page by its number, or by a cursor and a limit.
    pub struct Either<'a> {
        numbered: Numbered<'a>,
        limit: Limit<COUNT_DEFAULT, COUNT_MAX>,
    }
}

/// Returns whether a page takes no further entry.
pub(crate) fn is_full(list: &JsonList) -> bool {
    list.bytes() >= LIST_BYTES_MAX
}

/// Adds the token for the rest of a page that ended because of its size. A warning tells clients that expect no cursor.
pub(crate) fn shortened(call: &Call, answer: &mut Object, token: Option<String>) {
    if token.is_some() {
        let why = "The page was too large. Repeat the call with next_cursor as its cursor to get the rest.";
        call.advise("page_shortened", why.to_owned());
        answer.insert("response_metadata".into(), next(token));
    }
}

/// Encodes a position as a page token: base64 of `kind:position`, as in Slack.
pub fn token(kind: &str, position: impl Display) -> String {
    BASE64_STANDARD.encode(format!("{kind}:{position}"))
}

/// Decodes the position in a page token. Returns `None` if the token is malformed or of another kind.
pub fn position(kind: &str, token: &str) -> Option<String> {
    if token.len() > TOKEN_BYTES_MAX {
        return None;
    }
    let bytes = BASE64_STANDARD_NO_PAD.decode(token.trim_end_matches('=')).ok()?;
    let text = String::from_utf8(bytes).ok()?;
    text.strip_prefix(kind)?.strip_prefix(':').map(str::to_owned)
}

/// Decodes the id after which a listing continues.
pub fn after<T: FromStr>(kind: &str, token: Option<&str>) -> Result<Option<T>, Failure> {
    let invalid = || Failure::named(code::INVALID_CURSOR);
    match token {
        None => Ok(None),
        Some(token) => position(kind, token).ok_or_else(invalid)?.parse().map(Some).map_err(|_| invalid()),
    }
}

/// Builds `response_metadata` with the next page's token, which is empty on the last page.
pub fn next(token: Option<String>) -> Value {
    json!({ "next_cursor": token.unwrap_or_default() })
}

/// The position and direction in which a page of messages continues. As in Slack, a token holds a time but no channel.
/// A token from another channel therefore pages the requested channel from that time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MessageCursor {
    /// Towards older messages, starting at this time (inclusive).
    Older(Micros),
    /// Towards newer messages, starting at this time (inclusive).
    Newer(Micros),
}

impl MessageCursor {
    /// Encodes the cursor as a page token.
    pub fn token(self) -> String {
        match self {
            Self::Older(us) => token("next_ts", us),
            Self::Newer(us) => token("next_newer_ts", us),
        }
    }
    /// Decodes a page token.
    pub fn read(token: &str) -> Result<Self, Failure> {
        let older = position("next_ts", token).and_then(|us| us.parse().ok()).map(Self::Older);
        let newer = || position("next_newer_ts", token).and_then(|us| us.parse().ok()).map(Self::Newer);
        older.or_else(newer).ok_or_else(|| Failure::named(code::INVALID_CURSOR))
    }
}

/// Default and maximum number of entries in a numbered page (as in Slack).
const COUNT_DEFAULT: usize = 100;
const COUNT_MAX: usize = 1000;

/// A numbered page, as used by Slack's older methods: `count` entries per page, with `page` starting at 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NumberedPage {
    count: usize,
    page: usize,
    total: usize,
}

impl NumberedPage {
    /// Returns the requested page of a list with `total` entries.
    pub(crate) fn of(args: &Numbered<'_>, total: usize) -> Result<Self, Failure> {
        let count = args.count.get(NUMBER)?.filter(|count| *count > 0).unwrap_or(COUNT_DEFAULT);
        Ok(Self { count: count.min(COUNT_MAX), page: args.page.get(NUMBER)?.unwrap_or(1).max(1), total })
    }
    /// Returns the indices of the page's entries. The range is empty beyond the last page.
    pub(crate) fn range(self) -> Range<usize> {
        let first = (self.page - 1).saturating_mul(self.count).min(self.total);
        first..first.saturating_add(self.count).min(self.total)
    }
    /// Like [`Self::range`], without the entries before the `cursor` that a shortened page returned.
    pub(crate) fn rest(self, args: &Numbered<'_>) -> Result<Range<usize>, Failure> {
        // Slack's clients send `*` for the first page of a search.
        let cursor = args.cursor.as_deref().filter(|cursor| *cursor != "*");
        let Range { start, end } = self.range();
        Ok(after::<usize>(REST_KIND, cursor)?.unwrap_or(start).clamp(start, end)..end)
    }
    /// Returns the token with which a page continues at this index.
    pub(crate) fn rest_token(index: usize) -> String {
        token(REST_KIND, index)
    }
    /// Renders the `paging` object.
    pub(crate) fn to_json(self) -> Value {
        json!({ "count": self.count, "total": self.total, "page": self.page, "pages": self.pages() })
    }
    /// Renders search results: the total, this page's matches, and the page in both of Slack's formats.
    pub(crate) fn search_results(self, matches: Vec<Value>) -> Value {
        let range = self.range();
        let pagination = json!({
            "total_count": self.total,
            "page": self.page,
            "per_page": self.count,
            "page_count": self.pages(),
            "first": range.start + 1,
            "last": range.end,
        });
        json!({ "total": self.total, "matches": matches, "paging": self.to_json(), "pagination": pagination })
    }
    fn pages(self) -> usize {
        self.total.div_ceil(self.count)
    }
}

/// Returns the key after which a page starts and the page's size, or `None` if the caller uses page numbers.
pub(crate) fn cursor_and_limit<K: FromStr>(
    args: &Either<'_>,
    kind: &str,
) -> Result<Option<(Option<K>, usize)>, Failure> {
    let cursor = args.numbered.cursor.as_deref();
    let is_rest = cursor.is_some_and(|cursor| position(REST_KIND, cursor).is_some());
    if is_rest || (cursor.is_none() && !args.limit.is_given()) {
        return Ok(None);
    }
    Ok(Some((after(kind, cursor)?, args.limit.get()?)))
}

/// Returns the requested range of an ascending list, and the paging fields of the response. Uses cursors if `cursor` or
/// `limit` is given, and otherwise page numbers, as older clients do.
pub(crate) fn select<K: Ord + Display + FromStr>(
    args: &Either<'_>,
    kind: &str,
    all: &[K],
) -> Result<(Range<usize>, Object), Failure> {
    let Some((after, limit)) = cursor_and_limit::<K>(args, kind)? else {
        let page = NumberedPage::of(&args.numbered, all.len())?;
        return Ok((page.rest(&args.numbered)?, object(json!({ "paging": page.to_json() }))));
    };
    let first = after.map_or(0, |after| all.partition_point(|key| *key <= after));
    let range = first..all.len().min(first + limit);
    let last = if range.end < all.len() { all[range.clone()].last() } else { None };
    let next = next(last.map(|key| token(kind, key)));
    Ok((range, object(json!({ "response_metadata": next }))))
}

/// Returns the token with which a page from [`select`] continues at `index`, which is not its first.
pub(crate) fn token_at<K: Display>(paging: &Object, kind: &str, all: &[K], index: usize) -> String {
    if paging.contains_key("paging") { NumberedPage::rest_token(index) } else { token(kind, &all[index - 1]) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn any_text_is_a_page_token_or_refused(text in ".{0,300}") {
            if let Ok(way) = MessageCursor::read(&text) {
                prop_assert_eq!(MessageCursor::read(&way.token()), Ok(way));
            }
            let _ = after::<proto::id::UserId>("user", Some(&text));
        }
    }

    #[test]
    fn message_cursor_matches_slacks_format() {
        // Slack's documented example for conversations.history.
        assert_eq!(MessageCursor::Older(1_512_085_861_000_543).token(), "bmV4dF90czoxNTEyMDg1ODYxMDAwNTQz");
    }

    #[test]
    fn page_tokens_round_trip() {
        for message_cursor in [
            MessageCursor::Older(0),
            MessageCursor::Older(Micros::MAX),
            MessageCursor::Newer(1_512_085_861_000_543),
        ] {
            assert_eq!(MessageCursor::read(&message_cursor.token()), Ok(message_cursor));
        }
        let user = token("user", "U061NFTT2");
        assert_eq!(user, "dXNlcjpVMDYxTkZUVDI=", "Slack's documented example for users.list");
        let read: Option<proto::id::UserId> = after("user", Some(&user)).unwrap();
        assert_eq!(read.unwrap().as_str(), "U061NFTT2");
        assert_eq!(position("user", user.trim_end_matches('=')).as_deref(), Some("U061NFTT2"), "unpadded");
    }

    #[test]
    fn numbered_pages_cover_everything_once() {
        let page = |count: &str, page: &str| {
            let args =
                [("count", count), ("page", page)].map(|(name, value)| (name.to_owned(), value.into()));
            NumberedPage::of(&Numbered::parse(&args.into()), 7)
        };
        let ranges = ["1", "2", "3", "4", "999999999999"].map(|number| page("3", number).unwrap().range());
        assert_eq!(ranges, [0..3, 3..6, 6..7, 7..7, 7..7]);
        assert_eq!(page("", "").unwrap().range(), 0..7);
        let shape = json!({ "count": 3, "total": 7, "page": 2, "pages": 3 });
        assert_eq!(page("3", "2").unwrap().to_json(), shape);
        let found = page("3", "2").unwrap().search_results(Vec::new());
        assert_eq!((&found["pagination"]["first"], &found["pagination"]["last"]), (&json!(4), &json!(6)));
        assert!(page("x", "1").is_err() && page("1", "-1").is_err());
    }

    #[test]
    fn rejects_foreign_and_malformed_tokens() {
        let long = "A".repeat(1000);
        for wrong in ["x", "%%%", "dXNlcjpVMDYxTkZUVDI=", "bmV4dF90czpub3c=", long.as_str()] {
            assert_eq!(MessageCursor::read(wrong).unwrap_err().code, "invalid_cursor", "{wrong}");
        }
        let channel = token("team", "C061FA5PB");
        assert!(after::<proto::id::UserId>("user", Some(&channel)).is_err());
        assert!(after::<proto::id::UserId>("user", Some(&token("user", "C061FA5PB"))).is_err());
    }
}
