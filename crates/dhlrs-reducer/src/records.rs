//! Records that are removed whole, and the concurrent edits that such a removal overrules.
//!
//! An overruled edit is derived from the tree while its Remove is there. Compaction moves it to a table of the replica.
//! Decision 0100 has the reasons.

pub(crate) mod carry_over;
pub(crate) mod markers;
pub(crate) mod overruled;
pub(crate) mod overruled_list;
mod reconstruction;
mod record_ops;
pub(crate) mod removal;
pub(crate) mod replaced;
pub(crate) mod table;
