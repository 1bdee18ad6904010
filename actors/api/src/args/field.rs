//! The types of the fields of [`api_args!`](crate::api_args).

use super::Entry;
use actors_model::idempotency::Args;
use actors_slack::failure::Failure;
use proto::code;
use proto::ts::Micros;
use serde_json::Value;
use std::borrow::Cow;
use std::ops::Deref;
use std::str::FromStr;

/// The type of a field of an argument struct.
pub trait Field<'a> {
    /// The field's entry in a declaration, still without a name.
    const ENTRY: Entry;
    /// Reads the field with this name.
    fn from_args(args: &'a Args, name: &'static str) -> Self;
}

impl Field<'_> for Option<String> {
    const ENTRY: Entry = Entry::Optional("", "text");
    fn from_args(args: &Args, name: &'static str) -> Self {
        super::text(args, name)
    }
}

/// A text that can be long, and is therefore borrowed.
impl<'a> Field<'a> for Option<Cow<'a, str>> {
    const ENTRY: Entry = Entry::Optional("", "text");
    fn from_args(args: &'a Args, name: &'static str) -> Self {
        text(args.get(name))
    }
}

/// A text that is empty if the argument is absent.
impl Field<'_> for String {
    const ENTRY: Entry = Entry::Optional("", "text");
    fn from_args(args: &Args, name: &'static str) -> Self {
        super::text_or(args, name, "")
    }
}

/// The value as it was sent, even if it is empty.
impl<'a> Field<'a> for Option<&'a Value> {
    const ENTRY: Entry = Entry::Optional("", "any");
    fn from_args(args: &'a Args, name: &'static str) -> Self {
        args.get(name)
    }
}

/// An argument whose absence the dispatcher refuses.
pub struct Required<T>(T);

impl<T> Deref for Required<T> {
    type Target = T;
    fn deref(&self) -> &T {
        &self.0
    }
}

impl<'a, T: Field<'a>> Field<'a> for Required<T> {
    const ENTRY: Entry = T::ENTRY.required();
    fn from_args(args: &'a Args, name: &'static str) -> Self {
        Self(T::from_args(args, name))
    }
}

/// A text that the caller must give.
pub struct RequiredText<'a>(Result<Cow<'a, str>, &'static str>);

impl RequiredText<'_> {
    /// Returns the text. It can be missing only in a call that has not passed the dispatcher.
    pub fn get(&self) -> Result<&str, Failure> {
        self.0.as_deref().map_err(|name| Failure::missing(name))
    }
}

impl<'a> Field<'a> for RequiredText<'a> {
    const ENTRY: Entry = Entry::Required("", "text");
    fn from_args(args: &'a Args, name: &'static str) -> Self {
        Self(text(args.get(name)).ok_or(name))
    }
}

/// A value that may be absent, or else the name of an invalid argument.
type Parsed<T> = Result<Option<T>, &'static str>;

/// A boolean: `1` or `0`, `true` or `false` in any case, or a JSON boolean.
#[derive(Clone, Copy)]
pub struct Flag<const DEFAULT: bool>(Parsed<bool>);

impl<const DEFAULT: bool> Flag<DEFAULT> {
    /// Returns the value or the default.
    pub fn get(self) -> Result<bool, Failure> {
        Ok(self.0.map_err(|name| Failure::argument(name, super::NOT_A_FLAG))?.unwrap_or(DEFAULT))
    }

    /// Returns whether the caller has given a value.
    pub fn is_given(self) -> bool {
        self.0 != Ok(None)
    }
}

impl<const DEFAULT: bool> Field<'_> for Flag<DEFAULT> {
    const ENTRY: Entry = Entry::Optional("", "flag");
    fn from_args(args: &Args, name: &'static str) -> Self {
        Self(text(args.get(name)).map(|text| super::boolean(&text).ok_or(name)).transpose())
    }
}

/// A whole number.
#[derive(Clone, Copy)]
pub struct Number<T>(Parsed<T>);

impl<T> Number<T> {
    /// Returns the number. `why` explains an invalid one.
    pub fn get(self, why: &str) -> Result<Option<T>, Failure> {
        self.0.map_err(|name| Failure::argument(name, why))
    }
}

impl<T: FromStr> Field<'_> for Number<T> {
    const ENTRY: Entry = Entry::Optional("", "number");
    fn from_args(args: &Args, name: &'static str) -> Self {
        Self(text(args.get(name)).map(|text| text.parse().map_err(|_| name)).transpose())
    }
}

/// The size of a page.
#[derive(Clone, Copy)]
pub struct Limit<const DEFAULT: usize, const MAX: usize>(Number<usize>);

