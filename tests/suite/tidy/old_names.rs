//! Compatibility rules: the old names in each crate's `compat` module are only for programs outside this repository.
//!
//! The compiler reports the use of a renamed method, which is deprecated. It cannot report the use of a re-export.

use super::crates::{Member, members};
use super::paths::{CodePath, paths};
use super::tree::{File, RuleViolation, Tree};
use super::{Rule, rust};
use std::collections::BTreeSet;

/// The tests of the released names. They must use the old names.
const RELEASED_TESTS: &str = "tests/suite/released";

/// The compatibility rules.
pub const RULES: &[Rule] = &[OLD_NAMES];

const OLD_NAMES: Rule =
    Rule { description: "Use the current name, which compat.rs shows", check: find_old_names };

fn find_old_names(tree: &Tree) -> Vec<RuleViolation> {
    let members = members(tree);
    let old: BTreeSet<String> = members.iter().flat_map(|member| old_paths(tree, member)).collect();
    let is_exempt =
        |file: &File| file.path.ends_with("/src/compat.rs") || file.path.starts_with(RELEASED_TESTS);
    let mut found = Vec::new();
    for file in tree.ending(".rs").filter(|file| !is_exempt(file)) {
        let code = file.code();
        let module = module_of(&members, file);
        // A module publishes its old names with `pub use crate::compat::MODULE::*`.
        let publishes = |path: &CodePath| path.name == "*" && path.segments.contains(&"compat");
        for path in paths(code).iter().filter(|path| !publishes(path)) {
            let segments = absolute(&module, path);
            if (1..=segments.len()).any(|length| old.contains(&segments[..length].join("::"))) {
                found.push(file.violation(rust::line_of(code, path.at), segments.join("::")));
            }
        }
    }
    found
}

/// Returns the paths that exist only because of a crate's `compat` module.
fn old_paths(tree: &Tree, member: &Member) -> Vec<String> {
    let Some(file) = tree.file(&format!("{}/src/compat.rs", member.folder)) else { return Vec::new() };
    let crate_name = member.name.replace('-', "_");
    let mut found = vec![format!("{crate_name}::compat")];
    for path in paths(file.code()).iter().filter(|path| path.is_import) {
        let segments = [&path.modules[..], &[path.name]].concat();
        let is_file = |length: &usize| {
            tree.file(&format!("{}/src/{}.rs", member.folder, segments[..*length].join("/"))).is_some()
        };
        // The old path ends at the first segment that is not a current module.
        let current = (1..segments.len()).take_while(is_file).count();
        found.push(format!("{crate_name}::{}", segments[..=current].join("::")));
    }
    found
}

/// Returns the path of a library's module, starting with the crate name. It is empty for a file outside a library.
fn module_of(members: &[Member], file: &File) -> Vec<String> {
    let inside = |member: &Member| {
        let path = file.path.strip_prefix(&member.folder)?.strip_prefix("/src/")?.strip_suffix(".rs")?;
        let modules = path.split('/').filter(|_| path != "lib").map(str::to_owned);
        Some([member.name.replace('-', "_")].into_iter().chain(modules).collect())
    };
    members.iter().find_map(inside).unwrap_or_default()
}

/// Resolves `crate`, `self` and `super` in a path that occurs in the file of this module.
fn absolute<'a>(module: &'a [String], path: &CodePath<'a>) -> Vec<&'a str> {
    let mut segments: Vec<&str> = Vec::new();
    if ["crate", "self", "super"].contains(&path.segments[0]) {
        segments.extend(module.iter().map(String::as_str).chain(path.modules.iter().copied()));
    }
    for segment in &path.segments {
        match *segment {
            "crate" => segments.truncate(1),
            "super" => _ = segments.pop(),
            "self" => {}
            _ => segments.push(segment),
        }
    }
    segments
}

#[test]
fn finds_old_names_except_in_the_tests_of_released_names() {
    let compat =
        "pub mod boot { pub use crate::boot::{Node as Running}; }\npub mod links { pub use other::Links; }\n";
    let inside = "pub use crate::compat::boot::*;\nuse crate::{boot::Node, links};\nuse super::boot::Running;\n\
                  use crate::compat::boot::Running;\n";
    let outside = "use cells::boot::Node;\nfn a() { cells::links::Links::new() }\n// cells::boot::Running\n";
    let files = [
        ("Cargo.toml", "workspace.members = ['cells']"),
        ("cells/Cargo.toml", ""),
        ("cells/src/compat.rs", compat),
        ("cells/src/boot.rs", inside),
        ("tests/suite/a.rs", outside),
        ("tests/suite/released/a.rs", outside),
    ];
    let expected =
        ["cells/src/boot.rs:2", "cells/src/boot.rs:3", "cells/src/boot.rs:4", "tests/suite/a.rs:2"];
    assert_eq!(super::violations(&OLD_NAMES, &files), expected);
}
