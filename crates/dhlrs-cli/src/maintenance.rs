//! The commands that maintain data directories, and utility commands for scripts and shells.

pub(crate) mod attachments;
pub(crate) mod backup;
pub(crate) mod checkpoint;
pub(crate) mod completions;
pub(crate) mod members;
pub(crate) mod recover;
pub(crate) mod restore;
pub(crate) mod setup;
pub(crate) mod verify;
pub(crate) mod version;
