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
//! let router = dhlrs_http::router(&node, Options::new());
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
//! [`router`] can also be mounted beside a program's own routes. That program's server is then responsible for limiting
//! connections and request headers. This crate contains no HTTP client.

mod access;
mod assets;
mod monitoring;
mod mutex;
mod read;
mod request;
mod response;
mod server;
mod state;
mod stream;
mod write;

pub use access::jwt::Jwt;
pub use access::options::Options;
pub use access::tokens::{Tokens, TokensError};
pub use request::body::{BODY_BYTES_MAX, BODY_MS_MAX};
pub use server::listener::{CONNECTIONS_MAX, HEAD_BYTES_MAX, HEAD_MS_MAX, Listener};
pub use server::routes::router;
pub use state::stream_slots::STREAMS_MAX;
