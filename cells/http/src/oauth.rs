//! `/oauth/v2/authorize`: the page on which a user grants an app its scopes. The actors implement the OAuth logic.

use crate::request_body::RequestBody;
use crate::web::cookie::Site;
use crate::{Gateway, HttpResponse, ResponseExt, api, page};
use actors_access::session_key::{SessionKey, TOKEN_PREFIX};
use actors_accounts::sessions;
use actors_api::account;
use actors_apps::oauth::AuthorizationRequest;
use actors_context::Context;
use actors_context::changes;
use actors_model::idempotency::Args;
use actors_slack::failure::Failure;
use actors_slack::json;
use hyper::{
    Method, Request, StatusCode,
    header::{self, HeaderValue},
};

/// An approval installs the app and then issues its code. Either step may have taken effect.
const UNCONFIRMED: &str = "The approval did not finish. The app may have been installed in your workspace, but it has \
                           not received a token. Please try again.";

actors_api::api_args! {
    /// The form of the consent page.
    pub(crate) struct Form<'a> {
        answer: Option<String>,
        session: Option<String>,
        team: Option<String>,
        token: Option<String>,
    }
}

/// Shows the consent page, or processes the user's decision and redirects back to the app.
pub(super) async fn authorize(gateway: &Gateway, request: Request<RequestBody>) -> HttpResponse {
    let is_answer = request.method() == Method::POST;
    let site = Site::of(gateway);
    // Any site may link to the page, but only the page itself may answer with the cookie.
    let mut keys = site.session_keys(request.headers());
    keys.retain(|_| !is_answer || site.is_own_origin(request.headers()));
    let query = request.uri().query().unwrap_or_default().to_owned();
    let answer = api::run_call(gateway, request, api::BodyKind::Arguments, async |context, mut args| {
        let question = match AuthorizationRequest::read(context, &args).await {
            Ok(question) => question,
            Err(failure) => return error_page(&failure.code),
        };
        // The form names the session that it showed, because another tab may have signed in since.
        let Form { answer, session: shown, team, token, .. } = Form::parse(&args);
        let key = keys.iter().find(|key| shown.as_ref().is_none_or(|shown| *shown == key.hash()));
        let answer = match answer.as_deref() {
            Some("allow") if is_answer => match choose_token(context, &mut args, token, key) {
                Ok(()) => match changes::track(question.allow(context, &args)).await {
                    (Err(_), true) => Err(UNCONFIRMED),
                    (answer, _) => answer.map_err(|why| failure_message(&why)),
                },
                Err(alert) => Err(alert),
            },
            Some("deny") if is_answer => Ok(question.deny()),
            _ => Err(""),
        };
        match answer {
            Ok(url) => redirect(&url),
            Err(alert) => {
                let preferred = shown.or(team).unwrap_or_default();
                consent_page(
                    &question,
                    alert,
                    &Box::pin(account_fields(context, &keys, &preferred, &query)).await,
                )
            }
        }
    });
    Box::pin(answer).await.unwrap_or_else(|why| {
        if !is_answer || why.error() != "internal_error" {
            return why.finish(error_page(why.error()));
        }
        let answer = page::html("Approval not confirmed", &format!("<p>{UNCONFIRMED}</p>"));
        why.finish(answer.with_status(StatusCode::INTERNAL_SERVER_ERROR))
    })
}

/// Supplies the session's token if the user entered none. A short-lived token cannot be entered, because a stolen
/// one could then be exchanged for a permanent grant.
fn choose_token(
    context: &Context,
    args: &mut Args,
    token: Option<String>,
    key: Option<&SessionKey>,
) -> Result<(), &'static str> {
    match (token, key) {
        (Some(token), _) if token.starts_with(TOKEN_PREFIX) => return Err("This token is not valid."),
        (Some(_), _) => {}
        (None, Some(key)) => _ = args.insert("token".into(), key.token(context.host.now_us()).into()),
        (None, None) => return Err("Sign in, or enter a token."),
    }
    Ok(())
}

