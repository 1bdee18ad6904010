//! Accounts, the web client's routes and TLS, tested on real processes with the requests that a browser sends.

mod assets;
mod cluster;
mod consent;
mod first_screen;
mod invitations;
mod links;
mod origins;
mod passwords;
mod previews;
pub(crate) mod sessions;
mod tls;
