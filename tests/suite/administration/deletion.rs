//! Deleting channels and workspaces, and erasing people.

mod cassandra;
mod logs;
mod markers;
mod rules;
mod site;
