//! `waggle admin`: sends administrative requests to a running node, and prints only the new id or token.

mod app;
mod archive;
mod audit;
mod backup;
mod cluster;
mod console;
mod limit;
mod list;
mod search;
mod store;
mod store_copy;

use super::table;
use app::App;
use archive::{Export, Import};
use cells_operator::Request;
use clap::{Args, Subcommand, ValueEnum};
use cluster::Cluster;
use search::Search;
use serde_json::{Value, json};
use std::{path::PathBuf, process::ExitCode};
use store::{DatabaseCommand, StoreCommand};

/// Create workspaces, users, tokens and channels on a running node.
#[derive(Debug, Args)]
pub(super) struct Admin {
    /// The node's data directory or operator socket, or tls://HOST:PORT [default: $WAGGLE_DATA or ./waggle-data].
    #[arg(long, value_name = "OPERATOR", global = true)]
    node: Option<PathBuf>,
    #[command(flatten)]
    remote: super::remote::RemoteOptions,
    /// Print the full response as one line of JSON.
    #[arg(long, global = true)]
    json: bool,
    #[command(subcommand)]
    noun: AdminCommand,
}

#[derive(Debug, Subcommand)]
enum AdminCommand {
    /// Manage workspaces.
    #[command(subcommand)]
    Workspace(Workspace),
    /// List the changes that operators have made, newest first.
    Audit(audit::Audit),
    /// Sign operators in to the console in the browser.
    #[command(subcommand)]
    Console(console::Console),
    /// Manage users and bots.
    #[command(subcommand)]
    User(User),
    /// Manage tokens. Each token is shown only once.
    #[command(subcommand)]
    Token(Token),
    /// Manage channels.
    #[command(subcommand)]
    Channel(Channel),
    /// Manage Slack apps and their bots.
    #[command(subcommand)]
    App(App),
    /// Manage incoming webhooks.
    #[command(subcommand)]
    Webhook(Webhook),
    /// Manage a workspace's custom emoji.
    #[command(subcommand)]
    Emoji(Emoji),
    /// Watch and control search indexing on all nodes.
    #[command(subcommand)]
    Search(Search),
    /// Inspect the stored data, and maintain the database.
    #[command(subcommand)]
    Store(StoreCommand),
    /// Import a Slack export. Existing data is left unchanged.
    Import(Import),
    /// Export a workspace in Slack's export format.
    Export(Export),
    /// Save a consistent backup of a running node's embedded store and files.
    Backup(backup::Backup),
    /// Restore a backup into a data directory that has no store. Needs no running node.
    Restore(backup::Restore),
    /// Manage the certificates with which nodes authenticate each other.
    #[command(subcommand)]
    Cluster(Cluster),
}

#[derive(Debug, Subcommand)]
enum Workspace {
    /// Create a workspace and print its id.
    Create {
        name: String,
        /// Number of 16-slot blocks to spread its channels over: a power of two from 1 to 256. Each block lives on at
        /// most four nodes. Cannot be changed later.
        #[arg(long, value_name = "N")]
        spread: Option<u16>,
        /// Place the whole workspace on this block (0 to 255), to isolate it from other workspaces.
        #[arg(long, value_name = "N", conflicts_with = "spread")]
        block: Option<u16>,
    },
    /// List all workspaces.
    List,
    Limit(limit::Limit),
    /// Show or change how long messages and files are kept. Older ones are deleted permanently.
    Retention {
        /// A period such as 12h, 90d or 7y; `forever`; or `default` to follow actors.retention_hours.
        period: Option<String>,
        /// Workspace name or id.
        #[arg(long)]
        workspace: String,
    },
    /// Show or change whether gateways accept native clients' posts while the store is slow or down. Such a post is
    /// lost if its gateway's disk is lost before the store returns.
    WriteBehind {
        /// The new setting.
        #[arg(value_parser = ["on", "off"])]
        setting: Option<String>,
        /// Workspace name or id.
        #[arg(long)]
        workspace: String,
    },
}

