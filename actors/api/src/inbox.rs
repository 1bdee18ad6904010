//! `inbox.counts`, `activity.list|mark` and `subscriptions.thread.list|markAll`: the caller's threads and activity.
//! These are not Slack methods.

use crate::args::{Flag, Limit, Required, TextList, Time};
use crate::{ApiResult, Call, access, args, items, page};
use actors_model::user_log::reference::{Reference, Role};
use actors_notifications::inbox::{Activity, FollowedThread, Inbox, references};
use actors_slack::failure::Failure;
use actors_slack::json::conversation::VisibleConversation;
use actors_slack::json::stored::JsonList;
use actors_slack::json::{self, Object};
use proto::code;
use proto::ts::{self, Micros};
use serde_json::{Value, json};

/// Maximum number of unread threads, and of unread activity items, that `inbox.counts` returns.
const COUNT_MAX: usize = 10;
/// Maximum number of unread threads that it returns for one conversation.
const CHANNEL_COUNT_MAX: usize = 100;
/// Default number of threads on a page.
const THREADS_PER_PAGE: usize = 10;
/// Default number of activity items on a page.
const ITEMS_PER_PAGE: usize = 20;
/// Maximum number of entries on a page.
const PAGE_MAX: usize = 50;
/// Maximum number of references that a request checks for one list. A page can therefore be short and have a cursor.
const CHECKS_MAX: usize = 500;
const CURSOR_KIND: &str = "inbox";
const TYPES: [&str; 5] = ["mention", "usergroup", "keyword", "broadcast", "reaction"];

crate::api_args! {
    /// The arguments of `subscriptions.thread.markAll`.
    pub struct UpTo<'a> {
        ts: Time,
    }

    /// The arguments of `activity.mark`.
    pub struct Mark<'a> {
        ts: Required<Time>,
    }

    /// The arguments of `inbox.counts`.
    pub struct Counts<'a> {
        channel: Option<String>,
    }

    /// The arguments of `subscriptions.thread.list`.
    pub struct Threads<'a> {
        unread_only: Flag<false>,
        rendering: args::Rendering<'a>,
        cursor: Option<String>,
        limit: Limit<THREADS_PER_PAGE, PAGE_MAX>,
    }

    /// The arguments of `activity.list`.
    pub struct Items<'a> {
        types: TextList<'a>,
        rendering: args::Rendering<'a>,
        cursor: Option<String>,
        limit: Limit<ITEMS_PER_PAGE, PAGE_MAX>,
    }
}

fn has_scope(call: &Call, conversation: &VisibleConversation) -> bool {
    call.has(&access::scope(conversation.row.kind(), "history"))
}

/// Returns the argument `ts`. It defaults to the present, and is never later.
pub(crate) fn up_to_us(call: &Call, ts: Time) -> Result<Micros, Failure> {
    Ok(ts.get(code::INVALID_TIMESTAMP)?.unwrap_or(Micros::MAX).min(call.context.host.now_us()))
}

/// A page under construction.
struct Page {
    /// The references after the cursor, oldest first.
    rest: Vec<Reference>,
    /// The position of the last reference that was taken.
    position: String,
    entries: JsonList,
    entries_left: usize,
    checks_left: usize,
}

fn position(reference: &Reference) -> String {
    format!("{:020}:{}", reference.at_us, reference.channel)
}

impl Page {
    fn new(
        cursor: Option<&str>,
        mut rest: Vec<Reference>,
        limit: Result<usize, Failure>,
    ) -> Result<Self, Failure> {
        let before: Option<String> = page::after(CURSOR_KIND, cursor)?;
        rest.retain(|one| before.as_ref().is_none_or(|before| position(one) < *before));
        rest.reverse();
        let entries_left = limit?;
        Ok(Self {
            rest,
            position: String::new(),
            entries: JsonList::default(),
            entries_left,
            checks_left: CHECKS_MAX,
        })
    }

    /// Returns the next reference, unless the page is complete.
    fn take(&mut self) -> Option<Reference> {
        let has_room = self.entries_left > 0 && self.checks_left > 0 && !page::is_full(&self.entries);
        let next = self.rest.pop_if(|_| has_room)?;
        self.position = position(&next);
        self.checks_left -= 1;
        Some(next)
    }

    fn push(&mut self, entry: Value) {
        self.entries.push(entry);
        self.entries_left -= 1;
    }

    fn finish(self, call: &Call, name: &str) -> Object {
        let next = (!self.rest.is_empty()).then(|| page::token(CURSOR_KIND, self.position));
        call.listing(name, self.entries, json!({ "response_metadata": page::next(next) }))
    }
}

