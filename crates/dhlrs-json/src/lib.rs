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

#![expect(
    missing_docs,
    clippy::missing_errors_doc,
    reason = "an inner crate documents only what a name cannot say"
)]

mod attachment;
mod change_log;
mod conflicts;
pub mod difference;
pub mod document;
mod duration;
mod error;
mod listing;

mod names;
mod outcome;
pub mod query;
mod replicas;
mod roster;
mod rows;
mod status;
mod test_documents;
mod transaction;

pub use attachment::Attachment;
pub use conflicts::FoundConflict;
pub use dhlrs_document::check_edit;
pub use error::error_json;
pub use listing::Listing;
pub use names::Names;
pub use replicas::{
    OtherRoots, draft_json, event_json, feeds_value, hex, standing_value, time_text, welcome_value,
};
pub use rows::{asked, chosen, match_json, query_value, row_json, shown};
pub use status::{status_value, store_value};
pub use test_documents::{TestDocuments, TestRecords};
pub use transaction::{
    TransactionError, amount_from_json, amount_of_float, parse_path, parse_save, sum_from_json,
};

pub use change_log::{history_bound, logged_change_json, past_point};
pub use duration::duration;
pub use outcome::{note_value, notes_member, outcome_json, placed_members, sum_member};
pub use replicas::{attributed_event_json, moment, moment_or_age};
pub use roster::roster_value;
pub use status::{backlog_value, last_message_age};
