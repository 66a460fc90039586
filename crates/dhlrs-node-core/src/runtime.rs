//! The task that drives the engine, and the tasks that it starts.

#[cfg(feature = "rules")]
mod desk;
pub(crate) mod driver;
pub(crate) mod function_tasks;
pub(crate) mod log_limit;
pub(crate) mod opening;
pub(crate) mod outputs;
mod replay_lease;
pub(crate) mod resolver_tasks;
mod stopwatch;
mod templates;
pub(crate) mod watchdog;
#[cfg(feature = "rules")]
pub(crate) mod work;
