//! The parts of document reads and writes that the edges share: printing, large writes and the settling of conflicts.

mod parts;
mod printing;
#[cfg(feature = "replicated")]
mod settlement;

pub use crate::transaction::{Steps, position_of};
pub use dhlrs_bag::document::{Action, Document, NewItem, Placement};
pub use dhlrs_document::written_hashes;
pub use dhlrs_document::{RULES, label_of, position_at, sources};
pub use parts::{Part, set_in_parts, write_in_parts};
pub use printing::{content_json, flat_items, item_members, last_label, record_json, value_json};
#[cfg(feature = "replicated")]
pub use settlement::Settlement;
