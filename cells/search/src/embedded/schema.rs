//! The embedded index's fields, and the translation of documents and conditions into them.

use actors_search::condition::Condition;
use actors_search::document::Document;
use actors_search::index::Hit;
use proto::id::{ConversationId, WorkspaceId};
use proto::ts::Micros;
use std::ops::{Bound, Range};
use tantivy::query::{
    AllQuery, BooleanQuery, ConstScoreQuery, EmptyQuery, Occur, PhraseQuery, Query, RangeQuery, TermQuery,
};
use tantivy::schema::{
    FAST, Field, IndexRecordOption, STORED, Schema, TextFieldIndexing, TextOptions, Value,
};
use tantivy::{TantivyDocument, Term};

/// The name of the field that holds a message's timestamp, or the time of its deletion if that is later.
pub(super) const US: &str = "us";
/// The name of the field that holds a change's version or a cursor's seq.
pub(super) const VERSION: &str = "version";
/// The `group` of cursors. The group of a message is its workspace.
pub(super) const CURSORS: &str = "cursors";
/// The `group` of deleted messages.
pub(super) const TOMBSTONES: &str = "tombstones";

/// The start of the tag that identifies a message. Unique terms are costly to index, so the key stands for it.
const MESSAGE_TAG: &str = "id:";

/// Returns the key of the message with this tag.
pub(super) fn message_key(workspace: &str, tag: &str) -> String {
    [workspace, "/", tag].concat()
}

/// The fields. Changing them, or the analysis of words, needs a new `index::FORMAT`.
pub(super) struct Fields {
    pub(super) schema: Schema,
    /// Identifies a message or a cursor.
    key: Field,
    group: Field,
    tags: Field,
    words: Field,
    us: Field,
    version: Field,
    /// The stored result: a hit, or a cursor's key and seq.
    stored: Field,
}

impl Fields {
    pub(super) fn new() -> Self {
        let text = |indexing: TextFieldIndexing| TextOptions::default().set_indexing_options(indexing);
        let exact = text(TextFieldIndexing::default().set_tokenizer("raw").set_fieldnorms(false));
        let spaced = TextFieldIndexing::default().set_tokenizer("whitespace");
        let mut schema = Schema::builder();
        Self {
            key: schema.add_text_field("key", exact.clone()),
            group: schema.add_text_field("group", exact.clone()),
            tags: schema.add_text_field("tags", exact),
            words: schema.add_text_field(
                "words",
                text(spaced.set_index_option(IndexRecordOption::WithFreqsAndPositions)),
            ),
            us: schema.add_u64_field(US, FAST),
            version: schema.add_u64_field(VERSION, FAST),
            stored: schema.add_text_field("stored", STORED),
            schema: schema.build(),
        }
    }

    pub(super) fn key(&self, key: &str) -> Term {
        Term::from_field_text(self.key, key)
    }

    fn entry(&self, key: &str, group: &str, us: Micros, version: u64) -> TantivyDocument {
        let mut entry = TantivyDocument::new();
        entry.add_text(self.key, key);
        entry.add_text(self.group, group);
        entry.add_u64(self.us, us);
        entry.add_u64(self.version, version);
        entry
    }

    pub(super) fn message(
        &self,
        key: &str,
        workspace: &WorkspaceId,
        version: u64,
        document: &Document,
    ) -> TantivyDocument {
        let mut entry = self.entry(key, workspace.as_str(), document.us, version);
        let tags = document.tags.iter().filter(|tag| !tag.starts_with(MESSAGE_TAG));
        tags.for_each(|tag| entry.add_text(self.tags, tag));
        entry.add_text(self.words, document.words.join(" "));
        entry.add_text(self.stored, format!("{} {} {}", document.channel, document.us, document.thread_us));
        entry
    }

    pub(super) fn tombstone(&self, key: &str, version: u64, now_us: Micros) -> TantivyDocument {
        self.entry(key, TOMBSTONES, now_us, version)
    }

