//! Behaviour of the crate, one module for each part.

#![expect(
    clippy::panic,
    clippy::unwrap_used,
    reason = "a helper that fails is a test that fails"
)]

mod alone;
mod answers;
mod calls;
mod clock;
mod conclusions;
mod explanations;
mod fact_times;
mod fuzzed;
mod language;
mod mistakes;
mod numbers;
mod paces;
mod reactions;
mod remedies;
mod renames;
mod type_mismatches;
mod writes;
