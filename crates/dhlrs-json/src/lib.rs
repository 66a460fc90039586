//! Internal to dhlrs: this crate promises no stable interface.
//!
//! The JSON formats that the command line and HTTP share: rows, history, status, errors and transactions.
//!
//! ```
//! let error = dhlrs_json::error_json("missing", "there is nothing", None);
//! assert_eq!(error, r#"{"error":{"kind":"missing","message":"there is nothing","hint":null}}"#);
//! ```
//!
//! This crate does no IO. `dhlrs-bag` converts trees to and from JSON.

#![cfg_attr(
    not(feature = "replicated"),
    expect(unused, reason = "a feature that is left out uses some of the code")
)]
#![expect(
    missing_docs,
    clippy::missing_errors_doc,
    reason = "an inner crate documents only what a name cannot say"
)]

mod attachment;
#[cfg(feature = "output")]
mod change_log;
#[cfg(feature = "replicated")]
mod conflicts;
#[cfg(feature = "output")]
pub mod difference;
pub mod document;
#[cfg(feature = "output")]
mod duration;
#[cfg(feature = "output")]
mod error;
#[cfg(feature = "output")]
mod listing;

#[cfg(feature = "output")]
mod names;
#[cfg(feature = "output")]
mod outcome;
pub mod query;
#[cfg(feature = "output")]
mod replicas;
#[cfg(feature = "output")]
mod roster;
#[cfg(feature = "output")]
mod rows;
#[cfg(feature = "output")]
mod status;
#[cfg(feature = "replicated")]
mod test_documents;
mod transaction;

pub use attachment::Attachment;
#[cfg(feature = "replicated")]
pub use conflicts::FoundConflict;
pub use dhlrs_document::check_edit;
#[cfg(feature = "output")]
pub use error::error_json;
#[cfg(feature = "output")]
pub use listing::Listing;
#[cfg(feature = "output")]
pub use names::Names;
#[cfg(feature = "output")]
pub use replicas::{
    OtherRoots, attributed_event_json, draft_json, event_json, feeds_value, hex, moment,
    moment_or_age, standing_value, time_text, welcome_value,
};
#[cfg(feature = "output")]
pub use rows::{asked, chosen, match_json, query_value, row_json, shown};
#[cfg(feature = "output")]
pub use status::{backlog_value, last_message_age, status_value, store_value};
#[cfg(feature = "replicated")]
pub use test_documents::{TestDocuments, TestRecords};
pub use transaction::{
    TransactionError, amount_from_json, amount_of_float, parse_path, parse_save, sum_from_json,
};

#[cfg(feature = "output")]
pub use change_log::{history_bound, logged_change_json, past_point};
#[cfg(feature = "output")]
pub use duration::duration;
#[cfg(feature = "output")]
pub use outcome::{note_value, notes_member, outcome_json, placed_members, sum_member};
#[cfg(feature = "output")]
pub use roster::roster_value;
