//! The announces of other endpoints.

use crate::MeshAddress;

/// Maximum number of announces that wait in one queue. Further announces are dropped, as a radio may drop them.
pub(crate) const QUEUE_ANNOUNCES_MAX: usize = 64;

/// The first data byte of an endpoint's first announce. In later announces, this byte is 0.
const FIRST: u8 = 1;

/// The announce of another endpoint of the same service.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct Heard {
    pub address: MeshAddress,
    pub(crate) data: Vec<u8>,
}

impl Heard {
    /// Builds the data of a node's announce.
    pub(crate) fn data_of(is_first: bool, card: &[u8]) -> Vec<u8> {
        [&[if is_first { FIRST } else { 0 }], card].concat()
    }

    /// Whether the endpoint has just started, and so knows none of its earlier links.
    pub(crate) fn is_first(&self) -> bool {
        self.data.first() == Some(&FIRST)
    }

    pub(crate) fn card(&self) -> &[u8] {
        self.data.get(1..).unwrap_or_default()
    }
}
