//! Workspaces that compete for one node, whose store has a fixed capacity.

mod fixture;
pub mod noisy_tenant;
pub mod overload;
mod probe;
