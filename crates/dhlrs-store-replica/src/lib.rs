//! Internal to dhlrs: this crate promises no stable interface.
//!
//! The replicated kind of store. It logs events, passes them to `dhlrs-reducer`, and exchanges them through `dhlrs-feed`.
//!
//! [`Replicated`] is the state of one process, and [`ReplicaView`] shows it to a driver.

#![expect(
    missing_docs,
    clippy::missing_errors_doc,
    reason = "an inner crate documents only what a name cannot say"
)]

mod completeness;
mod control;
mod counter_shares;
mod drafts;
mod feed_closures;
mod first_catch_up;
mod forwarded;
mod gossip;
mod growth;
mod image;
mod local_events;
mod local_facts;
mod memory;
mod merge_warnings;
mod merging;
mod migrate;
mod named_blobs;
mod old_copy;
mod plan;
mod policy_bags;
mod problems;
mod queries;
mod rejoin;
mod removals;
mod repeats;
mod replica;
mod replicated;
mod salvage;
mod startup;
mod stored_runs;
mod view;
mod writing;

pub use control::topic_checkpoint::{TOPIC_RECORD_BYTES_MAX, TopicCheckpoint};
pub use image::ReplicaReader;
pub use named_blobs::records_view;
pub use old_copy::OldCopy;
pub use queries::drafts::APPLY_REASON;
pub use queries::past_events::PastEvents;
pub use replica::Replica;
pub use replicated::{ReplicaContext, Replicated};
pub use salvage::Salvage;
pub use view::ReplicaView;
pub use view::peers::{CutOff, ReturnProgress};
