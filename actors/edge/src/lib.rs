//! What a gateway keeps close to its clients: the [`edge_cache`] of users and channel names, and the [`first_screen`]
//! that is built from it.

pub mod edge_cache;
pub mod first_screen;
mod mentions;
