//! The search index engines. Both implement [`actors_search::index::Index`].

mod config;
pub mod embedded;
pub mod opensearch;

pub use config::Config;
