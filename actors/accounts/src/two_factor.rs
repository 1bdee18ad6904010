//! Two-factor sign-in: time-based codes (RFC 6238) and recovery codes.
//!
//! One item holds the key and the hashes of the recovery codes. Using a code adds an item that the log's owner stores
//! only once, so each code works once, whichever nodes it is sent to.

pub(crate) mod challenges;
pub mod policy;

use crate::allowance::{self, Allowance, HOUR};
use crate::credentials::{Credentials, expiry, with_data};
use crate::sessions::{self, Person};
use crate::{Accounts, after_change, args, audit, email};
use actors_access::auth;
use actors_api::{ApiResult, Call, account};
use actors_context::Context;
use actors_model::item_table::PutCondition;
use actors_slack::failure::Failure;
use actors_slack::json::{self, Object};
use proto::code;
use proto::refusal::Refusal;
use proto::v1::{Credential, UserRow};
use serde::{Deserialize, Serialize};
use serde_json::json;
use totp_rs::{Builder, Secret};

/// Number of recovery codes in a set.
const RECOVERY_CODES: usize = 10;
/// Number of groups of four hexadecimal digits in a recovery code. 80 bits need no slow hash.
const RECOVERY_GROUPS: usize = 5;
/// Wrong codes in a row for one person.
const GUESSES: Allowance = Allowance::new("limit-code:", 10, HOUR);

/// A key in base 32, and the hashes of the recovery codes.
#[derive(Serialize, Deserialize)]
struct Factor {
    key: String,
    recovery: Vec<String>,
}

/// A key that has been shown to a session or challenge, until a code confirms it.
#[derive(Serialize, Deserialize)]
struct Offer {
    key: String,
    holder: String,
}

fn factor<'a>(context: &'a Context, person: Person<'_>) -> Credentials<'a> {
    Credentials::of(context, person, "totp")
}

fn offered<'a>(context: &'a Context, person: Person<'_>) -> Credentials<'a> {
    Credentials::of(context, person, "setup-totp")
}

fn used<'a>(context: &'a Context, person: Person<'_>) -> Credentials<'a> {
    Credentials::of(context, person, "used:")
}

fn wrong_code() -> Failure {
    Failure::named(code::WRONG_CODE)
}

/// Returns whether a person has set up a second factor.
#[cluster::boxed]
pub async fn is_enrolled<'a>(context: &'a Context, person: Person<'a>) -> Result<bool, Failure> {
    Ok(factor(context, person).get("").await?.is_some())
}

fn normalized(code: &str) -> String {
    code.chars().filter(char::is_ascii_alphanumeric).collect::<String>().to_ascii_lowercase()
}

/// Checks a code against a stored or offered factor, and uses it up.
#[cluster::boxed]
async fn spend(context: &Context, person: Person<'_>, stored: &Factor, code: &str) -> Result<(), Failure> {
    let secret =
        Secret::try_from_base32(stored.key.as_str()).map_err(|_| factor(context, person).damaged())?;
    allowance::take(context, person, GUESSES).await?;
    let code = normalized(code);
    // The time steps before and after the current one count, because clocks differ.
    let totp = Builder::new().with_secret(secret).with_skew(1).build_noncompliant();
    let (name, until_us) = match totp.check(&code, context.host.now_us() / 1_000_000) {
        // The quotes are part of the stored name.
        Some(step) => (auth::hash(&format!("\"{}\"/{step}", stored.key)), expiry(context, HOUR)),
        None if stored.recovery.contains(&auth::hash(&code)) => (auth::hash(&code), 0),
        None => return Err(wrong_code()),
    };
    let used = used(context, person);
    used.remove_expired(&used.all().await?).await?;
    match used.put(&name, Credential { until_us, ..Credential::default() }, PutCondition::Absent).await {
        Err(Refusal::Named(code::ITEM_EXISTS)) => return Err(wrong_code()),
        stored => stored?,
    }
    GUESSES.uses(context, person).clear().await.map_err(after_change)
}

/// Uses up one of an enrolled person's codes, and returns the factor.
async fn verify(context: &Context, person: Person<'_>, code: &str) -> Result<Factor, Failure> {
    let stored =
        factor(context, person).read("").await?.ok_or_else(|| Failure::named(code::TWO_FACTOR_OFF))?;
    spend(context, person, &stored, code).await?;
    Ok(stored)
}

