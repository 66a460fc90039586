//! Stores over HTTP: a JSON API, an event stream, health checks, metrics and a live page.
//!
//! ```
//! use dhlrs_http::{Listener, Options};
//! use dhlrs_node::{Node, StoreOptions};
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let node = Node::builder("base/main".parse()?)
//!     .store(StoreOptions::owned("main"))
//!     .start()
//!     .await?;
//! let router = dhlrs_http::router(&node, Options::new().trust_all_callers());
//! let listener = Listener::bind("127.0.0.1:0".parse()?).await?;
//! println!("curl {}/v2/stores/main", listener.url());
//! tokio::select! {
//!     never = listener.serve(router) => match never {},
//!     () = async {} => node.shutdown().await,
//! }
//! # Ok(())
//! # }
//! ```
//!
//! [`router`] can also be mounted beside the routes of a program. The limits on connections and on the heads of requests
//! are then up to that program's server. There is no HTTP client here.

mod access;
mod api;
mod attachments;
mod body;
mod bundle;
mod children;
mod conflict_counts;
mod documents;
mod evaluation;
mod events;
mod expiry;
mod failure;
mod fan_out;
mod files;
mod keys;
mod leaders;
mod link;
mod listener;
mod lists;
mod metrics;
mod openapi;
mod options;
mod page;
mod parameters;
mod patch;
mod places;
mod ranges;
mod reading;
mod replicas;
mod revocable;
mod routes;
mod rule_stores;
mod search;
mod spool;
mod status;
mod stored_types;
mod stream;
mod subscription;
mod tags;
mod target;
mod tokens;
mod writing;

pub use body::{BODY_BYTES_MAX, BODY_MS_MAX};
pub use listener::{CONNECTIONS_MAX, HEAD_BYTES_MAX, HEAD_MS_MAX, Listener};
pub use options::Options;
pub use places::STREAMS_MAX;
pub use routes::router;
pub use tokens::{Tokens, TokensError};
