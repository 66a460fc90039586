//! The medium over which a channel runs.

/// The medium over which a channel runs. The medium determines whether the link is encrypted, and whether the peer is trusted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Medium {
    /// Between processes of one user of one machine: memory, or a socket whose peer this user owns. If both sides report
    /// this medium, the link is not encrypted.
    Local,
    /// A network, a proxy or a broker, even on this machine, or a socket of another user.
    #[default]
    Network,
    /// A radio. The channel must be reliable, and must notice a lost peer by itself: the link sends no pings, and its
    /// handshake may take 120 s.
    Slow,
}
