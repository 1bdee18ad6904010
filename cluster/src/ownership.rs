//! Slot ownership: the ring, claims, the slot table, routing and the fencing rules.

pub mod balancing;
pub mod claimant;
pub mod claims;
pub mod cluster_view;
pub mod fence;
pub mod layout;
pub mod ring;
pub mod router;
pub mod slots;
pub mod table;
