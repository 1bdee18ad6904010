//! The machine's side of files: their storage ([`blobs`]), and the scanner and readers of the [`pipeline`].

pub mod blobs;
pub mod pipeline;
