//! The commands that read data from a store.

pub(crate) mod export;
pub(crate) mod fetch;
pub(crate) mod follow;
pub(crate) mod history;
mod query_table;
pub(crate) mod reports;
pub(crate) mod rows;
pub(crate) mod search;
pub(crate) mod stores;
pub(crate) mod watch;
