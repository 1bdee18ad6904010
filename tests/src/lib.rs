//! Support for end-to-end tests with real processes, sockets and clients. The tests in `suite/` build on it.

pub use cells_client as client;
pub mod harness;
