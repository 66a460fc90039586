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
//! `dhlrs --help` lists the commands. The features `nats`, `redis`, `kafka` and `reticulum` add transports. A value on the
//! command line is JSON if it can be, and else text:
//!
//! ```
//! use dhlrs_cli::literal;
//!
//! assert_eq!(literal::parse("12", None)?.type_name(), "int");
//! assert_eq!(literal::parse("007", None)?.type_name(), "text");
//! # Ok::<(), dhlrs_cli::Failure>(())
//! ```
//!
//! A library only so that its tests reach its parts; what it promises is the command line, not this interface.

mod action;
mod arguments;
mod binding;
mod brokers;
mod client;
pub mod column_types;
pub mod command;
mod config;
mod demo;
mod duration;
mod error;
mod file_errors;
mod function_settings;
mod home;
pub mod identity_file;
pub mod literal;
mod misplaced;
mod mix_ups;
mod moment;
mod output;
mod position;
mod program;
mod progress;
mod refusal;
pub mod render;
mod second_signal;
mod size;
mod suggest;
mod target;
mod terminal;

pub use arguments::{Parsed, parse};
pub use binding::{
    Allow, Allowed, Forward, FunctionOption, MirrorOption, Reacts, Resolve, RulesOption, StoreKind,
    StoreOption, TopicOption,
};
pub use config::CONFIG_BYTES_MAX;
pub use duration::parse_duration;
pub use error::{Exit, Failure, FailureKind};
pub use function_settings::{FunctionArgument, FunctionSettings};
pub use moment::parse_moment;
pub use position::parse_position;
pub use program::run;
pub use size::parse_bytes;
pub use target::{ListTarget, PathTarget, PatternTarget, StoreTarget, WatchTarget};