#[derive(Debug, Subcommand)]
enum User {
    /// Create a user or a bot and print its id.
    Create {
        name: String,
        /// Workspace name or id.
        #[arg(long)]
        workspace: String,
        /// Create a bot user.
        #[arg(long)]
        bot: bool,
        /// Create a guest, who sees only the channels they are invited to.
        #[arg(long, conflicts_with = "bot")]
        guest: bool,
        /// Email address. Must be unique in the workspace.
        #[arg(long)]
        email: Option<String>,
    },
    /// Print a link that signs a user in to the web client. It works once, within 24 hours.
    Link(UserArgs),
    /// Revoke a user's credentials and cancel their reminders and scheduled messages. Their messages are kept.
    Deactivate(UserArgs),
    /// Restore a user's account. Old tokens, sessions and the password stay revoked, so issue a new token or link.
    Reactivate(UserArgs),
    /// List a workspace's users and bots.
    List(list::Filter),
}

#[derive(Debug, Args)]
struct UserArgs {
    /// User name or id.
    user: String,
    /// Workspace name or id.
    #[arg(long)]
    workspace: String,
}

#[derive(Debug, Subcommand)]
enum Token {
    /// Create a token and print it.
    Create {
        /// Workspace name or id.
        #[arg(long)]
        workspace: String,
        /// User name or id.
        #[arg(long)]
        user: String,
        /// Token kind. Defaults to `bot` for bots and `user` for people.
        #[arg(long, value_enum, ignore_case = true)]
        kind: Option<TokenKind>,
        /// Comma-separated scopes. Defaults to all scopes allowed for the token kind.
        #[arg(long, value_delimiter = ',', value_name = "S,...")]
        scope: Vec<String>,
    },
    /// Revoke a token and close the sessions opened with it.
    Revoke {
        /// The token, or its id from `token list`.
        token: String,
    },
    /// List a workspace's tokens, without their secrets.
    List {
        #[command(flatten)]
        filter: list::Filter,
        /// List only the tokens of this user (name or id).
        #[arg(long)]
        user: Option<String>,
    },
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum TokenKind {
    User,
    Bot,
    App,
}

#[derive(Debug, Subcommand)]
enum Channel {
    /// Create a channel and print its id.
    Create {
        name: String,
        /// Workspace name or id.
        #[arg(long)]
        workspace: String,
        /// Make the channel invitation-only.
        #[arg(long)]
        private: bool,
    },
    /// List a workspace's public and private channels.
    List(list::Filter),
    /// Add a user to a channel and print the channel's id.
    Join {
        /// Workspace name or id.
        #[arg(long)]
        workspace: String,
        /// Channel name or id.
        #[arg(long)]
        channel: String,
        /// User name or id.
        #[arg(long)]
        user: String,
    },
}

#[derive(Debug, Subcommand)]
enum Webhook {
    /// Create an incoming webhook and print its URL. Keep the URL secret.
    Create {
        /// Workspace name or id.
        #[arg(long)]
        workspace: String,
        /// Channel name or id.
        #[arg(long)]
        channel: String,
        /// Name or id of the bot that posts the messages.
        #[arg(long)]
        user: String,
    },
}

#[derive(Debug, Subcommand)]
enum Emoji {
    /// Add an emoji and print its name.
    Add {
        name: String,
        /// Workspace name or id.
        #[arg(long)]
        workspace: String,
        /// URL of the emoji's image.
        #[arg(long, required_unless_present = "alias_for", conflicts_with = "alias_for")]
        url: Option<String>,
        /// Make the new emoji an alias for this one.
        #[arg(long, value_name = "EMOJI")]
        alias_for: Option<String>,
    },
    /// Remove an emoji and print its name.
    Remove {
        name: String,
        /// Workspace name or id.
        #[arg(long)]
        workspace: String,
    },
}

impl Admin {
    pub(super) fn run(mut self) -> ExitCode {
        if let Err(code) = self.remote.apply(&mut self.node) {
            return code;
        }
        let request = match self.noun.request() {
            Ok(request) => request,
            Err(SpecialCommand::Audit(audit)) => return audit.run(self.node, self.json),
            Err(SpecialCommand::Database(command)) => return command.run(self.json),
            Err(SpecialCommand::Cluster(cluster)) => return run_offline(cluster, self.json),
            Err(SpecialCommand::Import(import)) => return import.run(self.node, self.json),
            Err(SpecialCommand::Backup(backup)) => return backup.run(self.node, self.json),
            Err(SpecialCommand::Restore(restore)) => return restore.run(self.json),
            Err(SpecialCommand::Export(export)) => return export.run(self.node, self.json),
        };
        let search_order =
            request.verb.strip_prefix("search.").filter(|verb| *verb != "status").map(str::to_owned);
        let result = match list::request_all_pages(self.node, request) {
            Ok(result) => result,
            Err(code) => return code,
        };
        for warning in result["warnings"].as_array().into_iter().flatten().filter_map(Value::as_str) {
            eprintln!("waggle: warning: {}", super::terminal::escape_lines(warning));
        }
        println!("{}", super::terminal::escape_lines(&format_result(&result, self.json)));
        search_order.map_or(ExitCode::SUCCESS, |order| search::exit_code(&order, &result))
    }
}

/// Runs a certificate command, which needs no node.
fn run_offline(cluster: Cluster, json: bool) -> ExitCode {
    if cluster.mixes_roles() {
        eprintln!("waggle: the operator role cannot be combined with --cell or with a node's roles");
        return ExitCode::from(super::exit::USAGE);
    }
    match cluster.run() {
        Ok(result) => {
            println!("{}", format_result(&result, json));
            ExitCode::SUCCESS
        }
        Err(error) => {
            eprintln!("waggle: {error:#}");
            ExitCode::FAILURE
        }
    }
}

/// Formats a result for stdout: environment variables, a table, or just the new URL, token or id. Prints JSON if `json`
/// is set or none of these applies.
fn format_result(result: &Value, json: bool) -> String {
    if let Some(lines) = app::environment(result).filter(|_| !json) {
        return lines;
    }
    if let Some(table) = app::listing(result).filter(|_| !json) {
        return table;
    }
    if let Some(rows) = as_list(result).filter(|_| !json) {
        return table::listing(rows);
    }
    let word = ["url", "token", "id"].iter().find_map(|name| result[name].as_str());
    match word {
        Some(word) if !json => word.to_owned(),
        _ => result.to_string(),
    }
}

/// Returns the result's array, if that is its only field.
fn as_list(result: &Value) -> Option<&Vec<Value>> {
    let mut all = result.as_object()?.values();
    all.next()?.as_array().filter(|_| all.next().is_none())
}

/// A command that sends several requests to a node, or none.
enum SpecialCommand {
    Audit(audit::Audit),
    Database(DatabaseCommand),
    Cluster(Cluster),
    Import(Import),
    Export(Export),
    Backup(backup::Backup),
    Restore(backup::Restore),
}

impl Workspace {
    fn request(self) -> (&'static str, Value) {
        match self {
            Self::Create { name, spread, block } => {
                ("workspace.create", json!({ "name": name, "spread": spread, "block": block }))
            }
            Self::List => ("workspace.list", json!({})),
            Self::Limit(limit) => limit.request(),
            Self::Retention { period, workspace } => {
                let verb = if period.is_some() { "retention.set" } else { "retention.show" };
                (verb, json!({ "workspace": workspace, "period": period }))
            }
            Self::WriteBehind { setting, workspace } => {
                let verb = if setting.is_some() { "write_behind.set" } else { "write_behind.show" };
                (verb, json!({ "workspace": workspace, "on": setting.map(|setting| setting == "on") }))
            }
        }
    }
}

impl AdminCommand {
    /// Builds the request for a single-request command. Omits options that were not given.
    fn request(self) -> Result<Request, SpecialCommand> {
        let (verb, mut args) = match self {
            Self::Workspace(workspace) => workspace.request(),
            Self::Search(Search::Status) => ("search.status", json!({})),
            Self::Search(Search::Pause) => ("search.pause", json!({})),
            Self::Search(Search::Resume) => ("search.resume", json!({})),
            Self::Search(Search::Reindex) => ("search.reindex", json!({})),
            Self::User(User::Create { name, workspace, bot, guest, email }) => (
                "user.create",
                json!({ "name": name, "workspace": workspace, "bot": bot, "guest": guest, "email": email }),
            ),
            Self::User(User::Link(UserArgs { user, workspace })) => {
                ("user.link", json!({ "user": user, "workspace": workspace }))
            }
            Self::User(User::Deactivate(UserArgs { user, workspace })) => {
                ("user.deactivate", json!({ "user": user, "workspace": workspace }))
            }
            Self::User(User::Reactivate(UserArgs { user, workspace })) => {
                ("user.reactivate", json!({ "user": user, "workspace": workspace }))
            }
            Self::Token(Token::Create { workspace, user, kind, scope }) => {
                let kind = kind.and_then(|kind| kind.to_possible_value());
                let kind = kind.map(|kind| kind.get_name().to_owned());
                let scope = Some(scope).filter(|scope| !scope.is_empty());
                (
                    "token.create",
                    json!({ "workspace": workspace, "user": user, "kind": kind, "scope": scope }),
                )
            }
            Self::Token(Token::Revoke { token }) => ("token.revoke", json!({ "token": token })),
            Self::Channel(Channel::Create { name, workspace, private }) => {
                ("channel.create", json!({ "name": name, "workspace": workspace, "private": private }))
            }
            Self::Channel(Channel::Join { workspace, channel, user }) => {
                ("channel.join", json!({ "workspace": workspace, "channel": channel, "user": user }))
            }
            Self::User(User::List(filter)) => ("user.list", json!({ "workspace": filter.workspace })),
            Self::Channel(Channel::List(filter)) => {
                ("channel.list", json!({ "workspace": filter.workspace }))
            }
            Self::Token(Token::List { filter, user }) => {
                ("token.list", json!({ "workspace": filter.workspace, "user": user }))
            }
            Self::Audit(audit) => return Err(SpecialCommand::Audit(audit)),
            Self::Console(console) => console.request(),
            Self::App(app) => app.request(),
            Self::Webhook(Webhook::Create { workspace, channel, user }) => {
                ("webhook.create", json!({ "workspace": workspace, "channel": channel, "user": user }))
            }
            Self::Emoji(Emoji::Add { name, workspace, url, alias_for }) => (
                "emoji.add",
                json!({ "name": name, "workspace": workspace, "url": url, "alias_for": alias_for }),
            ),
            Self::Emoji(Emoji::Remove { name, workspace }) => {
                ("emoji.remove", json!({ "name": name, "workspace": workspace }))
            }
            Self::Store(StoreCommand::Stat) => ("store.stat", json!({})),
            Self::Store(StoreCommand::Database(command)) => return Err(SpecialCommand::Database(command)),
            Self::Cluster(cluster) => return Err(SpecialCommand::Cluster(cluster)),
            Self::Backup(backup) => return Err(SpecialCommand::Backup(backup)),
            Self::Restore(restore) => return Err(SpecialCommand::Restore(restore)),
            Self::Import(import) => return Err(SpecialCommand::Import(import)),
            Self::Export(export) => return Err(SpecialCommand::Export(export)),
        };
        if let Value::Object(map) = &mut args {
            map.retain(|_, value| !value.is_null());
        }
        Ok(Request { verb: verb.to_owned(), args })
    }
}
