//! The parameters of a read: the filter, the page and the choice of attributes. Pure.

use super::error::Error;
use super::filter::Filter;
use super::{field, items, schema, text};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use url::form_urlencoded;

/// Maximum number of resources in a page.
pub(super) const RESULTS_MAX: usize = 200;
/// Maximum number of names in `attributes` or `excludedAttributes`.
const NAMES_MAX: usize = 100;

pub(super) struct Query {
    filter: Option<Filter>,
    /// The position of the page's first resource, from 1.
    start: usize,
    count: usize,
    /// Paths in lower case.
    included: BTreeSet<String>,
    excluded: BTreeSet<String>,
}

impl Query {
    pub(super) fn of_url(query: &str) -> Result<Self, Error> {
        Self::of_json(&form_urlencoded::parse(query.as_bytes()).into_owned().collect())
    }

    pub(super) fn of_json(request: &Value) -> Result<Self, Error> {
        let number = |name: &str, default: usize| match field(request, name) {
            Value::Null => Ok(default),
            value => match value.as_i64().or_else(|| text(value).parse().ok()) {
                Some(number) => Ok(usize::try_from(number).unwrap_or(0)),
                None => Err(Error::value(format!("{name} must be a whole number."))),
            },
        };
        let paths = |name: &str| {
            let all = items(field(request, name)).iter().flat_map(|list| text(list).split_terminator(','));
            let all: BTreeSet<_> =
                all.map(|path| schema::without_urn(path.trim()).to_ascii_lowercase()).collect();
            let too_many = || Error::value(format!("{name} may have at most {NAMES_MAX} names."));
            Some(all).filter(|all| all.len() <= NAMES_MAX).ok_or_else(too_many)
        };
        let filter = Some(field(request, "filter")).filter(|filter| !filter.is_null());
        Ok(Self {
            filter: filter.map(|filter| Filter::parse(text(filter))).transpose()?,
            start: number("startIndex", 1)?.max(1),
            count: number("count", RESULTS_MAX)?.min(RESULTS_MAX),
            included: paths("attributes")?,
            excluded: paths("excludedAttributes")?,
        })
    }

    /// Removes the attributes that the request does not want.
    pub(super) fn project(&self, mut resource: Value) -> Value {
        if !self.included.is_empty() || !self.excluded.is_empty() {
            self.prune(&mut resource, "", self.included.is_empty());
        }
        resource
    }

    /// Returns whether anything is left of a value.
    fn prune(&self, value: &mut Value, prefix: &str, is_included: bool) -> bool {
        match value {
            Value::Array(list) => {
                list.retain_mut(|item| self.prune(item, prefix, is_included));
                is_included || !list.is_empty()
            }
            Value::Object(fields) => {
                fields.retain(|name, value| {
                    let path = format!("{prefix}{}", name.to_ascii_lowercase());
                    let is_included = is_included || self.included.contains(&path);
                    ["id", "schemas"].contains(&path.as_str())
                        || (!self.excluded.contains(&path)
                            && self.prune(value, &format!("{path}."), is_included))
                });
                !fields.is_empty()
            }
            _ => is_included,
        }
    }

    pub(super) fn page(&self) -> Page<'_> {
        Page { query: self, total: 0, resources: Vec::new() }
    }
}

/// Counts the resources that match, and keeps those of the requested page.
pub(super) struct Page<'a> {
    query: &'a Query,
    total: usize,
    resources: Vec<Value>,
}

impl<'a> Page<'a> {
    /// Returns the text that an attribute has in every match, if the filter fixes it.
    pub(super) fn required(&self, name: &str) -> Option<&'a str> {
        self.query.filter.as_ref()?.required(name)?.as_str()
    }

    /// Offers the next resource, which is rendered only if the filter or the page needs it.
    pub(super) fn offer(&mut self, render: impl Fn() -> Value) {
        if self.query.filter.as_ref().is_none_or(|filter| filter.matches(&render())) {
            self.total += 1;
            if self.total >= self.query.start && self.resources.len() < self.query.count {
                self.resources.push(self.query.project(render()));
            }
        }
    }

    pub(super) fn finish(self) -> Value {
        list_response(self.total, self.query.start, self.resources)
    }
}

pub(super) fn list_response(total: usize, start: usize, resources: Vec<Value>) -> Value {
    let mut response = json!({
        "schemas": ["urn:ietf:params:scim:api:messages:2.0:ListResponse"],
        "totalResults": total, "startIndex": start, "itemsPerPage": resources.len(),
    });
    response["Resources"] = resources.into();
    response
}
