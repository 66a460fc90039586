//! The router, and the listener that serves it.

mod link;
pub(crate) mod listener;
pub(crate) mod routes;
