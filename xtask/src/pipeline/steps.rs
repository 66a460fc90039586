//! The table of steps. A new check is one more entry.

use std::process::Command;

use dhlrs_broker_testkit::{Kind as Broker, find_program};

use super::{
    Run,
    build::{self, AS_WITH_TESTS, FEATURES, SHARED_FEATURES, WITH_MAIN_DOCTESTS, plain_target},
    clients::{self, Extent},
    configurations, genro,
    group::{Group, MANY_HISTORIES},
    installed, kinds, platforms, projects,
    proofs::{topics, upgrade},
    released,
    run::in_background,
    runner::{self, Job},
    scripts,
    setup::{
        ARM_TOOLS, CHROMIUM, CLIPPY, DEBIAN_TOOLS, FAKETIME, FIREFOX, KAFKA_TOOLS, MINGW,
        NAMESPACES, NODE, PROCPS, PROMTOOL, PYTHON, RUSTFMT, SASL, SPREADSHEET, SYSTEMD,
    },
    step::{Lane, Step},
    tally::Tally,
    tests::{self, RELEASED_DATA},
};
use crate::{Workspace, XtaskError, bench, brokers, dist, install, tidy, web};

/// The step that starts the brokers. They end with the run.
pub(super) const BROKERS: &str = "brokers";

const CORE: &str = "core";
const PROGRAM: &str = "program";
const BUILD: &str = "build";
const OPTIMISED: &str = "optimised";
const MESHLOGD: &str = "meshlogd";
const PACKAGE: &str = "package";

/// The example that takes the URLs of brokers.
const WITH_BROKERS: &str = "swap_transport";
/// The example that serves until it is killed. A test of `dhlrs-cluster` runs it.
pub(super) const SERVER: &str = "url_shortener";

