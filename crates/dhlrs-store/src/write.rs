//! The steps of a write, from its intent to its record.

pub(crate) mod apply;
pub(crate) mod checking;
pub(crate) mod commit;
pub(crate) mod expiry;
mod first_copy;
pub(crate) mod guard;
pub(crate) mod idempotency;
pub(crate) mod intent;
pub(crate) mod order;
pub(crate) mod planning;
pub(crate) mod sessions;
pub(crate) mod size_limit;