/// Returns the part of the form that says who approves: the user who is signed in, or the owner of a token.
/// Of several sessions, the one whose hash or workspace is `preferred` is selected, or else the latest.
async fn account_fields(context: &Context, keys: &[SessionKey], preferred: &str, query: &str) -> String {
    let token = "<p><label>Your token<br>\
                 <input type=\"password\" name=\"token\" autocomplete=\"off\" size=\"60\"></label></p>";
    let mut accounts = Vec::new();
    for key in keys {
        if let Ok(me) = sessions::identify(context, Some(key)).await
            && let Ok(team) = account::workspace_of(context, &me.login.workspace).await
        {
            let label =
                format!("<b>{}</b> in <b>{}</b>", page::escaped(&me.user.name), page::escaped(&team.name));
            let is_preferred = preferred == key.hash() || preferred == me.login.workspace.as_str();
            accounts.insert(if is_preferred { 0 } else { accounts.len() }, (key.hash(), label));
        }
    }
    if !accounts.is_empty() {
        let (kind, gap) = if accounts.len() == 1 { ("hidden", "") } else { ("radio", "<br>") };
        let choice = |(at, (hash, label)): (usize, &(String, String))| {
            let checked = if at == 0 { " checked" } else { "" };
            let input = format!("<input type=\"{kind}\" name=\"session\" value=\"{hash}\"{checked}>");
            if gap.is_empty() {
                format!("{label}.{input}")
            } else {
                format!("{gap}<label>{input} {label}</label>")
            }
        };
        let choices: String = accounts.iter().enumerate().map(choice).collect();
        return format!(
            "<p>You are signed in as {choices}</p><details><summary>Use a token instead</summary>{token}</details>"
        );
    }
    let next = format!("/oauth/v2/authorize?{query}");
    let next: String = form_urlencoded::byte_serialize(next.as_bytes()).collect();
    format!("<p><a href=\"/signin?next={next}\">Sign in</a>, or enter a token.</p>{token}")
}

/// Redirects to the app. The URL carries the result.
fn redirect(url: &str) -> HttpResponse {
    let Ok(location) = HeaderValue::try_from(url) else { return error_page("bad_redirect_uri") };
    let mut answer = page::answer(StatusCode::FOUND, "text/plain; charset=utf-8", "");
    answer.headers_mut().insert(header::LOCATION, location);
    answer.with_header(header::REFERRER_POLICY, "no-referrer")
}

/// Builds the error page for an invalid authorization request, which the app's developer must fix.
fn error_page(code: &str) -> HttpResponse {
    let text = match code {
        "invalid_client_id" => "No app has this <code>client_id</code>.",
        "bad_redirect_uri" => "The <code>redirect_uri</code> is not listed in the app's manifest.",
        "invalid_scope" => "The app requested no scopes, or scopes that are not in its manifest.",
        _ => "The request is malformed or cannot be processed right now.",
    };
    let text = format!("<p>{text} No access was granted (<code>{}</code>).</p>", page::escaped(code));
    page::html("Invalid authorization request", &text).with_status(StatusCode::BAD_REQUEST)
}

/// Explains to the user why their approval failed.
fn failure_message(failure: &Failure) -> &'static str {
    match failure.code.as_ref() {
        "not_authed" | "invalid_auth" | "token_revoked" | "account_inactive" => "This token is not valid.",
        "token_expired" => "Your session has expired. Sign in again.",
        "not_allowed_token_type" => "This token belongs to an app. Use your own user token.",
        "missing_scope" => "This token lacks some of the scopes that the app requests.",
        "not_admin" => "This app is not installed in your workspace yet. An administrator must approve it.",
        "channel_not_found" => "You are not a member of a channel with this name.",
        "name_taken" => "A user in your workspace already has this app's name.",
        "command_taken" => "Another app in your workspace has a command with the same name.",
        "internal_error" => UNCONFIRMED,
        _ => "The request could not be completed. No access was granted. Please try again.",
    }
}

/// Builds the consent page. Its form posts to the same URL, whose query holds the whole authorization request.
fn consent_page(question: &AuthorizationRequest, alert: &str, account: &str) -> HttpResponse {
    let name = page::escaped(json::real_name(&question.client.row));
    let list = |scopes: &[String]| -> String {
        scopes.iter().map(|scope| format!("<li><code>{}</code>", page::escaped(scope))).collect()
    };
    let part = |head: &str, scopes: &[String]| match scopes {
        [] => String::new(),
        scopes => format!("<p>{head}</p><ul>{}</ul>", list(scopes)),
    };
    let channel = match question.wants_channel() {
        true => {
            "<p><label>Channel to post to<br><input name=\"channel\" placeholder=\"general\"></label></p>"
        }
        false => "",
    };
    let alert =
        if alert.is_empty() { String::new() } else { format!("<p role=\"alert\"><b>{alert}</b></p>") };
    let text = format!(
        "{alert}{}{}<form method=\"post\">{channel}{account}\
         <p><button name=\"answer\" value=\"allow\">Allow</button> \
         <button name=\"answer\" value=\"deny\">Cancel</button></p></form>\
         <p>You will be redirected to <code>{}</code>.</p>",
        part("Permissions for its bot:", &question.scopes),
        part("Permissions to act on your behalf:", &question.user_scopes),
        page::escaped(&question.redirect_url),
    );
    // Under `no-referrer`, a browser would post the form with `Origin: null`.
    page::html(&format!("Allow {name}?"), &text).with_header(header::REFERRER_POLICY, "same-origin")
}
