//! The Rust code of the README and of the pages for programs, compiled and run with the documentation tests.

#[cfg(feature = "cluster")]
#[doc = include_str!("../../../README.md")]
mod readme {}

#[doc = include_str!("../../../docs/guides/rust.md")]
mod rust {}

#[cfg(feature = "cluster")]
#[doc = include_str!("../../../docs/guides/primitives.md")]
mod primitives {}
