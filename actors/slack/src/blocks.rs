//! Block Kit validation: checks that Slack would accept the blocks, and reports the location of each error.
//!
//! `schema.rs` holds the schema of blocks and elements, and this module interprets it. Slack keeps adding to Block Kit,
//! so fields that the schema does not list are accepted, and a type that it does not list causes only a warning.

mod complete;
mod fallback;
mod schema;

pub use complete::{add_ids, find_element, link_urls};
pub use fallback::{fallback_text, text_blocks};

use serde_json::Value;
use std::fmt::Display;

/// Maximum number of errors reported in one response.
const ERRORS_MAX: usize = 20;
/// Maximum number of blocks in a message (Slack's limit).
const BLOCKS_MAX: usize = 50;
/// Maximum length of the name of an unknown type, in characters.
const TYPE_CHARS_MAX: usize = 50;

/// The type of a field's value. Lengths are in characters.
enum FieldKind {
    /// A string with this maximum length.
    Text(usize),
    /// A non-empty `plain_text` or `mrkdwn` text object with this maximum length.
    TextObject(usize),
    /// A non-empty `plain_text` text object with this maximum length.
    PlainText(usize),
    /// One of these strings.
    Keyword(&'static [&'static str]),
    /// An object that has these fields.
    Object(&'static [FieldSchema]),
    /// A non-empty array of such objects, with this maximum length.
    Objects(&'static [FieldSchema], usize),
    /// An element of one of these types.
    Element(&'static [ElementSchema]),
    /// A non-empty array of such elements, with this maximum length.
    Elements(&'static [ElementSchema], usize),
    /// Any value. Only its presence is checked.
    Anything,
}

struct FieldSchema {
    name: &'static str,
    /// Whether the field is required. At least one of an object's `OneOf` fields must be present.
    requirement: Requirement,
    kind: FieldKind,
}

#[derive(PartialEq)]
enum Requirement {
    Required,
    Optional,
    OneOf,
}

struct ElementSchema {
    name: &'static str,
    fields: &'static [FieldSchema],
}

/// Collects validation errors in Slack's wording and warnings, each with a JSON pointer.
#[derive(Default)]
struct BlockValidator {
    errors: Vec<String>,
    warnings: Vec<String>,
}

impl BlockValidator {
    fn report(&mut self, at: &str, what: impl Display) {
        if self.errors.len() < ERRORS_MAX {
            self.errors.push(format!("{what} [json-pointer:{at}]"));
        }
    }

    fn text(&mut self, at: &str, value: &Value, (min, max): (usize, usize)) {
        match value.as_str().map(|text| text.chars().count()) {
            None => self.report(at, "must provide a string"),
            Some(chars) if chars < min => {
                self.report(at, format_args!("must be more than {} characters", min - 1))
            }
            Some(chars) if chars > max => {
                self.report(at, format_args!("must be less than {} characters", max + 1))
            }
            Some(_) => {}
        }
    }

    /// Validates a text object of one of these types.
    fn text_object(&mut self, at: &str, value: &Value, types: &[&str], max: usize) {
        if !value.is_object() {
            return self.report(at, "must provide an object");
        }
        if !value["type"].as_str().is_some_and(|kind| types.contains(&kind)) {
            return self.keyword(&format!("{at}/type"), &value["type"], types);
        }
        match value.get("text") {
            Some(text) => self.text(&format!("{at}/text"), text, (1, max)),
            None => self.report(&format!("{at}/text"), "missing required field: text"),
        }
    }

    fn keyword(&mut self, at: &str, value: &Value, words: &[&str]) {
        if !value.as_str().is_some_and(|word| words.contains(&word)) {
            self.report(at, format_args!("must be one of: {}", words.join(", ")));
        }
    }

    fn object(&mut self, at: &str, value: &Value, fields: &[FieldSchema]) {
        if !value.is_object() {
            return self.report(at, "must provide an object");
        }
        let is_present = |field: &FieldSchema| value.get(field.name).is_some_and(|value| !value.is_null());
        let mut either = fields.iter().filter(|field| field.requirement == Requirement::OneOf);
        let missing = if either.clone().any(is_present) { None } else { either.next() };
        let missing = missing.into_iter().chain(
            fields.iter().filter(|field| field.requirement == Requirement::Required && !is_present(field)),
        );
        for FieldSchema { name, .. } in missing {
            self.report(&format!("{at}/{name}"), format_args!("missing required field: {name}"));
        }
        for field in fields.iter().filter(|field| is_present(field)) {
            self.field(&format!("{at}/{}", field.name), &value[field.name], &field.kind);
        }
    }

    fn element(&mut self, at: &str, value: &Value, types: &[ElementSchema]) {
        let named = value["type"].as_str();
        match (value.is_object(), named, types.iter().find(|known| Some(known.name) == named)) {
            (false, ..) => self.report(at, "must provide an object"),
            (_, None, _) => self.report(&format!("{at}/type"), "missing required field: type"),
            (_, Some(name), None) if is_new_type(name) => {
                if self.warnings.len() < ERRORS_MAX {
                    self.warnings
                        .push(format!("unknown type was not validated: {name} [json-pointer:{at}/type]"));
                }
                self.object(at, value, schema::UNKNOWN);
            }
            (_, Some(name), None) => {
                let shown: String = name.chars().take(TYPE_CHARS_MAX).collect();
                self.report(&format!("{at}/type"), format_args!("unsupported type: {shown}"));
            }
            (.., Some(known)) => self.object(at, value, known.fields),
        }
    }

    fn each(&mut self, at: &str, value: &Value, max: usize, check: impl Fn(&mut Self, &str, &Value)) {
        match value.as_array() {
            None => self.report(at, "must provide an array"),
            Some(items) if items.is_empty() => self.report(at, "no fewer than 1 items allowed"),
            Some(items) if items.len() > max => {
                self.report(at, format_args!("no more than {max} items allowed"))
            }
            Some(items) => {
                (0..)
                    .zip(items)
                    .for_each(|(number, item): (u32, _)| check(self, &format!("{at}/{number}"), item));
            }
        }
    }

    fn field(&mut self, at: &str, value: &Value, kind: &FieldKind) {
        match kind {
            FieldKind::Text(max) => self.text(at, value, (0, *max)),
            FieldKind::TextObject(max) => self.text_object(at, value, &["plain_text", "mrkdwn"], *max),
            FieldKind::PlainText(max) => self.text_object(at, value, &["plain_text"], *max),
            FieldKind::Keyword(words) => self.keyword(at, value, words),
            FieldKind::Object(fields) => self.object(at, value, fields),
            FieldKind::Objects(fields, max) => {
                self.each(at, value, *max, |faults, at, item| faults.object(at, item, fields));
            }
            FieldKind::Element(types) => self.element(at, value, types),
            FieldKind::Elements(types, max) => {
                self.each(at, value, *max, |faults, at, item| faults.element(at, item, types));
            }
            FieldKind::Anything => {}
        }
    }
}

/// Validates the blocks at this JSON pointer and returns one line per error, in Slack's format: `must be less than 151
/// characters [json-pointer:/blocks/0/text/text]`.
pub fn validate(at: &str, blocks: &Value) -> Vec<String> {
    check(at, blocks).errors
}

/// Returns one line for each block or element whose type is unknown and was therefore accepted unchecked.
pub fn unknown_types(at: &str, blocks: &Value) -> Vec<String> {
    check(at, blocks).warnings
}

fn check(at: &str, blocks: &Value) -> BlockValidator {
    let mut validator = BlockValidator::default();
    validator.field(at, blocks, &FieldKind::Elements(&schema::BLOCKS, BLOCKS_MAX));
    validator
}

/// Returns whether a name could be that of a type that Slack has added. A known type in the wrong place is an error.
fn is_new_type(name: &str) -> bool {
    let is_plain =
        name.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'_');
    let is_name = is_plain && name.starts_with(char::is_alphabetic) && name.len() <= TYPE_CHARS_MAX;
    is_name && !schema::is_known(name)
}

#[cfg(test)]
mod tests;
