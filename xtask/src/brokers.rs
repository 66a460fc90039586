//! `cargo xtask brokers`: one server of each kind for tests, on free ports of the loopback interface.

mod install;

use std::{
    fs::{self, File},
    path::PathBuf,
};

use dhlrs_broker_testkit::{BROKERS_VARIABLE, Entry, Home, Kind, Server, Setup, Started, State};

use crate::{Workspace, XtaskError, report};

/// The subcommands of `cargo xtask brokers`.
#[derive(Debug, Clone, Copy, clap::Subcommand)]
pub enum Command {
    /// Starts the brokers that do not run, with no data; as root on Debian it installs missing programs
    Up,
    /// Ends the brokers that `up` has started, and deletes their data
    Down,
    /// Lists the brokers with their addresses; fails if one does not run
    Status,
}

/// Starts, ends or lists the brokers. `true` if `up` and `status` find all of them running.
///
/// # Errors
///
/// When the state file cannot be read or written, or a process cannot be ended.
pub fn run(workspace: &Workspace, command: Command) -> Result<bool, XtaskError> {
    let home = home(workspace);
    match command {
        Command::Up => Ok(up(workspace, &home, &Setup::ALL, false)?.is_empty()),
        Command::Down => down(&home, |_| true),
        Command::Status => status(&home),
    }
}

/// Starts the brokers as a step of `cargo xtask test --all`. `false` if a required one is missing.
///
/// # Errors
///
/// The errors of [`run`].
pub fn before_tests(workspace: &Workspace, has_kafka: bool) -> Result<bool, XtaskError> {
    let mut setups = Setup::ALL.to_vec();
    setups.retain(|setup| has_kafka || setup.kind() != Kind::Kafka);
    let mut all = true;
    for kind in up(workspace, &home(workspace), &setups, true)? {
        if kind.is_required()? {
            all = false;
        } else {
            report(&format!("      the tests of {kind} will be skipped"));
        }
    }
    Ok(all)
}

/// Ends the brokers that [`before_tests`] has started, and no others.
///
/// # Errors
///
/// The errors of [`run`].
pub fn after_tests(workspace: &Workspace) -> Result<bool, XtaskError> {
    down(&home(workspace), |started| started.for_tests)
}

pub(crate) fn home(workspace: &Workspace) -> Home {
    Home::at(workspace.target().join("brokers"))
}

/// Returns the kinds that lack a server.
fn up(
    workspace: &Workspace,
    home: &Home,
    setups: &[Setup],
    for_tests: bool,
) -> Result<Vec<Kind>, XtaskError> {
    if let Some(path) = std::env::var_os(BROKERS_VARIABLE) {
        let path = PathBuf::from(path);
        report(&format!(
            "{BROKERS_VARIABLE} names the brokers: {}; none is started",
            path.display()
        ));
        return Ok(Vec::new());
    }
    let _lock = lock(home)?;
    let mut state = home.state()?;
    let mut missing = Vec::new();
    for &setup in setups {
        if let Some(started) = state.started(setup) {
            if started.process.is_alive() {
                report(&format!("{setup}: runs already"));
                continue;
            }
            report(&format!("{setup}: had crashed; it is replaced"));
            forget(&mut state, home, setup)?;
        }
        match start(workspace, home, setup) {
            Ok(mut entry) => {
                if let Some(started) = &mut entry.started {
                    started.for_tests = for_tests;
                }
                report(&format!("{setup}: started at {}", urls(&entry)));
                state.servers.push(entry);
                // At once, so that `down` knows this server even if the next one fails.
                state.write(home)?;
            }
            Err(error) => {
                report(&format!("{setup}: {error}"));
                if !missing.contains(&setup.kind()) {
                    missing.push(setup.kind());
                }
            }
        }
    }
    Ok(missing)
}

fn start(workspace: &Workspace, home: &Home, setup: Setup) -> Result<Entry, XtaskError> {
    install::programs(workspace, home, setup)?;
    let folder = home.folder().join(setup.name());
    Ok(Server::create(setup, &folder, home)?.detach()?)
}

fn down(home: &Home, chosen: impl Fn(&Started) -> bool) -> Result<bool, XtaskError> {
    let _lock = lock(home)?;
    let mut state = home.state()?;
    for setup in Setup::ALL {
        let Some(started) = state.started(setup) else {
            continue;
        };
        if chosen(started) {
            forget(&mut state, home, setup)?;
            report(&format!("{setup}: ended"));
        }
    }
    Ok(true)
}

fn forget(state: &mut State, home: &Home, setup: Setup) -> Result<(), XtaskError> {
    if let Some(started) = state.started(setup) {
        started.end(home)?;
    }
    let is_other = |entry: &Entry| {
        let started = entry.started.as_ref();
        started.is_none_or(|started| started.setup != setup)
    };
    state.servers.retain(is_other);
    Ok(state.write(home)?)
}

fn status(home: &Home) -> Result<bool, XtaskError> {
    let state = home.state()?;
    let mut all_run = true;
    for setup in Setup::ALL {
        let entry = state.servers.iter().find(|entry| {
            let started = entry.started.as_ref();
            started.is_some_and(|started| started.setup == setup)
        });
        let (word, rest) = match entry {
            None => ("down", String::new()),
            Some(entry) if entry.runs() => ("runs", urls(entry)),
            Some(_) => {
                let log = home.folder().join(setup.name()).join("server.log");
                ("crashed", format!("its log is {}", log.display()))
            }
        };
        all_run &= word == "runs";
        report(format!("{:<10}{word:<9}{rest}", setup.name()).trim_end());
    }
    if state != State::default() {
        report(&format!("credentials: {}", home.state_file().display()));
    }
    Ok(all_run)
}

fn urls(entry: &Entry) -> String {
    let urls = entry.endpoints.iter().map(|endpoint| endpoint.url.as_str());
    urls.collect::<Vec<_>>().join(" ")
}

/// Held while servers are started or ended, so that two calls do not start the same one.
fn lock(home: &Home) -> Result<File, XtaskError> {
    let folder = home.folder();
    let path = folder.join("lock");
    let lock = || {
        fs::create_dir_all(folder)?;
        let file = File::create(&path)?;
        file.lock()?;
        Ok(file)
    };
    lock().map_err(|error| XtaskError::io("cannot lock", &path, error))
}
