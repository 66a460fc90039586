//! New projects of users, outside the checkout. Without our lock file, they get the newest dependencies.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use dhlrs_broker_testkit::Kind as Broker;
use tempfile::TempDir;

use super::{Run, run::in_background, tally::Tally};
use crate::{
    XtaskError, brokers,
    tidy::readmes::{self, CRATES_FOLDER},
    workspace::new_folder,
};

/// The variable that limits the step `alone` to some crates, separated by commas.
const ONLY_CRATES: &str = "DHLRS_ALONE";

/// Checks a project that has all features of the library.
pub(super) fn all_features(run: &Run<'_>) -> Result<Tally, XtaskError> {
    let library = run
        .workspace
        .members()
        .filter(|member| member.package.name == "dhlrs");
    let features = library.flat_map(|member| member.package.features.keys());
    let features: Vec<&String> = features.filter(|name| !name.starts_with('_')).collect();
    let dependencies = format!(
        "[dependencies]\ndhlrs = {{ path = \"{CRATES_FOLDER}/dhlrs\", features = {features:?} }}\n"
    );
    let main = "pub use dhlrs::{cluster, prelude};\nfn main() {}\n";
    project(run, "check", "dhlrs", &dependencies, main)
}

/// Runs the README of each crate that is usable alone, with only the dependencies that it names.
pub(super) fn alone(run: &Run<'_>) -> Result<Tally, XtaskError> {
    let only = std::env::var(ONLY_CRATES).ok();
    let names: Vec<&str> = match &only {
        Some(names) => names.split(',').collect(),
        None => readmes::ALONE.to_vec(),
    };
    names.into_iter().map(|name| readme(run, name)).sum()
}

fn readme(run: &Run<'_>, name: &str) -> Result<Tally, XtaskError> {
    let page = run
        .workspace
        .read(&Path::new("crates").join(name).join("README.md"))?;
    let block = |language| {
        readmes::first_block(&page, language)
            .ok_or_else(|| XtaskError::new(format!("the README of {name} has no {language} block")))
    };
    let mut main = block("rust")?.to_owned();
    for broker in Broker::ALL {
        let usual = format!("{broker}://127.0.0.1/");
        if !main.contains(&usual) {
            continue;
        }
        let state = brokers::home(run.workspace).state()?;
        let is_built = broker != Broker::Kafka || run.has_kafka;
        let Some(endpoint) = state.endpoint(broker, false).filter(|_| is_built) else {
            return Ok(Tally::skip(
                name,
                "its server or its client is not installed",
            ));
        };
        // Other tests use this broker too, so the topic gets a prefix.
        main = main.replace(&usual, &format!("{}/readme", endpoint.url));
    }
    project(run, "run", name, block("toml")?, &main)
}

/// Makes a project, and runs a command of Cargo in it.
fn project(
    run: &Run<'_>,
    command: &str,
    name: &str,
    dependencies: &str,
    main: &str,
) -> Result<Tally, XtaskError> {
    let folder = create(run, name, dependencies, main)?;
    run.part(name, &mut cargo(run, command, folder.path()))
}

/// Makes the project `user-of-NAME`.
pub(super) fn create(
    run: &Run<'_>,
    name: &str,
    dependencies: &str,
    main: &str,
) -> Result<TempDir, XtaskError> {
    let workspace = run.workspace;
    let folder = new_folder("dhlrs-project-")?;
    let crates = workspace.root().join("crates");
    let dependencies =
        dependencies.replace(CRATES_FOLDER, &crates.to_string_lossy().replace('\\', "/"));
    let manifest = format!(
        "[workspace]\n[package]\nname = 'user-of-{name}'\nedition = '2024'\n[profile.dev]\ndebug = false\nincremental = false\n{dependencies}"
    );
    workspace.write(&folder.path().join("Cargo.toml"), &manifest)?;
    workspace.write(&folder.path().join("src/main.rs"), main)?;
    Ok(folder)
}

pub(super) fn cargo(run: &Run<'_>, command: &str, project: &Path) -> Command {
    let mut cargo = run.workspace.cargo();
    cargo.args([command, "--target-dir"]).arg(target(run));
    in_background(cargo.current_dir(project))
}

/// All projects share their compiled dependencies.
pub(super) fn target(run: &Run<'_>) -> PathBuf {
    run.workspace.target().join("projects")
}
