//! The status and the metrics of the node.

pub(crate) mod metrics;
mod primitives;
pub(crate) mod status;
