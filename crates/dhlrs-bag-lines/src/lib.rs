//! Internal to dhlrs: this crate promises no stable interface.
//!
//! The bag line protocol: each line is one JSON request, and gets one JSON reply.
//!
//! This is the scripting interface of a bag. It uses the vocabulary of Genro Bag, so that tests can run random
//! sequences of operations against both implementations and compare the results.
//!
//! ```
//! use dhlrs_bag_lines::Session;
//!
//! let mut session = Session::new();
//! let mut ask = |line: &str| session.answer(line.as_bytes()).unwrap_or_default();
//!
//! assert_eq!(ask(r#"{"id":1,"op":"sub","name":"s"}"#), r#"{"id":1,"ok":null}"#);
//! assert_eq!(
//!     ask(r#"{"id":2,"op":"set","path":"a","value":1}"#),
//!     r#"{"id":2,"ok":null,"ev":[{"s":"s","evt":"ins","node":"a","path":[],"ind":0}]}"#
//! );
//! assert_eq!(ask(r#"{"id":3,"op":"get","path":"a"}"#), r#"{"id":3,"ok":1}"#);
//! assert_eq!(ask(r#"{"id":4,"op":"set","path":"a.b"}"#), r#"{"id":4,"err":"through-scalar"}"#);
//! ```
//!
//! A [`Session`] does no IO: the program `dhlrs-bag-lines` supplies the lines of its standard input. A session drives
//! `dhlrs-bag`, `dhlrs-trigger` and `dhlrs-resolver`.
//! `docs/reference/genro.md` in the repository explains the deliberate differences from Genro Bag.

mod attributes;
mod bag_operations;
mod counter;
mod decode;
mod documents;
mod equality;
mod error;
mod events;
mod handle;
mod instant;
mod json;
mod limits;
mod operations;
mod ordering;
mod path_lookup;
mod printing;
mod queries;
mod reads;
mod reorder;
mod request;
mod resolver_reads;
mod session;
mod set_operation;
mod subscriptions;
mod sums;
mod tags;
mod tytx;
mod writer;

pub use error::ErrorClass;
pub use limits::{
    EVENTS_MAX, HANDLES_MAX, JSON_DEPTH_MAX, LINE_BYTES_MAX, RESOLVER_BYTES_MAX,
    RESOLVERS_MADE_MAX, SUBSCRIPTIONS_MAX, TRANSACTIONS_OPEN_MAX,
};
pub use session::{Session, fuzz_lines};
