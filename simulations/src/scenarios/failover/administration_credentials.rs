//! A person signs in by link and with a recovery code, and an owner then ends the sessions.

use super::administration::{Answer, INVARIANT, REQUEST_SPAN, Request, Round, command, text, undisturbed};
use crate::world::report::Checked;
use actors_access::session_key::SessionKey;
use actors_accounts::{Accounts, CookieChange};
use actors_context::Context;
use futures::future::join_all;
use serde_json::{Value, json};
use totp_rs::{Builder, Secret};

/// Returns a browser's request. A cookie that the response sets is its field `cookie`.
fn browser<'a>(cookie: &'a str, action: &'a str, args: Value) -> Box<Request<'a>> {
    Box::new(move |context| {
        let args = args.as_object().cloned().unwrap_or_default().into_iter().collect();
        let key = SessionKey::from_cookie(cookie);
        let request = actors_accounts::Request { action, args, key, user_agent: "", address: None };
        Box::pin(async move {
            let answer = Accounts::default().call(&context, &request).await;
            let (mut body, change) = answer.map_err(|failure| failure.to_string())?;
            if let CookieChange::Set(cookie) = change {
                body.insert("cookie".to_owned(), cookie.into());
            }
            Ok(body.into())
        })
    })
}

/// Creates a link, and returns the request that uses it.
async fn link(round: &Round, user: &str) -> Checked<Box<Request<'static>>> {
    let url = text(&round.operate("user.link", json!({ "user": user, "name": user })).await?["url"]);
    Ok(browser("", "link/confirm", json!({ "code": url.rsplit('/').next() })))
}

/// Returns the cookie of the one request that may have succeeded.
fn only_session(round: &Round, what: &str, answers: Vec<Answer>) -> Checked<Option<String>> {
    let mut cookies: Vec<String> =
        answers.into_iter().flatten().map(|answer| text(&answer["cookie"])).collect();
    INVARIANT.check(cookies.len() <= 1, || format!("one {what} opened {} sessions", cookies.len()))?;
    round.fixture.world.count("administration.sessions", cookies.len() as u64);
    Ok(cookies.pop())
}

/// Sets up the second factor, and returns a recovery code.
async fn enrol(round: &Round, cookie: &str) -> Checked<Value> {
    let offer = undisturbed("a setup", round.at_any(&*browser(cookie, "two-factor/setup", json!({}))).await)?;
    let secret = Secret::try_from_base32(text(&offer["secret"])).expect("a node generates valid keys");
    let now_s = round.fixture.clients.now_us() / 1_000_000;
    let code = Builder::new().with_secret(secret).build_noncompliant().generate(now_s);
    let enable = browser(cookie, "two-factor/enable", json!({ "code": code.to_string() }));
    Ok(undisturbed("an enrolment", round.at_any(&*enable).await)?["recovery_codes"][0].take())
}

pub(super) async fn run(round: &Round, owner: &str) -> Checked {
    let (user, _) = round.person("traveller", "member").await?;
    let log = Context::user(&round.workspace, &user.parse().expect("a node generates valid ids"));
    let contested = link(round, &user).await?;
    round.disturb(&log, REQUEST_SPAN);
    let by_link = only_session(round, "link", round.at_all(&*contested).await)?;
    round.calm().await;

    let cookie = text(&undisturbed("a sign-in", round.at_any(&*link(round, &user).await?).await)?["cookie"]);
    let code = Box::pin(enrol(round, &cookie)).await?;
    let mut requests = Vec::new();
    for _ in 0..round.fixture.nodes {
        let first = undisturbed("a sign-in", round.at_any(&*link(round, &user).await?).await)?;
        INVARIANT.check(first["cookie"].is_null(), || "a link bypassed the second factor".to_owned())?;
        requests.push(browser(
            "",
            "challenge/answer",
            json!({ "challenge": first["challenge"], "code": code }),
        ));
    }
    round.disturb(&log, REQUEST_SPAN);
    let answers: Vec<_> = (0..requests.len()).map(|number| round.at(number, &*requests[number])).collect();
    let by_code = only_session(round, "recovery code", join_all(answers).await)?;
    round.calm().await;

    let end = command(owner, "user.end_sessions", json!({ "user": user }));
    round.disturb(&log, REQUEST_SPAN);
    if round.at_any(&*end).await.is_err() {
        round.calm().await;
        undisturbed("the end of sessions", round.at_any(&*end).await)?;
    }
    let cookies: Vec<String> = [by_link, by_code, Some(cookie)].into_iter().flatten().collect();
    for cookie in cookies {
        let answers = round.at_all(&*browser(&cookie, "token", json!({}))).await;
        INVARIANT.check(answers.iter().all(Result::is_err), || {
            format!("a node accepts a session that has ended: {answers:?}")
        })?;
    }
    round.calm().await;
    Ok(())
}
