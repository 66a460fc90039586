//! The clients for Python and JavaScript, the inspector, replicas in browsers, and the description of the HTTP API.

use std::{path::Path, process::Command};

use dhlrs_broker_testkit::find_program;

use super::{Run, group::HOLDERS, setup, tally::Tally, tests};
use crate::{XtaskError, earlier, install, web};

const VITE: &str = "vite@6.4.1";
/// Later versions send `emulation.setMediaFeaturesOverride`, which Firefox 153 lacks.
const FIREFOX_PLAYWRIGHT: &str = "playwright-core@1.64.1";
const REACT: &[&str] = &[
    "esbuild@0.28.2",
    "puppeteer-core@24.43.1",
    "react@19.3.1",
    "react-dom@19.3.1",
];
const HTTPX: &[&str] = &["httpx==0.29.0", "httpx-sse==0.4.3"];
const SCHEMATHESIS: &str = "schemathesis==4.32.5";

/// Runs the tests of each client, and lets both work on one store.
pub(super) fn clients(run: &Run<'_>) -> Result<Tally, XtaskError> {
    let mut tally = run.part("js", &mut node_tests(run, "clients/js/test")?)?;
    let folder = tempfile::tempdir().map_err(|error| XtaskError::new(error.to_string()))?;
    let mut together = with_program(run, "python3")?;
    together.arg("clients/tests/together.py").arg(folder.path());
    tally += run.part("python, and both", &mut together)?;
    Ok(tally)
}

/// Lets all clients share one lock. The long form adds a client of the newest release, from the Git history.
pub(super) fn holders(run: &Run<'_>, is_long: bool) -> Result<Tally, XtaskError> {
    let mut test = tests::named(&run.built()?.tests, "dhlrs-cli/it")?.command();
    test.args([HOLDERS, "--ignored", "--nocapture"])
        .env(
            "DHLRS_PYTHON",
            install::python(run.workspace, "holders", HTTPX)?,
        )
        .envs(setup::faketime_library().map(|library| ("DHLRS_FAKETIME", library)));
    let scratch = tempfile::tempdir().map_err(|error| XtaskError::new(error.to_string()))?;
    if is_long {
        let [.., commit] = earlier::RELEASES;
        let release = earlier::Earlier::extract_below(run.workspace, commit, scratch.path())?;
        test.env("DHLRS_LONG", "1")
            .env("DHLRS_RELEASED_CLIENTS", release.source.join("clients"));
    }
    run.command("holders", &mut test)
}

/// Drives the inspector in Chromium.
pub(super) fn inspector(run: &Run<'_>) -> Result<Tally, XtaskError> {
    let mut tests = node_tests(run, "crates/dhlrs-http/tests/page")?;
    run.command("inspector", web::with_chromium(run.workspace, &mut tests)?)
}

/// Drives the React hook of the manual in Chromium.
pub(super) fn react(run: &Run<'_>) -> Result<Tally, XtaskError> {
    let mut tests = node_tests(run, "clients/tests/react")?;
    tests.env("DHLRS_REACT", install::node(run.workspace, "react", REACT)?);
    run.command("react", web::with_chromium(run.workspace, &mut tests)?)
}

/// Drives `examples/board` in Chromium.
pub(super) fn board(run: &Run<'_>) -> Result<Tally, XtaskError> {
    let mut tests = node_tests(run, "clients/tests/board")?;
    run.command("board", web::with_chromium(run.workspace, &mut tests)?)
}

/// Drives replicas in Chromium. The long form has all kills and loads.
pub(super) fn browser(run: &Run<'_>, is_long: bool) -> Result<Tally, XtaskError> {
    let mut tests = browser_tests(run)?;
    tests.envs(is_long.then_some(("DHLRS_LONG", "1")));
    run.command("browser", &mut tests)
}

/// Drives replicas in Firefox. It calls its makers' services at each start, so it gets a network that has only loopback.
pub(super) fn firefox(run: &Run<'_>) -> Result<Tally, XtaskError> {
    let tests = browser_tests(run)?;
    let modules = install::node(run.workspace, "firefox", &[FIREFOX_PLAYWRIGHT])?;
    let variables = tests.get_envs();
    let mut isolated = with_program(run, "unshare")?;
    isolated
        .args(["--map-root-user", "--net", "sh", "-c"])
        .arg(r#"ip link set lo up && exec "$0" "$@""#)
        .arg(tests.get_program())
        .args(tests.get_args())
        .envs(variables.filter_map(|(name, value)| Some((name, value?))))
        .env("DHLRS_PLAYWRIGHT", modules.join("playwright-core"))
        .envs(find_program("firefox").map(|path| ("DHLRS_FIREFOX", path)));
    run.command("firefox", &mut isolated)
}

/// Drives the browser package of each release beside the present one, at a present base.
pub(super) fn released_browser(run: &Run<'_>) -> Result<Tally, XtaskError> {
    let with = |commit: &&str| {
        let scratch = tempfile::tempdir().map_err(|error| XtaskError::new(error.to_string()))?;
        let package = earlier::browser_package(run.workspace, commit, scratch.path())?;
        let mut tests = node_tests(run, "clients/tests/released-browser")?;
        tests
            .env("DHLRS_RELEASE", commit)
            .env("DHLRS_RELEASED_PACKAGE", package);
        run.command(commit, web::with_chromium(run.workspace, &mut tests)?)
    };
    earlier::BROWSER_RELEASES.iter().map(with).sum()
}

fn browser_tests(run: &Run<'_>) -> Result<Command, XtaskError> {
    let mut tests = node_tests(run, "clients/js-replica/test")?;
    let modules = install::node(run.workspace, "vite", &[VITE])?;
    web::with_chromium(run.workspace, tests.env("DHLRS_VITE", modules.join("vite")))?;
    Ok(tests)
}

/// Checks the answers against `/openapi.json`, and the metrics with `promtool`.
pub(super) fn contract(run: &Run<'_>) -> Result<Tally, XtaskError> {
    let python = install::python(run.workspace, "contract", &[SCHEMATHESIS])?;
    run.command(
        "contract",
        with_program(run, python)?.arg("clients/tests/contract.py"),
    )
}

/// `node --test` for the files `*.test.js` of a directory, one after the other.
fn node_tests(run: &Run<'_>, folder: &str) -> Result<Command, XtaskError> {
    let files = run.workspace.files().iter();
    let tests = files
        .filter(|file| file.starts_with(folder) && file.to_string_lossy().ends_with(".test.js"));
    let mut node = with_program(run, "node")?;
    node.args(["--test", "--test-concurrency=1"]).args(tests);
    Ok(node)
}

/// A command in the repository's root, which finds the program in `DHLRS`.
fn with_program(run: &Run<'_>, program: impl AsRef<Path>) -> Result<Command, XtaskError> {
    let mut command = Command::new(program.as_ref());
    command
        .current_dir(run.workspace.root())
        .env("DHLRS", &run.built()?.program);
    Ok(command)
}
