//! This crate has no code. Its feature `shared` lets the demo and all tests share one build, and `brokers` adds transports for the tests.
//!
//! Cargo gives a dependency the features that the selected packages ask for. If another selection adds one feature, Cargo
//! compiles that dependency again, and every crate above it. `cargo xtask tidy` names the features that these two lack.
