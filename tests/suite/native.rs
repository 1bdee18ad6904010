//! Tests the native protocol against a real process over real sockets, as `docs/reference/native-protocol.md` specifies
//! it.

mod activity;
mod edge;
pub(crate) mod fixture;
mod library;
mod messaging;
pub(crate) mod raw;
mod refused;
mod resume;
mod slow;
mod transcript;
