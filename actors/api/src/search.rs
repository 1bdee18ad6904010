//! `search.*`: finds the messages and files that the caller may read.

mod files;
mod matches;

use crate::args::{Flag, RequiredText};
use crate::page::{self, NumberedPage};
use crate::{ApiResult, Call};
use actors_model::time_zone::Zone;
use actors_search::highlight::highlight;
use actors_search::index::{HITS_MAX, Order};
use actors_search::query::resolve::{Resolved, resolve};
use actors_search::query::{Query, QueryError, full_names};
use actors_search::service::{Search, Searchable};
use actors_slack::failure::Failure;
use actors_slack::json;
use actors_slack::json::Object;
use actors_slack::json::stored::JsonList;
use files::files_of;
use futures::TryStreamExt;
use proto::code;
use serde_json::{Value, json};

/// Maximum number of matches that are read from the store at a time.
const READS_MAX: usize = 20;
/// Maximum offset of a time zone from UTC, in seconds.
const OFFSET_S_MAX: i32 = 24 * 3600;

crate::api_args! {
    /// The arguments of `search.files`.
    pub struct Find<'a> {
        query: RequiredText<'a>,
        tz_offset: Option<String>,
        include_public: Flag<false>,
        sort_dir: Option<String>,
        page: page::Numbered<'a>,
    }

    /// The arguments of `search.all` and `search.messages`.
    pub struct Messages<'a> {
        find: Find<'a>,
        sort: Option<String>,
        highlight: Flag<false>,
    }
}

/// `search.messages`: returns the newest first, the oldest first with `sort_dir=asc`, or the best with `sort=score`.
pub async fn messages(call: &Call) -> ApiResult {
    let args = Messages::parse(&call.args);
    let (text, query) = query(call, &args.find).await?;
    let mut answer = messages_of(call, &args, &query).await?;
    answer.insert("query".into(), text.into());
    Ok(answer)
}

/// `search.files`: matches files by name, title and text, newest first.
pub async fn files(call: &Call) -> ApiResult {
    let args = Find::parse(&call.args);
    let (text, query) = query(call, &args).await?;
    let files = files_of(call, &args, &query).await?;
    Ok(Object::from_iter([("query".to_owned(), text.into()), ("files".to_owned(), files)]))
}

/// `search.all`: searches both messages and files.
pub async fn all(call: &Call) -> ApiResult {
    let args = Messages::parse(&call.args);
    let (text, query) = query(call, &args.find).await?;
    let mut answer = messages_of(call, &args, &query).await?;
    answer.insert("files".into(), files_of(call, &args.find, &query).await?);
    // Posts were a Slack document type that Waggle does not have.
    let posts = json!({ "total": 0, "matches": [] });
    answer.extend(json::object(json!({ "query": text, "posts": posts })));
    Ok(answer)
}

/// Parses and resolves the call's query. Dates are in the time zone `tz_offset`, or else in that of the profile.
#[cluster::boxed]
async fn query(call: &Call, args: &Find<'_>) -> Result<(String, Resolved), Failure> {
    let text = args.query.get()?.to_owned();
    let zone = match &args.tz_offset {
        Some(offset) => offset
            .parse()
            .ok()
            .filter(|offset| (-OFFSET_S_MAX..=OFFSET_S_MAX).contains(offset))
            .map(Zone::fixed),
        None => Some(Zone::of(&call.me.user)),
    };
    let zone = zone.ok_or_else(|| Failure::argument("tz_offset", "must be seconds ahead of UTC"))?;
    let language = actors_search::language::read(&call.context, call.workspace()).await?;
    let include_public = args.include_public.get()?;
    let quoted = full_names::quoted(&call.context, call.workspace(), &text, include_public).await?;
    let query = Query::parse(&quoted, call.context.host.now_us(), &zone, language).map_err(|error| {
        let code = if error == QueryError::TooLong { code::QUERY_TOO_LONG } else { code::INVALID_QUERY };
        Failure::validation(code, &[error.to_string()])
    })?;
    let resolved =
        resolve(&call.context, &call.me.login, &Search::of(&call.context), &query, include_public).await?;
    resolved.notes.iter().for_each(|note| call.advise("query_not_understood", note.clone()));
    Ok((text, resolved))
}

/// Returns a result with the page of matching `messages`, and a cursor if they are too large for one response.
#[cluster::boxed]
async fn messages_of(call: &Call, args: &Messages<'_>, query: &Resolved) -> ApiResult {
    let wanted = NumberedPage::of(&args.find.page, usize::MAX)?.rest(&args.find.page)?;
    if wanted.start >= HITS_MAX {
        return Err(Failure::argument("page", "is beyond the first 10000 matches; narrow the query"));
    }

    let order = match args.sort.as_deref() {
        Some("score") => Order::Relevance,
        _ if is_ascending(&args.find) => Order::Oldest,
        _ => Order::Newest,
    };
    let scope = Searchable {
        context: &call.context,
        workspace: call.workspace(),
        conversations: &query.conversations,
    };
    let found =
        Search::of(&call.context).find(&scope, &query.condition, order, wanted.end.min(HITS_MAX)).await?;

    let is_highlighted = args.highlight.get()?;
    let mut rest = wanted.start..found.hits.hits.len();
    let mut total = found.hits.total;
    let mut shapes = matches::read(call, found.hits.hits.into_iter().skip(wanted.start).collect());
    let mut matches = JsonList::default();
    while !page::is_full(&matches) && rest.next().is_some() {
        // A message may have been deleted since it was found.
        let Some(mut shape) = shapes.try_next().await?.flatten() else {
            total -= 1;
            continue;
        };
        if is_highlighted && let Some(Value::String(text)) = shape.get_mut("text") {
            *text = highlight(text, &query.condition);
        }
        matches.push(shape);
    }
    drop(shapes);

    let next = rest.next().map(NumberedPage::rest_token);
    let mut results = NumberedPage::of(&args.find.page, total)?.search_results(Vec::new());
    results["matches"] = matches.finish(call.stored_json());
    if found.is_partial {
        results["partial"] = true.into();
        let why =
            "The search index is behind or down, so only recent messages were searched. Try again later.";
        call.warn("partial_results", why.to_owned());
    }
    let mut answer = Object::from_iter([("messages".to_owned(), results)]);
    page::shortened(call, &mut answer, next);
    Ok(answer)
}

fn is_ascending(args: &Find<'_>) -> bool {
    args.sort_dir.as_deref() == Some("asc")
}
