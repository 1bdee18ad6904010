//! The handle through which the rest of a node sees the cluster and gives orders to it.

use super::layout_sync::LayoutSync;
use super::moves::MoveHistory;
use crate::ownership::claimant::CellView;
use crate::ownership::cluster_view::ClusterView;
use crate::ownership::layout::{Layout, Order, OrderError, OrderRefused};
use arc_swap::ArcSwap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// A handle to the manager's latest view. Cheap to clone.
#[derive(Clone)]
pub struct CellViewHandle {
    pub(super) view: Arc<ArcSwap<ClusterView>>,
    pub(super) has_ticked: Arc<AtomicBool>,
    pub(super) moves: MoveHistory,
    /// `None` if the view never changes.
    pub(super) layout: Option<LayoutSync>,
}

impl From<CellView> for CellViewHandle {
    /// Wraps a cluster view that never changes.
    fn from(cell: CellView) -> Self {
        ClusterView::single(cell).into()
    }
}

impl From<ClusterView> for CellViewHandle {
    /// Wraps a cluster view that never changes.
    fn from(view: ClusterView) -> Self {
        let view = Arc::new(ArcSwap::from_pointee(view));
        let has_ticked = Arc::new(AtomicBool::new(true));
        Self { view, has_ticked, moves: MoveHistory::default(), layout: None }
    }
}

impl CellViewHandle {
    /// Returns whether the manager has run its first tick. Until then, the view has no links and only this node's cell.
    pub fn has_ticked(&self) -> bool {
        self.has_ticked.load(Ordering::Acquire)
    }

    /// Returns the state of the nodes at the last tick.
    pub fn now(&self) -> Arc<CellView> {
        self.view.load().nodes().clone()
    }

    /// Returns the view of the last tick, under the newest known layout.
    pub fn cluster(&self) -> Arc<ClusterView> {
        let view = self.view.load_full();
        match self.layout.as_ref().map(|layout| layout.known.now()) {
            Some(layout) if layout.version() > view.layout().version() => {
                // Keep the result, because building a ring is expensive and each new session asks for the view.
                let newer = Arc::new(view.with_layout(layout));
                self.view.compare_and_swap(&view, newer.clone());
                newer
            }
            _ => view,
        }
    }

    /// Returns the history of slot moves.
    pub fn moves(&self) -> &MoveHistory {
        &self.moves
    }

    /// Stores an order and returns the view in which it is in force. The next tick sends it to all peers.
    #[crate::boxed]
    pub async fn order(&self, order: Order) -> Result<Arc<ClusterView>, OrderError> {
        let layout = self.layout.as_ref().ok_or(OrderError::Standalone)?;
        layout.order(&order, &self.cluster()).await?;
        Ok(self.cluster())
    }

    /// Like [`Self::order`], for the next version that `change` derives from the stored layout. If it returns `None`,
    /// the result is [`OrderError::Contended`].
    pub async fn amend(
        &self,
        change: impl Fn(&Layout) -> Option<Layout>,
    ) -> Result<Arc<ClusterView>, OrderError> {
        self.layout.as_ref().ok_or(OrderError::Standalone)?.amend(change).await?;
        Ok(self.cluster())
    }

    /// Returns the view that the order would lead to. Changes nothing.
    pub fn preview(&self, order: &Order) -> Result<ClusterView, OrderRefused> {
        let view = self.cluster();
        let now_us = self.layout.as_ref().map_or(0, |layout| layout.host.now_us());
        let layout = view.layout().with_order(order, &view.order_context(now_us))?;
        Ok(view.with_layout(Arc::new(layout)))
    }
}
