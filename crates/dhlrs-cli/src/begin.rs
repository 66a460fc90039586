//! The commands under "Get started", including `serve` and `demo`.

pub(crate) mod demo;
pub(crate) mod key;
pub(crate) mod serve;
pub(crate) mod status;
pub(crate) mod wait;
