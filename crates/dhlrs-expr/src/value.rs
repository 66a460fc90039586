//! The semantics of values in expressions: exact comparison, arithmetic, conversion and functions.

mod arithmetic;
mod builtin;
mod calendar;
mod convert;
mod device_time;
mod document;
mod exact;
mod fallback;
mod folding;
mod order;

pub(crate) use arithmetic::{ArithmeticFault, negative};
pub use arithmetic::{calculate, ns_of_seconds};
pub use builtin::Builtin;
pub use calendar::is_zone;
pub use convert::{convert, json_fields, number_beside};
pub use device_time::device_time;
pub use document::{
    argument_of_bag, argument_to_json, flat, is_document, is_unfit, unfit_argument,
};
pub use exact::{nearest_decimal, scaled};
pub(crate) use fallback::Fallback;
pub(crate) use order::ranks_order;
pub use order::{alike, canonical, equal, hash_value, is_nan, order, row_order, total_order};
