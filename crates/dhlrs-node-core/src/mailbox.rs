//! The queues and the shared state between the driver and all other tasks.

pub(crate) mod command;
pub(crate) mod neighbours;
pub(crate) mod note_log;
pub(crate) mod principals;
pub(crate) mod shared;
pub(crate) mod signals;
pub(crate) mod strong_port;
pub(crate) mod templates;
pub(crate) mod turn_times;
pub(crate) mod turns;
pub(crate) mod update_queues;
#[cfg(feature = "rules")]
pub(crate) mod work;
