//! Fairness between workspaces, admission and shedding.

mod admission;
mod limits;
mod rules;
mod scheduling;
