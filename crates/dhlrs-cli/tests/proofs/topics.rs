//! Stores and programs meet in the topics of real brokers, while nodes and brokers are killed.
//!
//! Each proof has a broker of its own. The proofs that CI leaves out for a broker are ignored.

mod backlog;
mod cluster;
mod consuming;
mod growth;
mod manual;
mod publishing;
mod python;
mod released;
mod replicas;
mod rig;
mod strong;
mod tended;
mod waits;

use std::env;

use dhlrs_process_testkit::repetitions;

use self::{
    backlog::backlog, cluster::cluster, consuming::consume, growth::growth, manual::manual,
    publishing::publish, released::released, replicas::never_together, strong::strong,
    tended::tended,
};
pub(crate) use self::{rig::Rig, waits::wait_until_even};

/// A module of tests for one broker. The names are those of `cargo xtask topics --proof`.
macro_rules! proofs {
    ($broker:ident, $setup:ident: $($(#[$attribute:meta])* $name:ident,)*) => {
        mod $broker {
            use dhlrs_broker_testkit::Setup;

            $(
                #[test]
                $(#[$attribute])*
                fn $name() {
                    super::$name(Setup::$setup);
                }
            )*
        }
    };
}

proofs! { nats, Nats:
    publish,
    manual,
    consume,
    never_together,
    tended,
    released,
    strong,
    #[ignore = "Redis has the short form"] backlog,
    #[ignore = "needs minutes; `rooted_topics` of dhlrs-node has it in memory"] growth,
    #[ignore = "starts three servers"] cluster,
}

proofs! { redis, Redis:
    publish,
    manual,
    consume,
    never_together,
    tended,
    #[ignore = "NATS has the short form"] strong,
    backlog,
    #[ignore = "needs minutes; `rooted_topics` of dhlrs-node has it in memory"] growth,
}

proofs! { kafka, Kafka:
    publish,
    manual,
    consume,
    never_together,
    tended,
    backlog,
    #[ignore = "NATS has the short form"] strong,
    #[ignore = "needs minutes; `rooted_topics` of dhlrs-node has it in memory"] growth,
    #[ignore = "starts three servers"] cluster,
}

/// The size in this variable, or else the one for the short or the long form.
fn size(variable: &str, short: usize, long: usize) -> usize {
    env::var(variable).map_or(repetitions(short, long), |text| text.parse().unwrap())
}

/// The times that a node or a broker is killed. At least 1.
fn kills() -> usize {
    size("DHLRS_KILLS", 4, 20).max(1)
}
