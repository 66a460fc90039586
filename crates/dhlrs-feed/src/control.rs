//! The control log of a store with a root key: its records, and the grants that follow from them.

pub(crate) mod ask;
pub(crate) mod capability;
pub(crate) mod error;
pub(crate) mod fork_proof;
#[cfg(feature = "sync")]
pub(crate) mod grants;
#[cfg(feature = "sync")]
pub(crate) mod image;
#[cfg(feature = "sync")]
pub(crate) mod log;
pub(crate) mod record;
pub(crate) mod signed_record;
