//! Fairness between workspaces, admission and shedding.

mod admission;
mod cluster;
mod limits;
mod rules;
mod scheduling;
mod shedding;
