//! Fairness between workspaces, admission and shedding.

mod admission;
mod cluster;
mod flood;
mod limits;
mod rules;
mod scheduling;
mod shedding;
