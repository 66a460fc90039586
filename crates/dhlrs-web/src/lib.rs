//! Internal to dhlrs: this crate promises no stable interface.
//!
//! The driver of replicated stores in a browser: the WebAssembly module of the npm package `dhlrs-replica`.
//!
//! ```
//! let error = dhlrs_web::read_invitation("dhlrs1-cut").unwrap_err();
//! assert!(error.contains("damaged or incomplete"));
//! ```
//!
//! The page feeds the driver with the time, frames, calls and database results, and executes its instructions. `dhlrs-engine`
//! implements the merge and the protocol. This crate does no IO, and its interface is private to the npm package. Identifiers
//! call the server `base`.

mod attachments;
mod blob_disk;
mod call;
mod changes;
mod driver;
mod failure;
mod handle;
mod instruction;
mod kept_files;
mod live_queries;
mod log;
mod process;
mod reading;
mod rejoin;
mod settings;
mod status;
mod unsent;
mod writing;

pub use driver::Driver;
pub use instruction::Instruction;
pub use settings::{read_invitation, sign_token};
