//! The examples of the last release, with the present crates.

use std::{fs, path::Path, process::Command};

use super::{Run, run::in_background, steps::SERVER, tally::Tally};
use crate::{
    XtaskError,
    earlier::{Earlier, RELEASE},
};

/// The manifest of the examples. `CRATES` stands for the directory of the present crates.
const MANIFEST: &str = r#"[workspace]

[package]
name = "released-examples"
edition = "2024"
autolib = false
autotests = false

# An example asks for these features of the facade.
[features]
default = ["tcp", "websocket"]
tcp = []
websocket = []

[dependencies]
async-trait = "0.1"
axum = { version = "0.8", default-features = false, features = ["http1", "tokio"] }
blake3 = "1"
bytes = "1"
dhlrs = { path = 'CRATES/dhlrs', features = ["cluster", "files", "resolver-io", "reticulum"] }
dhlrs-transport = { path = 'CRATES/dhlrs-transport' }
serde = { version = "1", features = ["derive"] }
tempfile = "3"
tokio = { version = "1", features = ["io-std", "io-util", "macros", "net", "process", "rt-multi-thread", "test-util", "time"] }

[profile.dev]
debug = false
"#;

/// Builds each example, and runs those that end. The sources come from the Git history.
pub(super) fn examples(run: &Run<'_>) -> Result<Tally, XtaskError> {
    let workspace = run.workspace;
    let earlier = match Earlier::extract(workspace, RELEASE) {
        Ok(earlier) => earlier,
        Err(error) => return Ok(Tally::skip("released", &error.to_string())),
    };
    // With this manifest in place of the facade's, Cargo finds its `examples/` and none of the release's crates.
    let package = earlier.source.join("crates/dhlrs");
    let crates = workspace.root().join("crates");
    let manifest = MANIFEST.replace("CRATES", &crates.to_string_lossy());
    workspace.write(&package.join("Cargo.toml"), &manifest)?;
    let versions = workspace.read(Path::new("Cargo.lock"))?;
    workspace.write(&package.join("Cargo.lock"), &versions)?;
    let mut cargo = in_background(&earlier.cargo(workspace));
    cargo.args(["build", "--examples"]).current_dir(&package);
    let mut tally = run.command("build", &mut cargo)?;
    if tally.failed > 0 {
        return Ok(tally);
    }
    let folder = package.join("examples");
    let unreadable = |error| XtaskError::io("cannot read", &folder, error);
    for entry in fs::read_dir(&folder).map_err(unreadable)? {
        // An example is a file `NAME.rs`, or a directory `NAME`.
        let path = entry.map_err(unreadable)?.path();
        let name = path.file_stem().unwrap_or_default().to_string_lossy();
        let is_example = path.is_dir() || path.extension().is_some_and(|end| end == "rs");
        if is_example && name != SERVER {
            let mut example = Command::new(earlier.target.join("debug/examples").join(&*name));
            tally += run.part(
                &format!("{name} of {RELEASE}"),
                example.current_dir(&earlier.source),
            )?;
        }
    }
    Ok(tally)
}
