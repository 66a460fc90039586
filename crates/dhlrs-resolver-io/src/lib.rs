//! Resolvers that do IO: environment, directory, file, HTTP, UUID.
//!
//! ```
//! use dhlrs_resolver::ResolverOptions;
//! use dhlrs_resolver_io::{FileConfig, FileResolver};
//!
//! let dir = tempfile::tempdir()?;
//! std::fs::write(dir.path().join("motd.txt"), "closed on Sunday")?;
//!
//! // Register the resolver so that only the configuration can bind it. Write access to the tree is then not enough to
//! // make this process read files.
//! let files = FileResolver::new(FileConfig::new(dir.path()))?;
//! let options = ResolverOptions { bindings_only: true, ..ResolverOptions::default() };
//! # let _ = options;
//! let run = files.into_code();
//! # let runtime = tokio::runtime::Builder::new_current_thread().build()?;
//! # let call = dhlrs_resolver::Call {
//! #     resolver: "file".to_owned(),
//! #     path: dhlrs_path::Path::parse("motd")?,
//! #     parameters: [(dhlrs_bag::Name::new("file")?, "motd.txt".into())].into_iter().collect(),
//! #     address: None,
//! #     deadline_ms: 1_000,
//! # };
//! let content = runtime.block_on(run(call))?;
//! assert_eq!(content, "closed on Sunday".into());
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! | resolver | reads | cannot |
//! |---|---|---|
//! | [`EnvironmentResolver`] | variables that its configuration lists | read other variables |
//! | [`DirectoryResolver`] | the entries of a directory below a root | leave the root, by `..` or by symlink |
//! | [`FileResolver`] | a file below a root, as Text, Bytes or a branch | leave the root; read unlimited data |
//! | [`HttpResolver`] | a URL on an allowed host | reach private addresses; read unlimited data |
//! | [`UuidResolver`] | nothing: a new UUID each time | |
//!
//! [`HttpPost`] is not a resolver: a store's rules use it to call an external function over HTTP.
//!
//! Other processes can write the attributes of a bag node, so attributes only choose among the sources that the
//! configuration allows. Two kinds of resolver are not in this crate: a callback can be used as a resolver directly,
//! and the resolver that reads another process's tree is part of the engine.

mod code;
mod directory;
mod environment;
mod error;
mod file;
mod format;
mod http;
mod parameter;
mod rooted;
mod uuid;

pub use directory::{DIRECTORY_ENTRIES_MAX, DirectoryConfig, DirectoryResolver};
pub use environment::{EnvironmentConfig, EnvironmentResolver};
pub use error::{IoError, IoErrorKind};
pub use file::{FILE_BYTES_MAX, FileConfig, FileResolver};
pub use format::{CSV_CELLS_MAX, Format};
pub use http::{
    HTTP_ANSWER_BYTES_MAX, HTTP_BODY_BYTES_MAX, HTTP_HEADER_BYTES_MAX, HTTP_REDIRECTS_MAX,
    HTTP_TIMEOUT, HttpAnswer, HttpConfig, HttpDelivery, HttpLogin, HttpPost, HttpResolver, Lookup,
    download, is_public,
};
pub use uuid::UuidResolver;
