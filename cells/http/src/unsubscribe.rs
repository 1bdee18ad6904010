//! `/unsubscribe/…`: the link in a notification email. A POST request turns email off (RFC 8058). A GET request
//! only shows a button, because mail scanners follow links.

use crate::request_body::RequestBody;
use crate::{Gateway, HttpResponse, ResponseExt, api, page};
use actors_model::language::Language;
use actors_notifications::unsubscribe;
use hyper::{Method, Request, StatusCode};

const DONE: &str = "You get no more emails about messages in this workspace. \
                    You can turn them on again in {waggle}, under Settings.";
const INVALID: &str = "Nothing was changed. Check that the whole link was copied, \
                       or turn emails off in {waggle}, under Settings.";
const UNAVAILABLE: &str = "The server cannot confirm this right now, so you may still get emails. \
                           Try again in a moment; repeating it does no harm.";
/// The request may have taken effect, so the title does not say that it failed.
const UNCONFIRMED: &str = "Unsubscribing is not confirmed";

/// Serves a link, given its path after `/unsubscribe/`.
pub(super) async fn serve(gateway: &Gateway, link: &str, request: Request<RequestBody>) -> HttpResponse {
    let is_confirmed = request.method() == Method::POST;
    let accepted = page::accepted_language(request.headers());
    let answer = api::run_call(gateway, request, api::BodyKind::Arguments, async |context, _| {
        // Only a signed link selects its user's language, so a guessed one tells nothing about them.
        let (workspace, user) = match unsubscribe::verify(context, link).await {
            Ok(person) => person,
            Err(refusal) if refusal == unsubscribe::INVALID_LINK => {
                return notice(accepted, "This link is not valid", INVALID)
                    .with_status(StatusCode::NOT_FOUND);
            }
            Err(_) => return unconfirmed(accepted),
        };
        let language = context.language_or((&workspace, &user), accepted).await;
        if !is_confirmed {
            return question(language);
        }
        match unsubscribe::apply(context, link).await {
            Ok(()) => notice(language, "You are unsubscribed", DONE),
            Err(_) => unconfirmed(language),
        }
    });
    let answer = Box::pin(answer).await;
    answer.unwrap_or_else(|why| why.finish(unconfirmed(accepted).with_status(StatusCode::BAD_REQUEST)))
}

fn question(language: Language) -> HttpResponse {
    let text = format!(
        "<p>{}</p><form method=\"post\"><button name=\"List-Unsubscribe\" value=\"One-Click\">{}</button></form>",
        language.text("You will get no more emails about messages in this workspace."),
        language.text("Unsubscribe"),
    );
    page::html(language, language.text("Unsubscribe from emails?"), &text)
}

fn unconfirmed(language: Language) -> HttpResponse {
    notice(language, UNCONFIRMED, UNAVAILABLE).with_status(StatusCode::SERVICE_UNAVAILABLE)
}

/// Builds a page of one paragraph from its English title and text.
fn notice(language: Language, title: &str, text: &str) -> HttpResponse {
    let text = language.fill(text, &[("waggle", "<a href=\"/\">Waggle</a>")]);
    page::html(language, language.text(title), &format!("<p>{text}</p>"))
}
