//! `chat.unfurl`: an app attaches previews to the links in a message.

use super::{draft, target_message};
use crate::{ApiResult, Call, args};
use actors_context::Context;
use actors_context::app_registry::{app_settings, domain_of};
use actors_model::access::InConversation;
use actors_model::command::Operation;
use actors_model::idempotency::Args;
use actors_slack::failure::Failure;
use actors_slack::json::Object;
use serde_json::{Value, json};

crate::method_args! { Unfurl { ..args::Message, unfurls: json } }

/// `chat.unfurl`: `unfurls` maps each link to its preview, as an attachment or as blocks. An app may only unfurl links
/// to the domains in its manifest.
pub async fn unfurl(call: &Call) -> ApiResult {
    let malformed = || Failure::argument("unfurls", "must be an object with an attachment for each link");
    let Some(unfurls) = Unfurl(&call.args).unfurls().map_err(|_| malformed())? else {
        return Err(Failure::named("missing_unfurls"));
    };
    let Value::Object(unfurls) = unfurls else { return Err(malformed()) };
    let cannot = || Failure::named("cannot_unfurl_url");
    let (channel, us) = target_message(call)?;
    let conversation = call.allowing(channel.clone(), InConversation::Attend).await?.ok_or_else(cannot)?;
    let row = call.context.store.message(&call.log(&conversation.id), us).await?;
    let message_content = row.and_then(|row| row.content).ok_or_else(cannot)?;
    let app = app_settings(&call.context, &Context::user(call.workspace(), call.user())).await?;
    let domains = app.unwrap_or_default().unfurl_domains;
    let mut attachments = Vec::with_capacity(unfurls.len());
    for (link, shown) in unfurls {
        let Value::Object(mut attachment) = shown else { return Err(malformed()) };
        // Stored text escapes `&` as `&amp;`.
        let is_in_message = [&message_content.text, &message_content.blocks]
            .iter()
            .any(|text| text.contains(&link) || text.contains(&link.replace('&', "&amp;")));
        if !is_in_message || domain_of(&link, &domains).is_none() {
            return Err(cannot());
        }
        attachment
            .extend([("from_url".to_owned(), link.clone().into()), ("original_url".to_owned(), link.into())]);
        attachments.push(Value::Object(attachment));
    }
    let list: Args = [("attachments".to_owned(), json!(attachments))].into();
    draft::warn_of_unknown_types(call, &list);
    let attachments = draft::list_argument(&list, &draft::ATTACHMENTS, call.context.config.json_bytes_max)?;
    let verb = Operation::Unfurl { target_us: us, attachments: attachments.unwrap_or_default() };
    call.execute_in(&channel, verb).await?;
    Ok(Object::new())
}
