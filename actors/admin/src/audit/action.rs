//! Builds audit entries of bounded size and without secrets.

use super::policy;
use crate::command::Description;
use crate::tokens::token_id;
use actors_access::auth;
use proto::id::WorkspaceId;
use proto::ts::Micros;
use serde_json::{Map, Value, json};

/// Replaces a value that is too large, or that may be a secret.
const OMITTED: &str = "<omitted>";
/// Longer texts are cut to this many characters.
const TEXT_CHARS_MAX: usize = 200;
/// Maximum number of arguments in an entry.
const ARGUMENTS_MAX: usize = 12;
/// Maximum size of one argument's value, as JSON.
const ARGUMENT_BYTES_MAX: usize = 400;
/// Maximum length of an argument's name or a verb, in characters.
const NAME_CHARS_MAX: usize = 40;
/// Maximum length of the id of a workspace, user or channel that a request created.
const ID_BYTES_MAX: usize = 13;
/// The beginnings of tokens, which an operator may paste into the wrong argument.
const TOKEN_PREFIXES: [&str; 2] = ["xox", "xapp-"];
/// A shorter word is a name that merely resembles a token.
const TOKEN_BYTES_MIN: usize = 24;

/// The origin of an action.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Caller {
    /// The name of the operator, of the operating system's user, or of the mechanism.
    pub who: String,
    /// How the caller acted: `socket`, `tls`, `console`, `command` or `system`.
    pub via: &'static str,
    /// The caller's process or network address.
    pub from: String,
}

impl Caller {
    /// Returns the caller for an action that a node takes by itself.
    pub fn system(mechanism: &str) -> Self {
        Self { who: mechanism.to_owned(), via: "system", from: String::new() }
    }
}

/// How an action ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// It succeeded.
    Done,
    /// It was refused or failed, for this reason.
    Refused(String),
    /// It is still running, was interrupted or timed out. It may have taken effect.
    Unknown,
}

/// The description of an action. It holds no secrets.
#[derive(Debug, Clone)]
pub struct Action {
    caller: Caller,
    node: String,
    verb: String,
    args: Map<String, Value>,
    workspace: Option<WorkspaceId>,
    has_names: bool,
}

impl Action {
    /// Describes a command that `node` runs for `caller`.
    pub fn of(caller: Caller, node: &str, command: &Description, args: &Value) -> Self {
        Self::with(caller, node, command.verb, args, command.is_plain)
    }

    /// Describes an action that is not a defined command, such as a restore or an automatic drain.
    pub fn new(caller: Caller, node: &str, verb: &str, args: &Value) -> Self {
        Self::with(caller, node, verb, args, policy::is_plain)
    }

    fn with(caller: Caller, node: &str, verb: &str, args: &Value, is_plain: fn(&str) -> bool) -> Self {
        let given = args.as_object().into_iter().flatten().filter(|(_, value)| !value.is_null());
        let mut args: Vec<_> = given
            .map(|(name, value)| (clean(name, NAME_CHARS_MAX), argument(name, value, is_plain(name))))
            .collect();
        // Sort the declared arguments first, so that unknown ones cannot displace them.
        args.sort_by_key(|(name, _)| !is_plain(name));
        let args = args.into_iter().take(ARGUMENTS_MAX).collect();
        Self {
            caller,
            node: node.to_owned(),
            verb: clean(verb, NAME_CHARS_MAX),
            args,
            workspace: None,
            has_names: true,
        }
    }

    /// Adds the id of the workspace that the arguments name.
    #[must_use]
    pub fn in_workspace(self, workspace: WorkspaceId) -> Self {
        Self { workspace: Some(workspace), ..self }
    }

    pub(super) fn without_names(self) -> Self {
        Self { has_names: false, ..self }
    }

    /// Removes the operator's address and the node's name, which a workspace need not know.
    pub(super) fn without_origin(self) -> Self {
        Self { caller: Caller { from: String::new(), ..self.caller }, node: String::new(), ..self }
    }

    /// Returns the entry as it is stored and listed.
    pub(super) fn entry(&self, at_us: Micros, outcome: &Outcome, result: &Value) -> Value {
        let Caller { who, via, from } = &self.caller;
        let mut entry = json!({
            "at_us": at_us, "who": who, "via": via, "from": from, "node": self.node,
            "verb": self.verb, "args": self.args,
        });

        entry["outcome"] = match outcome {
            Outcome::Done => "done".into(),
            Outcome::Refused(_) => "refused".into(),
            Outcome::Unknown => "unknown".into(),
        };
        if let Outcome::Refused(reason) = outcome {
            // The reason may quote any argument.
            let may_leak = self.has_names && self.args.values().any(|value| value == OMITTED);
            entry["error"] = if may_leak { OMITTED.into() } else { clean(reason, TEXT_CHARS_MAX).into() };
        }

        if let Some(id) = affected_id(result) {
            entry["id"] = id.into();
        }
        if let Some(workspace) = &self.workspace {
            entry["workspace"] = workspace.as_str().into();
        }
        if !self.has_names {
            actors_audit::names::remove_names(&mut entry);
        }
        entry
    }
}

