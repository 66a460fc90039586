//! `cargo xtask web`: the WebAssembly module, its npm package and the field application.

use std::{path::Path, process::Command};

use dhlrs_broker_testkit::find_program;

use crate::{
    Workspace, XtaskError, install,
    pipeline::{run::in_background, scripts::node_modules},
    report,
    workspace::{output, succeed},
};

const TARGET: &str = "wasm32-unknown-unknown";
/// The toolchain of conda-forge, for machines on which rustup cannot add the target.
const CONDA_PACKAGES: [&str; 2] = ["rust=1.96.0", "rust-std-wasm32-unknown-unknown=1.96.0"];
const BENCH_PACKAGES: &[&str] = &[
    "@automerge/automerge@3.5.0",
    "@automerge/automerge-repo@2.5.6",
    "@automerge/automerge-repo-storage-indexeddb@2.5.6",
    "esbuild@0.28.2",
    "y-indexeddb@9.0.12",
    "yjs@13.6.33",
];

/// Builds `dhlrs-replica` and `field-app` in the folder `web` of the target directory.
///
/// # Errors
///
/// A toolchain cannot be had, or a step fails.
pub fn build(workspace: &Workspace) -> Result<(), XtaskError> {
    let tsc = node_modules(workspace)?.join(".bin/tsc");
    let [wasm, bindgen, web] = ["wasm", "bindgen", "web"].map(|name| workspace.target().join(name));
    report("building the module for browsers; the first time, this takes minutes");
    let mut cargo = cargo_for_wasm(workspace)?;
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

/// Measures a copy beside Automerge and Yjs.
pub(crate) fn bench(workspace: &Workspace, program: &Path) -> Result<(), XtaskError> {
    build(workspace)?;
    let mut node = Command::new("node");
    node.arg(
        workspace
            .root()
            .join("clients/js-replica/test/bench/run.js"),
    )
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

fn cargo_for_wasm(workspace: &Workspace) -> Result<Command, XtaskError> {
    let (mut cargo, conda) = (workspace.cargo(), workspace.target().join("wasm-rust"));
    let libraries =
        output(Command::new("rustc").args(["--print", "target-libdir", "--target", TARGET]))?;
    if Path::new(libraries.trim()).is_dir() {
        return Ok(cargo);
    }
    if !conda.join("lib/rustlib").join(TARGET).is_dir() {
        report(&format!("installing Rust's target {TARGET}"));
        let Err(by_rustup) = output(Command::new("rustup").args(["target", "add", TARGET])) else {
            return Ok(cargo);
        };
        let mut micromamba = Command::new("micromamba");
        micromamba
            .args(["create", "--yes", "--channel", "conda-forge", "--prefix"])
            .arg(&conda)
            .args(CONDA_PACKAGES);
        output(&mut micromamba).map_err(|by_conda| {
            XtaskError::new(format!(
                "the target {TARGET} needs rustup or micromamba:\n{by_rustup}\n{by_conda}"
            ))
        })?;
    }
    cargo.env("RUSTC", conda.join("bin/rustc"));
    Ok(cargo)
}
