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
