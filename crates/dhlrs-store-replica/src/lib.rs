//! Internal to dhlrs: this crate promises no stable interface.
//!
//! The replicated kind of store. It logs events, passes them to `dhlrs-reducer`, and exchanges them through `dhlrs-feed`.
//!
//! Each module uses only those on its own line and above, apart from `migrate`, which reads earlier releases' data:
//!
//! - `event_row`, `parts`: the separate parts of a replica's state, such as its runs, its drafts and its own feeds.
//! - `membership`, `ledger`: whether this process may write, and which control record the root-key node writes next.
//! - `replica`, `drafts`: [`Replica`], which is rebuilt from the log, and the comparison of drafts with valid events.
//! - `salvage`, `old_replica`: reading a damaged or a replaced replica.
//! - `first_catch_up`, `repeats`, `warnings`: run-time state that is not logged.
//! - `plan`: converts an intent to events.
//! - `recorder`: logs own and received events, applies them to the tree, and notifies subscribers.
//! - `reapplication`, `feed_closures`, `rejoin`: writing withdrawn events and an old replica's writes again.
//! - `exchange`, `control`: anti-entropy with the neighbours; following the control log, compaction, and joining.
//! - `queries`: answers requests about feeds, history, drafts and grants.
//! - `replicated`, `view`: [`Replicated`] owns the state of one process, and [`ReplicaView`] shows it to a driver.

#![expect(
    missing_docs,
    clippy::missing_errors_doc,
    reason = "an inner crate documents only what a name cannot say"
)]

mod control;
mod drafts;
mod event_row;
mod exchange;
mod feed_closures;
mod first_catch_up;
mod ledger;
mod membership;
mod migrate;
mod old_replica;
mod parts;
mod plan;
mod queries;
mod reapplication;
mod recorder;
mod rejoin;
mod repeats;
mod replica;
mod replicated;
mod salvage;
mod view;
mod warnings;

pub use control::topic_checkpoint::{TOPIC_RECORD_BYTES_MAX, TopicCheckpoint};
pub use old_replica::OldReplica;
pub use queries::past_events::PastEvents;
pub use reapplication::APPLY_REASON;
pub use recorder::ReplicaContext;
pub use replica::Replica;
pub use replica::recovery::ReplicaReader;
pub use replicated::Replicated;
pub use replicated::status::records_view;
pub use salvage::Salvage;
pub use view::ReplicaView;
pub use view::peers::{CutOff, RejoinProgress};
