//! Setting and verifying one's own email address. It takes both the mailed code and the person's session, so neither
//! the owner of a mistyped address nor an administrator can complete it.

use crate::allowance::{self, Allowance, HOUR};
use crate::credentials::{Credentials, SECRET_BYTES, expiry, with_data};
use crate::links::LINK_TTL;
use crate::sessions::{self, Person};
use crate::{Accounts, after_change, args, audit};
use actors_access::auth;
use actors_api::account::base_url;
use actors_api::{ApiResult, Call};
use actors_context::Context;
use actors_model::command::{Command, Operation};
use actors_model::item_table::PutCondition;
use actors_model::language::Language;
use actors_notifications::account as mail;
use actors_slack::failure::Failure;
use actors_slack::json::{self, Object};
use proto::code;
use serde::{Deserialize, Serialize};
use serde_json::json;

/// Maximum length of an address, in bytes (RFC 5321).
const ADDRESS_BYTES_MAX: usize = 254;
/// Verification emails that one person may ask for.
const VERIFICATIONS: Allowance = Allowance::new("limit-verify:", 5, HOUR);

/// The address that waits for verification, and the hash of the mailed secret.
#[derive(Serialize, Deserialize)]
pub(crate) struct Pending {
    pub(crate) email: String,
    hash: String,
}

pub(crate) fn pending<'a>(context: &'a Context, person: Person<'_>) -> Credentials<'a> {
    Credentials::of(context, person, "new-email")
}

pub(crate) fn require_mail(context: &Context) -> Result<(), Failure> {
    if mail::has_mail(context) { Ok(()) } else { Err(Failure::named(code::MAIL_DISABLED)) }
}

pub(crate) fn is_domain(text: &str) -> bool {
    let is_label = |label: &str| !label.is_empty() && label.chars().all(|c| c.is_alphanumeric() || c == '-');
    text.len() <= ADDRESS_BYTES_MAX && text.contains('.') && text.split('.').all(is_label)
}

/// Returns an address in lower case. Quotes, `%` and `!` are refused, because a relay may route them to another domain.
pub(crate) fn checked(address: &str) -> Result<String, Failure> {
    let address = address.trim().to_lowercase();
    let is_atom = |atom: &str| {
        !atom.is_empty() && atom.chars().all(|c| c.is_alphanumeric() || "#$&'*+-/=^_~".contains(c))
    };
    let is_valid = address
        .split_once('@')
        .is_some_and(|(local, domain)| local.split('.').all(is_atom) && is_domain(domain));
    if is_valid && address.len() <= ADDRESS_BYTES_MAX {
        Ok(address)
    } else {
        Err(Failure::named(code::INVALID_EMAIL))
    }
}

/// Returns the address in `Name <address>`. Any other text, such as a list of recipients, is returned whole.
pub(crate) fn without_name(recipient: &str) -> &str {
    let parts =
        recipient.trim().trim_end_matches([',', ';']).strip_suffix('>').and_then(|rest| rest.split_once('<'));
    let is_one = |(name, address): &(&str, &str)| {
        !name.contains('@') || name.trim_matches([' ', '"', '\'']) == *address
    };
    parts.filter(is_one).map_or(recipient, |(_, address)| address)
}

/// Mails a verification link. Only its holder learns whether another account has the address.
#[cluster::boxed]
pub(crate) async fn change(accounts: &Accounts, call: &Call) -> ApiResult {
    let args = args::Email::parse(&call.args);
    let context = &call.context;
    let person = sessions::caller(call);
    require_mail(context)?;
    let address = checked(&args.email)?;
    accounts.confirm_password(call).await?;
    allowance::take(context, person, VERIFICATIONS).await?;

    let secret = auth::secret::<SECRET_BYTES>(context);
    let wanted = Pending { email: address.clone(), hash: auth::hash(&secret) };
    pending(context, person)
        .put("", with_data(&wanted, expiry(context, LINK_TTL)), PutCondition::Either)
        .await?;

    let language = context.language(person).await;
    let url = format!("{}client/verify-email/{}-{secret}", base_url(context), person.0);
    let text = language.fill(
        "To use this address for the account {name}, open this link within 24 hours:\n\n{url}\n\n\
         If you did not ask for this, ignore this email.",
        &[("name", &call.me.user.name), ("url", &url)],
    );
    let subject = language.text("Verify your email address");
    if let Err(refusal) = mail::send(context, person.0, &address, subject, &text).await {
        pending(context, person).remove("").await?;
        return Err(refusal.into());
    }
    Ok(Object::new())
}

/// Makes the pending address the caller's own, and tells the old one.
pub(crate) async fn confirm(call: &Call) -> ApiResult {
    let args = args::Code::parse(&call.args);
    let context = &call.context;
    let person = sessions::caller(call);
    let code = args.code;
    let hash = auth::hash(code.rsplit('-').next().unwrap_or_default());
    let wanted = pending(context, person).read::<Pending>("").await?.filter(|wanted| wanted.hash == hash);
    let address = &*wanted.ok_or_else(|| Failure::named(code::INVALID_VERIFICATION))?.email;
    let old = mail::address_if_intact(context, person, &call.me.user).await?.unwrap_or_default().text;
    audit(context, person, "user.verify_email", json!({})).await?;
    // If a later step fails, the repetition still finds the old address.
    mail::pin(context, person, &call.me.user).await?;
    let fields = vec![("email".to_owned(), address.to_owned())];
    let change = Command::system("", Operation::ChangeUser { user: person.1.clone(), fields });
    context.execute(Context::workspace(person.0), change).await?;
    mail::mark_verified(context, person, address).await.map_err(after_change)?;
    if old.to_lowercase() != address {
        let language = context.language(person).await;
        let change = language.fill("The email address was changed to {address}", &[("address", address)]);
        let text = notice(language, &change, &call.me.user.name);
        mail::notify(context, person.0, &old, language.text("Your email address was changed"), &text);
    }
    pending(context, person).remove("").await.map_err(after_change)?;
    Ok(json::object(json!({ "email": address })))
}

fn notice(language: Language, change: &str, name: &str) -> String {
    language.fill(
        "{change} for your account {name}.\n\nIf you did not expect this, tell an owner of the workspace at once.",
        &[("change", change), ("name", name)],
    )
}

/// Tells a person of a change to their means of signing in. The change stands even if that fails.
pub(crate) async fn announce(context: &Context, person: Person<'_>, change: &str) {
    if !mail::has_mail(context) {
        return;
    }
    if let Ok(Some(row)) = context.store.user(person.0, person.1).await
        && let Ok(address) = mail::address(context, person, &row).await
    {
        let language = context.language(person).await;
        let change = language.text(change);
        mail::notify(context, person.0, &address.text, change, &notice(language, change, &row.name));
    } else {
        tracing::warn!(user = %person.1, change, "cannot read the address for a notice; it is not sent");
    }
}