/// The steps of `cargo xtask test`. Each lane takes its steps in this order.
#[rustfmt::skip]
pub(super) const STEPS: &[Step] = &[
    Step::new(CORE, Lane::Cargo, "the tests of the core crates and of the simulator compile", build::core).basic(),
    Step::new(PROGRAM, Lane::Cargo, "the program and the tests of its commands compile", build::program).basic(),
    Step::new("logic", Lane::Logic, "tests of the tree, the mesh log and rules, with planted faults and simulated networks",
        |run| tests::of_group(run, Group::Logic)).after(&[CORE]).basic(),
    Step::new("demo", Lane::Processes, "the main job works: processes that never meet, real records, a crash, a courier",
        |run| tests::of_group(run, Group::Demo)).after(&[PROGRAM]).basic(),
    Step::new("readme", Lane::Processes, "the shell examples of the README print the results that it shows",
        |run| tests::of_group(run, Group::Readme)).after(&[PROGRAM]).basic(),
    Step::new("smoke", Lane::Processes, "the ordinary day of a store, with real processes",
        |run| tests::of_group(run, Group::Smoke)).after(&[PROGRAM]).basic(),
    Step::new("cluster", Lane::Processes, "three processes apply each write once, while their leader is killed or stopped",
        |run| tests::of_group(run, Group::Cluster)).after(&[PROGRAM]).basic(),

    Step::new("fmt", Lane::Cargo, "the code is formatted", fmt).needs(&[RUSTFMT]),
    Step::new("tidy", Lane::Cargo, "the rules of the house hold", |run| tidy::run(run.workspace).map(Tally::of)),
    Step::new("scripts", Lane::Logic, "ruff, mypy, eslint and tsc accept the scripts", scripts::check),
    Step::new(BROKERS, Lane::Brokers, "the brokers run, or their tests will be skipped",
        |run| brokers::before_tests(run.workspace, run.has_kafka).map(Tally::of)).needs(&[PROCPS]),
    Step::new(MESHLOGD, Lane::Processes, "meshlogd and rnsd are installed, for the tests of the radio", meshlogd).needs(&[PYTHON]),
    Step::new(BUILD, Lane::Cargo, "the other tests compile", build::all),
    Step::new("web", Lane::Logic, "the module for browsers builds", web).needs(&[NODE]),
    Step::new("edge", Lane::Processes, "tests of files, nodes, the program and the manual",
        |run| tests::of_group(run, Group::Edge)).after(&[BUILD, BROKERS, MESHLOGD, "scripts"]),
    Step::new("transports", Lane::Brokers, "tests of the transports",
        |run| tests::of_group(run, Group::Transports)).after(&[BUILD, BROKERS]).needs(&[PROCPS]),
    Step::new("doctests", Lane::Cargo, "the code in the README, the guides and the main crates runs", main_doctests),
    Step::new("inspector", Lane::Processes, "the live page follows a store through a crash, in Chromium",
        |run| clients::inspector(run, Extent::Short)).after(&[BUILD, "scripts"]).needs(&[NODE, CHROMIUM]),
    Step::new("react", Lane::Processes, "with the React hook of the manual, an input loses no letter",
        |run| clients::react(run, Extent::Short)).after(&[BUILD, "scripts"]).needs(&[NODE, CHROMIUM]),
    Step::new("board", Lane::Processes, "two users edit a board through a restart, and a third sees none of it",
        |run| clients::board(run, Extent::Short)).after(&[BUILD, "scripts"]).needs(&[NODE, CHROMIUM]),
    Step::new("browser", Lane::Processes, "two phones in Chromium work offline and converge, and data of releases opens", clients::browser)
        .after(&[BUILD, "web"]).needs(&[NODE, PYTHON, CHROMIUM]),
    Step::new("holders", Lane::Brokers, "four languages count under one lock, while members with wrong clocks freeze and die",
        |run| clients::holders(run, false)).after(&[BUILD]).needs(&[PYTHON, NODE, FAKETIME]),
    Step::new("topics", Lane::Brokers, "stores and programs of others meet in real brokers, while both are killed", topics)
        .after(&[BUILD, BROKERS]).needs(&[PROCPS, PYTHON]),
    Step::new("archives", Lane::Brokers, "the archive and the Debian package hold a program that serves",
        |run| installed::packages(run, &run.built()?.program, false)).after(&[BUILD]).installs(&[DEBIAN_TOOLS]).needs(&[DEBIAN_TOOLS]),
    Step::new("clients", Lane::Brokers, "the clients for Python and JavaScript lose no update and no type",
        |run| clients::clients(run, false)).after(&[BUILD]).needs(&[PYTHON, NODE]),
    Step::new("configurations", Lane::Logic, "systemd-analyze, nginx, promtool and actionlint accept their files, and each alert fires",
        configurations::check).installs(&[SYSTEMD]),
    Step::new("clippy", Lane::Cargo, "no lint complains, with the features of the tests", clippy).needs(&[CLIPPY]),
    // Last, because it would take the processor from the tests with real time.
    Step::new("simulated", Lane::Cargo, "Raft, clusters and the radio go through faults, on a simulated clock",
        |run| tests::of_group(run, Group::Simulated)).after(&[BUILD]),

    Step::new("kafka", Lane::Brokers, "links and topics work through Kafka", kafka)
        .after(&[BUILD, BROKERS]).needs(&[PROCPS, PYTHON, KAFKA_TOOLS]).with_kafka().long(),
    Step::new("kafka-clippy", Lane::Cargo, "no lint complains, with Kafka", clippy).needs(&[CLIPPY, KAFKA_TOOLS]).with_kafka().long(),
    Step::new("genro", Lane::Logic, "the line protocol answers random requests as genro-bag does", genro::compare)
        .after(&[BUILD]).needs(&[PYTHON]).long(),
    Step::new("pages", Lane::Processes, "all tests of the inspector, the React hook and the board pass", clients::pages)
        .after(&[BUILD, "scripts"]).needs(&[NODE, CHROMIUM]).long(),
    Step::new("examples", Lane::Cargo, "every example runs and asserts what it shows", examples).after(&[BROKERS]).with_kafka().long(),
    Step::new("all-doctests", Lane::Cargo, "the code in the documentation of each crate runs", all_doctests).with_kafka().long(),
    Step::new("doc", Lane::Cargo, "the documentation builds without a warning", doc).with_kafka().long(),
    Step::new(PACKAGE, Lane::Cargo, "every crate can be packed for the registry", package).long(),
    Step::new("plain-clippy", Lane::Cargo, "no lint complains, with the default features", plain_clippy).needs(&[CLIPPY]).long(),
    Step::new("benches", Lane::Cargo, "the benchmarks compile, and no lint complains", benches).needs(&[CLIPPY, KAFKA_TOOLS]).long(),
    Step::new(OPTIMISED, Lane::Cargo, "the tests and the program compile with optimisation", build::optimised).long(),
    Step::new("ignored", Lane::Logic, "the long forms of the tests without real time",
        |run| tests::long_forms(run, false)).after(&[OPTIMISED]).long(),
    Step::new("endurance", Lane::Processes, "the long forms of the other tests",
        |run| tests::long_forms(run, true))
        .after(&[OPTIMISED, BROKERS, MESHLOGD, "scripts"]).installs(&[SPREADSHEET]).with_kafka().long(),
    Step::new("production", Lane::Brokers, "topics work on clusters whose servers are killed, and behind a slow line",
        topics::in_production)
        .after(&[OPTIMISED, BROKERS]).needs(&[PROCPS, PYTHON, KAFKA_TOOLS]).with_kafka().long(),
    Step::new("phones", Lane::Processes, "all tests of copies in Chromium pass, with 20 kills and 200 loads", clients::phones)
        .after(&[BUILD, "web"]).needs(&[NODE, PYTHON, CHROMIUM]).long(),
    Step::new("firefox", Lane::Processes, "in Firefox, replicas keep their writes and converge, and the inspector works", clients::firefox)
        .after(&[BUILD, "web"]).installs(&[FIREFOX]).needs(&[NODE, PYTHON, FIREFOX, NAMESPACES]).long(),
    Step::new("long-holders", Lane::Processes, "four languages count under one lock, through 24 faults",
        |run| clients::holders(run, true)).after(&[BUILD]).needs(&[PYTHON, NODE, FAKETIME]).long(),
    Step::new("rabbitmq", Lane::Processes, "the tests of consuming MQTT pass with RabbitMQ", rabbitmq).after(&[BUILD]).long(),
    Step::new("contended", Lane::Processes, "the tests of the clients pass, with 1,600 contended updates", |run| clients::clients(run, true))
        .after(&[BUILD]).needs(&[PYTHON, NODE]).long(),
    Step::new("contract", Lane::Processes, "schemathesis and promtool accept the HTTP API and the metrics", clients::contract)
        .after(&[BUILD]).needs(&[PYTHON, PROMTOOL]).long(),
    Step::new("random", Lane::Cargo,
        "reducer and rules agree with plain ones on 10,000 random histories and 20,000 random rule sets", random).long(),
    Step::new("packed", Lane::Cargo, "the tests of reducer and store pass with every page packed after each step", packed).long(),
    Step::new("released", Lane::Cargo, "the examples of the last release compile and run", released::examples).long(),
    Step::new("plain", Lane::Cargo, "the program with default features refuses brokers and opens released data", plain).long(),
    Step::new("project", Lane::Cargo, "a new project without a lock file compiles with all features", projects::all_features)
        .installs(&[SASL]).needs(&[KAFKA_TOOLS, SASL]).long(),
    Step::new("alone", Lane::Cargo, "the README of each crate of the design runs with only the dependencies that it names",
        projects::alone).after(&[BROKERS]).with_kafka().long(),
    Step::new("installed", Lane::Cargo, "installed from Git and from the packed crates, the program runs the demo and serves the inspector",
        installed::check).after(&[PACKAGE]).long(),
    Step::new("dist", Lane::Cargo, "from the archive and from the Debian package, the shipped build runs the demo",
        |run| installed::packages(run, &dist::build(run.workspace)?, true)).installs(&[DEBIAN_TOOLS]).needs(&[DEBIAN_TOOLS, KAFKA_TOOLS]).long(),
    Step::new("features", Lane::Cargo, "the library compiles with each transport alone", features).needs(&[KAFKA_TOOLS]).long(),
    Step::new("kinds", Lane::Cargo, "without a kind of store, a program opens the owned stores of all releases, and refuses the others",
        kinds::check).needs(&[CLIPPY]).long(),
    Step::new("verify", Lane::Cargo, "every packed crate builds alone", verify).needs(&[KAFKA_TOOLS]).long(),
    Step::new("arm", Lane::Cargo, "emulated, the programs for 32-bit and 64-bit ARM pass the smoke test and open released data",
        platforms::arm).after(&[BUILD]).installs(&[ARM_TOOLS]).needs(&[ARM_TOOLS]).long(),
    Step::new("windows", Lane::Cargo, "the program and its tests build for Windows", platforms::windows)
        .installs(&[MINGW]).needs(&[MINGW]).long(),
    Step::new("macos", Lane::Cargo, "the Rust code of the program checks for macOS", platforms::macos).long(),
    Step::new("upgrade", Lane::Cargo, "a cluster, replicas and a gateway of the last release are upgraded, and lose no write", upgrade::check)
        .after(&[BUILD, BROKERS]).needs(&[PYTHON]).long(),
];

