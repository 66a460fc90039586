//! Internal to dhlrs: this crate promises no stable interface.
//!
//! The transports that a node has without being given them. Each cargo feature adds one.
//!
//! A crate selects transports by enabling these features. Only `dhlrs-node` calls this crate, so a further transport does not
//! recompile the runtime of a node, or the crates that need only its handles.

mod schemes;

pub use schemes::{parse_url, registry, with_keyed};
