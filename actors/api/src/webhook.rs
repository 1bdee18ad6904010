//! Incoming webhooks: URLs through which simple integrations post to one conversation. The last path segment is a token
//! of the posting bot. Its scopes name the conversation and allow no other method.

use crate::{Call, Response, args, chat};
use actors_access::auth;
use actors_context::Context;
use actors_model::idempotency::Args;
use actors_slack::failure::Failure;
use proto::id::ConversationId;

/// The scope of a webhook token. The token also has this scope suffixed with `:` and the target conversation's id.
pub const SCOPE: &str = "incoming-webhook";

/// Returns the scopes of a webhook token for this conversation.
pub fn scopes(channel: &ConversationId) -> Vec<String> {
    vec!["chat:write.customize".to_owned(), SCOPE.to_owned(), format!("{SCOPE}:{channel}")]
}

/// Returns a webhook's URL.
pub fn url(context: &Context, workspace: &str, bot: &str, token: &str) -> String {
    format!("{}services/{workspace}/{bot}/{token}", crate::account::base_url(context))
}

/// Handles a POST to `/services/{path}`. Responds in plain text with `ok`, or with Slack's error code and HTTP status.
#[cluster::boxed]
pub async fn call(context: &Context, path: &str, args: Args) -> Response {
    let answer = Response::plain(post(context, path, args).await);
    metrics::counter!("waggle_webhook_posts_total", "status" => answer.status.to_string()).increment(1);
    answer
}

async fn post(context: &Context, path: &str, args: Args) -> Result<(), Failure> {
    let mut parts = path.split('/');
    let (Some(workspace), Some(bot), Some(token), None) =
        (parts.next(), parts.next(), parts.next(), parts.next())
    else {
        return Err(Failure::named("no_service"));
    };
    let me = auth::identify(context, token).await.map_err(|refusal| match refusal {
        proto::refusal::Refusal::Named(_) => Failure::named("invalid_token"),
        refusal => refusal.into(),
    })?;
    if (me.login.workspace.as_str(), me.login.bot_id.as_str()) != (workspace, bot) {
        return Err(Failure::named("invalid_token"));
    }
    let scopes = me.login.scopes.joined();
    let channel = scopes.split(',').find_map(|scope| scope.strip_prefix(SCOPE)?.strip_prefix(':'));
    let channel = channel.ok_or_else(|| Failure::named("no_service"))?;
    context.rates.post("webhook", &me.login, channel)?;
    let mut args = args::unwrap_payload(args).map_err(Failure::named)?;
    args.insert("channel".into(), channel.into());
    let call = Call::new(context, me, args);
    let posted = call.run_until_known("chat.postMessage", || Box::pin(chat::post_message(&call))).await;
    posted.map(drop).map_err(|failure| match failure.code.as_ref() {
        "is_archived" => Failure::named("channel_is_archived"),
        "not_in_channel" => Failure::named("channel_not_found"),
        _ => failure,
    })
}
