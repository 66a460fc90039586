//! Internal to dhlrs: this crate promises no stable interface.
//!
//! The rule store. It turns the revisions of other stores into facts for `dhlrs-rules`, and stores the conclusions and the
//! records of reactions.
//!
//! [`RuleStore`] is its state.

#![expect(
    missing_docs,
    clippy::missing_errors_doc,
    reason = "an inner crate documents only what a name cannot say"
)]

mod activation;
mod ages;
mod analysis;
mod clock;
mod evaluation;
mod external_writes;
mod facts;
mod leadership;
mod memory;
mod migrate;
mod nodes;
mod own_facts;
mod placement;
mod progress;
mod queries;
mod reactions;
mod renames;
mod restores;
mod rule_store;
mod runner;
mod settings;
mod setup;
mod sources;
mod status;
mod workers;

pub use evaluation::EVALUATION_BYTES_MAX;
pub use external_writes::{check_writes, rules_read};
pub use facts::rules_facts;
pub use nodes::has_stopped_rule;
pub use placement::Reacts;
pub use rule_store::{RuleConfig, RuleContext, RuleStore};
pub use setup::RuleSetup;
pub use workers::Workers;
