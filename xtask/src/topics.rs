//! `cargo xtask topics`: stores and programs meet in the topics of real brokers, while nodes and brokers are killed.

pub(crate) mod backlog;
mod cluster;
mod growth;
pub(crate) mod program;
pub(crate) mod proofs;
pub(crate) mod relay;
mod strong;
mod tended;

use std::cell::RefCell;
use std::path::{Path, PathBuf};
use std::time::Instant;

use dhlrs_broker_testkit::{Kind, Server, Setup};

use self::program::Python;
use crate::smoke::{build_with, found, new_folder, node::Program};
use crate::{Workspace, XtaskError, brokers, report};

/// Brokers that are tried.
const TRIED: [Setup; 3] = [Setup::Nats, Setup::Redis, Setup::Kafka];

/// The proof with a strong store.
const STRONG: &str = "strong";

/// The proof with a gateway whose targets are offline.
const BACKLOG: &str = "backlog";
/// Its default number of writes. Two days at 50 readings a second are 8,640,000.
const BACKLOG_WRITES: u64 = 100_000;

/// The scenarios that run against each broker.
const PROOFS: [&str; 8] = [
    "publish",
    "manual",
    "consume",
    "never-together",
    "tended",
    "growth",
    STRONG,
    BACKLOG,
];

/// Options of `cargo xtask topics`.
#[derive(Debug, clap::Args)]
pub struct Options {
    /// Changes that are published, in all
    #[arg(long, value_name = "N", default_value_t = 20_000)]
    changes: u32,
    /// Commands that are consumed, in all
    #[arg(long, value_name = "N", default_value_t = 2_000)]
    commands: u32,
    /// Times that a node or a broker is killed, for each of both
    #[arg(long, value_name = "N", default_value_t = 20)]
    kills: u32,
    /// Values that are overwritten in a store with a root, in all
    #[arg(long, value_name = "N", default_value_t = 200_000)]
    overwrites: u32,
    /// Readings that wait at a gateway, in the proof `backlog`
    #[arg(long, value_name = "N", default_value_t = BACKLOG_WRITES, value_parser = clap::value_parser!(u64).range(1..))]
    writes: u64,
    /// Tries this broker only (repeatable): nats, redis or kafka
    #[arg(long, value_name = "BROKER")]
    only: Vec<String>,
    /// Tries this only (repeatable)
    #[arg(long, value_parser = PROOFS)]
    proof: Vec<String>,
    /// Kills the servers of a NATS cluster and of a Kafka cluster in turn, and tries nothing else
    #[arg(long, conflicts_with_all = ["proof", "delay_ms"])]
    cluster: bool,
    /// Puts a relay before the broker that delays each direction by so many ms
    #[arg(long, value_name = "MS", default_value_t = 0)]
    delay_ms: u64,
    /// Tests this program; by default `dhlrs` is built for release with all brokers
    #[arg(long, value_name = "PATH")]
    program: Option<PathBuf>,
}

/// A scenario. It returns its measured figures.
type Proof<'a> = &'a dyn Fn(&mut Bench<'_>) -> Result<String, XtaskError>;

/// A dedicated broker, and the tools that test it.
struct Bench<'a> {
    server: Server,
    program: Program,
    python: &'a Python,
    folder: &'a Path,
    kind: Kind,
    /// The URL without a topic.
    url: String,
}

