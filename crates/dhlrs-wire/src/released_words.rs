//! The only code that reads the sentences of other nodes.
//!
//! A released refusal or status has no field for some facts, so released programs take them from its words. These words are
//! part of the protocol, and must not change.

pub(crate) mod refusals;
pub mod status;
