//! Linters and type checkers for Python, JavaScript and TypeScript. A tool is installed only if there is a file for it.

use std::{
    env,
    path::{Path, PathBuf},
    process::Command,
};

use super::{
    Run,
    setup::{NODE, PYTHON},
    tally::Tally,
};
use crate::{Workspace, XtaskError, install};

/// Scripts that are older than these checks. The list only shrinks.
const EXEMPT: &[&str] = &[
    "crates/dhlrs-bag-lines/tests/oracle/bag_oracle.py",
    "bench/bag/genro.py",
    "bench/rules/peer.py",
    "crates/dhlrs-cli/tests/proofs/topics/scripts/fold.py",
    "crates/dhlrs-cli/tests/proofs/topics/scripts/reading.py",
    "crates/dhlrs-cli/tests/proofs/topics/scripts/send.py",
    "crates/dhlrs-cli/tests/proofs/topics/scripts/size.py",
];

/// The tools, and any library whose types the checked files import.
const PYTHON_PACKAGES: &[&str] = &[
    "ruff==0.17.9",
    "mypy==2.5.0",
    "httpx==0.29.0",
    "httpx-sse==0.4.3",
    "httptools==0.9.0",
];
const NODE_PACKAGES: &[&str] = &[
    "@eslint/js@10.0.1",
    "@types/node@26.6.13",
    "eslint@10.17.0",
    "globals@17.16.0",
    "playwright-core@1.66.1",
    // `typescript-eslint` does not accept version 7.
    "typescript@6.0.3",
    "typescript-eslint@8.80.0",
];

const ESLINT_CONFIG: &str = r#"import js from "@eslint/js";
import globals from "globals";
import ts from "typescript-eslint";

export default [
  js.configs.recommended,
  ...ts.configs.recommended,
  { languageOptions: { globals: { ...globals.browser, ...globals.node } } },
];
"#;

/// Lints all scripts, and checks the types of those that are not tests.
pub(super) fn check(run: &Run<'_>) -> Result<Tally, XtaskError> {
    let mut tally = python(run)?;
    tally += javascript(run)?;
    Ok(tally)
}

fn python(run: &Run<'_>) -> Result<Tally, XtaskError> {
    let files = files(run, &["py", "pyi"]);
    if files.is_empty() {
        return Ok(Tally::default());
    }
    if let Some(skipped) = PYTHON.skip("ruff and mypy") {
        return Ok(skipped);
    }
    let python = install::python(run.workspace, "scripts", PYTHON_PACKAGES)?;
    let (mut ruff, mut mypy) = (Command::new(&python), Command::new(&python));
    ruff.args(["-m", "ruff", "check", "--no-cache"]);
    mypy.args(["-m", "mypy", "--strict", "--cache-dir"]);
    mypy.arg(run.workspace.target().join("mypy"));
    // A checked script may import one from before these checks.
    mypy.arg("--follow-imports=silent");
    lint_and_check(run, &files, ("ruff", ruff), ("mypy", mypy))
}

fn javascript(run: &Run<'_>) -> Result<Tally, XtaskError> {
    let files = files(run, &["js", "mjs", "cjs", "ts", "mts", "cts"]);
    if files.is_empty() {
        return Ok(Tally::default());
    }
    if let Some(skipped) = NODE.skip("eslint and tsc") {
        return Ok(skipped);
    }
    let modules = node_modules(run.workspace)?;
    // Beside the packages, where Node looks for its imports.
    let config = modules.with_file_name("eslint.config.mjs");
    run.workspace.write(&config, ESLINT_CONFIG)?;
    let mut eslint = Command::new(modules.join(".bin/eslint"));
    eslint.args(["--max-warnings", "0", "--config"]).arg(config);
    let mut tsc = Command::new(modules.join(".bin/tsc"));
    tsc.args(["--noEmit", "--strict", "--allowJs", "--checkJs"]);
    tsc.args(["--target", "es2022", "--module", "nodenext"]);
    tsc.args(["--types", "node", "--typeRoots"])
        .arg(modules.join("@types"));
    let mut tally = lint_and_check(run, &files, ("eslint", eslint), ("tsc", tsc))?;
    let path = env::var_os("PATH").unwrap_or_default();
    let path = env::join_paths(
        [modules.join(".bin")]
            .into_iter()
            .chain(env::split_paths(&path)),
    );
    let mut types = Command::new("node");
    types.env(
        "PATH",
        path.map_err(|error| XtaskError::new(error.to_string()))?,
    );
    types
        .args(["clients/js/scripts/types.js", "--check"])
        .current_dir(run.workspace.root());
    tally += run.command("the declarations of the client", &mut types)?;
    Ok(tally)
}

/// The directory with [`NODE_PACKAGES`]. The first call installs them.
pub(crate) fn node_modules(workspace: &Workspace) -> Result<PathBuf, XtaskError> {
    install::node(workspace, "scripts", NODE_PACKAGES)
}

fn lint_and_check(
    run: &Run<'_>,
    files: &[&Path],
    (linter, mut lint): (&str, Command),
    (checker, mut check): (&str, Command),
) -> Result<Tally, XtaskError> {
    let root = run.workspace.root();
    let mut tally = run.command(linter, lint.args(files).current_dir(root))?;
    let sources: Vec<_> = files.iter().filter(|file| !is_test(file)).collect();
    if !sources.is_empty() {
        tally += run.command(checker, check.args(sources).current_dir(root))?;
    }
    Ok(tally)
}

fn files<'a>(run: &Run<'a>, extensions: &[&str]) -> Vec<&'a Path> {
    let all = run.workspace.files().iter().map(PathBuf::as_path);
    all.filter(|file| {
        extensions
            .iter()
            .any(|one| file.extension() == Some(one.as_ref()))
    })
    .filter(|file| !EXEMPT.iter().any(|exempt| file == &Path::new(exempt)))
    .collect()
}

/// Whether `test` or `tests` is a word of the path, as in `tests/a.py`, `test_a.py` and `a.test.js`. The benchmark
/// in browsers counts too, because it is built on the fixtures of their tests.
fn is_test(file: &Path) -> bool {
    let path = file.to_string_lossy();
    let mut words = path.split(['/', '.', '_']);
    file.starts_with("bench/browser")
        || words.any(|word| matches!(word, "test" | "tests" | "conftest"))
}
