//! Internal to dhlrs: this crate promises no stable interface.
//!
//! The broker topics of a node. Each topic has a task that publishes a store's changes, consumes commands, or exchanges the
//! events of replicas. The topics of an MQTT broker share one task. The clients of brokers are in the transport crates.
//!
//! A module uses only the modules before it. `migrate` finds the state of old releases, and stands outside this order.
//!
//! | module | contains |
//! |---|---|
//! | `event`, `structured`, `command` | records as CloudEvents, and the commands in them |
//! | `batch_builder` | the records for the revisions of a store |
//! | `task`, `leader` | the state and the status of one topic; the topics of a strong store, which only its leader uses |
//! | `publishing`, `reconciliation`, `consuming`, `replicating` | one connection to a topic, for each of its uses |
//! | `messages` | the sessions at MQTT brokers |
//! | `runner` | the loop that reconnects to a topic |
//! | `checks`, `plan` | the validation of topics, and [`TopicPlan`], which spawns all tasks |

mod batch_builder;
mod checks;
mod command;
mod consuming;
mod event;
mod leader;
mod messages;
mod migrate;
mod plan;
mod publishing;
mod reconciliation;
#[cfg(feature = "replicated")]
mod replicating;
mod runner;
mod structured;
mod task;

pub use plan::TopicPlan;
