//! Counters of connections and errors.

/// Counters of connections and of errors that were handled, since the start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    /// Connections that ended before they were established.
    pub refused: u64,
    /// Frames that could not be decoded or decrypted.
    pub malformed: u64,
    /// Frames that violated the protocol: they exceeded the credit, acknowledged an unsent message, or arrived at the
    /// wrong time.
    pub violations: u64,
    /// Invalid signatures.
    pub bad_signatures: u64,
    /// Messages that were retransmitted.
    pub retransmitted: u64,
}
