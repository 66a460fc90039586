//! The field assessments that the demo and the examples work on, made from a fixed seed.

mod assessments;

pub use assessments::{RECORDS, field_assessments};

pub(crate) const FILE: &str = "crates/dhlrs-cli/data/field-assessments.json";
