//! Injected bugs of the embedded engine. They have no effect without `--cfg planted`.

use proto::record::{HEADER, Record};
use redb::{Durability, WriteTransaction};

/// Makes the transaction commit without a sync, if the bug is enabled.
pub(crate) fn lazy_commit(transaction: &mut WriteTransaction) {
    if cluster::planted!(LazyCommit) {
        transaction.set_durability(Durability::None).expect("only one process has the file open");
    }
}

/// Decodes a row without verifying its checksum, if the bug is enabled.
pub(crate) fn serve_damaged<R: Record>(bytes: &[u8]) -> Option<R> {
    if cluster::planted!(RotServed) { R::decode(bytes.get(HEADER..)?).ok() } else { None }
}