fn fmt(run: &Run<'_>) -> Result<Tally, XtaskError> {
    compile(run, run.workspace.cargo().args(["fmt", "--all", "--check"]))
}

fn web(run: &Run<'_>) -> Result<Tally, XtaskError> {
    web::build(run.workspace, run.module).map(|()| Tally::of(true))
}

fn meshlogd(run: &Run<'_>) -> Result<Tally, XtaskError> {
    for version in ["0.1.0", "0.5.0"] {
        let requirements = ["rns==1.5.7", &format!("meshlogd=={version}")];
        install::python(run.workspace, &format!("meshlogd-{version}"), &requirements)?;
    }
    Ok(Tally::of(true))
}

fn main_doctests(run: &Run<'_>) -> Result<Tally, XtaskError> {
    let mut cargo = run.workspace.cargo();
    cargo.args(["test", "--locked", "--features", FEATURES]);
    for package in WITH_MAIN_DOCTESTS {
        cargo.args(["--package", package]);
    }
    doctests(run, cargo)
}

fn all_doctests(run: &Run<'_>) -> Result<Tally, XtaskError> {
    doctests(run, build::cargo(run, "test"))
}

fn doctests(run: &Run<'_>, mut cargo: Command) -> Result<Tally, XtaskError> {
    cargo.args(["--doc", "--no-fail-fast"]);
    Ok(runner::run(run, [Job::new("doctests", cargo).slow()], 1))
}

