//! A query in the form that engines run: words, tags and times, without names.

use crate::document::Document;
use crate::stems;
use proto::ts::Micros;
use std::collections::BTreeSet;
use std::ops::Range;

/// A condition on a document.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Condition {
    /// These words occur next to each other, in this order. There is at least one.
    Phrase(Vec<String>),
    /// A word starts with this text.
    Prefix(String),
    /// The document has at least one of these tags.
    AnyTag(BTreeSet<String>),
    /// The message's timestamp is in this range.
    Time(Range<Micros>),
    /// All of these hold. An empty list matches every document.
    All(Vec<Condition>),
    /// At least one of these holds. An empty list matches no document.
    Any(Vec<Condition>),
    /// This does not hold.
    Not(Box<Condition>),
}

impl Condition {
    /// Returns the condition that a document has this tag.
    pub fn tag(tag: impl Into<String>) -> Self {
        Self::AnyTag([tag.into()].into())
    }

    /// Returns the opposite condition.
    pub fn negated(self) -> Self {
        Self::Not(Box::new(self))
    }

    /// Evaluates the condition on a document that was just built, whose stems it derives.
    pub fn matches(&self, document: &Document) -> bool {
        self.evaluate(document, stems::would_have)
    }

    /// Evaluates the condition on a document that has the tags of its stems. This defines the results that every engine
    /// must return.
    pub fn matches_stemmed(&self, document: &Document) -> bool {
        self.evaluate(document, |_, _| false)
    }

    fn evaluate(&self, document: &Document, implies_tag: impl Fn(&Document, &str) -> bool + Copy) -> bool {
        match self {
            Self::Phrase(words) => document.words.windows(words.len().max(1)).any(|window| window == words),
            Self::Prefix(prefix) => document.words.iter().any(|word| word.starts_with(prefix)),
            Self::AnyTag(tags) => {
                document.tags.iter().any(|tag| tags.contains(tag))
                    || tags.iter().any(|tag| implies_tag(document, tag))
            }
            Self::Time(range) => range.contains(&document.us),
            Self::All(all) => all.iter().all(|condition| condition.evaluate(document, implies_tag)),
            Self::Any(any) => any.iter().any(|condition| condition.evaluate(document, implies_tag)),
            Self::Not(condition) => !condition.evaluate(document, implies_tag),
        }
    }
}
