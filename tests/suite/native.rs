//! Tests the native protocol against a real process over real sockets, as `docs/reference/native-protocol.md` specifies
//! it.

mod activity;
mod edge;
mod library;
mod messaging;
mod refused;
mod resume;
mod slow;
mod transcript;