fn examples(run: &Run<'_>) -> Result<Tally, XtaskError> {
    let mut jobs = Vec::new();
    for path in &build::examples(run)? {
        let name = path.file_stem().unwrap_or_default().to_string_lossy();
        let mut example = Command::new(path);
        example.current_dir(run.workspace.root());
        let job = |example| Job::new(format!("example {name}"), example).without_notes();
        if name == WITH_BROKERS {
            example.args(broker_urls(run)?);
            jobs.push(job(example).without_namespace());
        } else if name != SERVER {
            jobs.push(job(example));
        }
    }
    Ok(runner::run(run, jobs, runner::cores()))
}

/// The URLs of the running brokers whose clients are compiled.
fn broker_urls(run: &Run<'_>) -> Result<Vec<String>, XtaskError> {
    let state = brokers::home(run.workspace).state()?;
    let built = Broker::ALL.into_iter();
    let built = built.filter(|broker| *broker != Broker::Kafka || run.has_kafka);
    let endpoints = built.filter_map(|broker| state.endpoint(broker, false));
    Ok(endpoints.map(|endpoint| endpoint.url.clone()).collect())
}

/// Checks the library with each transport alone, and with none.
fn features(run: &Run<'_>) -> Result<Tally, XtaskError> {
    let alone = |feature: &str| {
        let mut cargo = run.workspace.cargo();
        cargo
            .args(["check", "--locked", "--package", "dhlrs", "--lib"])
            .args(["--no-default-features", "--features", feature]);
        compile(run, &cargo)
    };
    let features = [
        "",
        "tcp",
        "websocket",
        "nats",
        "redis",
        "kafka",
        "mqtt",
        "reticulum",
        "meshlog",
        "cluster",
        "files",
        "yaml",
        "toml",
        "text",
        "topics",
        "memory",
        "http",
    ];
    features.into_iter().map(alone).sum()
}

