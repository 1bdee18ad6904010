//! The `admin.conversations.*` methods whose arguments or results differ from those of their commands.

use super::{Channel, Page, change, for_each_user, list_page, run};
use actors_api::args::{Flag, Json, Required, RequiredText, TextList};
use actors_api::{ApiResult, Call, access};
use actors_slack::failure::Failure;
use actors_slack::json::object;
use proto::code;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Slack's types of users and the modes of `channel.posting`, widest first. `ra` is a guest.
const POSTERS: [(&str, &str); 4] =
    [("ra", EVERYONE), ("regular", "members"), ("ee", "members"), ("admin", ADMINS)];
const EVERYONE: &str = "everyone";
const ADMINS: &str = "admins";

actors_api::api_args! {
    /// The arguments of `admin.conversations.create`.
    pub(crate) struct Create<'a> {
        name: RequiredText<'a>,
        is_private: Flag<false>,
        description: Option<String>,
    }

    /// The arguments of `admin.conversations.invite`.
    pub(crate) struct Invite<'a> {
        channel_id: RequiredText<'a>,
        user_ids: Required<TextList<'a>>,
    }

    /// The arguments of `admin.conversations.search`.
    pub(crate) struct Search<'a> {
        query: Option<String>,
        search_channel_types: TextList<'a>,
        page: Page<'a>,
    }

    /// The arguments of `admin.conversations.setConversationPrefs`.
    pub(crate) struct Prefs<'a> {
        channel_id: RequiredText<'a>,
        prefs: Required<Json<'a>>,
    }
}

/// `admin.conversations.create`.
pub(crate) async fn create(call: &Call) -> ApiResult {
    let args = Create::parse(&call.args);
    let private = args.is_private.get()?;
    let given = json!({ "name": args.name.get()?, "private": private, "purpose": args.description });
    let created = run(call, "channel.create", given).await?;
    Ok(object(json!({ "channel_id": created["id"] })))
}

/// `admin.conversations.delete`. Slack's method has no confirmation.
pub(crate) async fn delete(call: &Call) -> ApiResult {
    let args = Channel::parse(&call.args);
    let id = access::id(args.channel_id.get()?)?;
    let channel = call.visible(id).await?.ok_or_else(Failure::channel_not_found)?;
    change(call, "channel.delete", json!({ "channel": channel.id.as_str(), "confirm": channel.row.name }))
        .await
}

/// `admin.conversations.invite`.
pub(crate) async fn invite(call: &Call) -> ApiResult {
    let args = Invite::parse(&call.args);
    for_each_user(call, *args.user_ids, "channel.join", json!({ "channel": args.channel_id.get()? })).await
}

/// `admin.conversations.search`.
pub(crate) async fn search(call: &Call) -> ApiResult {
    let args = Search::parse(&call.args);
    let mut given = json!({ "query": args.query });
    for filter in args.search_channel_types.read()? {
        let (name, value) = match filter.as_str() {
            "private" => ("kind", "private"),
            "private_exclude" => ("kind", "public"),
            "archived" => ("state", "archived"),
            "exclude_archived" => ("state", "active"),
            // No channel is shared.
            "external_shared_exclude" | "exclude_org_shared" => continue,
            _ => return Err(Failure::named(code::INVALID_SEARCH_CHANNEL_TYPE)),
        };
        given[name] = value.into();
    }

    let (rows, next) = list_page(call, &args.page, "channel.list", "channels", given).await?;
    let channels = rows.iter().map(|row| {
        json!({
            "id": row["id"], "name": row["name"], "purpose": row["purpose"], "member_count": row["members"],
            "created": row["created"], "creator_id": row["creator"], "is_private": row["private"],
            "is_archived": row["archived"], "is_general": row["general"],
            "is_ext_shared": false, "is_org_shared": false,
        })
    });
    Ok(object(json!({ "conversations": Value::from_iter(channels), "next_cursor": next["next_cursor"] })))
}

/// A mode of `channel.posting`, and the further users.
#[derive(Clone, PartialEq)]
struct Posters {
    mode: &'static str,
    users: BTreeSet<String>,
}

impl Posters {
    /// Reads who may post in a channel, and whether everyone may reply.
    async fn read(call: &Call, channel: &str) -> Result<(Self, bool), Failure> {
        let now = run(call, "channel.posting.show", json!({ "channel": channel })).await?;
        let mode = POSTERS.iter().find(|(_, mode)| now["mode"] == *mode).map_or(ADMINS, |(_, mode)| *mode);
        let users = serde_json::from_value(now["users"].clone()).unwrap_or_default();
        Ok((Self { mode, users }, now["threads"] == true || mode == EVERYONE))
    }

    /// Parses Slack's form, such as `type:admin,user:U123`. Administrators may always post.
    fn parse(value: &Value) -> Option<Self> {
        let mut widest = POSTERS.len() - 1;
        let mut users = BTreeSet::new();
        for part in value.as_str()?.split(',') {
            match part.trim().split_once(':')? {
                ("type", kind) => widest = widest.min(POSTERS.iter().position(|(known, _)| *known == kind)?),
                ("user", user) => _ = users.insert(user.to_owned()),
                _ => return None,
            }
        }
        Some(Self { mode: POSTERS[widest].1, users })
    }

    fn to_json(&self) -> Value {
        let kind = POSTERS.iter().find(|(_, mode)| *mode == self.mode).map(|(kind, _)| *kind);
        json!({ "type": [kind], "user": self.users })
    }
}

/// `admin.conversations.getConversationPrefs`.
pub(crate) async fn get_prefs(call: &Call) -> ApiResult {
    let args = Channel::parse(&call.args);
    let (posters, all_reply) = Posters::read(call, args.channel_id.get()?).await?;
    let repliers =
        if all_reply { Posters { mode: EVERYONE, users: BTreeSet::new() } } else { posters.clone() };
    Ok(object(json!({ "prefs": { "who_can_post": posters.to_json(), "can_thread": repliers.to_json() } })))
}

/// `admin.conversations.setConversationPrefs`.
pub(crate) async fn set_prefs(call: &Call) -> ApiResult {
    let args = Prefs::parse(&call.args);
    let invalid = |why: &str| Failure::argument("prefs", why);
    let Ok(Some(Value::Object(prefs))) = args.prefs.read() else {
        return Err(invalid("must be a JSON object"));
    };

    let (mut posters, all_reply) = Posters::read(call, args.channel_id.get()?).await?;
    let mut repliers = None;
    for (name, value) in &prefs {
        let parsed =
            Posters::parse(value).ok_or_else(|| invalid("use type:admin, type:regular, type:ra and user:ID"));
        match name.as_str() {
            "who_can_post" => posters = parsed?,
            "can_thread" => repliers = Some(parsed?),
            _ => return Err(invalid("Waggle has only who_can_post and can_thread")),
        }
    }

    let threads = match repliers {
        None => all_reply,
        Some(Posters { mode: EVERYONE, .. }) => true,
        Some(repliers) if repliers == posters => false,
        Some(_) => return Err(invalid("can_thread must be type:ra, or the same as who_can_post")),
    };

    let channel = args.channel_id.get()?;
    let Posters { mode, users } = posters;
    change(
        call,
        "channel.posting",
        json!({ "channel": channel, "mode": mode, "user": users, "threads": threads }),
    )
    .await
}
