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

#![cfg_attr(
    not(all(feature = "replicated", feature = "rules")),
    expect(
        unused,
        reason = "a kind that is left out uses some of the imports and parameters"
    )
)]
#![expect(
    missing_docs,
    reason = "an inner crate documents only what a name cannot say"
)]

mod kinds;
mod machine;
mod migrate;
mod past;
mod serving;
mod store;

pub use dhlrs_bag::formats::content_from_json;
pub use dhlrs_resolver::NESTED_RESOLVERS_MAX;
pub use dhlrs_store_core::config::check::Check;
pub use dhlrs_store_core::config::derived::{
    DEPENDENCIES_MAX, DERIVED_MAX, DefinitionError, DefinitionErrorKind, DeriveError,
    DeriveErrorKind, Derived, Inputs,
};
pub use dhlrs_store_core::config::outlets::{
    BACKLOG_BYTES_MAX, ForwardMode, OutletOptions, Spool, TopicOptions,
};
pub use dhlrs_store_core::config::{
    Authority, COMPACTION_EVENTS, COMPACTION_INTERVAL_MS, Config, ControlKeeper,
    FORWARD_LOG_BYTES_MAX, FORWARDS_MAX, Forward, GOSSIP_INTERVAL_MS, Keys, Limits, Replication,
    SNAPSHOT_BYTES_MAX, WINDOW_BYTES_MAX, WINDOW_CHANGES_MAX,
};
pub use dhlrs_store_core::durable::answer::ANSWER_BYTES_MAX;
pub use dhlrs_store_core::durable::chunk::TopicPayload;
pub use dhlrs_store_core::durable::commit_group::{
    COMMIT_GROUP_BYTES_MAX, COMMIT_GROUP_MEMORY_BYTES_MAX,
};
pub use dhlrs_store_core::durable::cursor::TopicCursor;
pub use dhlrs_store_core::durable::deadline::Deadline;
pub use dhlrs_store_core::durable::entry::{RAFT_LOG_MARK, records_of_recovery};
pub use dhlrs_store_core::durable::freshness::UpToDate;
pub use dhlrs_store_core::durable::gap::GapCause;
pub use dhlrs_store_core::durable::image::{CheckpointRole, Image};
pub use dhlrs_store_core::durable::lineage::INCARNATIONS_MAX;
pub use dhlrs_store_core::durable::record::RECORD_BYTES_MAX;
pub use dhlrs_store_core::durable::rules::{RESTORED_WITH_REACTIONS, RULES_NODE};
pub use dhlrs_store_core::error::{StoreError, StoreErrorKind};
pub use dhlrs_store_core::planted::{JoinFault, MirrorFault, StrongFault, WriteFault};
pub use dhlrs_store_core::port::attribution::{
    AttributedSpan, AttributionBatch, AttributionSource,
};
pub use dhlrs_store_core::port::kept_log::start::LogStart;
pub use dhlrs_store_core::port::kept_log::{LogBookmark, LogPiece, LogSource};
pub use dhlrs_store_core::port::memory::{Footprint, MemoryPressure, MemoryState};
pub use dhlrs_store_core::port::provenance::Upstream;
pub use dhlrs_store_core::port::replay::ReplayCache;
pub use dhlrs_store_core::port::strong::{
    GroupFacts, RightsStanding, RightsView, Role, StrongInput, StrongOutput,
};
pub use dhlrs_store_core::port::work::{Work, Worked};
pub use dhlrs_store_core::port::{
    Gossip, Input, Neighbour, Output, Reacting, Recovered, Revised, Source, Turn,
};
pub use dhlrs_store_core::request::{Caller, OutgoingId, RequestId};
pub use dhlrs_store_core::serving::readers::{CatchUp, StoreCatalog, stores_behind};
pub use dhlrs_store_core::serving::reads::{NEIGHBOUR_READS_MAX, READ_IDLE_MS, SOURCE_READS_MAX};
pub use dhlrs_store_core::serving::records::{NodeRecord, Recorded, SPELLING, STAMP};
pub use dhlrs_store_core::serving::watches::WATCHES_MAX;
pub use dhlrs_store_core::state::attribution_files::ReplicaAttributions;
pub use dhlrs_store_core::state::session::{
    NEIGHBOUR_SESSIONS_MAX, SESSION_ANSWERS_MAX, SOURCE_SESSIONS_MAX, STORE_ANSWER_BYTES_MAX,
    STORE_SESSIONS_MAX,
};
pub use dhlrs_store_core::write::intent::CONSUMED_PREFIX;
pub use dhlrs_store_outlets::{
    EchoFilter, Lacking, Mirroring, PUBLICATIONS_MAX, PendingRevision, Publication, TopicFinding,
};
#[cfg(feature = "replicated")]
pub use dhlrs_store_replica::{
    CutOff, OldReplica, PastEvents, RejoinProgress, ReplicaView, Salvage, TOPIC_RECORD_BYTES_MAX,
    TopicCheckpoint,
};
#[cfg(feature = "rules")]
pub use dhlrs_store_rules::{
    EVALUATION_BYTES_MAX, Reacts, RuleConfig, Workers, check_writes, rules_facts, rules_read,
};
pub use dhlrs_store_search::{Cursor as SearchCursor, IndexedField};
pub use kinds::feature::{feature_of_chunk, feature_of_record};
pub use kinds::{cluster_layout, missing_feature, missing_kind};
pub use migrate::{old_sessions, records_with_writers};
pub use past::blob_scan::BlobScan;
pub use past::branch::{EncodedAnswer, NEIGHBOURS_MAX, PastBranch};
pub use past::change_log::ChangeLogReader;
pub use past::search::{PastError, PastLog};
pub use past::trail::{BranchChange, Trail};
pub use past::{PastReader, PastStore};
pub use store::Store;