/// Tries each broker, and prints a line for each proof. `true` if all hold.
///
/// # Errors
///
/// When a program, a broker or Python is missing.
pub fn run(workspace: &Workspace, options: &Options) -> Result<bool, XtaskError> {
    let known = TRIED.map(|setup| setup.kind().name());
    if let Some(other) = options
        .only
        .iter()
        .find(|only| !known.contains(&only.as_str()))
    {
        let known = known.join(", ");
        return Err(XtaskError::new(format!(
            "no broker `{other}`; there are {known}"
        )));
    }
    let is_wanted = |setup: &Setup| {
        let name = setup.kind().name();
        options.only.is_empty() || options.only.iter().any(|only| only == name)
    };
    let program = match &options.program {
        Some(path) => path.clone(),
        None => build_with(workspace, "release", &known)?,
    };
    let program = found(&program)?;
    let python = Python::make(workspace)?;
    let home = brokers::home(workspace);
    let mut all = true;
    for setup in TRIED.into_iter().filter(is_wanted) {
        let folder = new_folder("dhlrs-topics-")?;
        let place = folder.path().join("broker");
        let (mut server, others) = match (options.cluster, setup) {
            (true, Setup::Redis) => continue,
            (true, _) => {
                let [first, second, third] = Server::create_cluster(setup, &place, &home)?;
                (first, vec![second, third])
            }
            (false, _) => (Server::create(setup, &place, &home)?, Vec::new()),
        };
        let others = RefCell::new(others);
        let mut bench = Bench {
            url: relay::url(&mut server, options.delay_ms)?,
            server,
            program: Program::new(&program, folder.path().join("nodes"))?,
            python: &python,
            folder: folder.path(),
            kind: setup.kind(),
        };
        let proofs: [Proof<'_>; PROOFS.len()] = [
            &|bench| proofs::publish(bench, options.changes, options.kills),
            &|bench| proofs::manual(bench),
            &|bench| proofs::consume(bench, options.commands, options.kills),
            &|bench| proofs::never_together(bench),
            &|bench| tended::tended(bench),
            &|bench| growth::growth(bench, options.overwrites),
            &|bench| strong::leaders_killed(bench, options.kills),
            &|bench| backlog::outage(bench, options.writes),
        ];
        let of_cluster: Proof<'_> =
            &|bench| cluster::killed_in_turn(bench, &mut others.borrow_mut());
        let proofs = match options.cluster {
            true => vec![("cluster", of_cluster)],
            false => PROOFS.into_iter().zip(proofs).collect(),
        };
        for (name, proof) in proofs {
            if !options.proof.is_empty() && !options.proof.iter().any(|wanted| wanted == name) {
                continue;
            }
            let start = Instant::now();
            let (verdict, figures) = match proof(&mut bench) {
                Ok(figures) => ("ok", figures),
                Err(error) => {
                    all = false;
                    ("FAILED", error.to_string())
                }
            };
            let took = start.elapsed().as_secs_f64();
            report(&format!(
                "{setup}: {name} {verdict}, {took:.1} s: {figures}"
            ));
        }
        drop((bench, others));
        if !all {
            report(&format!("the data is in {}", folder.keep().display()));
            return Ok(false);
        }
    }
    Ok(all)
}

/// A short form for one broker, as part of `cargo xtask test --all`.
pub(crate) fn short(workspace: &Workspace, program: &Path, kind: Kind) -> Result<bool, XtaskError> {
    let mut proof = short_proofs();
    proof.extend((kind == Kind::Kafka).then(|| BACKLOG.to_owned()));
    let options = Options {
        changes: 2_000,
        commands: 400,
        kills: 4,
        overwrites: 0,
        writes: BACKLOG_WRITES,
        only: vec![kind.name().to_owned()],
        proof,
        cluster: false,
        delay_ms: 0,
        program: Some(program.to_owned()),
    };
    Ok(run(workspace, &options)? && (kind != Kind::Nats || with_strong_store(workspace, options)?))
}

/// Runs only the proof with a strong store, at its full length.
fn with_strong_store(workspace: &Workspace, options: Options) -> Result<bool, XtaskError> {
    let proof = vec![STRONG.to_owned()];
    run(
        workspace,
        &Options {
            kills: 20,
            proof,
            ..options
        },
    )
}

/// The proofs with clusters, behind a slow line and with a strong store, as part of `cargo xtask test --full`.
pub(crate) fn in_production(workspace: &Workspace, program: &Path) -> Result<bool, XtaskError> {
    let options = |cluster, delay_ms| Options {
        changes: 400,
        commands: 100,
        kills: 2,
        overwrites: 0,
        writes: BACKLOG_WRITES,
        only: Vec::new(),
        proof: match cluster {
            true => Vec::new(),
            false => short_proofs(),
        },
        cluster,
        delay_ms,
        program: Some(program.to_owned()),
    };
    Ok(run(workspace, &options(true, 0))?
        & run(workspace, &options(false, 150))?
        & with_strong_store(workspace, options(false, 0))?)
}

/// A program with debug assertions needs minutes for the growth scenario. `dhlrs-node` `rooted_topics` covers it in memory.
fn short_proofs() -> Vec<String> {
    let proofs = PROOFS
        .into_iter()
        .filter(|proof| !["growth", STRONG, BACKLOG].contains(proof));
    proofs.map(str::to_owned).collect()
}
