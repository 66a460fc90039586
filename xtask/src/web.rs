//! `cargo xtask web`: the WebAssembly module, its npm package and the field application.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use dhlrs_broker_testkit::find_program;

use crate::{
    Workspace, XtaskError, install, pipeline::scripts::node_modules, report, workspace::succeed,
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

/// A build of the WebAssembly module.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Module {
    /// As small as possible.
    Shipped,
    /// For tests: larger and slower, but it compiles in a fraction of the time.
    Quick,
}

impl Module {
    /// The name of its profile, and of its directory in the target directory.
    const fn name(self) -> &'static str {
        match self {
            Self::Shipped => "web",
            Self::Quick => "web-quick",
        }
    }

    /// The quality of its Brotli files. The highest, 11, takes half a minute.
    const fn brotli_quality(self) -> &'static str {
        match self {
            Self::Shipped => "11",
            Self::Quick => "2",
        }
    }
}

/// Builds `dhlrs-replica` and `field-app` in the directory of the module.
///
/// # Errors
///
/// A toolchain cannot be had, or a step fails.
pub fn build(workspace: &Workspace, module: Module) -> Result<(), XtaskError> {
    let tsc = node_modules(workspace)?.join(".bin/tsc");
    let profile = module.name();
    let [wasm, bindgen, web] =
        ["wasm", "bindgen", profile].map(|name| workspace.target().join(name));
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
        .args(["--profile", profile, "--target", TARGET, "--target-dir"])
        .arg(&wasm);
    // Tests wait for this build, so it keeps its priority.
    succeed(&mut cargo)?;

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
    bind.arg(wasm.join(TARGET).join(profile).join("dhlrs_web.wasm"))
        .arg(wasm.join("bound"));
    succeed(&mut bind)?;

    let script = workspace
        .root()
        .join("clients/js-replica/scripts/assemble.js");
    let mut assemble = Command::new("node");
    assemble
        .args([&script, &wasm.join("bound"), &tsc, &web])
        .arg(module.brotli_quality());
    succeed(&mut assemble)?;
    report(&format!(
        "{} has dhlrs-replica and field-app",
        web.display()
    ));
    Ok(())
}

/// Measures a replica beside Automerge and Yjs.
pub(crate) fn bench(workspace: &Workspace, program: &Path) -> Result<(), XtaskError> {
    build(workspace, Module::Shipped)?;
    let mut node = Command::new("node");
    node.arg(workspace.root().join("bench/browser/run.js"))
        .arg(install::node(workspace, "peers", BENCH_PACKAGES)?);
    succeed(
        node.env("DHLRS", program)
            .envs(browser_variables(workspace, Module::Shipped)?),
    )
}

/// The variables that tell a script where Chromium, Playwright and the built package are.
pub(crate) fn browser_variables(
    workspace: &Workspace,
    module: Module,
) -> Result<Vec<(&'static str, PathBuf)>, XtaskError> {
    let mut variables = vec![
        ("DHLRS_NODE_MODULES", node_modules(workspace)?),
        ("DHLRS_WEB", workspace.target().join(module.name())),
    ];
    variables.extend(find_program("chromium").map(|path| ("CHROMIUM", path)));
    Ok(variables)
}
