//! Full-text search.
//!
//! The [`indexer`] turns log events into [`document`]s and writes them to an [`index`]. A [`query`] becomes a
//! [`condition`], which the [`service`] runs on the index and on the messages that the index does not have yet. All
//! text analysis happens in [`words`], so every engine finds the same messages.

pub mod condition;
pub mod control;
pub mod document;
pub mod highlight;
pub mod history_check;
pub mod home_index;
pub mod index;
pub mod indexer;
pub mod language;
pub mod memory;
pub mod previous_format;
pub mod query;
pub mod service;
mod stems;

pub use actors_model::words;
