//! Listing conversations and their members: `conversations.list|info|members`, `users.conversations`.

use crate::args::{Flag, Limit, RequiredText, TextList};
use crate::{ApiResult, Call, access, app_home, membership, page, unread, users};
use actors_access::visibility;
use actors_notifications::prefs::Prefs;
use actors_slack::failure::Failure;
use actors_slack::json;
use actors_slack::json::conversation::VisibleConversation;
use actors_slack::json::{Object, conversation};
use actors_store::ListPage;
use futures::future::try_join_all;
use proto::code;
use proto::id::{ConversationId, UserId};
use proto::v1::{ConversationKind, ConversationRow};
use serde_json::json;

/// Default and maximum number of conversations in a page.
const LIST_DEFAULT: usize = 100;
const LIST_MAX: usize = 999;

crate::api_args! {
    /// A page of conversations or members.
    pub struct Page<'a> {
        cursor: Option<String>,
        limit: Limit<LIST_DEFAULT, LIST_MAX>,
    }

    /// The arguments of `conversations.list`.
    pub struct List<'a> {
        types: TextList<'a>,
        exclude_archived: Flag<false>,
        page: Page<'a>,
    }

    /// The arguments of `users.conversations`.
    pub struct OfUser<'a> {
        user: Option<String>,
        exclude_muted: Flag<false>,
        list: List<'a>,
    }

    /// The arguments of `conversations.info`.
    pub struct Info<'a> {
        channel: RequiredText<'a>,
        include_num_members: Flag<false>,
        include_locale: Flag<false>,
        return_app_home: Flag<false>,
    }

    /// The arguments of `conversations.members`.
    pub struct Members<'a> {
        channel: RequiredText<'a>,
        page: Page<'a>,
    }
}

/// The conversation kinds requested for a listing.
#[derive(Debug, Clone, PartialEq)]
struct ConversationKinds(Vec<ConversationKind>);

impl ConversationKinds {
    /// Parses `types`, which defaults to public channels. The token needs the read scope of each kind.
    fn read(call: &Call, types: TextList<'_>) -> Result<Self, Failure> {
        let mut types = types.read()?;
        if types.is_empty() {
            types.push("public_channel".to_owned());
        }
        let kinds = Self::from_names(&types)?;
        kinds.0.iter().try_for_each(|kind| call.require_scope(&access::scope(*kind, "read")))?;
        Ok(kinds)
    }
    fn from_names(types: &[String]) -> Result<Self, Failure> {
        let kind = |name: &String| match name.as_str() {
            "public_channel" => Ok(ConversationKind::Public),
            "private_channel" => Ok(ConversationKind::Private),
            "mpim" => Ok(ConversationKind::Mpim),
            "im" => Ok(ConversationKind::Im),
            _ => Err(Failure::named(code::INVALID_TYPES)),
        };
        types.iter().map(kind).collect::<Result<_, _>>().map(Self)
    }
    fn has(&self, kind: ConversationKind) -> bool {
        self.0.contains(&kind)
    }
    fn includes_private(&self) -> bool {
        self.0.iter().any(|kind| *kind != ConversationKind::Public)
    }
}

/// The parameters for one page of a listing.
struct ListQuery {
    kinds: ConversationKinds,
    exclude_archived: bool,
    after: Option<ConversationId>,
    limit: usize,
}

impl ListQuery {
    fn read(call: &Call, args: &List<'_>) -> Result<Self, Failure> {
        Ok(Self {
            kinds: ConversationKinds::read(call, args.types)?,
            exclude_archived: args.exclude_archived.get()?,
            after: page::after("team", args.page.cursor.as_deref())?,
            limit: args.page.limit.get()?,
        })
    }
    /// Returns the number of rows to read. A small page reads extra rows, so that one filtered row does not leave it
    /// empty.
    fn rows(&self) -> usize {
        self.limit.max(LIST_DEFAULT)
    }
    fn matches(&self, row: &ConversationRow) -> bool {
        self.kinds.has(row.kind()) && !(self.exclude_archived && row.archived)
    }
}

