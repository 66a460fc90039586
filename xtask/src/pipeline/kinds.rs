//! The library without its default features, and with each optional kind of store alone.

use std::fs;
use std::process::Command;

use super::{Run, projects, run::in_background, tally::Tally};
use crate::XtaskError;

const PROGRAM: &str = include_str!("../../templates/optional_kinds.rs");
/// The build without features comes last, because it uses the stores of the others.
const FEATURES: [&str; 3] = ["replicated", "rules", ""];
const DEPENDENCIES: &str = r#"
[features]
replicated = ["dhlrs/replicated"]
rules = ["dhlrs/rules"]

[dependencies]
dhlrs = { path = "../dhlrs/crates/dhlrs", default-features = false }
dhlrs-transport-tcp = { path = "../dhlrs/crates/dhlrs-transport-tcp" }
tempfile = "3"
tokio = { version = "1", features = ["macros", "rt", "time"] }
"#;

pub(super) fn check(run: &Run<'_>) -> Result<Tally, XtaskError> {
    let workspace = run.workspace;
    let folder = projects::create(run, "kinds", DEPENDENCIES, PROGRAM)?;
    let built = projects::target(run).join("debug/user-of-kinds");
    let (mut tally, mut programs) = (Tally::default(), Vec::new());
    for feature in FEATURES {
        let name = if feature.is_empty() { "owned" } else { feature };
        let mut lint = workspace.cargo();
        lint.args(["clippy", "--locked", "--package", "dhlrs", "--lib"])
            .args(["--no-default-features", "--features", feature])
            .args(["--", "-D", "warnings"]);
        tally += run.part(&format!("lints of {name}"), &mut in_background(&lint))?;

        let mut cargo = projects::cargo(run, "build", folder.path());
        let build = run.part(
            &format!("build of {name}"),
            cargo.args(["--features", feature]),
        )?;
        let has_failed = build.failed > 0;
        tally += build;
        if has_failed {
            continue;
        }
        // The next build replaces the file.
        let program = folder.path().join(name);
        fs::copy(&built, &program).map_err(|error| XtaskError::io("cannot copy", &built, error))?;
        let mut command = Command::new(&program);
        command
            .arg("check")
            .arg(workspace.root().join("crates/dhlrs-cli/tests/released"));
        if feature.is_empty() {
            command.args(&programs);
        }
        tally += run.part(name, &mut command)?;
        programs.push(program);
    }
    Ok(tally)
}
