//! The sentences that explain each failure to the person at the browser.

use proto::code;

/// Returns the explanation of an error code.
pub fn message(code: &str) -> &'static str {
    of_recovery(code).unwrap_or_else(|| of_others(code))
}

/// Explains the codes about email, second factors and a workspace's rules for signing in.
fn of_recovery(code: &str) -> Option<&'static str> {
    Some(match code {
        code::ACCOUNT_INACTIVE => "This account cannot sign in: it is deactivated or belongs to a bot.",
        code::SSO_REQUIRED => {
            "This workspace requires single sign-on, so passwords, links and invitations do not work."
        }
        code::PASSWORD_IN_DIRECTORY => {
            "Your account uses the password of your organisation's directory. Change it there."
        }
        code::MAIL_DISABLED => "This server sends no email. Its operator can set notifications.smtp_url.",
        code::MAIL_FAILED => {
            "The mail server did not accept the email. Check the address, or try again later."
        }
        code::NO_ADDRESS => {
            "This person has no email address of their own. An operator can create a link for them."
        }
        code::INVALID_EMAIL => "This is not an email address such as ann@example.org.",
        code::EMAIL_TAKEN => "An account in this workspace already has this email address.",
        code::INVALID_VERIFICATION => {
            "This link is used, has expired or is for another account. Ask for a new one in Settings."
        }
        code::INVALID_DOMAIN => "Give at most 20 domains, such as example.org.",
        code::INVALID_EXPIRY => "An invitation is valid for 1 to 90 days.",
        code::REUSABLE_WITH_EMAIL => "An invitation by email is for one person, so it cannot be reusable.",
        code::DOMAIN_NOT_ALLOWED => "This invitation needs a verified address in one of its domains.",
        code::ALREADY_INVITED => "This address already has three open invitations. Use one of those emails.",
        code::ACCOUNT_USED => {
            "This account has already been used, so a first sign-in link cannot open it. It needs its password, or a \
             link by email or from the operator."
        }
        code::NO_FIRST_LINK => {
            "A first sign-in link cannot open the account of an owner, a bot or a deactivated person."
        }
        code::WRONG_CODE => "This code is wrong or has been used. Enter the next one.",
        code::INVALID_CHALLENGE => "This sign-in has expired. Start again.",
        code::SETUP_EXPIRED => "This key has expired or was replaced. Start the setup again.",
        code::TWO_FACTOR_OFF => "This account does not use two-factor sign-in.",
        code::TWO_FACTOR_REQUIRED => "This workspace requires two-factor sign-in.",
        _ => return None,
    })
}

fn of_others(code: &str) -> &'static str {
    match code {
        code::NOT_SIGNED_IN => "You are not signed in.",
        code::BAD_ORIGIN => "The request did not come from this site. Reload the page and try again.",
        code::NOT_ALLOWED | code::RESTRICTED_ACTION => {
            "Your role does not allow this. Ask an administrator of the workspace."
        }
        code::NOT_ADMIN => "Only an administrator can do this.",
        code::NOT_OWNER => "Only an owner can do this.",
        code::NOT_FOUND => "The server does not know this request. Reload the page.",
        code::INVALID_LINK => "This sign-in link has been used or has expired. Ask for a new one.",
        code::INVALID_INVITATION => {
            "This invitation has been used, has expired or was withdrawn. Ask for a new one."
        }
        code::INVALID_CREDENTIALS => "The name or the password is wrong.",
        code::WRONG_PASSWORD => "The current password is wrong. Nothing was changed.",
        code::PASSWORD_TOO_SHORT => "The password must have at least 8 characters.",
        code::PASSWORD_TOO_LONG => "The password must have at most 256 characters.",
        code::NAME_TAKEN => "This user name is taken. Choose another one.",
        code::INVALID_NAME => {
            "A user name has up to 80 letters, digits, dots, dashes and underscores. It cannot be channel, \
             everyone, group or here."
        }
        code::INVALID_REAL_NAME => {
            "A full name has up to 255 characters, on one line. It cannot be channel, everyone, group or here."
        }
        code::NOTE_TOO_LONG => "The note must have at most 200 characters.",
        code::TOO_MANY_INVITATIONS => "Too many invitations are open. Withdraw some first.",
        code::DRAFT_TOO_LONG => "The draft is too long to save on the server. Shorten it.",
        code::TOO_MANY_DRAFTS => "The draft was not saved on the server. Send or delete another draft first.",
        code::SESSION_NOT_FOUND => "This session has already ended.",
        code::INVITATION_NOT_FOUND => "This invitation is no longer open.",
        code::PUSH_DISABLED => "This server does not send push notifications.",
        code::INVALID_SUBSCRIPTION => {
            "The push subscription needs an https endpoint and the browser's two keys. Nothing was changed."
        }
        code::RATELIMITED => "There were too many attempts. Wait a moment and try again.",
        code::SERVICE_UNAVAILABLE => "The server cannot complete this right now. Try again in a moment.",
        code::INTERNAL_ERROR => {
            "The server did not finish, and the change may have been made. Check, then retry."
        }
        code::INVALID_JSON
        | code::JSON_NOT_OBJECT
        | code::INVALID_POST_TYPE
        | code::MISSING_POST_TYPE
        | code::INVALID_CHARSET
        | code::INVALID_FORM_DATA
        | code::INVALID_ARGUMENTS
        | code::REQUEST_TIMEOUT => "The request is malformed. Nothing was changed.",
        _ => {
            "The request failed, and part of it may have taken effect. Reload the page and check, then retry."
        }
    }
}

#[cfg(test)]
mod tests {
    use super::message;
    use proto::refusal::Refusal;

    #[test]
    fn only_a_failure_before_any_step_says_that_nothing_was_changed() {
        for code in Refusal::CODES.into_iter().chain(["item_exists", "team_not_found", "a_later_code"]) {
            assert!(!message(code).contains("Nothing was changed"), "{code}");
        }
        assert!(message("invalid_json").contains("Nothing was changed"));
    }
}
