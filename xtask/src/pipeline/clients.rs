//! The clients for Python and JavaScript, the inspector, replicas in browsers, and the description of the HTTP API.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use dhlrs_broker_testkit::find_program;

use super::{
    Run,
    group::HOLDERS,
    runner::{self, Job},
    setup,
    tally::Tally,
};
use crate::{XtaskError, install, web, workspace::new_folder};

const VITE: &str = "vite@8.4.6";
/// Later versions send `emulation.setMediaFeaturesOverride`, which Firefox 153 lacks.
const FIREFOX_PLAYWRIGHT: &str = "playwright-core@1.64.1";
const REACT: &[&str] = &[
    "@types/react@19.3.5",
    "esbuild@0.28.2",
    "puppeteer-core@26.3.0",
    "react@19.3.1",
    "react-dom@19.3.1",
];
const HTTPX: &[&str] = &["httpx==0.29.0", "httpx-sse==0.4.3", "httptools==0.9.0"];
const SCHEMATHESIS: &str = "schemathesis==4.32.5";
/// The scripts in `clients/tests` that test the installed Python client, beside its own tests.
const PYTHON_SCRIPTS: [&str; 6] = [
    "together.py",
    "ordering.py",
    "lost_batches.py",
    "sign_in.py",
    "guest_orders.py",
    "responses.py",
];

const INSPECTOR: Page = Page {
    folder: "crates/dhlrs-http/tests/page",
    short: &[("live.test.js", "changes and SIGKILL")],
};
const HOOK: Page = Page {
    folder: "clients/tests/react",
    short: &[
        ("hook.test.js", "a bound input keeps its letters"),
        ("hook.test.js", "over sockets"),
    ],
};
const BOARD: Page = Page {
    folder: "clients/tests/board",
    short: &[("board.test.js", "two users edit a board")],
};
const REPLICAS: Page = Page {
    folder: "clients/js-replica/test",
    short: &[
        ("app.test.js", "two phones work offline"),
        ("law.test.js", ""),
        ("released.test.js", ""),
        ("technicians.test.js", ""),
        ("texts.test.js", "two browsers edit one note"),
        ("users.test.js", ""),
        ("work-orders.test.js", ""),
    ],
};

/// The tests that drive one page in a browser.
struct Page {
    folder: &'static str,
    /// The tests that CI runs: a file, and plain words of a test's name. An empty text selects the whole file.
    short: &'static [(&'static str, &'static str)],
}

/// The tests of a [`Page`] that a step runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Extent {
    Short,
    All,
}

/// Runs the tests of each client, and lets both work on one store.
pub(super) fn clients(run: &Run<'_>, is_long: bool) -> Result<Tally, XtaskError> {
    let folder = new_folder("dhlrs-clients-")?;
    let mut install = with_program(run, "python3")?;
    install.arg("clients/tests/install.py").arg(folder.path());
    let mut tally = run.command("install.py", &mut install)?;
    if tally.failed > 0 {
        return Ok(tally);
    }
    let python = || with_program(run, folder.path().join("venv/bin/python"));
    let mut jobs = Vec::new();
    for name in PYTHON_SCRIPTS {
        let (mut command, script) = (python()?, format!("clients/tests/{name}"));
        command
            .arg(&script)
            .args((name == "together.py").then_some(folder.path()));
        jobs.push(Job::new(script, command));
    }
    for file in files(run, "clients/python/tests", |name| {
        name.starts_with("test_")
    })? {
        let mut command = python()?;
        command
            .args(["-m", "unittest", "--verbose"])
            .args(file.file_stem());
        command.env(
            "PYTHONPATH",
            run.workspace.root().join("clients/python/tests"),
        );
        jobs.push(Job::new(file.to_string_lossy(), command));
    }
    jobs.extend(node_tests(run, "clients/js/test", &[])?);
    tally += runner::run(
        run,
        jobs.into_iter().map(|job| job.long_if(is_long)),
        runner::cores(),
    );
    Ok(tally)
}

/// Lets all clients share one lock. The long form has 24 faults.
pub(super) fn holders(run: &Run<'_>, is_long: bool) -> Result<Tally, XtaskError> {
    let mut variables = vec![python_variable(run, "holders")?];
    variables.extend(setup::faketime_library().map(|library| ("DHLRS_FAKETIME", library)));
    let jobs = run
        .built()?
        .binary("dhlrs-cli/it")?
        .jobs(HOLDERS)?
        .into_iter();
    Ok(runner::run(
        run,
        jobs.map(|job| job.envs(&variables).long_if(is_long)),
        1,
    ))
}

/// Drives the inspector in Chromium.
pub(super) fn inspector(run: &Run<'_>, extent: Extent) -> Result<Tally, XtaskError> {
    Ok(runner::run(
        run,
        page_tests(run, &INSPECTOR, extent, &[])?,
        1,
    ))
}

/// Drives the React hook of the manual in Chromium.
pub(super) fn react(run: &Run<'_>, extent: Extent) -> Result<Tally, XtaskError> {
    let modules = install::node(run.workspace, "react", REACT)?;
    let jobs = page_tests(run, &HOOK, extent, &[("DHLRS_REACT", modules)])?;
    Ok(runner::run(run, jobs, 1))
}

/// Drives `examples/board` in Chromium.
pub(super) fn board(run: &Run<'_>, extent: Extent) -> Result<Tally, XtaskError> {
    Ok(runner::run(run, page_tests(run, &BOARD, extent, &[])?, 1))
}

