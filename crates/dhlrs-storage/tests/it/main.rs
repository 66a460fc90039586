//! A log keeps what it confirmed, whatever happens to the disk.
#![expect(
    clippy::panic,
    clippy::unwrap_used,
    reason = "a test may stop where it stands"
)]

mod backups;
mod blobs;
mod damage;
mod data_dir;
mod disk;
mod driver;
mod faults;
mod history;
mod inspection;
mod log;
mod loose_tail;
mod model;
mod newest;
mod salvage;
mod secret_file;
mod spool;
mod torn;
