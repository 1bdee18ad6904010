//! `/oauth/v2/authorize`: the page on which a user grants an app its scopes. The actors implement the OAuth logic.

use crate::request_body::RequestBody;
use crate::web::cookie::Site;
use crate::{Gateway, HttpResponse, ResponseExt, api, page};
use actors_access::auth::Identity;
use actors_access::session_key::{SessionKey, TOKEN_PREFIX};
use actors_accounts::sessions;
use actors_api::account;
use actors_apps::oauth::AuthorizationRequest;
use actors_context::Context;
use actors_context::changes;
use actors_model::idempotency::Args;
use actors_model::language::Language;
use actors_slack::failure::Failure;
use actors_slack::json;
use hyper::{
    Method, Request, StatusCode,
    header::{self, HeaderValue},
};
use proto::code;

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

/// One of the browser's sessions.
struct Account {
    /// The hash of the session's key.
    hash: String,
    me: Identity,
    workspace_name: String,
}

/// Shows the consent page, or processes the user's decision and redirects back to the app.
#[cluster::boxed]
pub(super) async fn authorize(gateway: &Gateway, request: Request<RequestBody>) -> HttpResponse {
    let is_answer = request.method() == Method::POST;
    let site = Site::of(gateway);
    // Any site may link to the page, but only the page itself may answer with the cookie.
    let mut keys = site.session_keys(request.headers());
    keys.retain(|_| !is_answer || site.is_own_origin(request.headers()));
    let query = request.uri().query().unwrap_or_default().to_owned();
    let accepted = page::accepted_language(request.headers());

    let answer = api::run_call(gateway, request, api::BodyKind::Arguments, async |context, mut args| {
        let question = match AuthorizationRequest::read(context, &args).await {
            Ok(question) => question,
            Err(failure) => {
                let accounts = signed_in(context, &keys, "").await;
                return error_page(language_of(context, &accounts, accepted).await, &failure.code);
            }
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
            Ok(url) => redirect(accepted, &url),
            Err(alert) => {
                let preferred = shown.or(team).unwrap_or_default();
                let accounts = signed_in(context, &keys, &preferred).await;
                let language = language_of(context, &accounts, accepted).await;
                consent_page(language, &question, alert, &account_fields(language, &accounts, &query))
            }
        }
    });

    Box::pin(answer).await.unwrap_or_else(|why| {
        if !is_answer || why.error() != code::INTERNAL_ERROR {
            return why.finish(error_page(accepted, why.error()));
        }
        let text = format!("<p>{}</p>", accepted.text(UNCONFIRMED));
        let answer = page::html(accepted, accepted.text("Approval not confirmed"), &text);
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

/// Returns the browser's valid sessions. The first is the one whose hash or workspace is `preferred`, or else the
/// latest.
#[cluster::boxed]
async fn signed_in(context: &Context, keys: &[SessionKey], preferred: &str) -> Vec<Account> {
    let mut accounts = Vec::new();
    for key in keys {
        if let Ok(me) = sessions::identify(context, Some(key)).await
            && let Ok(team) = account::workspace_of(context, &me.login.workspace).await
        {
            let is_preferred = preferred == key.hash() || preferred == me.login.workspace.as_str();
            let account = Account { hash: key.hash(), me, workspace_name: team.name };
            accounts.insert(if is_preferred { 0 } else { accounts.len() }, account);
        }
    }
    accounts
}

/// Returns the language of the first account, or else the one that the request asks for.
async fn language_of(context: &Context, accounts: &[Account], accepted: Language) -> Language {
    let Some(Account { me, .. }) = accounts.first() else { return accepted };
    context.language_or((&me.login.workspace, &me.login.user), accepted).await
}

/// Returns the part of the form that says who approves: the user who is signed in, or the owner of a token.
fn account_fields(language: Language, accounts: &[Account], query: &str) -> String {
    let token = format!(
        "<p><label>{}<br><input type=\"password\" name=\"token\" autocomplete=\"off\" size=\"60\"></label></p>",
        language.text("Your token"),
    );
    if accounts.is_empty() {
        let next = format!("/oauth/v2/authorize?{query}");
        let next: String = form_urlencoded::byte_serialize(next.as_bytes()).collect();
        let link = format!("<a href=\"/signin?next={next}\">{}</a>", language.text("Sign in"));
        let advice = language.fill("{sign_in}, or enter a token.", &[("sign_in", &link)]);
        return format!("<p>{advice}</p>{token}");
    }

    let bold = |text: &str| format!("<b>{}</b>", page::escaped(text));
    let choice = |(at, Account { hash, me, workspace_name }): (usize, &Account)| {
        let label = language.fill(
            "{user} in {workspace}",
            &[("user", &bold(&me.user.name)), ("workspace", &bold(workspace_name))],
        );
        let checked = if at == 0 { " checked" } else { "" };
        let input =
            |kind: &str| format!("<input type=\"{kind}\" name=\"session\" value=\"{hash}\"{checked}>");
        match accounts {
            [_] => language.fill("{account}.", &[("account", &label)]) + &input("hidden"),
            _ => format!("<br><label>{} {label}</label>", input("radio")),
        }
    };

    let choices: String = accounts.iter().enumerate().map(choice).collect();
    format!(
        "<p>{}</p><details><summary>{}</summary>{token}</details>",
        language.fill("You are signed in as {accounts}", &[("accounts", &choices)]),
        language.text("Use a token instead"),
    )
}

/// Redirects to the app. The URL carries the result.
fn redirect(language: Language, url: &str) -> HttpResponse {
    let Ok(location) = HeaderValue::from_bytes(url.as_bytes()) else {
        return error_page(language, code::BAD_REDIRECT_URI);
    };
    let mut answer = page::answer(StatusCode::FOUND, "text/plain; charset=utf-8", "");
    answer.headers_mut().insert(header::LOCATION, location);
    answer.with_header(header::REFERRER_POLICY, "no-referrer")
}

/// Builds the error page for an invalid authorization request, which the app's developer must fix.
fn error_page(language: Language, code: &str) -> HttpResponse {
    let cause = match code {
        code::INVALID_CLIENT_ID => {
            language.fill("No app has this {field}.", &[("field", "<code>client_id</code>")])
        }
        code::BAD_REDIRECT_URI => language.fill(
            "The {field} is not listed in the app's manifest.",
            &[("field", "<code>redirect_uri</code>")],
        ),
        code::INVALID_SCOPE => {
            language.text("The app requested no scopes, or scopes that are not in its manifest.").to_owned()
        }
        _ => language.text("The request is malformed or cannot be processed right now.").to_owned(),
    };
    let code = format!("<code>{}</code>", page::escaped(code));
    let effect = language.fill("No access was granted ({code}).", &[("code", &code)]);
    let title = language.text("Invalid authorization request");
    page::html(language, title, &format!("<p>{cause} {effect}</p>")).with_status(StatusCode::BAD_REQUEST)
}

/// Explains to the user why their approval failed.
fn failure_message(failure: &Failure) -> &'static str {
    match failure.code.as_ref() {
        code::NOT_AUTHED | code::INVALID_AUTH | code::TOKEN_REVOKED | code::ACCOUNT_INACTIVE => {
            "This token is not valid."
        }
        code::TOKEN_EXPIRED => "Your session has expired. Sign in again.",
        code::NOT_ALLOWED_TOKEN_TYPE => "This token belongs to an app. Use your own user token.",
        code::MISSING_SCOPE => "This token lacks some of the scopes that the app requests.",
        code::NOT_ADMIN => {
            "This app asks for access that your workspace has not given it. An administrator must approve it."
        }
        code::NOT_AUTHORIZED => {
            "This app's bot is or was in private conversations that you are not in, so you cannot let it read more. \
             Ask the server's operator to install the app again."
        }
        code::USER_IS_RESTRICTED => {
            "The app's bot is not in this channel, and guests cannot add it. Ask a member to invite the bot."
        }
        code::CHANNEL_NOT_FOUND => "You are not a member of a channel with this name.",
        code::NAME_TAKEN => "A user in your workspace already has this app's name.",
        code::COMMAND_TAKEN => "Another app in your workspace has a command with the same name.",
        code::INTERNAL_ERROR => UNCONFIRMED,
        _ => "The request could not be completed. No access was granted. Please try again.",
    }
}

/// Builds the consent page. Its form posts to the same URL, whose query holds the whole authorization request.
fn consent_page(
    language: Language,
    question: &AuthorizationRequest,
    alert: &str,
    account: &str,
) -> HttpResponse {
    let name = page::escaped(json::real_name(&question.client.row));
    let list = |scopes: &[String]| -> String {
        scopes.iter().map(|scope| format!("<li><code>{}</code>", page::escaped(scope))).collect()
    };
    let part = |head: &str, scopes: &[String]| match scopes {
        [] => String::new(),
        scopes => format!("<p>{}</p><ul>{}</ul>", language.text(head), list(scopes)),
    };

    let channel = if question.wants_channel() {
        format!(
            "<p><label>{}<br><input name=\"channel\" placeholder=\"general\"></label></p>",
            language.text("Channel to post to"),
        )
    } else {
        String::new()
    };
    let alert = match alert {
        "" => String::new(),
        alert => format!("<p role=\"alert\"><b>{}</b></p>", language.text(alert)),
    };

    let url = format!("<code>{}</code>", page::escaped(&question.redirect_url));
    let text = format!(
        "{alert}{}{}<form method=\"post\">{channel}{account}\
         <p><button name=\"answer\" value=\"allow\">{}</button> \
         <button name=\"answer\" value=\"deny\">{}</button></p></form><p>{}</p>",
        part("Permissions for its bot:", &question.scopes),
        part("Permissions to act on your behalf:", &question.user_scopes),
        language.text("Allow"),
        language.text("Cancel"),
        language.fill("You will be redirected to {url}.", &[("url", &url)]),
    );
    let title = language.fill("Allow {app}?", &[("app", &name)]);
    // Under `no-referrer`, a browser would post the form with `Origin: null`.
    page::html(language, &title, &text).with_header(header::REFERRER_POLICY, "same-origin")
}
