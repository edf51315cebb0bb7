//! What stands in for a batch that was discarded while its request was read, because the request was too large.
//!
//! It is the batch's header with a magic byte that no format has. So it can be forwarded like any batch, and the
//! request is authorized as the client sent it.

use ottla_wire::Records;
use ottla_wire::batch::HEADER_SIZE;

const MAGIC_AT: usize = 16;
const MAGIC: u8 = 0xff;

/// Turns the header of a batch into a placeholder.
pub(crate) fn mark(header: &mut [u8]) {
    header[MAGIC_AT] = MAGIC;
}

pub(crate) fn is_placeholder(records: &Records) -> bool {
    records.len() == HEADER_SIZE && records.to_bytes()[MAGIC_AT] == MAGIC
}
