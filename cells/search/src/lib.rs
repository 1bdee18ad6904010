//! The search index engines. Both implement [`actors_search::index::Index`].

pub mod embedded;
pub mod opensearch;
