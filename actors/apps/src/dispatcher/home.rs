//! Keeps a dispatcher within one generation of its workspace. The next home continues from the saved progress.

use super::AppDispatcher;
use actors_channel::home::Standing;

impl AppDispatcher {
    /// Returns false once the workspace has left, even if it has come back. A failed read changes nothing.
    pub(super) async fn is_at_home(&mut self) -> bool {
        let Ok(standing) = self.context.router.home_standing(&self.login.workspace).await else {
            return true;
        };
        !standing.is_elsewhere() && (self.filter.is_none() || standing.generation() == self.generation)
    }

    /// Returns whether deliveries must wait, because their acknowledgements could not be saved.
    pub(super) fn is_paused(&self) -> bool {
        matches!(self.context.router.known_standing(&self.login.workspace), Some(Standing::Paused { .. }))
    }
}
