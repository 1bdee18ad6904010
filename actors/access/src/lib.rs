//! Who is calling, and what they may see.
//!
//! This crate reads the facts: tokens, sessions, users and memberships. The decisions are made by the pure policy in
//! [`actors_model::access`].

pub mod auth;
pub mod deactivation;
pub mod moderation;
pub mod roles;
pub mod session_key;
pub mod settings;
pub mod visibility;
