//! The status and the metrics of the node.

pub(crate) mod metrics;
pub(crate) mod status;
