//! `rtm.start`: returns a connection URL like `rtm.connect`, plus the workspace state that older clients cache.

use crate::args::Flag;
use crate::conversations::conversation_json;
use crate::{ApiResult, Call, account, dnd, page, prefs, unread, usergroups};
use actors_channel::channel::load;
use actors_slack::failure::Failure;
use actors_slack::json;
use actors_slack::json::Object;
use actors_slack::json::conversation::VisibleConversation;
use actors_slack::json::stored::{self, JsonList, StoredJson};
use actors_store::READ_ROWS_MAX;
use futures::stream::{self, StreamExt, TryStreamExt};
use proto::id::ConversationId;
use proto::ts;
use proto::v1::item_row::What;
use proto::v1::{ConversationKind, MarkRow};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Maximum number of members listed per conversation. `conversations.members` returns all of them.
const MEMBERS_MAX: usize = 500;
/// Number of conversations read concurrently.
const CONCURRENT_READS: usize = 16;

crate::api_args! {
    /// The arguments of `rtm.start`.
    pub struct Start<'a> {
        connect: account::Connect<'a>,
        no_unreads: Flag<false>,
        no_latest: Flag<false>,
        simple_latest: Flag<false>,
    }
}

/// Conversations grouped by kind.
#[derive(Default)]
struct ConversationLists {
    channels: JsonList,
    groups: JsonList,
    ims: JsonList,
    mpims: JsonList,
}

/// `rtm.start`: returns all users, all conversations that the caller can see, and all user groups.
pub async fn start(call: &Call) -> ApiResult {
    let args = Start::parse(&call.args);
    let mut answer = account::connect(call, &args.connect).await?;

    let store = &call.context.store;
    let now_us = call.context.host.now_us();
    let user_rows = load::all_pages(|after| store.users(call.workspace(), after, READ_ROWS_MAX)).await?;
    let users: JsonList = user_rows.iter().map(|(id, row)| call.user_json(id, row)).collect();
    let bots = user_rows.iter().filter(|(_, row)| row.bot);
    let bots: JsonList = bots.map(|(id, row)| json::bot_profile(call.workspace(), id, row)).collect();
    let ConversationLists { channels, groups, ims, mpims } = lists(call, &args).await?;
    let dnd_status = dnd::status(call, call.user(), dnd::snoozed_until(call, call.user()).await?).await?;
    answer["self"]["prefs"] = prefs::all(call).await?;

    let all = [
        ("users", users),
        ("bots", bots),
        ("channels", channels),
        ("groups", groups),
        ("ims", ims),
        ("mpims", mpims),
    ];
    answer.extend(all.map(|(name, list)| (name.to_owned(), list.finish(call.stored_json()))));
    answer.insert("subteams".into(), subteams(call).await?);
    answer.extend(json::object(json!({
        "dnd": dnd_status,
        "cache_ts": now_us / 1_000_000,
        "cache_version": "v1",
        "latest_event_ts": ts::format(now_us),
    })));
    Ok(answer)
}

async fn lists(call: &Call, args: &Start<'_>) -> Result<ConversationLists, Failure> {
    let mut lists = ConversationLists::default();
    let store = &call.context.store;
    let all = load::all_pages(|after| store.conversations(call.workspace(), after, READ_ROWS_MAX)).await?;
    let ids = all.iter().map(|(id, _)| id.clone()).collect();
    let members = store.memberships(call.workspace(), call.user(), ids).await?;
    let marks = store.marks(call.workspace(), call.user()).await?;
    let options = DetailOptions::read(args, marks.into_iter().collect())?;

    let conversation = all.into_iter().zip(members).filter_map(|((id, row), member)| {
        VisibleConversation::seen_by(call.me.actor(), member.is_some(), id, row)
    });
    let shapes = stream::iter(conversation).map(async |conversation: VisibleConversation| {
        let mut shape: Object = conversation_json(call, &conversation).await?;
        if conversation.member {
            shape.extend(options.member_fields(call, &conversation).await?);
        }
        Ok::<_, Failure>((conversation.row.kind(), shape))
    });
    let mut shapes = shapes.buffered(CONCURRENT_READS);

    let mut latest_bytes = 0;
    while let Some((kind, mut shape)) = shapes.try_next().await? {
        if let Some(latest @ Value::Object(_)) = shape.get("latest") {
            if latest_bytes < page::LIST_BYTES_MAX {
                latest_bytes += stored::to_bytes(latest).len();
            } else {
                shape.remove("latest");
                let why = "The latest messages were too large. Read the rest with conversations.history.";
                call.advise("latest_omitted", why.to_owned());
            }
        }
        let list = match kind {
            ConversationKind::Im => &mut lists.ims,
            ConversationKind::Mpim => &mut lists.mpims,
            ConversationKind::Private => &mut lists.groups,
            ConversationKind::Public | ConversationKind::Unknown => &mut lists.channels,
        };
        list.push(shape);
    }
    Ok(lists)
}

/// The details that a client requests for the conversations that its user is in.
struct DetailOptions {
    /// The user's read positions.
    marks: BTreeMap<ConversationId, MarkRow>,
    unreads: bool,
    latest: bool,
    /// Whether to return only the ts of the latest message.
    simple: bool,
}

impl DetailOptions {
    fn read(args: &Start<'_>, marks: BTreeMap<ConversationId, MarkRow>) -> Result<Self, Failure> {
        let unreads = !args.no_unreads.get()?;
        let latest = !args.no_latest.get()?;
        Ok(Self { marks, unreads, latest, simple: args.simple_latest.get()? })
    }

    /// Renders a conversation's members, latest message and unread count.
    async fn member_fields(
        &self,
        call: &Call,
        conversation: &VisibleConversation,
    ) -> Result<Object, Failure> {
        let log = call.log(&conversation.id);
        let store = &call.context.store;
        let mark = self.marks.get(&conversation.id);
        let mut inside = json::object(json!({ "last_read": ts::format(mark.map_or(0, |mark| mark.us)) }));

        if conversation.row.kind() != ConversationKind::Im {
            let members = store.members(&log, None, MEMBERS_MAX).await?.rows;
            let members: Vec<&str> = members.iter().map(|(user, _)| user.as_str()).collect();
            inside.insert("members".into(), members.into());
        }
        if self.unreads {
            inside.extend(unread::count_fields(call, &log, mark).await?);
        }

        if self.latest {
            let last = unread::latest_message(call, &log).await?;
            let latest = last.as_ref().map(|row| {
                if self.simple {
                    Value::from(ts::format(row.us))
                } else {
                    call.message_json(StoredJson::Verbatim, conversation.id.as_str(), row).into()
                }
            });
            inside.insert("latest".into(), latest.into());
        }
        Ok(inside)
    }
}

/// Returns all enabled user groups, and the ids of those that the caller is in.
async fn subteams(call: &Call) -> Result<Value, Failure> {
    let mut all = JsonList::default();
    let mut own = Vec::new();
    for (id, row) in usergroups::visible(call).await? {
        let Some(What::Usergroup(group)) = &row.what else { continue };
        if group.disabled_us != 0 {
            continue;
        }
        all.push(json::usergroup(call.workspace(), &id, &row, group));
        if group.users.iter().any(|user| user == call.user().as_str()) {
            own.push(id);
        }
    }
    Ok(call.listing("all", all, json!({ "self": own })).into())
}
