//! Counts the connections of sockets and event streams. The listener's other connections must remain for requests.
//!
//! A client can do without its socket, but not without its stream. So sockets take only the room that streams leave, and an idle
//! socket gives way to a stream.

use std::sync::Arc;

#[derive(Debug)]
pub(crate) struct LastingConnections {
    /// Each connection holds a reference.
    holders: Arc<()>,
    connections_max: usize,
}

/// Counts until it is dropped.
#[derive(Debug)]
pub(crate) struct LastingConnection {
    _holder: Arc<()>,
}

impl LastingConnections {
    pub(crate) fn new(connections_max: usize) -> Self {
        Self {
            holders: Arc::default(),
            connections_max,
        }
    }

    pub(crate) fn add(&self) -> LastingConnection {
        LastingConnection {
            _holder: self.holders.clone(),
        }
    }

    pub(crate) fn exceed_limit(&self) -> bool {
        Arc::strong_count(&self.holders) - 1 > self.connections_max
    }
}
