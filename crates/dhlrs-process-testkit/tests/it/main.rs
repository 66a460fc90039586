//! The guarantees on which other tests rely without checking them.
#![cfg(unix)]

mod dropping;
mod relaying;
