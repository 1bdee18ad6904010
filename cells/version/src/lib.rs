//! The version and commit that `waggle --version` prints.
//!
//! This is a macro, so that a new commit recompiles only the binary that calls it. A build script would also recompile
//! its package's library, and every crate that depends on that.

use proc_macro::TokenStream;
use std::path::{Path, PathBuf};
use std::process::Command;

/// A placeholder, which `git archive` replaces with the commit.
const ARCHIVED_COMMIT: &str = include_str!("../commit.txt");
/// Number of the commit's digits that are shown.
const COMMIT_DIGITS: usize = 8;

/// Expands to the calling package's version and its commit, such as `"1.2.3 (0123abcd)"`. An unknown commit is left
/// out. The calling package must be directly below the repository's root.
#[proc_macro]
pub fn version_with_commit(_input: TokenStream) -> TokenStream {
    let root = PathBuf::from(std::env::var_os("CARGO_MANIFEST_DIR").unwrap_or_default()).join("..");
    let commit = git(&root, &["rev-parse", "HEAD"]).unwrap_or_else(|| ARCHIVED_COMMIT.to_owned());
    let suffix = match commit.get(..COMMIT_DIGITS) {
        Some(digits) if digits.bytes().all(|digit| digit.is_ascii_hexdigit()) => format!(" ({digits})"),
        _ => String::new(),
    };
    // Cargo recompiles the caller when an included file changes. The unused bytes do not reach the binary.
    let includes: Vec<String> =
        head_files(&root).iter().map(|path| format!("const _: &[u8] = include_bytes!({path:?});")).collect();
    let code = format!("{{ {} concat!(env!(\"CARGO_PKG_VERSION\"), {suffix:?}) }}", includes.concat());
    code.parse().expect("the generated block is valid Rust")
}

/// Returns the files that change with the checked-out commit. The reflog covers a branch whose ref is packed.
fn head_files(root: &Path) -> Vec<String> {
    let branch = git(root, &["symbolic-ref", "HEAD"]);
    ["HEAD", "logs/HEAD", "reftable/tables.list"]
        .into_iter()
        .chain(branch.as_deref())
        .filter_map(|name| git(root, &["rev-parse", "--git-path", name]))
        .map(|path| root.join(path))
        .filter(|path| path.is_file())
        .filter_map(|path| path.into_os_string().into_string().ok())
        .collect()
}

/// Returns the output of a Git command, or `None` if Git is missing or `root` is not a checkout.
fn git(root: &Path, arguments: &[&str]) -> Option<String> {
    // Without `--git-dir`, an archive that is unpacked inside another repository would get that repository's commit.
    let output = Command::new("git").current_dir(root).arg("--git-dir=.git").args(arguments).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
