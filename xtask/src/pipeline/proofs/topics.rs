//! `cargo xtask topics`: stores and programs meet in the topics of real brokers, while nodes and brokers are killed.

use std::path::PathBuf;

use dhlrs_broker_testkit::Kind as Broker;

use super::{BINARY, TESTED_PROGRAM};
use crate::pipeline::{
    Run,
    build::Built,
    runner::{self, Job},
    tally::Tally,
};
use crate::{Workspace, XtaskError, install, program};

/// The beginning of the names of its tests. Each is `topics::BROKER::PROOF`.
pub(in crate::pipeline) const TESTS: &str = "topics::";

const REQUIREMENTS: [&str; 3] = ["nats-py==2.17.0", "redis==8.2.1", "confluent-kafka==2.16.2"];
const BROKERS: [&str; 3] = [
    Broker::Nats.name(),
    Broker::Redis.name(),
    Broker::Kafka.name(),
];
/// The proofs with one server of a broker.
const PROOFS: [&str; 8] = [
    "publish",
    "manual",
    "consume",
    "never-together",
    "tended",
    "growth",
    "strong",
    "backlog",
];
/// The proofs that also run behind a slow line.
const DELAYED_PROOFS: &[&str] = PROOFS.split_at(5).0;
/// The proof with three servers of a broker.
const CLUSTER: &str = "cluster";
const CLUSTER_BROKERS: [&str; 2] = [Broker::Nats.name(), Broker::Kafka.name()];

/// Options of `cargo xtask topics`.
#[derive(Debug, clap::Args)]
pub struct Options {
    #[command(flatten)]
    sizes: Sizes,
    /// Tries this broker only (repeatable)
    #[arg(long, value_name = "BROKER", value_parser = BROKERS)]
    only: Vec<String>,
    /// Tries this only (repeatable)
    #[arg(long, value_parser = PROOFS)]
    proof: Vec<String>,
    /// Kills the servers of a NATS cluster and of a Kafka cluster in turn, and tries nothing else
    #[arg(long, conflicts_with_all = ["proof", "delay_ms"])]
    cluster: bool,
    /// Tests this program; by default `dhlrs` is built for release with all brokers
    #[arg(long, value_name = "PATH")]
    program: Option<PathBuf>,
}

/// The sizes of the proofs. `None`: that of the long form.
#[derive(Debug, Default, clap::Args)]
struct Sizes {
    /// Changes that are published, in all; by default 20,000
    #[arg(long, value_name = "N")]
    changes: Option<u64>,
    /// Commands that are consumed, in all; by default 2,000
    #[arg(long, value_name = "N")]
    commands: Option<u64>,
    /// Times that a node or a broker is killed; by default 20
    #[arg(long, value_name = "N")]
    kills: Option<u64>,
    /// Values that are overwritten in a store with a root, in all; by default 200,000
    #[arg(long, value_name = "N")]
    overwrites: Option<u64>,
    /// Readings that wait at a gateway, in the proof `backlog`; by default 100,000
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    writes: Option<u64>,
    /// Puts a relay before the broker that delays each direction by so many ms
    #[arg(long, value_name = "MS")]
    delay_ms: Option<u64>,
}

/// Tries each broker, and prints the figures of each proof. `true` if all hold.
///
/// # Errors
///
/// When the program, the tests or the clients for Python cannot be had.
pub fn run(workspace: &Workspace, options: &Options) -> Result<bool, XtaskError> {
    let (brokers, proofs) = if options.cluster {
        (chosen(&CLUSTER_BROKERS, &options.only), vec![CLUSTER])
    } else {
        (
            chosen(&BROKERS, &options.only),
            chosen(&PROOFS, &options.proof),
        )
    };
    if brokers.is_empty() {
        return Err(XtaskError::new("--cluster is for nats and kafka"));
    }
    let program = program::given_or_built(workspace, options.program.as_deref(), &BROKERS)?;
    install_clients(workspace)?;
    super::command(workspace, &program, |run, program| {
        let jobs = jobs(run.built()?, &brokers, &proofs, &options.sizes)?;
        let jobs = jobs.into_iter().map(|job| job.env(TESTED_PROGRAM, program));
        Ok(runner::run(run, jobs, 1))
    })
}

/// The proofs with clusters and behind a slow line, and the long forms of `strong` and `backlog`.
pub(in crate::pipeline) fn in_production(run: &Run<'_>) -> Result<Tally, XtaskError> {
    install_clients(run.workspace)?;
    let (built, long) = (run.optimised()?, Sizes::default());
    let delayed = Sizes {
        changes: Some(400),
        commands: Some(100),
        kills: Some(2),
        delay_ms: Some(150),
        ..Sizes::default()
    };
    let all = [
        jobs(built, &CLUSTER_BROKERS, &[CLUSTER], &long)?,
        jobs(built, &BROKERS, DELAYED_PROOFS, &delayed)?,
        jobs(built, &BROKERS, &["strong", "backlog"], &long)?,
    ];
    Ok(runner::run(run, all.into_iter().flatten(), 1))
}

/// Makes the Python environment with the stock client of each broker.
pub(in crate::pipeline) fn install_clients(workspace: &Workspace) -> Result<(), XtaskError> {
    install::python(workspace, "brokers", &REQUIREMENTS).map(drop)
}

/// The names that are wanted. All of them if none is named.
fn chosen(all: &[&'static str], wanted: &[String]) -> Vec<&'static str> {
    let is_wanted = |name: &&str| wanted.is_empty() || wanted.iter().any(|one| one == name);
    all.iter().copied().filter(is_wanted).collect()
}

fn jobs(
    built: &Built,
    brokers: &[&str],
    proofs: &[&str],
    sizes: &Sizes,
) -> Result<Vec<Job>, XtaskError> {
    let binary = built.binary(BINARY)?;
    let mut jobs = Vec::new();
    for broker in brokers {
        for proof in proofs {
            let test = format!("{TESTS}{broker}::{}", proof.replace('-', "_"));
            jobs.extend(binary.jobs(&test)?.into_iter().map(|job| sizes.apply(job)));
        }
    }
    Ok(jobs)
}

impl Sizes {
    fn apply(&self, job: Job) -> Job {
        let variables = [
            ("DHLRS_CHANGES", self.changes),
            ("DHLRS_COMMANDS", self.commands),
            ("DHLRS_KILLS", self.kills),
            ("DHLRS_OVERWRITES", self.overwrites),
            ("DHLRS_WRITES", self.writes),
            ("DHLRS_DELAY_MS", self.delay_ms),
        ];
        let given = variables
            .into_iter()
            .filter_map(|(name, size)| Some((name, size?)));
        given.fold(job.long(), |job, (name, size)| {
            job.env(name, size.to_string())
        })
    }
}
