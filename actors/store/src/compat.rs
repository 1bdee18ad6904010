//! Names of earlier releases that have moved or were renamed. They keep existing programs compiling; new code
//! uses the names that they point to.

impl crate::link::StoreServer {
    #[deprecated(note = "renamed to `register`")]
    #[doc(hidden)]
    pub fn offer<S: crate::Store + cluster::ownership::claims::Claims>(
        board: &cluster::transport::rpc::Rpc,
        store: std::sync::Arc<S>,
    ) {
        Self::register(board, store)
    }
}

/// Implements the former names in a [`Store`](crate::Store) that has its own `activation_snapshot` and
/// `login_snapshots`. Engines written for 0.2.0 call it. The trait's defaults now do the same.
#[macro_export]
macro_rules! renamed_store_methods {
    () => {
        fn waking(&self, log: &$crate::LogId) -> $crate::StoreFuture<$crate::ActivationSnapshot> {
            $crate::Store::activation_snapshot(self, log)
        }
        fn arrivals(&self, hashes: Vec<String>) -> $crate::StoreFuture<Vec<Option<$crate::LoginSnapshot>>> {
            $crate::Store::login_snapshots(self, hashes)
        }
    };
}
