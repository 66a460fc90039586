//! Tests that the tidy rules catch violations, and that the workspace passes them.

mod brokers;
mod data;
mod guarantees;
mod layout;
mod links;
mod mutants;
mod rules;
mod source;
mod tidy;
