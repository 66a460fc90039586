//! The table of steps. Whoever has something new that must hold adds a line.

use super::{Action, Step};
use crate::topics::{self, BROKERS};
use crate::{brokers, smoke, tidy};

/// What `cargo xtask test` runs, in this order: what fails fastest first.
pub const STEPS: &[Step] = &[
    Step {
        name: "fmt",
        about: "the code is formatted",
        extra: false,
        action: Action::Cargo(&["fmt", "--all", "--check"], &[]),
    },
    Step {
        name: "tidy",
        about: "the rules of the house hold",
        extra: false,
        action: Action::Check(tidy::run),
    },
    Step {
        name: "clippy",
        about: "no lint complains",
        extra: false,
        action: Action::Cargo(
            &[
                "clippy",
                "--locked",
                "--workspace",
                "--all-targets",
                "--features",
                BROKERS,
                "--features",
                "xtask/brokers",
                "--",
                "-D",
                "warnings",
            ],
            &[],
        ),
    },
    Step {
        name: "doc",
        about: "the documentation builds without a warning",
        extra: false,
        action: Action::Cargo(
            &[
                "doc",
                "--locked",
                "--workspace",
                "--no-deps",
                "--features",
                BROKERS,
            ],
            &[("RUSTDOCFLAGS", "-D warnings")],
        ),
    },
    Step {
        name: "brokers",
        about: "NATS, Redis and Kafka run, or their tests will be skipped",
        extra: false,
        action: Action::Check(brokers::before_tests),
    },
    Step {
        name: "tests",
        about: "unit and behaviour tests",
        extra: false,
        action: Action::Cargo(
            &[
                "test",
                "--locked",
                "--workspace",
                "--lib",
                "--bins",
                "--tests",
                "--no-fail-fast",
            ],
            &[],
        ),
    },
    Step {
        name: "genro",
        about: "the line protocol answers random requests as genro-bag does",
        extra: false,
        action: Action::Genro,
    },
    Step {
        name: "doctests",
        about: "the code in the documentation and the README runs",
        extra: false,
        action: Action::Cargo(
            &["test", "--locked", "--workspace", "--doc", "--no-fail-fast"],
            &[],
        ),
    },
    Step {
        name: "examples",
        about: "every example runs and asserts what it shows",
        extra: false,
        action: Action::Examples("dhlrs"),
    },
    Step {
        name: "demo",
        about: "the main job works: processes that never meet, real records, a crash, a courier",
        extra: false,
        action: Action::Check(smoke::demo),
    },
    Step {
        name: "smoke",
        about: "the ordinary day of a store, with real processes",
        extra: false,
        action: Action::Check(smoke::day),
    },
    Step {
        name: "topics",
        about: "stores and programs of others meet in real brokers, while both are killed",
        extra: false,
        action: Action::Check(topics::short),
    },
    Step {
        name: "fault",
        about: "the demo finds out a process that skips its log",
        extra: false,
        // The whole workspace, so that features are united as for the tests and little is compiled twice. The line shows
        // that the test is still there: a filter that finds none is content.
        action: Action::CargoShows(
            &[
                "test",
                "--locked",
                "--workspace",
                "--features",
                "dhlrs-cli/_planted-faults",
                "--test",
                "it",
                "--",
                "demo::misses_what_a_process_that_skips_its_log_has_lost",
            ],
            &[],
            &["test demo::misses_what_a_process_that_skips_its_log_has_lost ... ok"],
        ),
    },
    Step {
        name: "random",
        about: "reducer and rules agree with plain ones on 10,000 random histories and 20,000 random rule sets",
        extra: false,
        action: Action::CargoShows(
            &[
                "test",
                "--locked",
                "--release",
                "--package",
                "dhlrs-reducer",
                "--package",
                "dhlrs-rules",
                "--lib",
                "--test",
                "it",
                "--",
                "--include-ignored",
                "random_histories::many_of_stores",
                "naive::compare::network_agrees_with_nested_loops",
            ],
            &[("DHLRS_RULE_SETS", "20000")],
            &[
                "test random_histories::many_of_stores_with_a_root ... ok",
                "test naive::compare::network_agrees_with_nested_loops ... ok",
            ],
        ),
    },
    Step {
        name: "mistakes",
        about: "every mistake that is planted in feeds and in the reducer is seen",
        extra: false,
        action: Action::CargoShows(
            &[
                "test",
                "--locked",
                "--package",
                "dhlrs-feed",
                "--package",
                "dhlrs-reducer",
                "--features",
                "dhlrs-feed/_planted-faults,dhlrs-reducer/_planted-faults",
                "--test",
                "it",
                "--",
                "planted_faults",
            ],
            &[],
            &[
                "test planted_faults::open_without_nonce ... ok",
                "test planted_faults::remove_dropped_early ... ok",
            ],
        ),
    },
    Step {
        name: "brokers-end",
        about: "the brokers that were started for the tests end",
        extra: false,
        action: Action::Cleanup(brokers::after_tests),
    },
    Step {
        name: "package",
        about: "every crate can be packed for the registry",
        extra: false,
        action: Action::Cargo(
            &[
                "package",
                "--locked",
                "--workspace",
                "--no-verify",
                "--allow-dirty",
            ],
            &[],
        ),
    },
    Step {
        name: "verify",
        about: "every packed crate builds alone",
        extra: true,
        action: Action::Cargo(
            &["package", "--locked", "--workspace", "--allow-dirty"],
            &[],
        ),
    },
];
