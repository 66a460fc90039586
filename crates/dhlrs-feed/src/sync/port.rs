//! Inputs and outputs of the exchange of feeds, [`AntiEntropy`](crate::AntiEntropy).

use crate::sync::message::MessageError;
use crate::sync::peer::LinkOptions;
use crate::{
    Ask, AuthorClose, CloseProof, ControlError, ControlForkProof, FeedClosed, FeedCut, FeedEnd,
    FeedError, FeedId, NewRun, Run, SignedRecord,
};

/// One link to one peer, by a number that the caller chooses.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct FeedLinkId(pub u64);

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
    /// This replica has signed a run of its own, and its [`SealRecord`](crate::SealRecord) is durable.
    Own(Run),
    /// This replica's author ends one of its feeds. Events above the end are sent to no peer any more. Peers get the proof
    /// of the end only if they may have received some of those events.
    Close(AuthorClose),
    /// The answer to [`FeedOutput::Read`].
    Read {
        /// The ticket of the request.
        ticket: ReadTicket,
        /// The run's bytes; `None` if the storage has lost it.
        run: Option<Vec<u8>>,
    },
    /// The storage has lost the events of a feed above `seq`. Peers are asked for them again.
    Lost {
        /// The feed.
        feed: FeedId,
        /// The number of the last event that is left; 0 if none is.
        seq: u64,
    },
    /// The time of [`AntiEntropy::wake_at`](crate::AntiEntropy::wake_at) has come.
    Tick,
}

/// An action for the caller. Actions are executed in order; those after a `Store…` wait until it is durable.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum FeedOutput {
    /// Send a message; at most [`LinkOptions::message_bytes_max`] bytes.
    Send {
        /// The link to the peer.
        link: FeedLinkId,
        /// The message.
        bytes: Vec<u8>,
    },
    /// Store the run whole, then reduce its events.
    Store(NewRun),
    /// Store the proof: a restart gives it to [`FeedSet::restore_proof`](crate::FeedSet::restore_proof).
    StoreProof(CloseProof),
    /// A feed has ended: close it in the reducer. The storage no longer needs the events above the end.
    Closed(FeedClosed),
    /// In a store with a root: store the control record, then reduce it. A restart gives it to
    /// [`FeedSet::restore_record`](crate::FeedSet::restore_record).
    StoreRecord(SignedRecord),
    /// Store the ask that this replica's author has signed: a restart gives it to
    /// [`FeedSet::restore_ask`](crate::FeedSet::restore_ask).
    StoreAsk(Ask),
    /// The root key has signed two branches of the control log: the root writes no more records, and a person decides how
    /// to go on. Store the proof: a restart gives it to
    /// [`FeedSet::restore_control_fork`](crate::FeedSet::restore_control_fork).
    StoreControlFork(ControlForkProof),
    /// The events of a feed above a number are void: the reducer withdraws them, and the storage drops them. In a feed of
    /// this replica's author they become drafts, and the author writes no more to that feed:
    /// [`AntiEntropy::ask_root`](crate::AntiEntropy::ask_root). Store the cut of an own feed: a restart gives it to
    /// [`FeedSet::forget`](crate::FeedSet::forget). The cuts of other feeds need not be stored.
    Cut(FeedCut),
    /// This replica lacks events that a peer has compacted. Get the checkpoint that the hash in this Mark names, store it,
    /// and give it to [`AntiEntropy::begin_at`](crate::AntiEntropy::begin_at). If that fails, call
    /// [`AntiEntropy::look_for_base`](crate::AntiEntropy::look_for_base): the peers then name a Mark again.
    Compacted {
        /// The link to the peer.
        link: FeedLinkId,
        /// The Mark.
        mark: SignedRecord,
    },
    /// Read the run of `feed` that follows `after` from the storage, and answer with [`FeedInput::Read`].
    Read {
        /// The ticket for the answer.
        ticket: ReadTicket,
        /// The feed.
        feed: FeedId,
        /// The end of the run before it; seq 0 for the first run.
        after: FeedEnd,
    },
    /// There are runs of this replica's author that this replica did not write: a backup was restored, or the key is used
    /// twice. Go on in a new epoch; with a root, ask it for one.
    OwnAhead {
        /// The feed.
        feed: FeedId,
        /// The end up to which the feed is held now.
        end: FeedEnd,
    },
    /// A run of this replica's author was refused: the set of feeds is full, or the feed was closed.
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
    /// The bytes are no message.
    Message(MessageError),
    /// The message is about another store.
    OtherStore,
    /// A run or a proof in it is invalid.
    Feed(FeedError),
    /// A control record or an ask in it is invalid.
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
