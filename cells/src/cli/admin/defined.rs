//! Derives the subcommands of `waggle admin` from the definitions of the operator commands.

use super::{SpecialCommand, app, cluster};
use actors::node::commands::descriptions;
use actors_files::emoji;
use cells_operator::Request;
use clap::{Arg, ArgMatches, Command, Error, FromArgMatches, Subcommand};
use std::io::Read;

/// Maximum size of a file of certificates that is read, in bytes.
const CERTIFICATES_BYTES_MAX: u64 = 64 * 1024;

/// The help for the first word of the commands, in the order shown.
const GROUPS: &[(&str, &str)] = &[
    ("workspace", "Manage workspaces"),
    ("user", "Manage users and bots"),
    ("token", "Manage tokens. Each token is shown only once"),
    ("sso", "Manage single sign-on by OpenID Connect"),
    ("scim", "Manage the token with which a directory provisions users and groups"),
    ("ldap", "Manage sign-in with an LDAP directory, and its sync"),
    ("channel", "Manage channels"),
    ("usergroup", "Manage user groups"),
    ("app", "Manage Slack apps and their bots"),
    ("webhook", "Manage incoming webhooks"),
    ("emoji", "Manage a workspace's custom emoji"),
    ("invitation", "Invite people to a workspace"),
    ("two-factor", "Require two-factor sign-in in a workspace"),
    ("settings", "Show and change who may do what in a workspace"),
    ("message", "Delete messages"),
    ("file", "Delete files and revoke their public links"),
    ("report", "Handle reported messages"),
    ("search", "Watch and control search indexing on all nodes"),
    ("region", "Manage standbys and failover between storing regions"),
    ("operator", "Revoke the certificates of remote operators"),
    ("console", "Sign operators in to the console in the browser"),
];

/// A subcommand of `waggle admin`.
#[derive(Debug)]
pub(super) enum AdminCommand {
    /// It sends this request and prints the result.
    Defined(Request),
    Special(Box<SpecialCommand>),
}

impl FromArgMatches for AdminCommand {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, Error> {
        for command in descriptions() {
            let Some((group, name)) = command.words.split_once(' ') else { continue };
            if let Some((_, matches)) = matches.subcommand().filter(|(given, _)| *given == group)
                && let Some(matches) = matches.subcommand_matches(name)
            {
                let (verb, args) = (command.parse)(matches)?;
                return Ok(Self::Defined(Request { verb: verb.to_owned(), args }));
            }
        }
        Ok(Self::Special(Box::new(SpecialCommand::from_arg_matches(matches)?)))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        Self::from_arg_matches(matches).map(|command| *self = command)
    }
}

impl Subcommand for AdminCommand {
    fn augment_subcommands(admin: Command) -> Command {
        let new_group =
            |name: &'static str| Command::new(name).subcommand_required(true).arg_required_else_help(true);
        let admin = admin.subcommands(GROUPS.iter().map(|&(name, about)| new_group(name).about(about)));
        let mut admin = SpecialCommand::augment_subcommands(admin);
        for command in descriptions() {
            let Some((group, name)) = command.words.split_once(' ') else { continue };
            if admin.find_subcommand(group).is_none() {
                admin = admin.subcommand(new_group(group));
            }
            let subcommand = (command.augment)(Command::new(name)).mut_args(read_files);
            admin = admin.mut_subcommand(group, |group| group.subcommand(subcommand));
        }
        admin
    }

    fn augment_subcommands_for_update(admin: Command) -> Command {
        Self::augment_subcommands(admin)
    }

    fn has_subcommand(name: &str) -> bool {
        SpecialCommand::has_subcommand(name)
            || descriptions().any(|command| command.words.split(' ').next() == Some(name))
    }
}

/// Makes an argument that names a file stand for the file's content, which is what the node needs.
fn read_files(arg: Arg) -> Arg {
    match arg.get_id().as_str() {
        "manifest" => arg.value_parser(app::read_manifest),
        "revoked" => arg.value_parser(cluster::read_certificate_id),
        "image" => arg.value_parser(read_image),
        "ca_certificates" => arg.value_parser(read_certificates),
        _ => arg,
    }
}

/// Reads an emoji's image. Of a larger file than allowed, it reads just enough for the node to refuse it.
fn read_image(path: &str) -> std::io::Result<serde_json::Value> {
    let mut image = Vec::new();
    std::fs::File::open(path)?.take(emoji::BYTES_MAX as u64 + 1).read_to_end(&mut image)?;
    Ok(emoji::encode(&image).into())
}

/// Reads a PEM file. An empty path stands for no certificates. The node refuses a text that has reached the limit.
fn read_certificates(path: &str) -> std::io::Result<serde_json::Value> {
    let mut text = String::new();
    if !path.is_empty() {
        std::fs::File::open(path)?.take(CERTIFICATES_BYTES_MAX).read_to_string(&mut text)?;
    }
    Ok(text.into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::Cli;
    use clap::CommandFactory;
    use serde_json::json;
    use std::collections::BTreeSet;

    #[test]
    fn every_command_has_its_own_verb_and_valid_arguments() {
        Cli::command().debug_assert();
        let verbs: BTreeSet<&str> = descriptions().map(|command| command.verb).collect();
        assert_eq!(verbs.len(), descriptions().count());
    }

    #[test]
    fn a_command_line_becomes_the_released_request() {
        let workspace = json!({ "workspace": "w" });
        let manifest = json!({ "display_information": { "name": "a" } });
        for (line, verb, args) in [
            ("workspace limit", "limits.show", workspace.clone()),
            ("workspace limit --fan-out 5", "limits.set", json!({ "workspace": "w", "fan_out": "5" })),
            ("workspace write-behind", "write_behind.show", workspace.clone()),
            ("workspace write-behind off", "write_behind.set", json!({ "workspace": "w", "on": false })),
            ("user list", "user.list", workspace),
            (
                "user create a --bot",
                "user.create",
                json!({ "workspace": "w", "name": "a", "bot": true, "guest": false }),
            ),
            (
                "token create --user a --scope x,y",
                "token.create",
                json!({ "workspace": "w", "user": "a", "scope": ["x", "y"] }),
            ),
            ("app create a", "app.create", json!({ "workspace": "w", "manifest": manifest })),
        ] {
            let words = format!("admin {line} --workspace w");
            let matches =
                AdminCommand::augment_subcommands(Command::new("admin")).get_matches_from(words.split(' '));
            let Ok(AdminCommand::Defined(request)) = AdminCommand::from_arg_matches(&matches) else {
                panic!("{line}")
            };
            assert_eq!(request, Request { verb: verb.to_owned(), args }, "{line}");
        }
    }
}