fn topics(run: &Run<'_>) -> Result<Tally, XtaskError> {
    topics::install_clients(run.workspace)?;
    tests::of_group(run, Group::Topics)
}

fn kafka(run: &Run<'_>) -> Result<Tally, XtaskError> {
    topics::install_clients(run.workspace)?;
    tests::with_kafka(run)
}

/// Debian's RabbitMQ lacks MQTT 5, so micromamba installs that of conda-forge into the target directory.
fn rabbitmq(run: &Run<'_>) -> Result<Tally, XtaskError> {
    if find_program("micromamba").is_none() {
        return Ok(Tally::skip("rabbitmq", "micromamba is not installed"));
    }
    let prefix = run.workspace.target().join("rabbitmq-conda");
    if !prefix.join("bin/rabbitmq-server").is_file() {
        install::from_conda_forge(&prefix, &["rabbitmq-server>=4.2"])?;
    }
    let jobs = run
        .built()?
        .binary("dhlrs-cli/it")?
        .jobs("mqtt::consuming::")?;
    let jobs = jobs
        .into_iter()
        .map(|job| job.env("DHLRS_RABBITMQ", &prefix));
    Ok(runner::run(run, jobs, runner::cores()))
}

fn clippy(run: &Run<'_>) -> Result<Tally, XtaskError> {
    // `--all-targets` would lint each library once more, as a benchmark.
    let targets = ["--lib", "--bins", "--tests", "--examples"];
    lint(run, build::cargo(run, "clippy").args(targets))
}

/// Lints the program as users get it.
fn plain_clippy(run: &Run<'_>) -> Result<Tally, XtaskError> {
    lint(run, run.workspace.cargo().args(["clippy", "--locked"]))
}

fn benches(run: &Run<'_>) -> Result<Tally, XtaskError> {
    let mut cargo = run.workspace.cargo();
    cargo.args(["clippy", "--locked", "--benches", "--all-features"]);
    lint(run, cargo.args(["--package", bench::PACKAGE]))
}

fn lint(run: &Run<'_>, clippy: &mut Command) -> Result<Tally, XtaskError> {
    compile(run, clippy.args(["--", "-D", "warnings"]))
}

fn doc(run: &Run<'_>) -> Result<Tally, XtaskError> {
    let mut cargo = build::cargo(run, "doc");
    cargo.args(["--no-deps", "--lib"]).args(AS_WITH_TESTS);
    compile(run, cargo.env("RUSTDOCFLAGS", "-D warnings"))
}

fn package(run: &Run<'_>) -> Result<Tally, XtaskError> {
    compile(run, packing(run).arg("--no-verify"))
}

fn verify(run: &Run<'_>) -> Result<Tally, XtaskError> {
    // Cargo unpacks a version only once for each target directory, and would build against the crates of an earlier run.
    let parent = run.workspace.target();
    let target = tempfile::TempDir::with_prefix_in("verify-", parent)
        .map_err(|error| XtaskError::io("cannot make a folder in", parent, error))?;
    let mut cargo = packing(run);
    cargo.arg("--target-dir").arg(target.path());
    compile(run, cargo.env("CARGO_PROFILE_DEV_DEBUG", "false"))
}

fn packing(run: &Run<'_>) -> Command {
    let mut cargo = run.workspace.cargo();
    cargo.args(["package", "--locked", "--workspace", "--allow-dirty"]);
    cargo.args(["--exclude", SHARED_FEATURES, "--exclude", bench::PACKAGE]);
    cargo
}

