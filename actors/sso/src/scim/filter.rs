//! Parses and evaluates filters (RFC 7644, 3.4.2.2). Pure.

use super::error::Error;
use super::{field, items, schema};
use actors_model::names;
use serde_json::Value;

/// Maximum length of a filter, in bytes.
const FILTER_BYTES_MAX: usize = 1024;
/// Maximum nesting of parentheses and brackets.
const DEPTH_MAX: usize = 8;
const OPERATORS: [&str; 10] = ["eq", "ne", "co", "sw", "ew", "gt", "ge", "lt", "le", "pr"];

pub(super) enum Filter {
    Any(Vec<Filter>),
    All(Vec<Filter>),
    Not(Box<Filter>),
    /// One item of a list matches.
    Item(String, Box<Filter>),
    /// A path in lower case, an operator and its operand.
    Compare(String, &'static str, Value),
}

impl Filter {
    pub(super) fn parse(text: &str) -> Result<Self, Error> {
        let mut parser = Parser { rest: text };
        let filter = if text.len() <= FILTER_BYTES_MAX { parser.any(0) } else { None };
        if let Some(filter) = filter
            && parser.rest.trim().is_empty()
        {
            return Ok(filter);
        }
        let limits = format!("has more than {FILTER_BYTES_MAX} bytes or {DEPTH_MAX} levels");
        Err(Error::invalid("invalidFilter", format!("The filter is malformed, or {limits}.")))
    }

    pub(super) fn matches(&self, resource: &Value) -> bool {
        match self {
            Self::Any(all) => all.iter().any(|filter| filter.matches(resource)),
            Self::All(all) => all.iter().all(|filter| filter.matches(resource)),
            Self::Not(filter) => !filter.matches(resource),
            Self::Item(name, filter) => items(field(resource, name)).iter().any(|item| filter.matches(item)),
            Self::Compare(path, operator, operand) => {
                let mut found = vec![resource];
                for name in path.split('.') {
                    found = found.into_iter().flat_map(|value| items(field(value, name))).collect();
                }
                let is_exact = path == "id" || path == "externalid";
                match (*operator, operand) {
                    ("pr" | "ne", Value::Null) => !found.is_empty(),
                    ("eq", Value::Null) => found.is_empty(),
                    ("ne", _) if found.is_empty() => true,
                    _ => found.iter().any(|value| compare(value, operator, operand, is_exact)),
                }
            }
        }
    }

    /// Returns the value that an attribute has in every match, if the filter fixes it.
    pub(super) fn required(&self, name: &str) -> Option<&Value> {
        match self {
            Self::Any(all) if all.len() == 1 => all[0].required(name),
            Self::All(all) => all.iter().find_map(|filter| filter.required(name)),
            Self::Compare(path, "eq", operand) if path.eq_ignore_ascii_case(name) => Some(operand),
            _ => None,
        }
    }
}

fn compare(value: &Value, operator: &str, operand: &Value, is_exact: bool) -> bool {
    let comparable = |value: &Value| match value {
        Value::String(text) if is_exact => text.clone(),
        Value::String(text) if text.is_ascii() => text.to_ascii_lowercase(),
        Value::String(text) => names::fold(text),
        other => other.to_string(),
    };
    let left = comparable(value.get("value").unwrap_or(value));
    let right = comparable(operand);
    match operator {
        "eq" => left == right,
        "ne" => left != right,
        "co" => left.contains(&right),
        "sw" => left.starts_with(&right),
        "ew" => left.ends_with(&right),
        "gt" => left > right,
        "ge" => left >= right,
        "lt" => left < right,
        _ => left <= right,
    }
}

struct Parser<'a> {
    rest: &'a str,
}

impl<'a> Parser<'a> {
    /// Takes a word, a bracket or a quoted text. It is empty at the end.
    fn token(&mut self) -> &'a str {
        let rest = self.rest.trim_start();
        let length = if rest.starts_with('"') {
            let mut texts = serde_json::Deserializer::from_str(rest).into_iter::<String>();
            texts.next().and_then(Result::ok).map_or(rest.len(), |_| texts.byte_offset())
        } else {
            rest.find([' ', '(', ')', '[', ']', '"']).map_or(rest.len(), |end| end.max(1))
        };
        self.rest = &rest[length..];
        &rest[..length]
    }

    /// Takes the next token if it is this one.
    fn accept(&mut self, expected: &str) -> bool {
        let before = self.rest;
        let is_expected = self.token().eq_ignore_ascii_case(expected);
        if !is_expected {
            self.rest = before;
        }
        is_expected
    }

    fn any(&mut self, depth: usize) -> Option<Filter> {
        let mut any = Vec::new();
        while any.is_empty() || self.accept("or") {
            let mut all = Vec::new();
            while all.is_empty() || self.accept("and") {
                all.push(self.term(depth)?);
            }
            any.push(Filter::All(all));
        }
        Some(Filter::Any(any))
    }

    fn nested(&mut self, depth: usize, end: &str) -> Option<Filter> {
        if depth >= DEPTH_MAX {
            return None;
        }
        let filter = self.any(depth + 1)?;
        self.accept(end).then_some(filter)
    }

    fn term(&mut self, depth: usize) -> Option<Filter> {
        let path = schema::without_urn(self.token()).to_ascii_lowercase();
        if path == "(" {
            return self.nested(depth, ")");
        }
        if path == "not" && self.accept("(") {
            return Some(Filter::Not(Box::new(self.nested(depth, ")")?)));
        }
        if !self.accept("[") {
            return self.comparison(path);
        }
        let mut all = vec![self.nested(depth, "]")?];
        // Entra ID sends `emails[type eq "work"].value eq "…"`, which the standard's grammar lacks.
        if self.rest.starts_with('.') {
            let part = self.token()[1..].to_ascii_lowercase();
            all.push(self.comparison(part)?);
        }
        Some(Filter::Item(path, Box::new(Filter::All(all))))
    }

    fn comparison(&mut self, path: String) -> Option<Filter> {
        let operator = OPERATORS.into_iter().find(|operator| self.accept(operator))?;
        let operand = if operator == "pr" { Value::Null } else { serde_json::from_str(self.token()).ok()? };
        let is_name = path.starts_with(|c: char| c.is_ascii_alphabetic() || c == '$');
        is_name.then_some(Filter::Compare(path, operator, operand))
    }
}
