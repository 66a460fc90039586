//! Events of custom kinds, which are not tree ops, and their reducers.

pub(crate) mod field_records;
pub(crate) mod kind_view;
pub(crate) mod total_order;
