//! Records that are removed whole, and the concurrent edits that such a removal overrules.
//!
//! An overruled edit is derived from the tree while its Remove is there. Compaction moves it to a table of the replica.
//! Decision 0100 has the reasons.

pub(crate) mod listing;
pub(crate) mod markers;
pub(crate) mod overruled;
mod rebuilding;
pub(crate) mod removal;
mod removing;
mod returning;
pub(crate) mod table;
