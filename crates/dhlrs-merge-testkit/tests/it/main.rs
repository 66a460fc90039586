//! The kit finds the faults of a data model, and accepts a sound one.

mod models;
mod ordinary_types;
mod replacements;
