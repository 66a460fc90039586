//! The steps of a write, from its intent to its record.

pub mod apply;
pub mod checking;
pub mod commit;
pub mod expiry;
mod first_copy;
pub mod guard;
pub mod idempotency;
pub mod intent;
pub mod order;
pub mod planning;
pub mod sessions;
pub mod size_limit;