/// `conversations.list`: returns the workspace's public channels and the caller's non-public conversations.
pub async fn list(call: &Call) -> ApiResult {
    let args = List::parse(&call.args);
    let page = ListQuery::read(call, &args)?;
    let mut walk = PageMerger::new(page.limit);
    if page.kinds.has(ConversationKind::Public) {
        let workspace = call.workspace();
        let after = page.after.clone();
        let mut listed = call.context.store.conversations(workspace, after, page.rows()).await?;
        // Direct conversations sort after all channels, so no public channel follows the first of them.
        listed.more &= listed.rows.last().is_some_and(|(id, _)| id.as_str() < "D");
        walk.take(&listed, |_, row| row.kind() == ConversationKind::Public && page.matches(row));
    }
    if page.kinds.includes_private() {
        let workspace = call.workspace();
        let after = page.after.clone();
        let listed = call.context.store.joined(workspace, call.user(), after, page.rows()).await?;
        walk.take(&listed, |_, row| !row.left);
    }
    // The page may be short, because hidden and unrequested conversations are removed after the merge.
    let (ids, next) = walk.finish();
    page_response(call, &matching(call, &page, ids).await?, next).await
}

/// `users.conversations`: returns those of a user's conversations that the caller can also see.
pub async fn of_user(call: &Call) -> ApiResult {
    let args = OfUser::parse(&call.args);
    let page = ListQuery::read(call, &args.list)?;
    let user = users::requested_id(call, args.user.as_deref())?;
    if user != *call.user() && call.context.store.user(call.workspace(), &user).await?.is_none() {
        return Err(Failure::named(code::USER_NOT_FOUND));
    }
    let excludes_muted = args.exclude_muted.get()?;
    if excludes_muted && user != *call.user() {
        return Err(Failure::argument("exclude_muted", "only users themselves know what they have muted"));
    }
    let prefs = if excludes_muted {
        Prefs::read(&call.context, call.workspace(), &user).await?
    } else {
        Prefs::default()
    };

    // The cursor names a conversation, so the page must end at one that the caller can see.
    let mut wanted = Vec::new();
    let mut after = page.after.clone();
    loop {
        let listed = call.context.store.joined(call.workspace(), &user, after, page.rows()).await?;
        after = if listed.more { listed.rows.last().map(|(id, _)| id.clone()) } else { None };
        let ids = listed
            .rows
            .into_iter()
            .filter(|(id, row)| !row.left && !prefs.is_muted(id.as_str()))
            .map(|(id, _)| id);
        wanted.extend(matching(call, &page, ids.collect()).await?);
        if after.is_none() || wanted.len() >= page.limit {
            break;
        }
    }
    let has_more = after.is_some() || wanted.len() > page.limit;
    wanted.truncate(page.limit);
    let next = if has_more { wanted.last().map(|last| last.id.clone()) } else { None };
    page_response(call, &wanted, next).await
}

/// `conversations.info`.
pub async fn info(call: &Call) -> ApiResult {
    let args = Info::parse(&call.args);
    let visible = access::channel_with_scope(call, args.channel.get()?, "read").await?;
    let mut channel = conversation_json(call, &visible).await?;
    if visible.member {
        let marks = call.context.store.marks(call.workspace(), call.user()).await?;
        let mark = marks.iter().find(|(id, _)| *id == visible.id).map(|(_, mark)| mark);
        channel.insert("last_read".into(), proto::ts::format(mark.map_or(0, |mark| mark.us)).into());
        channel.extend(unread::direct_fields(call, &visible, mark).await?);
        if matches!(visible.row.kind(), ConversationKind::Im | ConversationKind::Mpim) {
            channel.insert("is_open".into(), membership::is_open(call, &visible).await?.into());
        }
    }

    if !args.include_num_members.get()? {
        channel.remove("num_members");
    }
    if args.include_locale.get()? {
        // An app asks for a direct message's locale to answer the other person in their language.
        let other = channel.get("user").and_then(|user| UserId::parse(user.as_str()?).ok());
        let locale = users::locale(call, other.as_ref().unwrap_or(call.user())).await?;
        channel.insert("locale".into(), locale.into());
    }

    let mut answer = json::object(json!({ "channel": channel }));
    if args.return_app_home.get()?
        && let Some(page) = app_home::home_view(call, &visible).await?
    {
        answer.insert("home_view".into(), page);
    }
    Ok(answer)
}

