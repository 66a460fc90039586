//! The parts of a replica's state. Each part owns its fields, and takes the other parts that it reads as arguments.

pub(crate) mod drafts;
pub(crate) mod feeds;
pub(crate) mod grants;
pub(crate) mod local_facts;
pub(crate) mod own_feeds;
pub(crate) mod shares;
pub(crate) mod stored_runs;
