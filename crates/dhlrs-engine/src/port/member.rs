//! The messages between the engine and the Raft group of a strong store.

use bytes::Bytes;
use dhlrs_path::{NodeName, ParsePathError, StoreName};
use dhlrs_store::{StrongInput, StrongOutput};

/// The process name under which every member of a cluster answers.
pub const ANY: &str = "any";

/// The node names of a cluster.
#[derive(Clone, Debug)]
pub struct ClusterNames {
    /// The node name that addresses any member.
    pub any: NodeName,
    /// The node name that followers use to forward requests to the leader.
    pub(crate) leader: NodeName,
}

impl ClusterNames {
    /// Derives the node names from a cluster's name.
    ///
    /// # Errors
    ///
    /// Fails if `cluster` is not a valid machine name.
    pub fn new(cluster: &str) -> Result<Self, ParsePathError> {
        Ok(Self {
            any: NodeName::new(cluster, ANY)?,
            leader: NodeName::new(cluster, "leader")?,
        })
    }

    /// Returns the names of a member's cluster. `None`: the process is not named `CLUSTER-NUMBER-ID`, as each member is.
    #[must_use]
    pub fn of_member(member: &NodeName) -> Option<Self> {
        let (numbered, _id) = member.process().rsplit_once('-')?;
        let (cluster, number) = numbered.rsplit_once('-')?;
        number.parse::<u64>().ok()?;
        Self::new(cluster).ok()
    }

    /// Returns the gossip id under which the messages of a store's Raft group are sent.
    pub(crate) fn id_of(&self, store: &StoreName) -> [u8; 32] {
        let name = format!("{}/{store}", self.any.machine());
        blake3::derive_key("dhlrs cluster messages 1", name.as_bytes())
    }
}

/// A message from a Raft group to the engine.
#[derive(Debug)]
pub enum MemberInput {
    /// A message for the strong store.
    Store(StrongInput),
    /// A message for another member.
    Send(MemberMessage),
}

/// A message to another member.
#[derive(Debug)]
pub struct MemberMessage {
    /// The id of the link, from [`MemberOutput::LinkUp`].
    pub link: u64,
    /// The number under which [`MemberOutput::Unsent`] reports the message. `None`: a dropped message is not reported.
    pub call: Option<u64>,
    /// Whether the message has lower priority than Raft messages.
    pub is_minor: bool,
    /// The message.
    pub bytes: Bytes,
}

/// A message from the engine to a Raft group.
#[derive(Debug)]
pub enum MemberOutput {
    /// A message from the strong store.
    Store(StrongOutput),
    /// A process with the cluster's key has connected.
    LinkUp {
        /// The id of the link. Later links have higher ids.
        link: u64,
        /// The name of the process.
        name: NodeName,
    },
    /// A link is down. Messages in flight may be lost.
    LinkDown {
        /// The id of the link.
        link: u64,
    },
    /// A message from another member.
    Received {
        /// The id of the link.
        link: u64,
        /// The message.
        bytes: Bytes,
    },
    /// A message was dropped, because its link is down or has no room.
    Unsent {
        /// The `call` number of the dropped message.
        call: u64,
    },
}
