//! The semantics of values in rules: exact comparison, arithmetic, conversion, sums and functions.

mod arithmetic;
mod builtin;
mod calendar;
mod convert;
mod device_time;
mod document;
mod exact;
mod exact_sum;
mod fallback;
mod folding;
mod order;

pub(crate) use arithmetic::{Fault, calculate, negative, ns_of_seconds};
pub(crate) use builtin::Builtin;
pub(crate) use calendar::is_zone;
pub(crate) use convert::{convert, json_fields, number_beside};
pub(crate) use device_time::device_time;
pub use document::{argument_of_bag, argument_to_json, is_document, unfit_argument};
pub(crate) use document::{flat, is_unfit};
pub(crate) use exact_sum::ExactSum;
pub(crate) use fallback::Fallback;
pub(crate) use order::{
    alike, canonical, equal, hash_value, is_nan, order, ranks_order, row_order, total_order,
};
