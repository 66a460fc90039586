//! The messages between a strong store and the Raft group that orders its tickets.

use bytes::Bytes;
use dhlrs_path::NodeName;

use crate::durable::image::Image;

/// A message of the Raft group to a strong store.
#[doc(hidden)]
#[derive(Debug)]
pub enum StrongInput {
    /// The store judges from now on. A store without an incarnation begins one.
    Leads {
        /// A random number that names this period of leading.
        lead: u64,
    },
    /// The store stops judging, and takes back the tickets that are not committed.
    Follows {
        /// The leader. `None`: none was heard in the last second.
        leader: Option<NodeName>,
    },
    /// A ticket is committed. It is answered with [`StrongOutput::Applied`] or [`StrongOutput::Failed`].
    Committed {
        /// The lead under which the ticket was proposed.
        lead: u64,
        /// The records of [`StrongOutput::Propose`].
        records: Bytes,
    },
    /// The store has all that was committed before the [`StrongOutput::Confirm`] with this number.
    Confirmed {
        /// The number of the question.
        number: u64,
    },
    /// Asks for [`StrongOutput::Image`].
    TakeImage,
    /// Replaces the state. It is answered like [`Committed`](Self::Committed).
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
}

/// The facts about all members that a strong store decides by.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GroupFacts {
    /// Whether each majority has a disk that is nearly full.
    pub lacks_room: bool,
    /// Whether all members that can lead are known to have the forwards and topics of this one.
    pub has_equal_outlets: bool,
    /// Whether a member is known to run the release a7a8b6a, which leaves cursors out of its checkpoints.
    pub has_old_member: bool,
    /// Whether this process has never heard from some member, and so does not know its version.
    pub has_unheard_member: bool,
    /// Time in ms without a leader after which the member sends its clients to others.
    pub leaderless_ms_max: u64,
}

impl Default for GroupFacts {
    fn default() -> Self {
        Self {
            lacks_room: false,
            has_equal_outlets: false,
            has_old_member: false,
            has_unheard_member: false,
            leaderless_ms_max: 3_000,
        }
    }
}

/// A message of a strong store to its Raft group.
#[doc(hidden)]
#[derive(Debug)]
pub enum StrongOutput {
    /// A sealed ticket. At most one of each lead is in flight.
    Propose {
        /// The lead under which the ticket was judged.
        lead: u64,
        /// The encoded records.
        records: Bytes,
    },
    /// Asks for [`StrongInput::Confirmed`]. At most one question is in flight.
    Confirm {
        /// The number of the question.
        number: u64,
    },
    /// The tree of a committed ticket or an installed image is published.
    Applied {
        /// Whether the committed state has an incarnation.
        has_incarnation: bool,
    },
    /// The committed state.
    Image(Box<Image>),
    /// The store cannot go on, for this reason.
    Failed(String),
    /// A client asks the member to give up its lead and its vote. `false` ends that.
    Drain(bool),
}

/// The part that a strong store has in its group.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Role {
    /// It judges writes, under this lead.
    Leads(u64),
    /// It replays the tickets of this leader. `None`: it knows no leader.
    Follows(Option<NodeName>),
}