/// `conversations.members`.
pub async fn members(call: &Call) -> ApiResult {
    let args = Members::parse(&call.args);
    let after = page::after("user", args.page.cursor.as_deref())?;
    let limit = args.page.limit.get()?;
    let visible = access::channel_with_scope(call, args.channel.get()?, "read").await?;
    let listed = call.context.store.members(&call.log(&visible.id), after, limit).await?;
    let members: Vec<&str> = listed.rows.iter().map(|(user, _)| user.as_str()).collect();
    let last = listed.more.then(|| members.last()).flatten().map(|user| page::token("user", user));
    Ok(json::object(json!({ "members": members, "response_metadata": page::next(last) })))
}

/// Renders a visible conversation as JSON.
pub async fn conversation_json(call: &Call, visible: &VisibleConversation) -> Result<Object, Failure> {
    let membership = visibility::viewer_membership(&call.context, &call.me.login, visible).await?;
    Ok(conversation::conversation(call.workspace(), &visible.id, &visible.row, &membership))
}

/// Merges lists sorted by id into one page of ids. A truncated list bounds the page, because it may have more entries
/// after its last id.
#[derive(Debug)]
struct PageMerger {
    limit: usize,
    ids: Vec<ConversationId>,
    horizon: Option<ConversationId>,
}

impl PageMerger {
    fn new(limit: usize) -> Self {
        Self { limit, ids: Vec::new(), horizon: None }
    }
    fn take<V>(&mut self, listed: &ListPage<ConversationId, V>, keep: impl Fn(&ConversationId, &V) -> bool) {
        self.ids.extend(listed.rows.iter().filter(|(id, row)| keep(id, row)).map(|(id, _)| id.clone()));
        if listed.more
            && let Some((last, _)) = listed.rows.last()
            && self.horizon.as_ref().is_none_or(|horizon| last < horizon)
        {
            self.horizon = Some(last.clone());
        }
    }
    /// Returns the page's ids, and the id after which the next page starts.
    fn finish(mut self) -> (Vec<ConversationId>, Option<ConversationId>) {
        self.ids.sort_unstable();
        self.ids.dedup();
        if let Some(horizon) = &self.horizon {
            self.ids.retain(|id| id <= horizon);
        }
        if self.ids.len() > self.limit {
            self.ids.truncate(self.limit);
            let last = self.ids.last().cloned();
            return (self.ids, last);
        }
        (self.ids, self.horizon)
    }
}

/// Returns those of the conversations that the caller can see and has asked for.
async fn matching(
    call: &Call,
    page: &ListQuery,
    ids: Vec<ConversationId>,
) -> Result<Vec<VisibleConversation>, Failure> {
    let visible = try_join_all(ids.into_iter().map(|id| call.visible(id))).await?;
    Ok(visible.into_iter().flatten().filter(|visible| page.matches(&visible.row)).collect())
}

async fn page_response(
    call: &Call,
    wanted: &[VisibleConversation],
    next: Option<ConversationId>,
) -> ApiResult {
    let shapes = try_join_all(wanted.iter().map(|visible| conversation_json(call, visible))).await?;
    let next = page::next(next.map(|id| page::token("team", id)));
    Ok(call.listing("channels", shapes.into_iter().collect(), json!({ "response_metadata": next })))
}

#[cfg(test)]
mod tests;
