//! The log of a member on its disk.

mod entries;
pub(crate) mod files;
mod floor;
pub(crate) mod history;
pub(crate) mod journal;
pub(crate) mod log;
pub(crate) mod recover;
pub(crate) mod spans;
