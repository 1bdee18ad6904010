//! Roles, settings and moderation.