fn random(run: &Run<'_>) -> Result<Tally, XtaskError> {
    let mut cargo = run.workspace.cargo();
    cargo
        .args(["test", "--locked", "--release", "--lib", "--test", "it"])
        .args(["--package", "dhlrs-reducer", "--package", "dhlrs-rules"])
        .env("DHLRS_RULE_SETS", "20000");
    let names = [
        MANY_HISTORIES,
        "naive::compare::network_agrees_with_nested_loops",
    ];
    filtered(run, in_background(&cargo), &names)
}

fn packed(run: &Run<'_>) -> Result<Tally, XtaskError> {
    let mut cargo = run.workspace.cargo();
    cargo
        .args(["test", "--locked", "--lib", "--test", "it"])
        .args(["--package", "dhlrs-reducer", "--package", "dhlrs-store"])
        .args(["--features", "dhlrs-reducer/_packed-pages"]);
    compile(run, &cargo)
}

fn plain(run: &Run<'_>) -> Result<Tally, XtaskError> {
    let mut cargo = run.workspace.cargo();
    cargo.args(["test", "--locked", "--package", "dhlrs-cli", "--test", "it"]);
    cargo.arg("--target-dir").arg(plain_target(run));
    let names = [
        "mistakes::topics::a_broker_that_the_build_lacks",
        "mistakes::links::a_feature_that_is_off",
        RELEASED_DATA,
    ];
    filtered(run, in_background(&cargo), &names)
}

/// Prints the costs of the radio in memory. `true` if each step has ended.
///
/// # Errors
///
/// When Cargo cannot be started.
pub fn radio(workspace: &Workspace) -> Result<bool, XtaskError> {
    let run = Run::new(workspace);
    let mut cargo = build::cargo(&run, "test");
    cargo.args([
        "--quiet",
        "--test",
        "radio",
        "--",
        "--ignored",
        "--nocapture",
        "costs::",
    ]);
    let status = cargo.status();
    let status = status.map_err(|error| XtaskError::new(format!("cargo: {error}")))?;
    Ok(status.success())
}

/// Runs the tests whose names begin with one of `names`. Cargo alone would accept a name that matches no test.
fn filtered(run: &Run<'_>, mut cargo: Command, names: &[&str]) -> Result<Tally, XtaskError> {
    cargo.args(["--", "--include-ignored"]).args(names);
    let (has_succeeded, output) = run.output("cargo", &mut cargo)?;
    let is_absent = |name: &&&str| has_succeeded && !output.contains(&format!("test {name}"));
    match names.iter().find(is_absent) {
        Some(name) => Err(XtaskError::new(format!("there is no test {name}"))),
        None => Ok(Tally::of_output("cargo", has_succeeded, &output)),
    }
}

fn compile(run: &Run<'_>, cargo: &Command) -> Result<Tally, XtaskError> {
    run.command("cargo", &mut in_background(cargo))
}

#[cfg(test)]
mod table {
    use super::*;
    use crate::pipeline::step::Suite;

    /// Otherwise two lanes could wait for each other.
    #[test]
    fn a_step_stands_after_the_steps_that_prepare_it() {
        for (place, step) in STEPS.iter().enumerate() {
            for name in step.after {
                let is_earlier = STEPS[..place].iter().any(|earlier| earlier.name == *name);
                assert!(is_earlier, "{}: {name}", step.name);
            }
        }
    }

    #[test]
    fn only_long_steps_use_kafka() {
        for step in STEPS.iter().filter(|step| step.uses_kafka) {
            assert_eq!(step.suite, Suite::Long, "{}", step.name);
        }
    }

    #[test]
    fn the_basic_suite_needs_no_other_step_and_no_program() {
        let basic = || STEPS.iter().filter(|step| step.suite == Suite::Basic);
        for step in basic() {
            assert!(
                step.needs.is_empty() && step.installs.is_empty(),
                "{}",
                step.name
            );
            for name in step.after {
                assert!(
                    basic().any(|other| other.name == *name),
                    "{}: {name}",
                    step.name
                );
            }
        }
    }
}
