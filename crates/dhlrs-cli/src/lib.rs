//! The program `dhlrs`: serve, read, write, watch, import and export reactive trees.
//!
//! ```sh
//! dhlrs demo                 # replicas go through a crash and lost connections
//! dhlrs serve --data data &  # a node with the store `main`
//! dhlrs wait
//! dhlrs set '//main/orders.o1.status' paid
//! dhlrs watch '//main/orders'
//! ```
//!
//! `dhlrs --help` lists the commands. The features `nats`, `redis`, `kafka`, `mqtt` and `reticulum` add transports. A value on the
//! command line is parsed as JSON if possible, and is otherwise a string:
//!
//! ```
//! use dhlrs_cli::literal;
//!
//! assert_eq!(literal::parse("12", None)?.type_name(), "int");
//! assert_eq!(literal::parse("007", None)?.type_name(), "text");
//! # Ok::<(), dhlrs_cli::Failure>(())
//! ```
//!
//! This crate is a library only so that tests can use its parts. The command line is the stable interface; the Rust API is not.

mod arguments;
mod begin;
mod client;
pub mod command;
mod directory;
mod error;
mod maintenance;
mod migrate;
mod node_admin;
mod output;
mod process;
mod program;
mod read;
pub mod render;
mod replicated;
mod resolved;
mod rules;
mod values;
mod write;

pub use arguments::config::CONFIG_BYTES_MAX;
pub use arguments::{Parsed, parse};
pub use client::identity_file;
pub use error::{Exit, Failure, FailureKind};
pub use program::run;
pub use values::binding::{
    Allow, Allowed, Forward, FunctionOption, MirrorOption, Persistence, Reacts, Resolve,
    RulesOption, StoreKind, StoreOption, TopicOption,
};
pub use values::check::CheckOption;
pub use values::duration::parse_duration;
pub use values::function_settings::{FunctionArgument, FunctionSettings};
pub use values::index::IndexOption;
pub use values::moment::parse_moment;
pub use values::position::parse_position;
pub use values::size::parse_bytes;
pub use values::target::{ListTarget, PathTarget, PatternTarget, StoreTarget, WatchTarget};
pub use values::template::{ServedStore, TemplateOption};
pub use values::{column_types, literal};