/// `inbox.counts`: the newest unread threads and activity items, or only the unread threads of `channel`.
pub async fn counts(call: &Call) -> ApiResult {
    let args = Counts::parse(&call.args);
    let named = |one: &Reference| json!({ "channel": one.channel, "ts": ts::format(one.target_us) });
    let mut inbox = Inbox::open_cached(&call.context, &call.me.login).await?;

    let mut threads = Vec::new();
    let mut items = Vec::new();
    let channel = args.channel;
    let mut candidates = inbox.threads_with_news();
    candidates.retain(|one| channel.as_ref().is_none_or(|channel| one.channel == *channel));
    let threads_max = if channel.is_some() { CHANNEL_COUNT_MAX } else { COUNT_MAX };
    for one in candidates {
        if threads.len() < threads_max
            && inbox.unread_thread(&one).await?.is_some_and(|at| has_scope(call, &at))
        {
            threads.push(named(&one));
        }
    }
    if channel.is_some() {
        return Ok(json::object(json!({ "threads": threads, "activity": [] })));
    }

    let mut activity = Activity::open(inbox).await?;
    for one in activity.references(true).await?.into_iter().take(CHECKS_MAX) {
        if items.len() < COUNT_MAX
            && activity.unread_item(&one).await?.is_some_and(|item| has_scope(call, &item.conversation))
        {
            items.push(named(&one));
        }
    }
    Ok(json::object(json!({ "threads": threads, "activity": items })))
}

/// `subscriptions.thread.list`: the threads that the caller follows, newest reply first.
pub async fn threads(call: &Call) -> ApiResult {
    let args = Threads::parse(&call.args);
    let mut inbox = Inbox::open(&call.context, &call.me.login).await?;
    let is_unread_only = args.unread_only.get()?;
    let is_wanted = |thread: &FollowedThread| {
        has_scope(call, &thread.conversation) && (thread.unread > 0 || !is_unread_only)
    };

    let all = if is_unread_only { inbox.threads_with_news() } else { inbox.threads() };
    let mut page = Page::new(args.cursor.as_deref(), all, args.limit.get())?;
    while let Some(one) = page.take() {
        let Some(thread) = inbox.thread(&one).await?.filter(is_wanted) else {
            continue;
        };
        let Some(root) =
            items::linked_message(call, &args.rendering, &thread.conversation, one.target_us).await?
        else {
            continue;
        };

        let mut replies = Vec::new();
        for us in thread.latest {
            replies.extend(items::linked_message(call, &args.rendering, &thread.conversation, us).await?);
        }
        let read = ts::format(thread.read_us);
        let mut entry = json!({ "channel": one.channel, "unread_count": thread.unread, "last_read": read });
        entry["root"] = root;
        entry["latest_replies"] = replies.into();
        page.push(entry);
    }
    Ok(page.finish(call, "threads"))
}

/// `subscriptions.thread.markAll`: marks the replies up to `ts` as read.
pub async fn mark_threads(call: &Call) -> ApiResult {
    let args = UpTo::parse(&call.args);
    let to_us = up_to_us(call, args.ts)?;
    let inbox = Inbox::open(&call.context, &call.me.login).await?;
    call.mark_applied();
    inbox.mark_threads(to_us).await?;
    Ok(Object::new())
}

/// `activity.list`: the mentions of the caller and the reactions to their messages, newest first.
pub async fn activity(call: &Call) -> ApiResult {
    let args = Items::parse(&call.args);
    let types = args.types.read()?;
    if types.iter().any(|name| !TYPES.contains(&name.as_str())) {
        return Err(Failure::validation(
            code::INVALID_TYPES,
            &[format!("types can list {}", TYPES.join(", "))],
        ));
    }

    let is_wanted = |reason: &str| types.is_empty() || types.iter().any(|name| name == reason);
    let mut activity = Activity::open(Inbox::open(&call.context, &call.me.login).await?).await?;
    let mut all = activity.references(false).await?;
    all.retain(|one| match one.role {
        Role::Broadcast => is_wanted("broadcast"),
        Role::Reaction => is_wanted("reaction"),
        _ => types != ["reaction"],
    });

    let mut page = Page::new(args.cursor.as_deref(), all, args.limit.get())?;
    while let Some(one) = page.take() {
        if let Some(item) = activity.item(&one).await?
            && is_wanted(item.reason)
            && has_scope(call, &item.conversation)
            && let Some(message) =
                items::linked_message(call, &args.rendering, &item.conversation, one.target_us).await?
        {
            let ts = ts::format(one.at_us);
            let mut entry =
                json!({ "type": item.reason, "channel": one.channel, "ts": ts, "is_unread": item.is_unread });
            entry["message"] = message;
            page.push(entry);
        }
    }

    let mut answer = page.finish(call, "items");
    answer.insert("last_read".into(), ts::format(activity.read_us()).into());
    Ok(answer)
}

/// `activity.mark`: moves the read position to `ts`.
pub async fn mark_activity(call: &Call) -> ApiResult {
    let args = Mark::parse(&call.args);
    let position = Reference::new(Role::Activity, &"", call.context.host.now_us(), up_to_us(call, *args.ts)?);
    references::set(&call.context, call.workspace(), call.user(), position).await?;
    Ok(Object::new())
}
