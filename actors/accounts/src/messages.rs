//! The sentences that explain each failure to the person at the browser.

/// Returns the explanation of an error code.
pub fn message(code: &str) -> &'static str {
    of_recovery(code).unwrap_or_else(|| of_others(code))
}

/// Explains the codes about email, second factors and a workspace's rules for signing in.
fn of_recovery(code: &str) -> Option<&'static str> {
    Some(match code {
        "account_inactive" => "This account cannot sign in: it is deactivated or belongs to a bot.",
        "sso_required" => {
            "This workspace requires single sign-on, so passwords, links and invitations do not work."
        }
        "password_in_directory" => {
            "Your account uses the password of your organisation's directory. Change it there."
        }
        "mail_disabled" => "This server sends no email. Its operator can set notifications.smtp_url.",
        "mail_failed" => "The mail server did not accept the email. Check the address, or try again later.",
        "no_address" => {
            "This person has no email address of their own. An operator can create a link for them."
        }
        "invalid_email" => "This is not an email address such as ann@example.org.",
        "email_taken" => "An account in this workspace already has this email address.",
        "invalid_verification" => {
            "This link is used, has expired or is for another account. Ask for a new one in Settings."
        }
        "invalid_domain" => "Give at most 20 domains, such as example.org.",
        "invalid_expiry" => "An invitation is valid for 1 to 90 days.",
        "reusable_with_email" => "An invitation by email is for one person, so it cannot be reusable.",
        "domain_not_allowed" => "This invitation needs a verified address in one of its domains.",
        "already_invited" => "This address already has three open invitations. Use one of those emails.",
        "account_used" => {
            "This account has already been used, so a first sign-in link cannot open it. It needs its password, or a \
             link by email or from the operator."
        }
        "no_first_link" => {
            "A first sign-in link cannot open the account of an owner, a bot or a deactivated person."
        }
        "wrong_code" => "This code is wrong or has been used. Enter the next one.",
        "invalid_challenge" => "This sign-in has expired. Start again.",
        "setup_expired" => "This key has expired or was replaced. Start the setup again.",
        "two_factor_off" => "This account does not use two-factor sign-in.",
        "two_factor_required" => "This workspace requires two-factor sign-in.",
        _ => return None,
    })
}

fn of_others(code: &str) -> &'static str {
    match code {
        "not_signed_in" => "You are not signed in.",
        "bad_origin" => "The request did not come from this site. Reload the page and try again.",
        "not_allowed" | "restricted_action" => {
            "Your role does not allow this. Ask an administrator of the workspace."
        }
        "not_admin" => "Only an administrator can do this.",
        "not_owner" => "Only an owner can do this.",
        "not_found" => "The server does not know this request. Reload the page.",
        "invalid_link" => "This sign-in link has been used or has expired. Ask for a new one.",
        "invalid_invitation" => {
            "This invitation has been used, has expired or was withdrawn. Ask for a new one."
        }
        "invalid_credentials" => "The name or the password is wrong.",
        "wrong_password" => "The current password is wrong. Nothing was changed.",
        "password_too_short" => "The password must have at least 8 characters.",
        "password_too_long" => "The password must have at most 256 characters.",
        "name_taken" => "This user name is taken. Choose another one.",
        "invalid_name" => {
            "A user name has up to 80 letters, digits, dots, dashes and underscores. It cannot be channel, \
             everyone, group or here."
        }
        "invalid_real_name" => {
            "A full name has up to 255 characters, on one line. It cannot be channel, everyone, group or here."
        }
        "note_too_long" => "The note must have at most 200 characters.",
        "too_many_invitations" => "Too many invitations are open. Withdraw some first.",
        "draft_too_long" => "The draft is too long to save on the server. Shorten it.",
        "too_many_drafts" => "The draft was not saved on the server. Send or delete another draft first.",
        "session_not_found" => "This session has already ended.",
        "invitation_not_found" => "This invitation is no longer open.",
        "push_disabled" => "This server does not send push notifications.",
        "invalid_subscription" => {
            "The push subscription needs an https endpoint and the browser's two keys. Nothing was changed."
        }
        "ratelimited" => "There were too many attempts. Wait a moment and try again.",
        "service_unavailable" => "The server cannot complete this right now. Try again in a moment.",
        "internal_error" => {
            "The server did not finish, and the change may have been made. Check, then retry."
        }
        "invalid_json" | "json_not_object" | "invalid_post_type" | "missing_post_type"
        | "invalid_charset" | "invalid_form_data" | "invalid_arguments" | "request_timeout" => {
            "The request is malformed. Nothing was changed."
        }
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
