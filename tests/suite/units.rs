//! Tests of pure, public functions whose crates have no other unit tests. Unit tests would compile each crate again.

mod app_registry;
mod period;
mod placement;
mod resume_cache;
