//! The protocol by which replicas find and send the event batches that a peer lacks.

pub(crate) mod anti_entropy;
pub(crate) mod control_exchange;
pub(crate) mod control_message;
pub(crate) mod feed_exchange;
pub(crate) mod lag;
pub(crate) mod message;
pub(crate) mod message_parts;
pub(crate) mod pause;
pub(crate) mod peer;
pub(crate) mod peer_control;
pub(crate) mod peers;
pub(crate) mod port;
pub(crate) mod run_sender;
pub(crate) mod send_queue;
pub(crate) mod sketch;
pub(crate) mod topic_replica;
pub(crate) mod unheard_runs;
