//! The messages between the engine and the Raft group of a strong store.

use bytes::Bytes;
use dhlrs_path::{NodeName, ParsePathError, StoreName};
use dhlrs_store::{StrongInput, StrongOutput};

/// The process name under which every member of a cluster answers.
#[doc(hidden)]
pub const ANY: &str = "any";

/// The node names of a cluster.
#[doc(hidden)]
#[derive(Clone, Debug)]
pub struct ClusterNames {
    /// The name of any member.
    pub any: NodeName,
    /// The name under which followers pass requests on.
    pub(crate) leader: NodeName,
}

impl ClusterNames {
    /// The names of the cluster with this name.
    ///
    /// # Errors
    ///
    /// If it is not valid as the name of a machine.
    pub fn new(cluster: &str) -> Result<Self, ParsePathError> {
        Ok(Self {
            any: NodeName::new(cluster, ANY)?,
            leader: NodeName::new(cluster, "leader")?,
        })
    }

    /// The id of the gossip that carries the messages of a store's group.
    pub(crate) fn id_of(&self, store: &StoreName) -> [u8; 32] {
        let name = format!("{}/{store}", self.any.machine());
        blake3::derive_key("dhlrs cluster messages 1", name.as_bytes())
    }
}

/// A message of a Raft group to the engine.
#[doc(hidden)]
#[derive(Debug)]
pub enum MemberInput {
    /// For the strong store.
    Store(StrongInput),
    /// For another member.
    Send(MemberMessage),
}

/// A message to another member.
#[doc(hidden)]
#[derive(Debug)]
pub struct MemberMessage {
    /// The number of the link, from [`MemberOutput::LinkUp`].
    pub link: u64,
    /// The number under which [`MemberOutput::Unsent`] reports the message. `None`: it is not reported.
    pub call: Option<u64>,
    /// Whether the message gives way to those of Raft.
    pub is_minor: bool,
    /// The message.
    pub bytes: Bytes,
}

/// A message of the engine to a Raft group.
#[doc(hidden)]
#[derive(Debug)]
pub enum MemberOutput {
    /// From the strong store.
    Store(StrongOutput),
    /// A process with the cluster's key is linked.
    LinkUp {
        /// The number of the link. Later links have higher ones.
        link: u64,
        /// The name of the process.
        name: NodeName,
    },
    /// A link is down. Messages in flight may be lost.
    LinkDown {
        /// The number of the link.
        link: u64,
    },
    /// A message of another member.
    Received {
        /// The number of the link.
        link: u64,
        /// The message.
        bytes: Bytes,
    },
    /// A message was dropped, because its link is down or has no room.
    Unsent {
        /// The number that the message had.
        call: u64,
    },
}