    pub(super) fn cursor(&self, key: &str, seq: u64) -> TantivyDocument {
        let mut entry = self.entry(key, CURSORS, 0, seq);
        entry.add_text(self.stored, format!("{key} {seq}"));
        entry
    }

    pub(super) fn word(&self, word: &str) -> Term {
        Term::from_field_text(self.words, word)
    }

    /// Returns the term of the messages of a group that have this tag.
    pub(super) fn tag(&self, group: &str, tag: &str) -> Term {
        if tag.starts_with(MESSAGE_TAG) {
            self.key(&message_key(group, tag))
        } else {
            Term::from_field_text(self.tags, tag)
        }
    }

    pub(super) fn read_hit(&self, entry: &TantivyDocument) -> Option<Hit> {
        let mut parts = entry.get_first(self.stored)?.as_str()?.split(' ');
        let channel = ConversationId::parse(parts.next()?).ok()?;
        Some(Hit { channel, us: parts.next()?.parse().ok()?, thread_us: parts.next()?.parse().ok()? })
    }

    /// Returns the query for the entries of a group that match a condition.
    pub(super) fn query(&self, group: &str, condition: &Condition) -> Box<dyn Query> {
        let mut clauses = vec![(Occur::Must, unscored(exact(self.group, group)))];
        self.require(group, condition, &mut clauses);
        Box::new(BooleanQuery::new(clauses))
    }

    /// Adds a condition to a conjunction. A flat conjunction lets the rarest term drive the search.
    fn require(&self, group: &str, condition: &Condition, clauses: &mut Vec<(Occur, Box<dyn Query>)>) {
        match condition {
            Condition::All(all) => all.iter().for_each(|condition| self.require(group, condition, clauses)),
            Condition::Not(condition) => clauses.push((Occur::MustNot, self.translate(group, condition))),
            other => clauses.push((Occur::Must, self.translate(group, other))),
        }
    }

    fn translate(&self, group: &str, condition: &Condition) -> Box<dyn Query> {
        let word = |word: &str| self.word(word);
        let tagged = |tag: &String| -> Box<dyn Query> {
            Box::new(TermQuery::new(self.tag(group, tag), IndexRecordOption::Basic))
        };

        match condition {
            Condition::Phrase(words) => match &words[..] {
                [] => Box::new(EmptyQuery),
                [only] => Box::new(TermQuery::new(word(only), IndexRecordOption::WithFreqs)),
                _ => Box::new(PhraseQuery::new(words.iter().map(|text| word(text)).collect())),
            },
            Condition::Prefix(prefix) => {
                let last = word(&format!("{prefix}{}", char::MAX));
                Box::new(RangeQuery::new(Bound::Included(word(prefix)), Bound::Included(last)))
            }
            Condition::AnyTag(tags) => unscored(any(tags.iter().map(tagged).collect())),
            Condition::Time(Range { start, end }) if start >= end => Box::new(EmptyQuery),
            Condition::Time(Range { start, end }) => {
                let start = Term::from_field_u64(self.us, *start);
                let end = Term::from_field_u64(self.us, *end);
                unscored(Box::new(RangeQuery::new(Bound::Included(start), Bound::Excluded(end))))
            }
            Condition::Any(conditions) => {
                any(conditions.iter().map(|condition| self.translate(group, condition)).collect())
            }
            Condition::All(_) | Condition::Not(_) => {
                let mut clauses = vec![(Occur::Must, unscored(Box::new(AllQuery)))];
                self.require(group, condition, &mut clauses);
                Box::new(BooleanQuery::new(clauses))
            }
        }
    }
}

fn exact(field: Field, text: &str) -> Box<dyn Query> {
    Box::new(TermQuery::new(Term::from_field_text(field, text), IndexRecordOption::Basic))
}

fn any(queries: Vec<Box<dyn Query>>) -> Box<dyn Query> {
    if queries.is_empty() { Box::new(EmptyQuery) } else { Box::new(BooleanQuery::union(queries)) }
}

fn unscored(query: Box<dyn Query>) -> Box<dyn Query> {
    Box::new(ConstScoreQuery::new(query, 0.0))
}
