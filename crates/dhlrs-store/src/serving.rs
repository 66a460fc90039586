//! The parts that show the tree to others: reads, watches, resolvers, derived values and forwards.

pub(crate) mod derivations;
pub(crate) mod deriving;
pub(crate) mod forward;
pub(crate) mod reads;
pub(crate) mod records;
pub(crate) mod replaced;
pub(crate) mod resolve;
pub(crate) mod watches;