impl Number<usize> {
    pub(super) fn page_size(self, default: usize, max: usize) -> Result<usize, Failure> {
        match self.0 {
            Ok(None | Some(0)) => Ok(default),
            Ok(Some(limit)) => Ok(limit.min(max)),
            Err(_) => Err(Failure::named(code::INVALID_LIMIT)),
        }
    }
}

impl<const DEFAULT: usize, const MAX: usize> Limit<DEFAULT, MAX> {
    /// Returns the size, up to `MAX`. An absent or zero value gives `DEFAULT`.
    pub fn get(self) -> Result<usize, Failure> {
        self.0.page_size(DEFAULT, MAX)
    }

    pub(crate) fn is_given(self) -> bool {
        self.0.0 != Ok(None)
    }
}

impl<const DEFAULT: usize, const MAX: usize> Field<'_> for Limit<DEFAULT, MAX> {
    const ENTRY: Entry = Entry::Optional("", "limit");
    fn from_args(args: &Args, name: &'static str) -> Self {
        Self(Number::from_args(args, name))
    }
}

/// A timestamp, in any form that [`super::time`] accepts.
#[derive(Clone, Copy)]
pub struct Time(Parsed<Micros>);

impl Time {
    /// Returns the timestamp. An invalid one fails with the code `error`.
    pub fn get(self, error: &'static str) -> Result<Option<Micros>, Failure> {
        self.0.map_err(|_| Failure::named(error))
    }
}

impl Field<'_> for Time {
    const ENTRY: Entry = Entry::Optional("", "time");
    fn from_args(args: &Args, name: &'static str) -> Self {
        Self(super::time(args, name, name).map_err(|_| name))
    }
}

/// JSON, sent as a value or as a string. A tree can take ninety times the memory of its text, so it is built only when
/// it is read, and a waiting call does not hold it.
#[derive(Clone, Copy)]
pub struct Json<'a>(pub(crate) Option<&'a Value>);

impl<'a> Json<'a> {
    /// Returns the tree. Fails if the string is not valid JSON.
    pub fn read(self) -> serde_json::Result<Option<Value>> {
        match self.0 {
            None | Some(Value::Null) => Ok(None),
            Some(Value::String(text)) if text.trim().is_empty() => Ok(None),
            Some(Value::String(text)) => serde_json::from_str(text).map(Some),
            Some(value) => Ok(Some(value.clone())),
        }
    }

    /// Returns the JSON text, unless it is absent or empty.
    pub(crate) fn text(self) -> Option<Cow<'a, str>> {
        text(self.0)
    }
}

impl<'a> Field<'a> for Json<'a> {
    const ENTRY: Entry = Entry::Optional("", "json");
    fn from_args(args: &'a Args, name: &'static str) -> Self {
        Self(args.get(name))
    }
}

/// Comma-separated text, a JSON array, or a JSON array in a string. Like [`Json`], it is built when it is read.
#[derive(Clone, Copy)]
pub struct TextList<'a>(pub(super) Option<&'a Value>);

impl TextList<'_> {
    /// Returns the items. An absent list has none.
    pub fn read(self) -> Result<Vec<String>, Failure> {
        let text = text(self.0).unwrap_or_default();
        if text.starts_with('[') {
            return serde_json::from_str(&text).map_err(|_| Failure::named(code::INVALID_ARRAY_ARG));
        }
        Ok(text.split(',').map(str::trim).filter(|item| !item.is_empty()).map(str::to_owned).collect())
    }

    /// Returns whether the call has the argument, with any value.
    pub(crate) fn is_present(self) -> bool {
        self.0.is_some()
    }

    /// Returns whether the argument is absent, null or an empty string. An empty array is not blank.
    pub(crate) fn is_blank(self) -> bool {
        text(self.0).is_none()
    }
}

impl<'a> Field<'a> for TextList<'a> {
    const ENTRY: Entry = Entry::Optional("", "list");
    fn from_args(args: &'a Args, name: &'static str) -> Self {
        Self(args.get(name))
    }
}

/// Returns a value as text. Empty strings and nulls count as absent.
pub(super) fn text(value: Option<&Value>) -> Option<Cow<'_, str>> {
    match value? {
        Value::Null => None,
        Value::String(text) => (!text.is_empty()).then_some(Cow::Borrowed(text.as_str())),
        // A ts sent as a number is still exact: a double has enough precision for its 6 decimals.
        Value::Number(number) if number.is_f64() => number.as_f64().map(|float| format!("{float:.6}").into()),
        other => Some(other.to_string().into()),
    }
}
