//! Services and error codes each have one list, which the product's code must use.

use super::tree::{File, RuleViolation, Tree};
use super::{Rule, rust};
use actors_channel::extensions::Service;

/// The text that precedes an error code.
const CODE_FORMS: [&str; 5] =
    ["Refusal::Named(", "Failure::named(", "Refusal::named(", "Decision::refuse(", "::validation("];
/// The domain rules also return codes as plain errors.
const MODEL_CODE_FORMS: [&str; 2] = ["Err(", "ok_or("];

/// The rules for services and error codes.
pub const RULES: &[Rule] = &[SERVICES, SERVICE_TABLE, CODES];

/// Returns the product's files, each with its code outside tests.
fn product(tree: &Tree) -> impl Iterator<Item = (&File, String)> {
    let tests = rust::test_modules(tree);
    let is_product = move |file: &&File| {
        let path = file.path.trim_end_matches(".rs");
        let is_test = tests.iter().any(|module| path == module || path.starts_with(&format!("{module}/")));
        !is_test && ["actors/", "cells/"].iter().any(|folder| path.starts_with(folder))
    };
    tree.ending(".rs").filter(is_product).map(|file| (file, rust::product(&rust::code(&file.text))))
}

const SERVICES: Rule = Rule {
    description: "Register a service, so that the start checks it, or use get_or_default for state",
    check: |tree| {
        let mut found = Vec::new();
        for (file, code) in product(tree) {
            for form in ["extensions().insert", "extensions.insert"] {
                found.extend(
                    code.match_indices(form).map(|(at, _)| file.violation(rust::line_of(&code, at), form)),
                );
            }
        }
        found
    },
};

const SERVICE_TABLE: Rule = Rule {
    description: "List every service in Service::ALL and in the architecture",
    check: |tree| {
        let Some(page) = tree.file("ARCHITECTURE.md") else { return Vec::new() };
        let Some(list) = tree.file("actors/channel/src/extensions/service.rs") else {
            return vec![page.violation(1, "the list of services has moved")];
        };
        let variants = list.text.lines().filter_map(|line| line.trim().strip_suffix(','));
        let unlisted = variants.filter(|name| name.chars().all(char::is_alphanumeric)).filter(|name| {
            let is_checked = Service::ALL.iter().any(|service| format!("{service:?}") == *name);
            !is_checked || !page.text.contains(&format!("`{name}`"))
        });
        unlisted.map(|name| list.violation(1, name)).collect()
    },
};

const CODES: Rule = Rule {
    description: "Declare an error code in proto/src/code.rs, and use its constant",
    check: literal_codes,
};

fn literal_codes(tree: &Tree) -> Vec<RuleViolation> {
    let mut found = Vec::new();
    for (file, code) in product(tree) {
        let further = if file.path.starts_with("actors/model/") { &MODEL_CODE_FORMS[..] } else { &[] };
        // A line without code is a comment or a test.
        let lines = file.lines().zip(code.lines()).filter(|(_, code)| !code.trim().is_empty());
        for ((number, line), _) in lines {
            let arguments = CODE_FORMS.iter().chain(further).flat_map(|form| line.split(form).skip(1));
            let literals = arguments.filter_map(|argument| argument.strip_prefix('"')?.split('"').next());
            found
                .extend(literals.filter(|text| !text.contains(' ')).map(|text| file.violation(number, text)));
        }
    }
    found
}

#[test]
fn finds_a_service_that_bypasses_the_check() {
    let text =
        "fn a() {\n router.extensions().insert(b);\n}\n#[cfg(test)]\nfn c() { extensions.insert(d); }\n";
    let files = [("actors/src/a.rs", text), ("tests/suite/a.rs", text)];
    assert_eq!(super::violations(&SERVICES, &files), ["actors/src/a.rs:2"]);
}

#[test]
fn finds_services_that_a_list_lacks() {
    let list = "actors/channel/src/extensions/service.rs";
    let files =
        [("ARCHITECTURE.md", "`Bus`, `Unknown`"), (list, " Bus,\n Notifier,\n Unknown,\n Self::Bus,\n")];
    assert_eq!(super::violations(&SERVICE_TABLE, &files).len(), 2);
}

#[test]
fn finds_codes_that_are_written_as_literals() {
    let text =
        "Refusal::Named(\"no_tea\");\nRefusal::Named(code::NO_TEXT);\nErr(\"no_tea\");\nErr(\"no tea\");\n";
    let files = [("actors/model/src/a.rs", text), ("cells/src/a.rs", text)];
    let expected = ["actors/model/src/a.rs:1", "actors/model/src/a.rs:3", "cells/src/a.rs:1"];
    assert_eq!(super::violations(&CODES, &files), expected);
}
