//! Replies to requests.

use dhlrs_bag::NodeId;
use dhlrs_codec::bounded_vec;
use serde::{Deserialize, Serialize};

use crate::access::AdminReply;
use crate::attribution::{Attribution, SignedAttribution};
use crate::backlog::{BACKLOGS_MAX, BacklogAction, BacklogReport};
use crate::blob::{BlobReply, PrunedBlobs};
use crate::change_log::ChangeLogPage;
use crate::control::ControlStatus;
use crate::drafts::Drafts;
use crate::feeds::FeedsStatus;
use crate::history::{HISTORY_ROWS_MAX, HistoryPage};
use crate::mirror::{ChangesAnswer, ChangesPage, MIRRORS_MAX};
use crate::outcome::WriteOutcome;
use crate::read::Page;
use crate::refusal::Refusal;
use crate::request::WRITES_MAX;
use crate::revision::Revision;
use crate::roster::{KnownName, KnownReplica, NAMES_MAX, ROSTER_ROWS_MAX};
use crate::search::Searched;
use crate::status::Status;
use crate::store_group::{STORES_PAGE_MAX, StoreRevision};

/// The answer to a request: a reply or a refusal.
pub type Answer = Result<Reply, Refusal>;

/// The answer to a [`Request`](crate::Request) that was not refused.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Reply {
    /// The session is open and on disk.
    Session {
        /// The session id, chosen by the store.
        session: [u8; 16],
    },
    /// The change is on disk, or there was nothing to change.
    Written(WriteOutcome),
    /// A page of a read.
    Page(Box<Page>),
    /// The watch is active: every revision starting at `from` is delivered.
    Watching {
        /// The first revision of the stream.
        from: Revision,
        /// The node that a `#` step bound the watch to.
        node: Option<NodeId>,
    },
    /// The process's state.
    Status(Box<Status>),
    /// The request has succeeded, and has no result.
    Done,
    /// The state of a replica and of its feeds.
    Feeds(Box<FeedsStatus>),
    /// The drafts, or the result of an operation on them.
    Drafts(Box<Drafts>),
    /// A page of the history of a bag node.
    History(Box<HistoryPage>),
    /// The reply to a request for a blob or for the checkpoint of a compaction point.
    Blob(Box<BlobReply>),
    /// The state of the control log.
    Control(Box<ControlStatus>),
    /// The blobs that were deleted.
    PrunedBlobs(PrunedBlobs),
    /// The names that the process knows, at most [`NAMES_MAX`].
    Names(#[serde(deserialize_with = "bounded_vec::<_, _, NAMES_MAX>")] Vec<KnownName>),
    /// The changes for a mirror.
    Changes(Box<ChangesAnswer>),
    /// A further page of changes for a mirror.
    ChangesPage(ChangesPage),
    /// The source cannot serve mirrors yet. Unlike a refusal, this reply lets a mirror detect a cycle of mirrors.
    NoChangesYet {
        /// The human-readable reason.
        why: String,
        /// The addresses of the mirrors upstream, including the source itself if it is a mirror. At most
        /// [`MIRRORS_MAX`] entries.
        #[serde(deserialize_with = "bounded_vec::<_, _, MIRRORS_MAX>")]
        mirrors: Vec<String>,
    },
    /// The outcome of each write of a [`Request::Writes`](crate::Request::Writes), in request order.
    Outcomes(
        #[serde(deserialize_with = "bounded_vec::<_, _, WRITES_MAX>")]
        Vec<Result<WriteOutcome, Refusal>>,
    ),
    /// Whether a read of the path runs a resolver.
    IsResolved(bool),
    Searched(Box<Searched>),
    Admin(Box<AdminReply>),
    /// The remaining TTL in ms. `None`: the bag node does not expire.
    TimeToLive(Option<u64>),
    /// One page of the expiring bag nodes.
    ExpiringPaths {
        /// A line for each bag node: its expiry time in ms since 1970, a space, and its path.
        lines: String,
        /// The position of the next page. `None`: this page is the last.
        next: Option<NodeId>,
    },
    /// The forwards and publications that the request has acted on.
    Backlogs(#[serde(deserialize_with = "bounded_vec::<_, _, BACKLOGS_MAX>")] Vec<BacklogReport>),
    /// One attribution per requested event, in request order.
    Attributions(
        #[serde(deserialize_with = "bounded_vec::<_, _, HISTORY_ROWS_MAX>")] Vec<Attribution>,
    ),
    Roster(#[serde(deserialize_with = "bounded_vec::<_, _, ROSTER_ROWS_MAX>")] Vec<KnownReplica>),
    IsReplica(bool),
    /// The version of a cluster's rights.
    RightsVersion(u64),
    /// The action that an admin has marked a gap for, if any, and the records that were moved for the forward.
    Gap(Option<BacklogAction>, Box<crate::MovedRecords>),
    ChangeLog(Box<ChangeLogPage>),
    /// The attributions of each author, the oldest first. `None`: the replica does not share its principals.
    SignedAttributions(Option<Vec<SignedAttribution>>),
    Probed(Box<crate::ProbeAnswer>),
    /// One page of stores, in the order of their names.
    Stores(#[serde(deserialize_with = "bounded_vec::<_, _, STORES_PAGE_MAX>")] Vec<StoreRevision>),
}

impl Reply {
    /// Drops the notes and the lists of replaced bags, so that the reply fits in a message. Returns whether it had any.
    pub fn drop_details(&mut self) -> bool {
        let of_write = |outcome: &mut WriteOutcome| {
            outcome.notes.drain(..).count() + outcome.replaced.drain(..).count()
        };
        let dropped = match self {
            Self::Written(outcome) => of_write(outcome),
            Self::Outcomes(outcomes) => outcomes.iter_mut().flatten().map(of_write).sum(),
            Self::Page(page) => page.notes.drain(..).count(),
            Self::Searched(searched) => searched.notes.drain(..).count(),
            _ => 0,
        };
        dropped > 0
    }
}
