//! Moves data between stores and files: import, export, backup, verification and restore.
//!
//! | type | purpose |
//! |---|---|
//! | [`Import`] | reads JSON, JSON Lines, CSV, TSV, XML, YAML, TOML, `.env` or `.properties` into a bag |
//! | [`Export`] | writes a branch in any of these formats |
//! | [`Backup`] | copies a data directory, even while its node is running |
//! | [`RemoteBackup`] | takes a backup of another node or of a cluster, over the network |
//! | [`Verify`] | reads every byte of a data directory, and reports corruption |
//! | [`Restore`] | restores one branch of a running store to an earlier state (point-in-time recovery) |
//!
//! ```
//! use dhlrs_files::{Export, Import};
//! use dhlrs_node::{Node, StoreOptions};
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let node = Node::builder("base/main".parse()?).store(StoreOptions::owned("field")).start().await?;
//! let field = node.store("field").await?;
//!
//! let table = "id,level\nw1,4.5\n";
//! Import::new(&field, "wells").key("id").detect_types().read(table.as_bytes()).await?;
//!
//! let mut json = Vec::new();
//! Export::new(&field, "wells.w1").write(&mut json).await?;
//! assert_eq!(String::from_utf8(json)?.replace('\n', ""), r#"{"id":"w1","level":4.5}"#);
//! # node.shutdown().await;
//! # Ok(())
//! # }
//! ```
//!
//! These operations print nothing: each returns a report or a [`FileError`]. Some messages about the content of a file
//! suggest an option of `dhlrs import`, such as `--header-line`. In Rust, use the corresponding method, here
//! [`Import::header_line`].
//!
//! The features `yaml` and `toml` enable those formats. The feature `cluster` adds support for the data directories of
//! cluster members.

mod attached;
mod backup;
mod error;
mod expiry;
mod export;
mod history;
mod import;
mod manifest;
mod migrate;
mod note;
mod past;
mod progress;
mod restore;
mod spool;
mod stored;
mod verify;

pub use dhlrs_storage::{
    BlobInspection, Inspection, LooseTail, Repair, SpoolInspection, StorageError, StorageErrorKind,
};

pub use backup::remote::RemoteBackup;
pub use backup::{Backup, BackupReport};
pub use dhlrs_json::difference::{PlannedChange, PlannedChangeKind, PlannedState};
pub use dhlrs_store::BranchChange;
pub use dhlrs_wire::PastPoint;
pub use error::{FileError, FileErrorKind};
pub use export::format::OutputFormat;
#[doc(hidden)]
pub use export::table::QueryTable;
pub use export::table::TableChanges;
pub use export::{Export, ExportReport, OpenExport, count_field_records};
#[doc(hidden)]
pub use history::{StoredChanges, StoredEvents, StoredHistory, table::HistoryTable};
pub use import::Import;
#[doc(hidden)]
pub use import::batch::{BATCH_BYTES_MAX, Batch, Batcher};
pub use import::column_type::ColumnType;
pub use import::form::InputFormat;
pub use import::report::{ImportReport, SKIPPED_REASONS_MAX, SkippedNodes};
pub use manifest::IncompleteFile;
pub use note::FileNote;
pub use note::ambiguities::{Doubt, DoubtKind};
#[doc(hidden)]
pub use past::is_of_member;
pub use restore::{Restore, RestoreReport};
pub use verify::{CutTail, VerifiedStore, Verify, VerifyReport};
