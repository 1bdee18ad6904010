//! Sign-ins that wait for the second factor. The holder of a cookie can sign its own tokens, so no session exists until
//! the challenge is answered.

use super::{enrol, is_enrolled, offer, verify};
use crate::admission::{self, Admission};
use crate::allowance::{self, Allowance, HOUR};
use crate::credentials::{Credentials, SECRET_BYTES, expiry};
use crate::sessions::{self, Person};
use crate::{Reply, Request, after_change, links};
use actors_access::auth;
use actors_api::ApiResult;
use actors_context::Context;
use actors_model::item_table::PutCondition;
use actors_slack::failure::Failure;
use actors_slack::json::Object;
use proto::code;
use proto::id::{UserId, WorkspaceId};
use proto::v1::{Credential, UserRow};
use std::time::Duration;

/// Lifetime of a challenge. It leaves time to install an authenticator app.
const CHALLENGE_TTL: Duration = Duration::from_secs(15 * 60);
/// Maximum number of challenges per user. A further one replaces the oldest.
const CHALLENGES_MAX: usize = 10;
/// Keys that are offered to one person who is not signed in.
const OFFERS: Allowance = Allowance::new("limit-setup:", 30, HOUR);

pub(crate) struct Challenge {
    workspace: WorkspaceId,
    user: UserId,
    row: UserRow,
    hash: String,
    method: String,
}

pub(crate) fn of<'a>(context: &'a Context, person: Person<'_>) -> Credentials<'a> {
    Credentials::of(context, person, "challenge:")
}

fn invalid() -> Failure {
    Failure::named(code::INVALID_CHALLENGE)
}

/// Stores a challenge and returns its secret.
pub(crate) async fn create(context: &Context, person: Person<'_>, method: &str) -> Result<String, Failure> {
    let challenges = of(context, person);
    for name in challenges.surplus(CHALLENGES_MAX).await? {
        challenges.remove(&name).await?;
    }
    let secret = auth::secret::<SECRET_BYTES>(context);
    let until_us = expiry(context, CHALLENGE_TTL);
    let challenge = Credential { until_us, method: method.to_owned(), ..Credential::default() };
    challenges.put(&auth::hash(&secret), challenge, PutCondition::Absent).await?;
    Ok(secret)
}

/// Finds the challenge that a request names, or else the one that replaced the session in its cookie.
pub(crate) async fn find(context: &Context, request: &Request<'_>) -> Result<Challenge, Failure> {
    let (workspace, user, hash) = match (request.text("challenge").as_str(), &request.key) {
        ("", Some(key)) => {
            let (workspace, user) = sessions::holder(context, key).await?.ok_or_else(invalid)?;
            (workspace, user, key.hash())
        }
        (code, _) => links::parse(code).ok_or_else(invalid)?,
    };
    let method = of(context, (&workspace, &user)).get(&hash).await?.ok_or_else(invalid)?.credential.method;
    let row = admission::check_method(context, (&workspace, &user), &method).await?;
    Ok(Challenge { workspace, user, row, hash, method })
}

/// Offers a key to a person who must enrol before signing in.
#[cluster::boxed]
pub(crate) async fn setup(context: &Context, request: &Request<'_>) -> ApiResult {
    let Challenge { workspace, user, row, hash, .. } = find(context, request).await?;
    if is_enrolled(context, (&workspace, &user)).await? {
        return Err(invalid());
    }
    allowance::take(context, (&workspace, &user), OFFERS).await?;
    offer(context, (&workspace, &user), &row, &hash).await
}

/// Checks the code, or completes an enrolment with it, and starts the session.
#[cluster::boxed]
pub(crate) async fn answer(context: &Context, request: &Request<'_>) -> Reply {
    let Challenge { workspace, user, hash, method, .. } = find(context, request).await?;
    let person = (&workspace, &user);
    let code = request.text("code");
    let was_enrolled = is_enrolled(context, person).await?;
    let recovery_codes = if was_enrolled {
        verify(context, person, &code).await.map(|_| Object::new())?
    } else {
        enrol(context, person, &hash, &code, PutCondition::Absent).await?
    };
    let rest = async {
        let key = Box::new(sessions::start(context, person, &method, request).await?);
        if !of(context, person).remove(&hash).await? {
            sessions::discard(context, person, &key).await;
            return Err(invalid());
        }
        if !was_enrolled {
            sessions::end_others(context, person, &key.hash()).await?;
        }
        Admission::Session(key).finish(context, person, &method).await
    };
    let (mut answer, cookie) = Box::pin(rest).await.map_err(after_change)?;
    answer.extend(recovery_codes);
    Ok((answer, cookie))
}
