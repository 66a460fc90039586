//! `cargo xtask topics`: stores and programs meet in the topics of real brokers, while nodes and brokers are killed.

mod growth;
mod program;
mod proofs;

use std::path::{Path, PathBuf};
use std::time::Instant;

use dhlrs_broker_testkit::{Kind, Server, Setup};

use self::program::Python;
use crate::smoke::{build_with, found, new_folder, node::Program};
use crate::{Workspace, XtaskError, brokers, report};

/// Brokers that are tried.
const TRIED: [Setup; 3] = [Setup::Nats, Setup::Redis, Setup::Kafka];

/// What is tried with each.
const PROOFS: [&str; 5] = ["publish", "manual", "consume", "never-together", "growth"];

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
    /// Tries this broker only (repeatable): nats, redis or kafka
    #[arg(long, value_name = "BROKER")]
    only: Vec<String>,
    /// Tries this only (repeatable)
    #[arg(long, value_parser = PROOFS)]
    proof: Vec<String>,
    /// Tests this program; by default `dhlrs` is built for release with all brokers
    #[arg(long, value_name = "PATH")]
    program: Option<PathBuf>,
}

/// What is proven, and how; it returns its figures.
type Proof<'a> = &'a dyn Fn(&mut Bench<'_>) -> Result<String, XtaskError>;

/// One broker of its own, and what tries it.
struct Bench<'a> {
    server: Server,
    program: Program,
    python: &'a Python,
    folder: &'a Path,
    kind: Kind,
}

impl Bench<'_> {
    /// The URL without a topic.
    fn url(&self) -> Result<&str, XtaskError> {
        let endpoint = self.server.endpoints().first();
        let endpoint = endpoint.ok_or_else(|| XtaskError::new("the broker has no address"))?;
        Ok(&endpoint.url)
    }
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
        let mut bench = Bench {
            server: Server::create(setup, &folder.path().join("broker"), &home)?,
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
            &|bench| growth::growth(bench, options.overwrites),
        ];
        for (name, proof) in PROOFS.into_iter().zip(proofs) {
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
        drop(bench);
        if !all {
            report(&format!("the data is in {}", folder.keep().display()));
            return Ok(false);
        }
    }
    Ok(all)
}

/// A short form for one broker, as part of `cargo xtask test`.
pub(crate) fn short(workspace: &Workspace, program: &Path, kind: Kind) -> Result<bool, XtaskError> {
    let options = Options {
        changes: 2_000,
        commands: 400,
        kills: 4,
        overwrites: 0,
        only: vec![kind.name().to_owned()],
        // A program with debug assertions takes minutes for what shows growth. `dhlrs-node` `rooted_topics` does it in memory.
        proof: PROOFS
            .into_iter()
            .filter(|proof| *proof != "growth")
            .map(str::to_owned)
            .collect(),
        program: Some(program.to_owned()),
    };
    run(workspace, &options)
}
