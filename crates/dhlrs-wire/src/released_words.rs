//! The only code that parses human-readable text from other nodes.
//!
//! In earlier releases, refusals and statuses have no fields for some details, so those releases parse the details from
//! the message text. That text is part of the protocol, and must not change.

pub(crate) mod refusals;
pub mod status;
pub(crate) mod writes;