/// Runs all tests of the inspector, the React hook and the board.
pub(super) fn pages(run: &Run<'_>) -> Result<Tally, XtaskError> {
    let pages = [inspector, react, board].into_iter();
    pages.map(|page| page(run, Extent::All)).sum()
}

/// Drives the field application in Chromium, and opens the browser data of releases.
pub(super) fn browser(run: &Run<'_>) -> Result<Tally, XtaskError> {
    let jobs = page_tests(
        run,
        &REPLICAS,
        Extent::Short,
        &[python_variable(run, "browser")?],
    )?;
    Ok(runner::run(run, jobs, 1))
}

/// Runs all tests of replicas in Chromium, with all kills and loads.
pub(super) fn phones(run: &Run<'_>) -> Result<Tally, XtaskError> {
    let jobs = replica_tests(run)?.into_iter();
    Ok(runner::run(run, jobs.map(Job::long), 1))
}

/// Drives replicas and the inspector in Firefox. It calls its makers' services at each start, so its step needs network namespaces.
pub(super) fn firefox(run: &Run<'_>) -> Result<Tally, XtaskError> {
    let modules = install::node(run.workspace, "firefox", &[FIREFOX_PLAYWRIGHT])?;
    let mut variables = vec![("DHLRS_PLAYWRIGHT", modules.join("playwright-core"))];
    variables.extend(find_program("firefox").map(|path| ("DHLRS_FIREFOX", path)));
    let inspector = page_tests(run, &INSPECTOR, Extent::All, &[])?;
    let jobs = replica_tests(run)?.into_iter().chain(inspector);
    Ok(runner::run(
        run,
        jobs.map(|job| job.envs(&variables).slow()),
        1,
    ))
}

/// Checks the answers against `/openapi.json`, and the metrics with `promtool`.
pub(super) fn contract(run: &Run<'_>) -> Result<Tally, XtaskError> {
    const SCRIPT: &str = "clients/tests/contract.py";
    let mut python = with_program(
        run,
        install::python(run.workspace, "contract", &[SCHEMATHESIS])?,
    )?;
    python.arg(SCRIPT);
    Ok(runner::run(run, [Job::new(SCRIPT, python).slow()], 1))
}

fn replica_tests(run: &Run<'_>) -> Result<Vec<Job>, XtaskError> {
    let vite = install::node(run.workspace, "vite", &[VITE])?.join("vite");
    page_tests(
        run,
        &REPLICAS,
        Extent::All,
        &[("DHLRS_VITE", vite), python_variable(run, "browser")?],
    )
}

/// An interpreter with the libraries of the Python client. Lanes run at once, so each names an environment of its own.
fn python_variable(run: &Run<'_>, name: &str) -> Result<(&'static str, PathBuf), XtaskError> {
    Ok(("DHLRS_PYTHON", install::python(run.workspace, name, HTTPX)?))
}

/// Like [`node_tests`], for tests that drive a browser.
fn page_tests(
    run: &Run<'_>,
    page: &Page,
    extent: Extent,
    variables: &[(&str, PathBuf)],
) -> Result<Vec<Job>, XtaskError> {
    let browser = web::browser_variables(run.workspace, run.module)?;
    let variables = [&browser, variables].concat();
    if extent == Extent::All {
        return node_tests(run, page.folder, &variables);
    }
    let mut jobs = Vec::new();
    for (name, words) in page.short {
        let file = Path::new(page.folder).join(name);
        // Node accepts a pattern that matches no test.
        if !run.workspace.read(&file)?.contains(words) {
            return Err(XtaskError::new(format!(
                "{} has no test `{words}`",
                file.display()
            )));
        }
        let mut node = with_program(run, "node")?;
        node.args((!words.is_empty()).then(|| format!("--test-name-pattern={words}")));
        node.arg(&file);
        jobs.push(Job::new(file.to_string_lossy(), node).envs(&variables));
    }
    Ok(jobs)
}

/// A job for each file `*.test.js` of a directory.
fn node_tests(
    run: &Run<'_>,
    folder: &str,
    variables: &[(&str, PathBuf)],
) -> Result<Vec<Job>, XtaskError> {
    let job = |file: &Path| {
        let mut node = with_program(run, "node")?;
        node.arg(file);
        Ok(Job::new(file.to_string_lossy(), node).envs(variables))
    };
    let tests = files(run, folder, |name| name.ends_with(".test.js"))?;
    tests.into_iter().map(job).collect()
}

/// The files below a directory whose names are wanted. Fails if there is none, as after a renaming.
fn files<'a>(
    run: &Run<'a>,
    folder: &str,
    is_wanted: fn(&str) -> bool,
) -> Result<Vec<&'a Path>, XtaskError> {
    let all = run.workspace.files().iter().map(PathBuf::as_path);
    let has_name =
        |file: &&Path| is_wanted(&file.file_name().unwrap_or_default().to_string_lossy());
    let files = Vec::from_iter(all.filter(|file| file.starts_with(folder)).filter(has_name));
    if files.is_empty() {
        return Err(XtaskError::new(format!("{folder} has no tests")));
    }
    Ok(files)
}

/// A command in the repository's root, which finds the program in `DHLRS`.
fn with_program(run: &Run<'_>, program: impl AsRef<Path>) -> Result<Command, XtaskError> {
    let mut command = Command::new(program.as_ref());
    command
        .current_dir(run.workspace.root())
        .env("DHLRS", &run.built()?.program);
    Ok(command)
}
