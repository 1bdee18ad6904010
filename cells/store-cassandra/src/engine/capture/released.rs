//! The released interface of a capture. Waggle itself uses [`actors_store::capture`], which serves several engines.
//!
//! These types wrap that module's, because the check of the public API cannot follow a re-export into another crate.

use crate::engine::{CassandraStore, Result};
use actors_store::{Append, LogId, Store, capture};
use proto::v1::Head;
use std::sync::Arc;

/// A running capture. Dropping it ends it in the background.
pub struct Capture(capture::Capture);

/// A moment in all logs.
#[derive(Debug, Clone, Copy)]
pub struct Cut(capture::Cut);

impl CassandraStore {
    /// Begins a capture. Returns `None` if another is running.
    #[cluster::boxed]
    pub async fn begin_capture(&self) -> Result<Option<Capture>> {
        Ok(capture::Capture::begin(Arc::new(self.clone())).await?.map(Capture))
    }
}

impl Capture {
    /// See [`capture::Capture::cut`].
    #[cluster::boxed]
    pub async fn cut(&self) -> Result<Cut> {
        self.0.cut().await.map(Cut)
    }

    /// See [`capture::Capture::appends`].
    #[cluster::boxed]
    pub async fn appends(
        &self,
        log: &LogId,
        from: &Head,
        tail: u64,
        cut: Cut,
    ) -> Result<Option<Vec<Append>>> {
        self.0.appends(log, from, tail, cut.0).await
    }

    /// See [`capture::Capture::repeat_retention`].
    #[cluster::boxed]
    pub async fn repeat_retention(&self, copy: &dyn Store, cut: Cut) -> Result<()> {
        self.0.repeat_retention(copy, cut.0).await
    }

    /// See [`capture::Capture::end`].
    #[cluster::boxed]
    pub async fn end(self) {
        self.0.end().await;
    }
}