/// Returns the stored form of an argument.
fn argument(name: &str, value: &Value, is_plain: bool) -> Value {
    let stored = match value {
        Value::Bool(_) | Value::Number(_) => value.clone(),
        Value::String(token) if name == "token" => id_of_token(token).into(),
        Value::String(text) if is_plain => clean(text, TEXT_CHARS_MAX).into(),
        Value::Array(items) if is_plain => items.iter().map(|item| argument(name, item, is_plain)).collect(),
        _ => OMITTED.into(),
    };
    if stored.to_string().len() <= ARGUMENT_BYTES_MAX { stored } else { OMITTED.into() }
}

/// Returns the id under which `token list` shows a token, given the token or that id.
fn id_of_token(token: &str) -> String {
    let is_id = token.strip_prefix("id-").is_some_and(|digits| token_id(digits) == token);
    if is_id { token.to_owned() } else { token_id(&auth::hash(token)) }
}

/// Returns the id of the token, workspace, user or channel in a request's result.
fn affected_id(result: &Value) -> Option<String> {
    let is_id = |id: &&str| {
        id.len() <= ID_BYTES_MAX && id.bytes().all(|byte| byte.is_ascii_uppercase() || byte.is_ascii_digit())
    };
    let token = result["token"].as_str().map(id_of_token);
    token.or_else(|| result["id"].as_str().filter(is_id).map(str::to_owned))
}

/// Removes the words that contain a token or a URL, and shortens the text.
fn clean(text: &str, chars_max: usize) -> String {
    let is_token = |word: &str| {
        word.len() >= TOKEN_BYTES_MIN && TOKEN_PREFIXES.iter().any(|prefix| word.contains(prefix))
    };
    let words =
        text.split(' ').map(|word| if is_token(word) || word.contains("://") { OMITTED } else { word });
    words.collect::<Vec<_>>().join(" ").chars().take(chars_max).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOKEN: &str = "xoxb-0123456789abcdef0123456789abcdef";

    fn entry(args: &Value, outcome: &Outcome, result: &Value) -> Value {
        Action::new(Caller::system("test"), "n", "some.verb", args).entry(7, outcome, result)
    }

    #[test]
    fn undeclared_text_is_omitted_also_from_the_error() {
        let args = json!({ "user": "ada", "password": "hunter2", "manifest": { "a": "hunter2" }, "days": 3 });
        let entry = entry(&args, &Outcome::Refused("hunter2 is too short".into()), &Value::Null);
        assert_eq!(
            entry["args"],
            json!({ "user": "ada", "password": OMITTED, "manifest": OMITTED, "days": 3 })
        );
        assert_eq!((&entry["outcome"], &entry["error"]), (&json!("refused"), &json!(OMITTED)));
    }

    #[test]
    fn tokens_are_stored_as_their_ids() {
        let id = token_id(&auth::hash(TOKEN));
        for given in [TOKEN, &id] {
            assert_eq!(entry(&json!({ "token": given }), &Outcome::Done, &Value::Null)["args"]["token"], id);
        }
        assert_eq!(entry(&Value::Null, &Outcome::Done, &json!({ "token": TOKEN }))["id"], id);
        assert_eq!(entry(&Value::Null, &Outcome::Done, &json!({ "id": TOKEN }))["id"], Value::Null);
    }

    #[test]
    fn a_token_or_url_in_the_wrong_argument_is_removed() {
        let refused = Outcome::Refused(format!("there is no user {TOKEN:?} at https://u:pw@example.com"));
        let entry = entry(&json!({ "user": TOKEN, "name": "xoxo" }), &refused, &Value::Null);
        assert_eq!(entry["args"], json!({ "user": OMITTED, "name": "xoxo" }));
        assert!(!entry.to_string().contains("0123") && !entry.to_string().contains("pw@"), "{entry}");
    }

    #[test]
    fn a_page_of_the_largest_entries_fits_a_response() {
        let long = "\u{1}".repeat(10_000);
        let mut args: Map<_, _> = (0..1000).map(|n| (format!("{n}{long}"), json!(u64::MAX))).collect();
        for name in ["name", "user", "workspace", "channel", "cell", "node", "kind", "member", "scope"] {
            args.insert(name.to_owned(), "x\u{1}".repeat(56).into());
        }
        let action = Action::new(Caller::system("test"), "n", &long, &args.into());
        let entry = action.entry(7, &Outcome::Refused(long), &Value::Null);
        assert!(entry["args"]["workspace"].as_str().unwrap().starts_with('x'));
        assert!(entry.to_string().len() * crate::audit::PAGE_ENTRIES_MAX as usize <= 900 * 1024);
    }
}
