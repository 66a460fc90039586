//! Development tasks of this workspace: tests, benchmarks, simulations, tidy checks and test data.
//!
//! ```
//! let text = xtask::data::field_assessments();
//! assert_eq!(text.matches("\"id\":").count(), 500);
//! ```
//!
//! This crate is not published, and the published crates do not depend on it.

pub mod bench;
pub mod brokers;
pub mod data;
pub mod dist;
mod earlier;
mod error;
mod install;
pub mod mutants;
pub mod pipeline;
mod program;
mod report;
pub mod sim;
pub mod source;
pub mod tidy;
pub mod web;
mod workspace;

pub use error::XtaskError;
pub use report::report;
pub use workspace::{Member, Workspace};
