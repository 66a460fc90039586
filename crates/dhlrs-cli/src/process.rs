//! Signals, and child programs.

pub(crate) mod children;
pub(crate) mod second_signal;
pub(crate) mod signals;
