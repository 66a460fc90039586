//! What the rules catch, and that they hold.

mod api;
mod brokers;
mod data;
mod layout;
mod links;
mod mutants;
mod rules;
mod source;
mod tidy;
