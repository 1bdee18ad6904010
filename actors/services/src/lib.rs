//! Use cases that WebSocket sessions and HTTP handlers share: authentication, access checks, files and placement.

pub mod app_registry;
pub mod auth;
pub mod changes;
mod compat;
pub mod context;
pub mod create_conversation;
pub mod deactivation;
pub mod dormancy;
pub mod edge_cache;
pub mod files;
pub mod first_screen;
pub mod http_client;
mod mentions;
pub mod notifications;
pub mod placement;
pub mod rate_limits;
pub mod read_marks;
pub mod resume_cache;
pub mod retention;
pub mod session_key;
pub mod tickets;
pub mod user_events;
pub mod visibility;
pub mod workspaces;
