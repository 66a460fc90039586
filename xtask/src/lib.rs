//! What this workspace does to itself: tests, benchmarks, simulations, tidiness, data.
//!
//! ```
//! let text = xtask::data::field_assessments();
//! assert_eq!(text.matches("\"id\":").count(), 500);
//! ```
//!
//! Nothing here is published; the crates do not know it.

pub mod bench;
pub mod brokers;
pub mod data;
pub mod dist;
mod earlier;
mod error;
mod install;
pub mod mutants;
pub mod pipeline;
mod report;
pub mod sim;
pub mod smoke;
pub mod source;
pub mod tidy;
pub mod topics;
pub mod web;
mod workspace;

pub use error::XtaskError;
pub use report::report;
pub use workspace::{Member, Workspace};
