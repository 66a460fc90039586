//! `cargo xtask bench NAME`: a benchmark, with its figures as it prints them.

mod beside;
mod build;
mod clients;
mod programs;
mod sweep;

use std::process::Command;

use cargo_metadata::Target;

use crate::earlier::Earlier;
use crate::pipeline::genro;
use crate::program::build_with;
use crate::{Workspace, XtaskError, web};

/// The package of the benchmarks in Rust.
pub(crate) const PACKAGE: &str = "dhlrs-bench";

/// The benchmarks that run the program `dhlrs`, too.
const RUN_PROGRAM: [&str; 2] = ["feed", "link"];
/// The benchmark that runs genro-bag, too.
const RUNS_GENRO: &str = "bag";
/// The benchmark that runs etcd, too. Its package is not installed unasked, because that starts a service.
const RUNS_ETCD: &str = "cluster";
/// The benchmark that runs the Python client, too.
const RUNS_CLIENTS: &str = "http";
/// The profile of `cargo install`.
const PROFILE: &str = "release";
/// The benchmark of the build, which is no target of Cargo.
const BUILD: &str = "build";

/// The benchmark of a replica in Chromium.
const BROWSER: &str = "browser";
/// The script that runs replicas in Node. It measures only their server.
const RUNS_REPLICAS: &str = "fleet";
/// The benchmark of the JavaScript client.
const JAVASCRIPT: &str = "javascript";
/// The benchmark of all interfaces. The target of this name is only its driver for Rust.
const SWEEP: &str = "sweep";
/// The benchmarks that are Python scripts, and measure the program from outside.
const SCRIPTS: [&str; 8] = [
    "bulk", "expiry", "fan-out", "fleet", "gateway", "mirrors", "query", "sizes",
];

/// The options of `cargo xtask bench`.
#[derive(Debug, clap::Args)]
pub struct Options {
    /// Takes turns with the benchmark of this commit, and fails where it was faster; for `bag`, `cluster`, `http`, `link` and `sizes`
    #[arg(long, value_name = "COMMIT")]
    beside: Option<String>,
    /// Which benchmark: bag, brokers, browser, build, bulk, cluster, delays, expiry, fan-out, feed, fleet, gateway, http, javascript, link, mirrors, query, rules, sizes or sweep
    name: String,
    /// Arguments for the benchmark itself
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    arguments: Vec<String>,
}

/// Builds the benchmark for release and runs it. `true` when its checks passed.
///
/// # Errors
///
/// When there is no such benchmark, or Cargo cannot be started.
pub fn run(workspace: &Workspace, options: &Options) -> Result<bool, XtaskError> {
    if options.beside.is_some() && programs::NAMES.contains(&options.name.as_str()) {
        return programs::run(workspace, options);
    }
    if options.beside.is_some() && !beside::NAMES.contains(&options.name.as_str()) {
        return Err(XtaskError::new(
            "--beside is for `bag`, `cluster`, `http`, `link` and `sizes`",
        ));
    }
    if options.name == BUILD {
        return match options.arguments.first() {
            Some(argument) => Err(XtaskError::new(format!("`{BUILD}` takes no `{argument}`"))),
            None => build::run(workspace),
        };
    }
    if options.name == BROWSER {
        return web::bench(workspace, &build_with(workspace, PROFILE, &[])?).map(|()| true);
    }
    if options.name == JAVASCRIPT {
        return clients::javascript(workspace, &options.arguments);
    }
    if options.name == SWEEP {
        return sweep::run(workspace, &options.arguments);
    }
    if options.name == RUNS_CLIENTS
        && let [first, seconds @ ..] = &options.arguments[..]
        && first == clients::ALONE
    {
        return clients::run(workspace, seconds);
    }
    if options.name == RUNS_ETCD {
        if dhlrs_broker_testkit::find_program("etcd").is_none() {
            return Err(XtaskError::new(
                "this benchmark needs `etcd` on the PATH: install the package etcd-server of Debian, or etcd of conda-forge",
            ));
        }
        let has_run = programs::run(workspace, options)?;
        if !has_run || options.arguments.iter().any(|own| own == programs::ALONE) {
            return Ok(has_run);
        }
    }
    if SCRIPTS.contains(&options.name.as_str()) {
        let script = workspace.root().join(format!(
            "bench/scripts/{}.py",
            options.name.replace('-', "_")
        ));
        let mut python = Command::new("python3");
        if options.name == RUNS_REPLICAS {
            web::build(workspace, web::Module::Quick)?;
            python.envs(web::browser_variables(workspace, web::Module::Quick)?);
        }
        let status = python
            .arg("-B")
            .arg(script)
            .arg(build_with(workspace, PROFILE, &[])?)
            .args(&options.arguments)
            .status();
        return Ok(status
            .map_err(|error| XtaskError::new(format!("cannot run python3: {error}")))?
            .success());
    }
    let packages = workspace.metadata().workspace_packages().into_iter();
    let there: Vec<&Target> = packages
        .filter(|package| package.name == PACKAGE)
        .flat_map(|package| &package.targets)
        .collect();
    let Some(target) = there.iter().find(|target| target.name == options.name) else {
        let there: Vec<&str> = there.iter().map(|target| target.name.as_str()).collect();
        return Err(XtaskError::new(format!(
            "no benchmark `{}`; there are: {}, {}, {BROWSER}, {BUILD}, {JAVASCRIPT}",
            options.name,
            there.join(", "),
            SCRIPTS.join(", ")
        )));
    };
    let name = target.name.as_str();
    let bench = |mut cargo: Command, package: &str| {
        cargo
            .args(["bench", "--profile", PROFILE, "--locked", "--bench", name])
            .args(["--package", package])
            .args(["--features", &target.required_features.join(",")])
            .arg("--")
            .args(options.beside.is_some().then_some("--json"))
            .args(&options.arguments);
        cargo
    };
    let mut cargo = bench(workspace.cargo(), PACKAGE);
    if let Some(commit) = &options.beside {
        let earlier = Earlier::extract(workspace, commit)?;
        let package = beside::package_of(&earlier, name);
        return beside::compare(bench(earlier.cargo(workspace), package), cargo);
    }
    if RUN_PROGRAM.contains(&name) {
        cargo.env("DHLRS_PROGRAM", build_with(workspace, PROFILE, &[])?);
    }
    if name == RUNS_GENRO && std::env::var_os(genro::PYTHON).is_none() {
        cargo.env(genro::PYTHON, genro::python(workspace)?);
    }
    let status = cargo
        .status()
        .map_err(|error| XtaskError::new(format!("cannot run cargo bench: {error}")))?;
    if name == RUNS_CLIENTS && status.success() {
        return clients::run(workspace, &[]);
    }
    Ok(status.success())
}
