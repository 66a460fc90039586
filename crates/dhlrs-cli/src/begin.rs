//! The commands to begin with, among them `serve` and `demo`.

pub(crate) mod demo;
pub(crate) mod key;
pub(crate) mod serve;
pub(crate) mod status;
pub(crate) mod wait;
