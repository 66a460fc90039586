//! The medium over which a channel runs.

/// The medium over which a channel runs. The medium determines whether the link is encrypted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Medium {
    /// Within one machine: memory, or a socket whose peer has a loopback address. If both sides report this medium, the link
    /// is not encrypted.
    Local,
    /// A network or a broker, even a broker on this machine.
    #[default]
    Network,
    /// A radio. The channel must be reliable, and must notice a lost peer by itself: the link sends no pings, and its
    /// handshake may take 120 s.
    Slow,
}
