//! The Rust code of the README and of `docs/rust.md`, compiled and run with the documentation tests.

#[doc = include_str!("../../../README.md")]
mod readme {}

#[doc = include_str!("../../../docs/rust.md")]
mod rust {}
