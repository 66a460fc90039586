//! Requests to a process or to one of its stores.

use dhlrs_codec::bounded_vec;
use dhlrs_feed::FeedId;
use dhlrs_identity::PublicKey;
use dhlrs_path::Path;
use serde::{Deserialize, Serialize};

use crate::access::{AdminRequest, RightsChange};
use crate::attribution::AttributionsWanted;
use crate::backlog::BacklogAction;
use crate::blob::BlobRequest;
use crate::change_log::ChangeLogRequest;
use crate::control::ControlRequest;
use crate::drafts::DraftsRequest;
use crate::history::{HISTORY_ROWS_MAX, HistoryCursor, HistoryRequest};
use crate::intent::Intent;
use crate::lock::LockRequest;
use crate::read::{PageCursor, Read};
use crate::revision::Revision;
use crate::roster::NAMES_MAX;
use crate::search::{LiveSearch, Search};
use crate::text;
use crate::watch::Watch;

/// The maximum number of writes in one [`Request::Writes`]. Chosen so that even the longest refusals fit in one message.
pub const WRITES_MAX: usize = 64;

/// One request. Writes go through a session, so that each is applied exactly once and in order. Reads need no session.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Request {
    /// Opens a request session with the store. Answered by [`Reply::Session`](crate::Reply::Session) once the session
    /// is on disk.
    OpenSession,
    /// Ends a session and forgets its answers.
    CloseSession {
        /// The session id.
        session: [u8; 16],
    },
    /// Changes the store. Answered by [`Reply::Written`](crate::Reply::Written).
    Write(Box<Intent>),
    /// Reads from a single revision of the store. Answered by [`Reply::Page`](crate::Reply::Page).
    Read(Box<Read>),
    /// Asks for the next page of a read that is still open.
    NextPage(PageCursor),
    /// Closes a read before its last page.
    EndRead {
        /// The id of the read, from its page cursor.
        read: u64,
    },
    /// Resets a node's resolver and runs it again, at the process that holds the store.
    Refresh {
        /// The node.
        #[serde(with = "text")]
        path: Path<'static>,
    },
    /// Opens a stream of changes.
    Watch(Box<Watch>),
    /// Asks for the status of the process. Answered by [`Reply::Status`](crate::Reply::Status).
    Status {
        /// Whether to list problems, backlogs and indexes. Finding them can be slow in a large store.
        is_detailed: bool,
    },
    /// Asks for the state of each feed on a replica. Answered by [`Reply::Feeds`](crate::Reply::Feeds).
    Feeds {
        /// The pagination cursor: the last feed of the previous page.
        after: Option<FeedId>,
    },
    /// Lists, applies or drops drafts: local writes that were invalidated. Answered by
    /// [`Reply::Drafts`](crate::Reply::Drafts).
    Drafts(DraftsRequest),
    /// Asks for the history of a bag node in a replicated store. Answered by [`Reply::History`](crate::Reply::History).
    History(Box<HistoryRequest>),
    /// Writes a checkpoint now. Answered by [`Reply::Done`](crate::Reply::Done).
    Checkpoint,
    /// A request about the control log of a store with a root key. Answered by [`Reply::Control`](crate::Reply::Control), or
    /// by [`Reply::Done`](crate::Reply::Done) once the control record is on disk.
    Control(Box<ControlRequest>),
    /// Asks for the checkpoint of a compaction point. A replica starts from the checkpoint if its peers have dropped
    /// the earlier events. Answered by [`Reply::Blob`](crate::Reply::Blob), with either the hashes of all pieces or the
    /// bytes of one piece.
    CompactionCheckpoint {
        /// The number of the compaction point's record.
        mark: u64,
        /// The index of the piece to fetch, starting at 0. `None` asks for the hashes of all pieces.
        piece: Option<u32>,
    },
    /// Finds, downloads or uploads a blob of the store. Answered by [`Reply::Blob`](crate::Reply::Blob).
    Blob(Box<BlobRequest>),
    /// Deletes a store's unreferenced blobs at the process that receives the request. Answered by
    /// [`Reply::PrunedBlobs`](crate::Reply::PrunedBlobs).
    PruneBlobs {
        /// Whether to list the blobs without deleting them.
        dry_run: bool,
    },
    /// Asks a process for the node names of the peers that connected with these keys. Answered by
    /// [`Reply::Names`](crate::Reply::Names).
    Names {
        /// At most [`NAMES_MAX`] keys.
        #[serde(deserialize_with = "bounded_vec::<_, _, NAMES_MAX>")]
        keys: Vec<PublicKey>,
    },
    /// A mirror's long poll for changes. If no later revision touches the path, the source waits up to 2 s for such a
    /// revision. Answered by [`Reply::Changes`](crate::Reply::Changes) or [`Reply::NoChangesYet`](crate::Reply::NoChangesYet).
    Changes {
        /// The path of the mirrored subtree. It consists only of labels.
        #[serde(with = "text")]
        path: Path<'static>,
        /// The revision that the mirror has. `None`: the mirror requests a full copy.
        since: Option<Revision>,
    },
    /// Asks for the next page of the answer to `Changes`. Answered by [`Reply::ChangesPage`](crate::Reply::ChangesPage).
    NextChanges(PageCursor),
    /// A batch of writes, in the order of their counters. Each write is validated separately. Answered
    /// by [`Reply::Outcomes`](crate::Reply::Outcomes). A refusal of the request applies to all writes.
    Writes(#[serde(deserialize_with = "bounded_vec::<_, _, WRITES_MAX>")] Vec<Intent>),
    /// Asks a member of a strong store to give up leadership and its vote.
    Drain {
        /// `true` starts a drain, and `false` ends it.
        is_wanted: bool,
    },
    /// Asks whether a read of this path runs a resolver. A resolved value is updated only when it is read, so a watch
    /// alone would miss changes.
    IsResolved {
        #[serde(with = "text")]
        path: Path<'static>,
    },
    /// Asks for the records that match a query. Answered by [`Reply::Searched`](crate::Reply::Searched).
    Search(Box<Search>),
    /// Reads or changes the rights or the stores of a neighbour. It is never relayed.
    Admin(Box<AdminRequest>),
    /// Asks for the remaining TTL of a bag node.
    TimeToLive {
        #[serde(with = "text::marked")]
        path: Path<'static>,
    },
    /// Asks which bag nodes have a TTL, among the node at a path, its descendants and its ancestors.
    ExpiringPaths {
        #[serde(with = "text")]
        path: Path<'static>,
        /// Whether to list only the deadlines that running processes renew.
        only_held: bool,
        /// The `next` of the previous page. `None`: the first page.
        after: Option<dhlrs_bag::NodeId>,
    },
    /// Shows the backlogs of a store's forwards and publications, or acts on their gaps.
    Backlogs {
        action: BacklogAction,
        /// The target whose backlog is selected, as shown in a report. With `None`, `Show` lists all backlogs. With
        /// `None`, other actions apply to the backlogs that have a gap, or to the store's only backlog.
        target: Option<String>,
    },
    /// Opens a stream that delivers at most one [`LiveSearch::NOTICE`] after each [`SearchAgain`](Self::SearchAgain).
    WatchSearch(Box<LiveSearch>),
    /// Runs the search of a [`WatchSearch`](Self::WatchSearch). If that stream is not open, the request is refused as
    /// `Missing`.
    SearchAgain(Box<LiveSearch>),
    /// Asks a replica who made these events (the principals), and which reasons the writers gave.
    Attributions(
        #[serde(deserialize_with = "bounded_vec::<_, _, HISTORY_ROWS_MAX>")] Vec<HistoryCursor>,
    ),
    /// Waits for a lock, without a session. Answered by [`Reply::Written`](crate::Reply::Written), whose revision is the
    /// fencing token.
    Lock(Box<LockRequest>),
    /// Asks a process for the roster of one of its stores.
    Roster(#[serde(with = "text")] dhlrs_path::StoreName),
    /// Asks a store whether it is replicated.
    IsReplica,
    /// Reports a gap, or its end, to the target of a forward.
    Gap(Box<crate::GapNotice>),
    /// Asks a store that is not replicated for its history.
    ChangeLog(Box<ChangeLogRequest>),
    /// Asks a replica for the principals that the authors of events have signed.
    SignedAttributions(AttributionsWanted),
    /// Compares the histories of a forward's source and target. Answered by [`Reply::Probed`](crate::Reply::Probed).
    Probe(Box<crate::ForwardProbe>),
    /// Lets a mirror follow the store that has replaced its source. Answered by [`Reply::Done`](crate::Reply::Done).
    AcceptSource,
    /// Changes the rights that a strong store keeps for its cluster. `None` changes nothing, and is a linearizable read.
    /// Answered by [`Reply::RightsVersion`](crate::Reply::RightsVersion).
    Rights(Option<Box<RightsChange>>),
    /// Like [`Blob`](Self::Blob), for the file of one bag node, so that the right to its path suffices. A forward uploads
    /// the file before the bag node refers to it. A mirror downloads the file that the bag node refers to.
    File {
        #[serde(with = "text")]
        path: Path<'static>,
        request: Box<BlobRequest>,
    },
    /// Asks a process for its stores with a prefix. Answered by [`Reply::Stores`](crate::Reply::Stores).
    Stores(Box<crate::StoresWanted>),
}

impl Request {
    #[must_use]
    pub fn write(intent: Intent) -> Self {
        Self::Write(Box::new(intent))
    }
}
