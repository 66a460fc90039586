//! Internal to dhlrs: this crate promises no stable interface.
//!
//! One store of a reactive tree, as a sans-IO state machine. Every change goes through the same five steps.
//!
//! The steps are *intent* → *order* → *log* → *apply* → *notify*. [`Store`] takes an [`Input`]
//! and returns actions as [`Output`]s. The program that drives it does the disk IO, reads the clock and runs the resolvers.
//!
//! ```
//! use dhlrs_bag::{Edit, MsgId};
//! use dhlrs_clock::{Stamp, Time};
//! use dhlrs_resolver::{Limits, Registry, Resolvers};
//! use dhlrs_store::{Caller, Config, Input, Output, RequestId, Store, Turn};
//! use dhlrs_wire::{Intent, Request};
//!
//! let config = Config::new("base/main".parse()?, "orders".parse()?, [7; 32]);
//! let mut store = Store::new(config, Resolvers::new(Registry::new(), Limits::default()))?;
//!
//! let intent = Intent {
//!     msg_id: MsgId { session: [0; 16], counter: 1 },
//!     edits: vec![Edit::set("o1.status".parse()?, "paid").into()],
//!     atomic: true,
//!     incarnation: None,
//!     reason: None,
//!     stamp: Stamp::ZERO,
//!     cause: Vec::new(),
//!     emitted: Vec::new(),
//!     extras: Vec::new(),
//! };
//! let mut outputs = Vec::new();
//! store.step(Time::default(), Input::Request {
//!     id: RequestId(1),
//!     caller: Caller::own("base/main".parse()?),
//!     principal: None,
//!     timeout_ms: 1_000,
//!     request: Request::write(intent),
//! }, Turn::Ends, &mut outputs);
//! assert!(matches!(&outputs[1], Output::Answer { result: Ok(_), .. }));
//! assert_eq!(store.published().get("o1.status").and_then(|v| v.as_text()), Some("paid"));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! This crate uses no IO, clock or random source. The documentation of its types describes sessions, revisions and limits.
//! `dhlrs-wire` defines the messages, and `dhlrs-engine` runs many stores in one process.

#![expect(
    missing_docs,
    clippy::missing_errors_doc,
    reason = "an inner crate documents only what a name cannot say"
)]

mod config;
mod durable;
mod error;
mod kinds;
mod machine;
mod migrate;
mod planted;
mod port;
mod request;
mod serving;
mod state;
mod write;

pub use config::check::Check;
pub use config::derived::{
    DEPENDENCIES_MAX, DERIVED_MAX, DefinitionError, DefinitionErrorKind, DeriveError,
    DeriveErrorKind, Derived, Inputs,
};
pub use config::outlets::{BACKLOG_BYTES_MAX, ForwardMode};
pub use config::outlets::{OutletOptions, Spool, TopicOptions};
pub use config::{
    Authority, Config, ControlKeeper, FORWARD_LOG_BYTES_MAX, FORWARDS_MAX, Forward,
    GOSSIP_INTERVAL_MS, Keys, Limits, MARK_EVENTS, MARK_INTERVAL_MS, Replication,
    SNAPSHOT_BYTES_MAX, WINDOW_BYTES_MAX, WINDOW_CHANGES_MAX,
};
pub use durable::answer::ANSWER_BYTES_MAX;
pub use durable::chunk::TopicPayload;
pub use durable::cursor::TopicCursor;
pub use durable::deadline::Deadline;
pub use durable::entry::{RAFT_LOG_MARK, records_of_recovery};
pub use durable::freshness::UpToDate;
pub use durable::gap::GapCause;
pub use durable::image::{CheckpointRole, Image};
pub use durable::lineage::INCARNATIONS_MAX;
pub use durable::record::RECORD_BYTES_MAX;
pub use durable::ticket::{TICKET_BYTES_MAX, TICKET_MEMORY_BYTES_MAX};
pub use error::{StoreError, StoreErrorKind};
pub use kinds::cluster_layout;
pub use kinds::mirror::Mirroring;
pub use kinds::past::blob_scan::BlobScan;
pub use kinds::past::branch::{EncodedAnswer, NEIGHBOURS_MAX, PastBranch};
pub use kinds::past::change_log::ChangeLogReader;
pub use kinds::past::search::{PastError, PastLog};
pub use kinds::past::trail::{BranchChange, Trail};
pub use kinds::past::{PastReader, PastStore};
pub use kinds::replicated::control::topic_checkpoint::{TOPIC_RECORD_BYTES_MAX, TopicCheckpoint};
pub use kinds::replicated::old_copy::OldCopy;
pub use kinds::replicated::queries::past_events::PastEvents;
pub use kinds::replicated::salvage::Salvage;
pub use kinds::ruled::evaluation::EVALUATION_BYTES_MAX;
pub use kinds::ruled::external_writes::{check_writes, rules_read};
pub use kinds::ruled::facts::rules_facts;
pub use kinds::ruled::placement::Reacts;
pub use kinds::ruled::restores::RESTORED_WITH_REACTIONS;
pub use kinds::ruled::workers::Workers;
pub use kinds::ruled::{RULES_NODE, Ruling};
pub use machine::Store;
pub use machine::old_replicas::ReturnProgress;
pub use machine::replica_status::CutOff;
pub use migrate::{old_sessions, records_with_writers};
pub use planted::{JoinFault, MirrorFault, StrongFault, WriteFault};
pub use port::attribution::{AttributedSpan, AttributionBatch, AttributionSource};
pub use port::kept_log::start::LogStart;
pub use port::kept_log::{LogBookmark, LogPiece, LogSource};
pub use port::memory::{Footprint, MemoryPressure, MemoryState};
pub use port::provenance::Upstream;
pub use port::replay::ReplayCache;
pub use port::strong::{GroupFacts, RightsStanding, RightsView, Role, StrongInput, StrongOutput};
pub use port::work::{Work, Worked};
pub use port::{Gossip, Input, Neighbour, Output, Reacting, Recovered, Revised, Source, Turn};
pub use request::{Caller, ErrandId, RequestId};
pub use serving::forward::echo::EchoFilter;
pub use serving::forward::missing_changes::Unpublished;
pub use serving::forward::missing_changes::{Lacking, TopicFinding};
pub use serving::forward::publishing::{PUBLICATIONS_MAX, Publication};
pub use serving::forward::recent::PendingRevision;
pub use serving::readers::{CatchUp, StoreCatalog, stores_behind};
pub use state::attribution_files::ReplicaAttributions;

pub use dhlrs_bag::formats::content_from_json;
pub use dhlrs_resolver::NESTED_RESOLVERS_MAX;
pub use serving::reads::{NEIGHBOUR_READS_MAX, READ_IDLE_MS, SOURCE_READS_MAX};
pub use serving::records::{NodeRecord, Recorded};
pub use serving::records::{SPELLING, STAMP};
pub use serving::search::cursor::Cursor as SearchCursor;
pub use serving::search::index::IndexedField;
pub use serving::watches::WATCHES_MAX;
pub use state::session::{
    NEIGHBOUR_SESSIONS_MAX, SESSION_ANSWERS_MAX, SOURCE_SESSIONS_MAX, STORE_ANSWER_BYTES_MAX,
    STORE_SESSIONS_MAX,
};
pub use write::intent::CONSUMED_PREFIX;
