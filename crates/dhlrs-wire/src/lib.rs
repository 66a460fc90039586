//! Internal to dhlrs: this crate promises no stable interface.
//!
//! The wire protocol between dhlrs processes: requests, replies, refusals and watch streams.
//!
//! A link carries a [`Message`] to the next process. A write is an [`Intent`], with its `msg_id`, source, target, path,
//! operation, payload, reason and hybrid logical timestamp.
//!
//! ```
//! use dhlrs_wire::{Message, Request, RequestMessage};
//!
//! let message = Message::Request(Box::new(RequestMessage {
//!     id: 1,
//!     source: "laptop/cli".parse()?,
//!     target: "base/main".parse()?,
//!     store: None,
//!     hops: 16,
//!     timeout_ms: 5_000,
//!     principal: None,
//!     senders: Vec::new(),
//!     scopes: Vec::new(),
//!     request: Request::Status { is_detailed: false },
//! }));
//! let bytes = message.encode()?;
//! assert_eq!(Message::decode(&bytes)?, message);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! This crate does no IO and keeps no state. `dhlrs-store` and `dhlrs-engine` process the messages.

#![expect(
    missing_docs,
    clippy::missing_errors_doc,
    reason = "an inner crate documents only what a name cannot say"
)]

pub mod access;
mod attribution;
mod backlog;
mod backup;
mod blob;
mod change_log;
mod cluster_report;
mod control;
mod drafts;
mod error;
mod event_row;
mod extra;
mod facts;
mod feeds;
mod history;
mod intent;
mod lock;
mod message;
mod mirror;
mod note;
mod other_event;
mod outcome;
mod past_point;
mod problem;
mod purpose;
mod read;
mod refusal;
mod reply;
mod request;
mod revision;
mod roster;
mod search;
mod slice;
mod source;
mod status;
pub mod status_view;
mod store_group;
#[doc(hidden)]
pub mod text;
mod token;
pub mod views;
mod watch;

pub use attribution::{
    ATTRIBUTION_BYTES_MAX, AttributedEvents, Attribution, AttributionsWanted, ClaimedPrincipal,
    SignedAttribution, WANTED_AUTHORS_MAX,
};
pub use backlog::{
    BacklogAction, BacklogReport, FORWARD_REPAIR, ForwardProbe, GapNotice, ProbeAnswer,
    TOPIC_REPAIR,
};
pub use backup::{BackupPage, BackupPiece, BackupRequest};
pub use blob::{BlobReply, BlobRequest, PRUNED_LISTED_MAX, PrunedBlobs};
pub use change_log::{
    ChangeLogPage, ChangeLogPager, ChangeLogRequest, ChangePosition, HistoryBound, LoggedChange,
    MissingHistory,
};
pub use cluster_report::{
    ClusterReport, DrainState, MemberReport, MemberRole, MemberState, RosterRow, Timing,
};
pub use control::{
    AuthorStanding, CONTROL_ROWS_MAX, ControlRequest, ControlRow, ControlStanding, ControlStatus,
};
pub use drafts::{DRAFT_ROWS_MAX, Draft, DraftCause, Drafts, DraftsApplied, DraftsRequest};
pub use error::{WireError, WireErrorKind};
pub use event_row::{EVENT_PATH_BYTES_MAX, EventAction, EventRow, EventVerdict};
pub use extra::{EXTRAS_MAX, Extra, KeySeries, Once, Receipt, Ttl};
pub use facts::{RequestEffect, RequestFacts, RequestTarget};
pub use feeds::{FEED_PEERS_MAX, FEEDS_ROWS_MAX, FeedPeer, FeedRow, FeedStanding, FeedsStatus};
pub use history::{
    EventPager, HISTORY_ROWS_MAX, HistoryCursor, HistoryFilter, HistoryPage, HistoryRequest,
    covered_since,
};
pub use intent::{CAUSE_MAX, EDITS_MAX, EMITTED_MAX, FIRST_SKIPPED_MAX, Intent, REASON_BYTES_MAX};
pub use lock::LockRequest;
pub use message::{
    GOSSIP_BYTES_MAX, HOPS_MAX, MESSAGE_BYTES_MAX, Message, ROUTES_MAX, RequestMessage, Route,
    Undecodable,
};
pub use mirror::{ChangedRow, ChangesAnswer, ChangesPage, MIRRORS_MAX};
pub use note::{Interface, NOTES_MAX, Note, NoteKind};
pub use other_event::{OtherEvent, OtherEventError, RESERVED_KIND};
pub use outcome::{REFUSED_PATHS_MAX, ReplacedBag, WriteOutcome};
pub use past_point::PastPoint;
pub use problem::{Problem, ProblemKind, Problems};
pub use purpose::{RESTORED_WITHOUT_REACTIONS, WriteOrigin, WritePurpose, source_of_reason};
pub use read::{PAGE_BYTES_MAX, Page, PageCursor, Read, ReadRow, ReadTree, Selection, View};
pub use refusal::{REFUSAL_BYTES_MAX, Refusal, RefusalCause, RefusalKind};
pub use reply::{Answer, Reply};
pub use request::{Request, WRITES_MAX};
pub use revision::{Incarnation, ParseRevisionError, Revision, RevisionFrom};
pub use roster::{ContactState, KnownName, KnownReplica, LastContact, NAMES_MAX, ROSTER_ROWS_MAX};
pub use search::{
    IndexReport, LiveSearch, SEARCH_FIELDS_MAX, SEARCH_RECORDS_MAX, Search, SearchPurpose, Searched,
};
pub use slice::{PieceKey, SliceMessage};
pub use source::{ArchivedRecords, MovedRecords, SOURCE_PROBLEMS_MAX, SenderId, SourceReport};
pub use status::{
    AirtimeReport, BrokerGrant, ForwardStatus, HistoryStart, LineReport, MessageCounts, PartPhase,
    PeerStatus, RouteStatus, Status, StoreStatus, TopicStatus,
};
pub use store_group::{RecordMove, STORES_PAGE_MAX, StoreRevision, StoresWanted};
pub use token::{ParseTokenError, Token};
pub use watch::{Delivery, Kinds, Watch, WatchedChange, WatchedChanges};
