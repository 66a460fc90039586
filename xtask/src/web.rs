//! `cargo xtask web`: the WebAssembly module, its npm package and the field application.

use std::{path::Path, process::Command};

use dhlrs_broker_testkit::find_program;

use crate::{
    Workspace, XtaskError, install,
    pipeline::{run::in_background, scripts::node_modules},
    report,
    workspace::succeed,
};

const TARGET: &str = "wasm32-unknown-unknown";

const BENCH_PACKAGES: &[&str] = &[
    "@automerge/automerge@3.5.0",
    "@automerge/automerge-repo@2.5.6",
    "@automerge/automerge-repo-storage-indexeddb@2.5.6",
    "esbuild@0.28.2",
    "y-indexeddb@9.0.12",
    "yjs@13.6.33",
];

/// Builds `dhlrs-replica` and `field-app` in the directory `web` of the target directory.
///
/// # Errors
///
/// A toolchain cannot be had, or a step fails.
pub fn build(workspace: &Workspace) -> Result<(), XtaskError> {
    let tsc = node_modules(workspace)?.join(".bin/tsc");
    let [wasm, bindgen, web] = ["wasm", "bindgen", "web"].map(|name| workspace.target().join(name));
    report("building the module for browsers; the first time, this takes minutes");
    let mut cargo = install::cargo_for(workspace, TARGET)?;
    cargo.args([
        "rustc",
        "--quiet",
        "--locked",
        "--package",
        "dhlrs-web",
        "--crate-type",
        "cdylib",
    ]);
    cargo
        .args(["--profile", "web", "--target", TARGET, "--target-dir"])
        .arg(&wasm);
    succeed(&mut in_background(&cargo))?;

    let mut bind = workspace.cargo();
    bind.args([
        "run",
        "--quiet",
        "--locked",
        "--manifest-path",
        "xtask/bindgen/Cargo.toml",
        "--target-dir",
    ])
    .arg(bindgen);
    bind.arg(wasm.join(TARGET).join("web/dhlrs_web.wasm"))
        .arg(wasm.join("bound"));
    succeed(&mut in_background(&bind))?;

    let script = workspace
        .root()
        .join("clients/js-replica/scripts/assemble.js");
    succeed(Command::new("node").args([&script, &wasm.join("bound"), &tsc, &web]))?;
    report(&format!(
        "{} has dhlrs-replica and field-app",
        web.display()
    ));
    Ok(())
}

/// Measures a replica beside Automerge and Yjs.
pub(crate) fn bench(workspace: &Workspace, program: &Path) -> Result<(), XtaskError> {
    build(workspace)?;
    let mut node = Command::new("node");
    node.arg(workspace.root().join("bench/browser/run.js"))
        .arg(install::node(workspace, "peers", BENCH_PACKAGES)?);
    succeed(with_chromium(workspace, node.env("DHLRS", program))?)
}

/// Tells a script where Chromium, Playwright and the built package are.
pub(crate) fn with_chromium<'a>(
    workspace: &Workspace,
    node: &'a mut Command,
) -> Result<&'a mut Command, XtaskError> {
    node.env("DHLRS_NODE_MODULES", node_modules(workspace)?)
        .env("DHLRS_WEB", workspace.target().join("web"));
    Ok(node.envs(find_program("chromium").map(|path| ("CHROMIUM", path))))
}
