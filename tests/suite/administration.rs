//! Running a workspace without a shell, tested on real processes.

mod accounts;
mod audit;
mod commands;
mod data;
mod deletion;
mod roles;
mod sso;
