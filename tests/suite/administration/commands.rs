//! Administrators' commands.
