//! `/unsubscribe/…`: the link in a notification email. A POST request turns email off (RFC 8058). A GET request
//! only shows a button, because mail scanners follow links.

use crate::request_body::RequestBody;
use crate::{Gateway, HttpResponse, ResponseExt, api, page};
use actors_notifications::unsubscribe;
use hyper::{Method, Request, StatusCode};

const QUESTION: &str = "<p>You will get no more emails about messages in this workspace.</p>\
                        <form method=\"post\"><button name=\"List-Unsubscribe\" value=\"One-Click\">\
                        Unsubscribe</button></form>";
const DONE: &str = "<p>You get no more emails about messages in this workspace. \
                    You can turn them on again in <a href=\"/\">Waggle</a>, under Settings.</p>";
const INVALID: &str = "<p>Nothing was changed. Check that the whole link was copied, \
                       or turn emails off in <a href=\"/\">Waggle</a>, under Settings.</p>";
const UNAVAILABLE: &str = "<p>The server cannot confirm this right now, so you may still get emails. \
                           Try again in a moment; repeating it does no harm.</p>";
/// The request may have taken effect, so the title does not say that it failed.
const UNCONFIRMED: &str = "Unsubscribing is not confirmed";

/// Serves a link, given its path after `/unsubscribe/`.
pub(super) async fn serve(gateway: &Gateway, link: &str, request: Request<RequestBody>) -> HttpResponse {
    let is_confirmed = request.method() == Method::POST;
    let answer = api::run_call(gateway, request, api::BodyKind::Arguments, async |context, _| {
        let done = match is_confirmed {
            true => Box::pin(unsubscribe::apply(context, link)).await,
            false => unsubscribe::verify(context, link).await.map(drop),
        };
        match done {
            Ok(()) if is_confirmed => page::html("You are unsubscribed", DONE),
            Ok(()) => page::html("Unsubscribe from emails?", QUESTION),
            Err(refusal) if refusal == unsubscribe::INVALID_LINK => {
                page::html("This link is not valid", INVALID).with_status(StatusCode::NOT_FOUND)
            }
            Err(_) => page::html(UNCONFIRMED, UNAVAILABLE).with_status(StatusCode::SERVICE_UNAVAILABLE),
        }
    });
    let answer = Box::pin(answer).await;
    answer.unwrap_or_else(|why| {
        why.finish(page::html(UNCONFIRMED, UNAVAILABLE).with_status(StatusCode::BAD_REQUEST))
    })
}
