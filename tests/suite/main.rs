//! The integration suite: real processes and sockets, every store implementation, and checks of the repository itself.

mod accounts;
mod archive;
mod capacity;
mod cassandra;
mod core;
mod disk;
mod fold;
mod inline;
mod kill;
mod mock_server;
mod names;
mod native;
mod outbound;
mod released;
mod search;
mod serve;
mod slack;
mod store_contract;
mod stored_data;
mod tidy;
mod up;
mod world;
