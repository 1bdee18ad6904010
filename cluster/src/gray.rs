//! Gray cells: cells that answer probes but serve badly (Huang et al., Gray Failure, HotOS 2017).
//!
//! Each node records [`evidence`] from its own traffic. The [`judge`] compares the evidence of all nodes, and
//! [`auto_drain`] decides when a verdict has lasted long enough to act on. The last two are pure.

pub mod auto_drain;
pub mod evidence;
pub mod judge;
