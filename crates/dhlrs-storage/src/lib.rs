//! Internal to dhlrs: this crate promises no stable interface.
//!
//! An append-only log, checkpoints and blobs on a pluggable file system.
//!
//! A [`Log`] is a write-ahead log of batches of opaque records. A batch that [`Log::sync`] has confirmed survives a crash or
//! a power loss. Batches are atomic. Corrupt data is reported as an error and never returned.
//!
//! ```
//! use dhlrs_storage::{Log, LogOptions, MemoryVfs, RecoverFrom, Recovered, Survival};
//!
//! let disk = MemoryVfs::new();
//! let mut log = Log::open(disk.clone(), "orders", [7; 16], LogOptions::default())?;
//! log.append(&["set a 1", "set b 2"])?;
//! log.sync()?;
//! log.append(&["never confirmed"])?;
//! disk.power_loss(Survival::SyncedOnly);
//!
//! let log = Log::open(disk, "orders", [7; 16], LogOptions::default())?;
//! let mut recovery = log.recover(RecoverFrom::Newest)?;
//! let mut found = Vec::new();
//! while let Some(piece) = recovery.next_piece()? {
//!     if let Recovered::Batch { records, .. } = piece {
//!         found.extend(records.map(<[u8]>::to_vec));
//!     }
//! }
//! assert_eq!(found, [b"set a 1", b"set b 2"]);
//! # Ok::<(), dhlrs_storage::StorageError>(())
//! ```
//!
//! The crate is synchronous and uses no tasks, threads or clock. All file access goes through [`Vfs`]. [`OsVfs`] uses the
//! operating system; [`MemoryVfs`] is an in-memory disk for tests, which can lose unsynced data and inject faults.
//! `dhlrs-store` defines the meaning of the records.

#![expect(
    missing_docs,
    clippy::missing_errors_doc,
    reason = "an inner crate documents only what a name cannot say"
)]

mod attributions;
mod blobs;
mod checkpoint;
mod copies;
mod data_dir;
mod deferral;
mod error;
pub mod file_names;
mod frame;
mod history;
mod inspection;
mod log;
mod loose_tail;
mod memory_disk;
mod memory_file;
mod memory_vfs;
mod migrate;
mod newest;
mod os_vfs;
mod position;
mod reader;
mod recovery;
mod salvage;
mod secret_file;
mod segment;
mod splitmix;
mod spool;
mod store_name;
mod times;
mod vfs;

pub use attributions::{AttributionFiles, AttributionWriter, NotedSpan, SpanFile};
pub use blobs::{BlobInspection, BlobLimits, Blobs, PARTIAL_BLOBS_MAX, PARTIAL_IDLE_MS};
pub use checkpoint::CheckpointChunks;
pub use checkpoint::{CHUNK_BYTES_MAX, CheckpointWriter};
pub use copies::{CopiedSpan, Copies, SpanFiles};
pub use data_dir::DataDir;
pub use data_dir::backup::BACKUP_PIECE_BYTES_MAX;
pub use data_dir::backup_writer::BackupWriter;
pub use data_dir::unexpanded_step;
pub use error::{StorageError, StorageErrorKind};
pub use frame::Records;
pub use history::recent::{Period, recent_reserve_bytes};
pub use history::{KeptHistory, LogHistory};
pub use inspection::Inspection;
pub use log::{BATCH_BYTES_MAX, Log, LogOptions, Prunable, PruneCheck, Pruned, Repair};
pub use loose_tail::LooseTail;
pub use memory_vfs::{Fault, Lack, MemoryFile, MemoryLock, MemoryVfs, SECTOR_BYTES, Survival};
pub use os_vfs::move_lock::without_moves;
pub use os_vfs::{OsFile, OsLock, OsVfs};
pub use position::LogPosition;
pub use recovery::{RecoverFrom, Recovered, Recovery};
pub use salvage::Salvaged;
pub use secret_file::{SECRET_FILE_BYTES_MAX, SecretFile};
pub use segment::FORMAT_VERSION;
pub use spool::SpoolFiles;
pub use spool::SpoolInspection;
pub use store_name::{STORE_NAME_BYTES_MAX, escape as escaped_name};
pub use vfs::{LockAttempt, Readers, Vfs, VfsCounts, VfsEntry, VfsFile};
