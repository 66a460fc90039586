//! Input limits for readers.

use dhlrs_path::DEPTH_MAX;

use super::{FormatError, FormatErrorKind as Kind};

/// The limits beyond which a reader refuses a document.
///
/// Regardless of these settings, the size limits of a single bag node apply, and a tree is never deeper than
/// [`DEPTH_MAX`](dhlrs_path::DEPTH_MAX).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReadLimits {
    /// The maximum size of the document in bytes.
    pub bytes_max: u64,
    /// The maximum number of nodes in the document.
    pub nodes_max: u64,
    /// The maximum depth of the tree.
    pub depth_max: usize,
}

impl ReadLimits {
    /// For streaming readers: no limit on bytes or nodes. Only the labels of the open bags stay in memory.
    pub const STREAM: Self = Self {
        bytes_max: u64::MAX,
        nodes_max: u64::MAX,
        depth_max: DEPTH_MAX,
    };

    pub(super) fn check_bytes(&self, bytes: u64) -> Result<(), FormatError> {
        if bytes <= self.bytes_max {
            return Ok(());
        }
        let limit = self.bytes_max;
        Err(FormatError::new(
            Kind::TooLarge,
            format!("a document must not have more than {limit} bytes"),
        )
        .at_byte(limit))
    }

    pub(super) fn check_nodes(&self, nodes: u64) -> Result<(), FormatError> {
        if nodes <= self.nodes_max {
            return Ok(());
        }
        let limit = self.nodes_max;
        Err(FormatError::new(
            Kind::TooManyNodes,
            format!("more than {limit} nodes"),
        ))
    }

    /// Checks that a node at `depth` is within the depth limit.
    pub(super) fn check_depth(&self, depth: usize) -> Result<(), FormatError> {
        let limit = self.depth_max.min(DEPTH_MAX);
        if depth < limit {
            return Ok(());
        }
        Err(FormatError::new(
            Kind::TooDeep,
            format!("nested deeper than the maximum depth of a tree, limit {limit}"),
        ))
    }
}

impl Default for ReadLimits {
    /// Allows 256 MiB, 4,194,304 nodes and the maximum depth of a tree.
    fn default() -> Self {
        Self {
            bytes_max: 256 * 1024 * 1024,
            nodes_max: 1 << 22,
            depth_max: DEPTH_MAX,
        }
    }
}
