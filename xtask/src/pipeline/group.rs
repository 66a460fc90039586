//! The groups of Rust tests. Each test has exactly one, so the steps together run each test once.

use super::proofs::{self, smoke, topics, upgrade};
use super::runner::cores;

/// The ignored tests that the step `random` runs.
pub(super) const MANY_HISTORIES: &str = "random_histories::many_of_stores";
/// The ignored test that the step `holders` runs.
pub(super) const HOLDERS: &str = "cluster::holders::";

/// The beginnings of the names of a binary and of a test, and their group. The first match counts.
#[rustfmt::skip]
const GROUPS: &[(&str, &str, Group)] = &[
    (super::genro::BINARY, "", Group::Elsewhere),
    ("dhlrs-reducer/it", MANY_HISTORIES, Group::Elsewhere),
    ("dhlrs-cli/it", HOLDERS, Group::Elsewhere),
    ("xtask/it", "tidy::the_house_is_tidy", Group::Elsewhere),
    (proofs::BINARY, upgrade::TESTS, Group::Elsewhere),
    (proofs::BINARY, smoke::TESTS, Group::Smoke),
    (proofs::BINARY, topics::TESTS, Group::Topics),
    ("dhlrs-cli/it", "manual::the_readme", Group::Readme),
    ("dhlrs-cli/it", "demo::tells_its_story", Group::Demo),
    ("dhlrs-cli/it", "cluster::kills::", Group::Cluster),
    // CI runs these cases by Rust and HTTP in each kind of store, and by the command line in a strong store.
    ("dhlrs-cli/conformance", "command_line::all_cases_pass_in_the_other_stores", Group::Endurance),
    ("dhlrs-cluster/it", "processes::", Group::Edge),
    ("dhlrs-cluster/it", "programs::", Group::Edge),
    ("dhlrs-cluster/it", "", Group::Simulated),
    ("dhlrs-raft/", "", Group::Simulated),
    ("dhlrs/radio", "", Group::Simulated),
    ("dhlrs-transport", "", Group::Transports),
];

/// The beginnings of the names of the binaries and tests that need Kafka. The step `kafka` runs their short forms.
const WITH_KAFKA: &[(&str, &str)] = &[
    ("dhlrs-transport-kafka/", ""),
    (proofs::BINARY, "topics::kafka::"),
    ("dhlrs-cli/it", "links::kafka_"),
    ("dhlrs-cli/it", "links::outages::kafka_"),
    ("dhlrs-cli/it", "links::secrecy::kafka_"),
    ("dhlrs-cli/it", "manual::the_sections_with_kafka"),
];

pub(super) fn needs_kafka(binary: &str, test: &str) -> bool {
    let mut listed = WITH_KAFKA.iter();
    listed.any(|(binaries, tests)| binary.starts_with(binaries) && test.starts_with(tests))
}

/// The tests of the step with this name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Group {
    /// The core crates and the simulator.
    Logic,
    Readme,
    Demo,
    Smoke,
    Cluster,
    /// Tests of the edge on tokio's paused clock.
    Simulated,
    Transports,
    Topics,
    /// Tests that only run beside the long forms.
    Endurance,
    /// Every test without another group.
    Edge,
    /// Tests that a step runs in a way of its own.
    Elsewhere,
}

impl Group {
    pub(super) fn of(binary: &str, test: &str, is_core: bool) -> Self {
        let listed = GROUPS
            .iter()
            .find(|(binaries, tests, _)| binary.starts_with(binaries) && test.starts_with(tests));
        match listed {
            Some((_, _, group)) => *group,
            None if is_core => Self::Logic,
            None => Self::Edge,
        }
    }

    /// The number of its tests that run at a time.
    pub(super) fn workers(self) -> usize {
        match self {
            // These wait for much of their time.
            Self::Edge => 2 * cores(),
            _ => cores(),
        }
    }

    /// Whether its tests wait for timers and sockets.
    pub(super) fn has_real_time(self) -> bool {
        !matches!(self, Self::Logic | Self::Simulated)
    }
}
