//! Wires between named nodes, and the connections over them.

use dhlrs_link::{ChannelProperties, Peer};
use std::sync::Arc;

use crate::node::NodeIndex;

/// A wire between two nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct WireId(pub usize);

/// The traffic sent over a wire in one direction, whether or not it arrived.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Traffic {
    /// The number of frames.
    pub frames: u64,
    /// The total size of the frames in bytes.
    pub bytes: u64,
}

/// The network faults that a wire applies to frames.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Weather {
    /// The minimum delay, in milliseconds.
    pub delay_ms_min: u64,
    /// The maximum delay, in milliseconds.
    pub delay_ms_max: u64,
    /// The percentage of frames that are lost. A value above 0 makes the wire unreliable.
    pub drop_percent: u64,
    /// The percentage of frames that are duplicated. A value above 0 makes the wire unreliable.
    pub double_percent: u64,
    /// Whether frames may be reordered, which makes the wire unreliable.
    pub reorder: bool,
}

impl Default for Weather {
    /// A delay of 1 to 5 ms, with no reordering and no loss.
    fn default() -> Self {
        Self {
            delay_ms_min: 1,
            delay_ms_max: 5,
            drop_percent: 0,
            double_percent: 0,
            reorder: false,
        }
    }
}

impl Weather {
    /// Whether a channel on this wire can guarantee order and reliability.
    pub(crate) fn is_calm(&self) -> bool {
        self.drop_percent == 0 && self.double_percent == 0 && !self.reorder
    }

    pub(crate) fn capability(&self) -> ChannelProperties {
        ChannelProperties {
            frame_bytes_max: 1 << 20,
            ordered: self.is_calm(),
            reliable: self.is_calm(),
            acknowledged: false,
            replay: false,
            encrypted: false,
            point_to_point: true,
        }
    }
}

#[derive(Debug)]
pub(crate) struct Wire {
    /// The first node connects, and the second node listens.
    pub(crate) ends: [NodeIndex; 2],
    pub(crate) weather: Weather,
    /// No frames pass and connection attempts fail. Both ends have noticed.
    pub(crate) cut: bool,
    /// Frames from this end are dropped silently.
    pub(crate) dead_from: [bool; 2],
    pub(crate) connection: Option<u64>,
    /// The peer that last answered on this wire, as the connecting process remembers it.
    pub(crate) last: Option<Arc<Peer>>,
    pub(crate) is_connecting: bool,
    /// The traffic sent from each end.
    pub(crate) traffic: [Traffic; 2],
}

/// One connection over a wire. Both ends use its number as the link id.
#[derive(Debug)]
pub(crate) struct Connection {
    pub(crate) wire: WireId,
    pub(crate) ends: [NodeIndex; 2],
    pub(crate) open: [bool; 2],
    /// For each end of the connection, the arrival time of the last frame. Used to keep frames in order.
    pub(crate) arrives_ms: [u64; 2],
    pub(crate) calm: bool,
}

impl Connection {
    pub(crate) fn side_of(&self, node: NodeIndex) -> usize {
        usize::from(self.ends[0] != node)
    }
}
