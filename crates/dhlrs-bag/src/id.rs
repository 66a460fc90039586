//! Node ids. Logged nodes and overlay nodes use separate id spaces.

use std::{cmp::Ordering, fmt};

/// The identity of one node: 16 opaque bytes that survive rename, sort and move.
///
/// In an owned store, ids come from a counter in the [`Bag`](crate::Bag) and are never reused. In a replicated store,
/// ids are derived from the events. Overlay-only nodes use a separate id space, so logged ops never depend on their
/// ids.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct NodeId([u8; 16]);

impl NodeId {
    /// The root of every tree.
    pub const ROOT: Self = Self([0; 16]);

    /// Creates an id from its bytes.
    #[inline]
    pub const fn from_bytes(bytes: [u8; 16]) -> Self {
        Self(bytes)
    }

    /// The bytes of the id.
    #[inline]
    pub const fn as_bytes(&self) -> &[u8; 16] {
        &self.0
    }

    pub(crate) const fn counted(counter: u64) -> Self {
        Self((counter as u128).to_be_bytes())
    }

    pub(crate) const fn overlay(counter: u64) -> Self {
        Self((OVERLAY_SPACE | counter as u128).to_be_bytes())
    }

    pub(crate) const fn is_overlay(&self) -> bool {
        u128::from_be_bytes(self.0) & OVERLAY_SPACE == OVERLAY_SPACE
    }

    /// Returns the id of an overlay at a path where nothing is stored. Its descendants have other ids.
    pub(crate) const fn lone_overlay(counter: u64) -> Self {
        Self((LONE_SPACE | counter as u128).to_be_bytes())
    }

    pub(crate) const fn is_lone_overlay(&self) -> bool {
        let bits = u128::from_be_bytes(self.0);
        bits & LONE_SPACE == LONE_SPACE && !self.is_way()
    }

    /// Returns the id of a bag that exists only because it contains an overlay.
    pub(crate) const fn way(counter: u64) -> Self {
        Self((WAY_SPACE | counter as u128).to_be_bytes())
    }

    pub(crate) const fn is_way(&self) -> bool {
        u128::from_be_bytes(self.0) & WAY_SPACE == WAY_SPACE
    }

    /// Returns this id plus `n`. A branch that is inserted as a whole gets consecutive ids.
    pub(crate) const fn plus(&self, n: u64) -> Self {
        Self(
            u128::from_be_bytes(self.0)
                .wrapping_add(n as u128)
                .to_be_bytes(),
        )
    }

    /// Returns the counter value, if this id was generated from a counter.
    pub(crate) const fn counter(&self) -> Option<u64> {
        let number = u128::from_be_bytes(self.0);
        if number <= u64::MAX as u128 {
            Some(number as u64)
        } else {
            None
        }
    }
}

const OVERLAY_SPACE: u128 = (u64::MAX as u128) << 64;
const WAY_SPACE: u128 = OVERLAY_SPACE | 1 << 63;
const LONE_SPACE: u128 = OVERLAY_SPACE | 1 << 62;

impl Ord for NodeId {
    /// Byte order, computed as one integer comparison because it dominates the cost of ordered
    /// maps.
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        u128::from_be_bytes(self.0).cmp(&u128::from_be_bytes(other.0))
    }
}

impl PartialOrd for NodeId {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

impl fmt::Debug for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "NodeId({self})")
    }
}
