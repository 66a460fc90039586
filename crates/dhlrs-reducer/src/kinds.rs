//! Events of kinds that the tree does not know, and their reducers.

pub(crate) mod field_records;
pub(crate) mod kind_view;
pub(crate) mod total_order;
