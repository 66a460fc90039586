//! The messages between a strong store and the Raft group that orders its commit groups.

use std::sync::Arc;

use bytes::Bytes;
use dhlrs_path::NodeName;
use dhlrs_wire::access::ClusterRights;

use crate::durable::image::Image;
use crate::port::kept_log::LogSource;
use crate::port::memory::MemoryState;

/// A message from the Raft group to a strong store.
#[derive(Debug)]
pub enum StrongInput {
    /// The store validates writes from now on. If it has no incarnation, it starts one.
    Leads {
        /// A random number that identifies this leadership term.
        lead: u64,
    },
    /// The store stops validating writes, and rolls back its uncommitted commit groups.
    Follows {
        /// The leader. `None`: no leader was heard from in the last second.
        leader: Option<NodeName>,
    },
    /// A commit group is committed. The store answers with [`StrongOutput::Applied`] or [`StrongOutput::Failed`].
    Committed {
        /// The leadership term under which the commit group was proposed.
        lead: u64,
        /// The records of [`StrongOutput::Propose`].
        records: Bytes,
    },
    /// The store has applied everything that was committed before the [`StrongOutput::Confirm`] with this number.
    Confirmed {
        /// The sequence number of the confirmation request.
        number: u64,
    },
    /// Requests a snapshot, which the store returns in [`StrongOutput::Image`].
    TakeImage,
    /// Replaces the store's state with an image. The store answers as for [`Committed`](Self::Committed).
    Install {
        /// The chunks of an image.
        chunks: Vec<Vec<u8>>,
    },
    /// The state of the group, as `dhlrs status` shows it.
    State(String),
    /// The phase and the problems of the member.
    Report(Box<dhlrs_wire::MemberReport>),
    /// The facts about the group have changed.
    Group(GroupFacts),
    /// The process enforces the rights of this store, and needs [`StrongOutput::Rights`] from now on.
    ReportRights,
    /// The files of the member's log, from which the store reads its history.
    LogFiles(Arc<dyn LogSource>),
}

/// Information about the group's members, on which a strong store bases its decisions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GroupFacts {
    /// Whether every possible quorum includes a member whose disk is nearly full.
    pub lacks_room: bool,
    /// Whether a running voter has reached its memory limit.
    pub lacks_memory: bool,
    /// Whether all members that can lead are known to have the same forwards and topics as this member.
    pub has_equal_outlets: bool,
    /// Time in ms without a leader after which the member redirects its clients to other members.
    pub leaderless_ms_max: u64,
}

impl Default for GroupFacts {
    fn default() -> Self {
        Self {
            lacks_room: false,
            lacks_memory: false,
            has_equal_outlets: false,
            leaderless_ms_max: 3_000,
        }
    }
}

/// A message from a strong store to its Raft group.
#[derive(Debug)]
pub enum StrongOutput {
    /// A sealed commit group. At most one group per leadership term is in flight.
    Propose {
        /// The leadership term under which the commit group was validated.
        lead: u64,
        /// The encoded records.
        records: Bytes,
    },
    /// Asks for [`StrongInput::Confirmed`]. At most one such request is in flight.
    Confirm {
        /// The sequence number of the confirmation request.
        number: u64,
    },
    /// The leader has committed the removal of all bag nodes that expired before its term. Until then, the group must confirm
    /// no read.
    Swept {
        /// The leadership term.
        lead: u64,
    },
    /// The tree of a committed commit group or an installed image is published.
    Applied {
        /// Whether the committed state has an incarnation.
        has_incarnation: bool,
    },
    /// The committed state.
    Image(Box<Image>),
    /// The store cannot continue, for this reason.
    Failed(String),
    /// A client asks the member to give up leadership and its vote. `false` cancels the drain.
    Drain(bool),
    /// The state of the memory of the process has changed.
    Memory(MemoryState),
    /// The committed rights or their standing have changed. This output precedes each answer that depends on the change.
    Rights(RightsView),
}

/// The rights of a cluster, at a member that has caught up with them at least once.
#[derive(Clone, Debug)]
pub struct RightsView {
    /// The committed rights.
    pub rights: Arc<ClusterRights>,
    /// Whether the member may lack changes.
    pub standing: RightsStanding,
}

/// How a member stands to the newest rights of its cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RightsStanding {
    /// The member has caught up with its present leader.
    Current,
    /// The member has a new leader, and has yet to apply the changes that it has missed.
    CatchingUp,
    /// The member knows no leader.
    CutOff,
}

/// The role of a strong store in its Raft group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Role {
    /// The store validates writes, in this leadership term.
    Leads(u64),
    /// The store replays the commit groups of this leader. `None`: no leader is known.
    Follows(Option<NodeName>),
}
