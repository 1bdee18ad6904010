//! The `waggle` binary.

use cells::cli::Cli;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{CommandFactory, FromArgMatches};
use std::os::unix::process::CommandExt;
use std::process::{Command, ExitCode};

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// Scripts read the version as the second word of `--version`, so the commit follows it.
const LONG_VERSION: &str = cells_version::version_with_commit!();

/// mimalloc's options for a node.
const ALLOCATOR_OPTIONS: [(&str, &str); 3] = [
    // It takes back what other threads have freed after this many slow allocations. With its default of 10,000, a
    // node's memory keeps growing long after its caches are full.
    ("MIMALLOC_GENERIC_COLLECT", "1000"),
    // It returns free memory to the system after this many seconds. Until then that memory counts against the node's
    // limit, which the default of 4 lets a burst exceed.
    ("MIMALLOC_ARENA_PURGE_MULT", "1"),
    // Some kernels give every process huge pages, which triple the memory of a small node.
    ("MIMALLOC_ALLOW_THP", "0"),
];

fn main() -> ExitCode {
    restart_with_allocator_options();
    parse_arguments().run().unwrap_or_else(|error| {
        eprintln!("waggle: {}", with_causes(&error));
        ExitCode::FAILURE
    })
}

/// Joins an error and its causes. Some errors already include their cause, which is then not repeated.
fn with_causes(error: &anyhow::Error) -> String {
    let mut text = error.to_string();
    for cause in error.chain().skip(1).map(ToString::to_string) {
        if !text.contains(&cause) {
            text = format!("{text}: {cause}");
        }
    }
    text
}

/// Replaces a node's process with one that has the options, unless they are set. mimalloc reads its environment before
/// `main`, and its function for options is unsafe.
fn restart_with_allocator_options() {
    let mut missing = ALLOCATOR_OPTIONS.to_vec();
    missing.retain(|(name, _)| std::env::var_os(name).is_none());

    let arguments: Vec<_> = std::env::args_os().collect();
    let [program, verb, rest @ ..] = &arguments[..] else { return };
    if verb == "serve"
        && !missing.is_empty()
        && let Ok(path) = std::env::current_exe()
    {
        // If this fails, the node runs with the defaults.
        let _ = Command::new(path).arg0(program).arg(verb).args(rest).envs(missing).exec();
    }
}

fn parse_arguments() -> Cli {
    let matches = Cli::command().long_version(LONG_VERSION).try_get_matches();
    let mut matches = matches.unwrap_or_else(|error| without_stray_value(error).exit());
    Cli::from_arg_matches_mut(&mut matches).unwrap_or_else(|error| error.format(&mut Cli::command()).exit())
}

/// Hides an unexpected word that may hold a secret: a URL, or a value that a space has cut from its `--set`.
fn without_stray_value(mut error: clap::Error) -> clap::Error {
    let context = match error.kind() {
        ErrorKind::UnknownArgument => ContextKind::InvalidArg,
        ErrorKind::InvalidSubcommand => ContextKind::InvalidSubcommand,
        _ => return error,
    };
    let word = error.get(context).map_or_default(ToString::to_string);
    let has_set = std::env::args_os().any(|argument| argument.as_encoded_bytes().starts_with(b"--set"));

    let tip = if word.contains(":/") {
        "it is a URL; that of a database follows an option such as --store"
    } else if has_set && error.kind() == ErrorKind::UnknownArgument && !word.starts_with('-') {
        "--set takes SECTION.KEY=VALUE as one argument; quote it if it has a space"
    } else {
        return error;
    };
    error.insert(context, ContextValue::String("...".to_owned()));
    error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
    error
}
