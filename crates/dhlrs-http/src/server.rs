//! The router, and the listener that serves it.

mod batch;
mod link;
pub(crate) mod listener;
pub(crate) mod routes;
mod store_requests;
