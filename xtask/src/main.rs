//! `cargo xtask`: the commands this workspace runs on itself.

use std::process::ExitCode;

use clap::{Parser, Subcommand};
use xtask::{
    Workspace, XtaskError, bench, brokers, dist, mutants,
    pipeline::{
        self,
        proofs::{smoke, topics, upgrade},
    },
    sim, tidy, web,
};

#[derive(Parser)]
#[command(
    name = "cargo xtask",
    about = "What this workspace does to itself",
    version
)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Runs the basic tests, and installs nothing; with --all, runs everything that CI runs
    Test(pipeline::Options),
    /// Measures, and prints the figures: `bag` the tree beside bare maps, `link` sets a second
    Bench(bench::Options),
    /// Starts NATS, Redis and Kafka servers for the tests, ends them, or lists them
    #[command(subcommand)]
    Brokers(brokers::Command),
    /// Simulates clusters under seeded faults, and validates the results
    Sim(sim::Options),
    /// Runs stores in real processes through writes, restarts, crashes and meetings
    Smoke(smoke::Options),
    /// Publishes, consumes and replicates through real brokers, which programs with stock clients read and write, while nodes
    /// and brokers are killed; needs Python
    Topics(topics::Options),
    /// Upgrades a cluster, replicas and a gateway of the last release; needs Git, Python and Redis
    Upgrade,
    /// Prints what a connection, a set, a get, a merge and an idle day cost on the radio in memory
    Radio,
    /// Builds the package dhlrs-replica and the field application, into target/web; needs Node and npm
    Web,
    /// Builds the program with all transports, and makes an archive and a Debian package in target/packages
    Dist,
    /// Breaks two crates in every small way, and counts what no test noticed; needs cargo-mutants
    Mutants(mutants::Options),
    /// Checks the rules of the house that no compiler knows
    Tidy {
        /// Writes the generated files instead of complaining about them
        #[arg(long)]
        write: bool,
    },
}

fn main() -> ExitCode {
    match run(Cli::parse()) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            xtask::report(&format!("error: {error}"));
            ExitCode::FAILURE
        }
    }
}

fn run(cli: Cli) -> Result<bool, XtaskError> {
    let workspace = Workspace::open()?;
    match cli.command {
        Command::Test(options) => pipeline::run(&workspace, &options),
        Command::Bench(options) => bench::run(&workspace, &options),
        Command::Brokers(command) => brokers::run(&workspace, command),
        Command::Sim(options) => sim::run(&workspace, &options),
        Command::Smoke(options) => smoke::run(&workspace, &options),
        Command::Topics(options) => topics::run(&workspace, &options),
        Command::Upgrade => upgrade::run(&workspace),
        Command::Web => web::build(&workspace, web::Module::Shipped).map(|()| true),
        Command::Dist => dist::run(&workspace).map(|()| true),
        Command::Radio => pipeline::radio(&workspace),
        Command::Mutants(options) => mutants::run(&workspace, &options),
        Command::Tidy { write: true } => tidy::write(&workspace).map(|()| true),
        Command::Tidy { write: false } => tidy::run(&workspace),
    }
}
