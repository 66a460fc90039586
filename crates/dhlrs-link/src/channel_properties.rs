//! The properties that a channel guarantees.

/// The properties that one channel of a transport guarantees. They are known once the channel is open, and do not
/// change. The link adds required properties that are missing.
///
/// Regardless of these properties, a channel never delivers a frame of an earlier channel.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChannelProperties {
    /// Maximum size of a frame in bytes.
    pub frame_bytes_max: usize,
    /// Frames arrive in the order in which they were accepted.
    pub ordered: bool,
    /// While the channel is open, no accepted frame is lost or duplicated, and a slow receiver applies backpressure to
    /// the sender.
    pub reliable: bool,
    /// A resolved receipt means that the frame survives the loss of the channel.
    pub acknowledged: bool,
    /// Frames sent while this side was offline can be received later.
    pub replay: bool,
    /// No third party can read or change a frame.
    pub encrypted: bool,
    /// The other end is a single peer, not a broker.
    pub point_to_point: bool,
}
