//! The configuration of an engine.

use std::fmt;
use std::sync::Arc;

use dhlrs_identity::{Signer, Verifier};
use dhlrs_path::NodeName;

/// The configuration of one process.
#[derive(Clone)]
pub struct Config {
    /// The configuration of the process's links, with its name and the peers that it admits.
    pub link: dhlrs_link::Config,
    /// Signs with the process's key.
    pub signer: Arc<dyn Signer>,
    /// Verifies the signatures of peers.
    pub verifier: Arc<dyn Verifier>,
    /// Whether neighbours learn the process's name. `false` for a client: answers return to a client along the route of
    /// its requests.
    pub announced: bool,
    /// 32 random bytes. They must differ at each start.
    pub entropy: [u8; 32],
}

impl Config {
    /// Returns the process's name.
    #[must_use]
    pub fn node(&self) -> &NodeName {
        &self.link.name
    }
}

impl fmt::Debug for Config {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Config")
            .field("node", self.node())
            .field("key", &self.signer.public_key())
            .field("announced", &self.announced)
            .finish_non_exhaustive()
    }
}
