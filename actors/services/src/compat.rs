//! Names of earlier releases that have moved or were renamed. They keep existing programs compiling; new code
//! uses the names that they point to.
#![allow(missing_docs)]

pub use actors_access::{auth, deactivation, session_key, visibility};
pub use actors_context as context;
pub use actors_context::{
    app_registry, changes, dormancy, http_client, placement, rate_limits, resume_cache, tickets, workspaces,
};
pub use actors_conversations::{create_conversation, read_marks, user_events};
pub use actors_edge::{edge_cache, first_screen};
pub use actors_files as files;
pub use actors_notifications as notifications;
pub use actors_retention as retention;
