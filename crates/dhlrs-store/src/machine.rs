//! The steps that follow from an input. Each module takes only the parts of the store that it needs, or the [`Writer`](writing::Writer)
//! if it writes.

pub(crate) mod archive;
pub(crate) mod attributions;
pub(crate) mod capacity;
pub(crate) mod change_log;
pub(crate) mod checkpoints;
pub(crate) mod checks;
pub(crate) mod commit_groups;
pub(crate) mod deferred_sync;
pub(crate) mod expiry;
pub(crate) mod inputs;
pub(crate) mod links;
pub(crate) mod locks;
pub(crate) mod named_blobs;
pub(crate) mod notify;
pub(crate) mod positions;
pub(crate) mod questions;
pub(crate) mod recover;
pub(crate) mod requests;
pub(crate) mod rights;
pub(crate) mod searches;
pub(crate) mod sources;
pub(crate) mod status;
pub(crate) mod strong;
pub(crate) mod upstream;
pub(crate) mod writing;
