//! Inputs and outputs of the exchange of feeds, [`AntiEntropy`](crate::AntiEntropy).

use crate::sync::message::MessageError;
use crate::{
    Ask, CloseProof, ControlError, ControlForkProof, FeedClosed, FeedCut, FeedEnd, FeedError,
    FeedId, FeedLinkId, LinkOptions, NewRun, Run, SignedRecord,
};

/// Identifies a read that `FeedOutput::Read` has requested.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct ReadTicket(pub(crate) u64);

/// An input for [`AntiEntropy::handle`](crate::AntiEntropy::handle).
#[derive(Clone, Debug)]
pub enum FeedInput {
    /// A link to a peer has opened.
    Opened {
        /// The link.
        link: FeedLinkId,
        /// The limits of the link.
        options: LinkOptions,
    },
    /// A link has closed. Messages in flight are lost.
    Closed {
        /// The link.
        link: FeedLinkId,
    },
    /// A peer has sent a message.
    Received {
        /// The link to the peer.
        link: FeedLinkId,
        /// The message.
        bytes: Vec<u8>,
    },
    /// This replica has signed an event batch of its own, and its [`SealRecord`](crate::SealRecord) is durable.
    Own(Run),
    /// The answer to [`FeedOutput::Read`].
    Read {
        /// The id of the read request.
        ticket: ReadTicket,
        /// The event batch's bytes; `None` if the storage has lost it.
        run: Option<Vec<u8>>,
    },
    /// The storage has lost the events of a feed above `seq`. Peers are asked for them again.
    Lost {
        /// The feed.
        feed: FeedId,
        /// The sequence number of the last remaining event, or 0 if no event remains.
        seq: u64,
    },
    /// The time returned by [`AntiEntropy::wake_at`](crate::AntiEntropy::wake_at) has been reached.
    Tick,
}

/// An action for the caller. Execute the actions in order. After a `Store…` action, wait until the data is durable
/// before continuing.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum FeedOutput {
    /// Send a message; at most [`LinkOptions::message_bytes_max`] bytes.
    Send {
        /// The link to the peer.
        link: FeedLinkId,
        /// The message.
        bytes: Vec<u8>,
    },
    /// Store the batch whole, then apply its events.
    Store(NewRun),
    /// Store the proof. After a restart, pass it to [`FeedSet::restore_proof`](crate::FeedSet::restore_proof).
    StoreProof(CloseProof),
    /// A feed has ended: close it in the reducer. The storage no longer needs the events above the end.
    Closed(FeedClosed),
    /// In a store with a root key: store the control record, then apply it. After a restart, pass it to
    /// [`FeedSet::restore_record`](crate::FeedSet::restore_record).
    StoreRecord(SignedRecord),
    /// Store the feed request that this replica's author has signed. After a restart, pass it to
    /// [`FeedSet::restore_ask`](crate::FeedSet::restore_ask).
    StoreAsk(Ask),
    /// The root key has signed two branches of the control log: the root-key node writes no more records, and an
    /// operator decides how to continue. Store the proof. After a restart, pass it to
    /// [`FeedSet::restore_control_fork`](crate::FeedSet::restore_control_fork).
    StoreControlFork(ControlForkProof),
    /// A feed was truncated, and its events after the cut are invalid. Undo them in the reducer, and drop them from
    /// storage. If the feed is local, the events become drafts, and the author must request a new feed with
    /// [`AntiEntropy::ask_root`](crate::AntiEntropy::ask_root). Store the cut of a local feed, and after a restart pass
    /// it to [`FeedSet::forget`](crate::FeedSet::forget). The cuts of other feeds need not be stored.
    Cut(FeedCut),
    /// This replica lacks events that a peer has compacted. Fetch the checkpoint identified by this compaction point's
    /// hash, store it, and pass it to [`AntiEntropy::begin_at`](crate::AntiEntropy::begin_at). If that fails, call
    /// [`AntiEntropy::look_for_base`](crate::AntiEntropy::look_for_base): the peers then announce a compaction point
    /// again.
    Compacted {
        /// The link to the peer.
        link: FeedLinkId,
        /// The compaction point.
        mark: SignedRecord,
    },
    /// Read the event batch of `feed` that follows `after` from the storage, and answer with [`FeedInput::Read`].
    Read {
        /// The id to pass back with the answer.
        ticket: ReadTicket,
        /// The feed.
        feed: FeedId,
        /// The end of the preceding event batch. `seq` is 0 when reading the feed's first batch.
        after: FeedEnd,
    },
    /// Events exist that were signed with this replica's key but not written by this replica. Either a backup was
    /// restored, or the key is also in use elsewhere. Continue in a new feed. In a store with a root key, request that
    /// feed from the root-key node.
    OwnAhead {
        /// The feed.
        feed: FeedId,
        /// The position up to which this replica now has the feed.
        end: FeedEnd,
    },
    /// An event batch of this replica's author was refused: the set of feeds is full, or the feed was closed.
    OwnRefused(FeedError),
    /// A peer has sent an invalid message.
    Refused {
        /// The link to the peer.
        link: FeedLinkId,
        /// The reason for the refusal.
        reason: Refusal,
    },
}

/// Why a message from a peer was refused.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Refusal {
    /// The bytes are not a valid message.
    Message(MessageError),
    /// The message is about another store.
    OtherStore,
    /// An event batch or a proof in the message is invalid.
    Feed(FeedError),
    /// A control record or a feed request in the message is invalid.
    Control(ControlError),
}

impl core::fmt::Display for Refusal {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        match self {
            Self::Message(error) => error.fmt(f),
            Self::OtherStore => f.write_str("about another store"),
            Self::Feed(error) => error.fmt(f),
            Self::Control(error) => error.fmt(f),
        }
    }
}
