//! Signals, child processes and systemd notifications.

pub(crate) mod children;
pub(crate) mod second_signal;
pub(crate) mod signals;
pub(crate) mod systemd;
