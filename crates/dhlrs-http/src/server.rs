//! The router, and the listener that serves it.

mod batch;
mod call;
mod link;
pub(crate) mod listener;
pub(crate) mod routes;
mod sign_in;
mod socket;
mod store_requests;
mod upgrade;
