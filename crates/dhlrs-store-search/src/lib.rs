//! Internal to dhlrs: this crate promises no stable interface.
//!
//! The queries of a store. [`Searches`] takes them, plans them over [`Indexes`], and keeps live queries up to date.
//!
//! It reads only the published tree. `dhlrs-expr` parses and evaluates the conditions.

#![expect(
    missing_docs,
    clippy::missing_errors_doc,
    reason = "an inner crate documents only what a name cannot say"
)]

mod check_failures;
mod criteria;
mod cursor;
mod index;
mod indexes;
mod lazy_fields;
mod live;
mod notes;
mod order;
mod plan;
mod records;
mod rows;
mod scan;
mod searches;
mod touched;
mod union;

pub use check_failures::FailingRecords;
pub use cursor::Cursor;
pub use index::IndexedField;
pub use indexes::Indexes;
pub use searches::{Asked, Searches};