/// Generates a key for an authenticator app. Only `holder`, the session or challenge that asked, can confirm it.
async fn offer(context: &Context, person: Person<'_>, row: &UserRow, holder: &str) -> ApiResult {
    let mut bytes = [0; 20];
    context.host.entropy().fill(&mut bytes);
    let secret = Secret::new_stack(bytes);
    let key = secret.to_base32();
    let team = account::workspace_of(context, person.0).await?.name;
    let data = Offer { key: key.clone(), holder: holder.to_owned() };
    offered(context, person).put("", with_data(&data, expiry(context, HOUR)), PutCondition::Either).await?;
    // A colon separates the issuer from the account's name.
    let totp = Builder::new().with_secret(secret).with_account_name(row.name.replace(':', " "));
    let totp = totp.with_issuer(Some(format!("Waggle {}", team.replace(':', " ")))).build_noncompliant();
    Ok(json::object(json!({ "secret": key, "url": totp.to_url().unwrap_or_default() })))
}

/// Stores a key with new recovery codes, and returns those.
async fn store(context: &Context, person: Person<'_>, key: String, when: PutCondition) -> ApiResult {
    let code = |_| [(); RECOVERY_GROUPS].map(|()| auth::secret::<2>(context)).join("-");
    let codes: Vec<String> = (0..RECOVERY_CODES).map(code).collect();
    let recovery = codes.iter().map(|code| auth::hash(&normalized(code))).collect();
    let used = used(context, person);
    let earlier = used.all().await?;
    factor(context, person).put("", with_data(&Factor { key, recovery }, 0), when).await?;
    for mark in earlier {
        if mark.credential.until_us == 0 {
            used.remove(&mark.name).await.map_err(after_change)?;
        }
    }
    Ok(json::object(json!({ "recovery_codes": codes })))
}

/// Makes the offered key the person's factor, if the code is one of its own. Returns the recovery codes.
#[cluster::boxed]
async fn enrol(
    context: &Context,
    person: Person<'_>,
    holder: &str,
    code: &str,
    when: PutCondition,
) -> ApiResult {
    let offer = offered(context, person).read::<Offer>("").await?.filter(|offer| offer.holder == holder);
    let key = offer.ok_or_else(|| Failure::named(code::SETUP_EXPIRED))?.key;
    spend(context, person, &Factor { key: key.clone(), recovery: Vec::new() }, code).await?;
    audit(context, person, "two_factor.enable", json!({})).await?;
    offered(context, person).remove("").await?;
    let codes = store(context, person, key, when).await?;
    email::announce(context, person, "Two-factor sign-in was set up").await;
    Ok(codes)
}

/// Returns the number of unused recovery codes, or `None` if the person is not enrolled.
pub(crate) async fn recovery_codes_left(
    context: &Context,
    person: Person<'_>,
) -> Result<Option<usize>, Failure> {
    let Some(Factor { recovery, .. }) = factor(context, person).read("").await? else { return Ok(None) };
    let used = used(context, person).all().await?;
    Ok(Some(recovery.iter().filter(|hash| used.iter().all(|mark| mark.name != **hash)).count()))
}

/// Handles `two-factor/ACTION` for a person who is signed in.
pub(crate) async fn call(accounts: &Accounts, call: &Call, action: &str) -> ApiResult {
    let args = args::Code::parse(&call.args);
    let context = &call.context;
    let person = sessions::caller(call);
    let session = &call.me.login.token_hash;
    let code = args.code;

    match action {
        "two-factor/setup" => {
            if is_enrolled(context, person).await? {
                verify(context, person, &code).await?;
            } else {
                accounts.confirm_password(call).await?;
            }
            offer(context, person, &call.me.user, session).await
        }
        "two-factor/enable" => {
            let codes = enrol(context, person, session, &code, PutCondition::Either).await?;
            sessions::end_others(context, person, session).await.map_err(after_change)?;
            Ok(codes)
        }
        "two-factor/recovery-codes" => {
            let stored = verify(context, person, &code).await?;
            audit(context, person, "two_factor.renew_codes", json!({})).await?;
            store(context, person, stored.key, PutCondition::Present).await
        }
        "two-factor/disable" => {
            if policy::is_required(context, person.0).await? {
                return Err(Failure::named(code::TWO_FACTOR_REQUIRED));
            }
            verify(context, person, &code).await?;
            audit(context, person, "two_factor.disable", json!({})).await?;
            factor(context, person).remove("").await?;
            email::announce(context, person, "Two-factor sign-in was turned off").await;
            Ok(Object::new())
        }
        _ => Err(Failure::named(code::NOT_FOUND)),
    }
}

/// Removes the factor of a person who has lost it. Their sessions end first, because the lost device may hold one.
#[cluster::boxed]
pub async fn reset<'a>(context: &'a Context, person: Person<'a>) -> Result<(), Failure> {
    if !is_enrolled(context, person).await? {
        return Err(Failure::named(code::TWO_FACTOR_OFF));
    }
    sessions::end_all(context, person).await?;
    GUESSES.uses(context, person).clear().await?;
    factor(context, person).remove("").await?;
    email::announce(context, person, "An administrator turned off two-factor sign-in").await;
    Ok(())
}
