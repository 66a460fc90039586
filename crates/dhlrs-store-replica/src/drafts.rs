//! Makes drafts, and compares them with a replica's valid events.

pub(crate) mod eligibility;
pub(crate) mod moved_adds;
pub(crate) mod returned;
pub(crate) mod saved;
pub(crate) mod unlisted;
pub(crate) mod withdrawn;
