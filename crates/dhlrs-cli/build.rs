//! Finds the commit of the sources, for `dhlrs version --verbose`, and sizes the stack on Windows.

use std::{env, fs, path::Path, process::Command};

/// The hex digits that are shown.
const DIGITS: usize = 12;

fn main() {
    println!("cargo::rerun-if-env-changed=DHLRS_COMMIT");
    let commit = env::var("DHLRS_COMMIT")
        .ok()
        .or_else(of_package)
        .or_else(of_checkout)
        .unwrap_or_default();
    let digits: String = commit
        .chars()
        .take_while(char::is_ascii_hexdigit)
        .take(DIGITS)
        .collect();
    println!("cargo::rustc-env=DHLRS_BUILT_COMMIT={digits}");
    // Without optimisation, the program nearly fills the 1 MiB that this linker gives to the main thread.
    if env::var("CARGO_CFG_TARGET_ENV").is_ok_and(|name| name == "msvc") {
        println!("cargo::rustc-link-arg-bins=/STACK:8388608");
    }
}

fn of_package() -> Option<String> {
    let json = fs::read_to_string(".cargo_vcs_info.json").ok()?;
    Some(
        json.split('"')
            .skip_while(|text| *text != "sha1")
            .nth(2)?
            .to_owned(),
    )
}

/// Debug builds go without, so that a commit does not make Cargo compile the tests again.
fn of_checkout() -> Option<String> {
    // Git would also answer for a repository that only contains a copy of this workspace.
    if env::var("PROFILE").ok()? == "debug" || !Path::new("../../.git").exists() {
        return None;
    }
    let output = Command::new("git")
        .args(["rev-parse", "HEAD", "--git-path", "logs/HEAD"])
        .output()
        .ok()?;
    let lines = String::from_utf8(output.stdout).ok()?;
    let (commit, history) = lines.trim().split_once('\n')?;
    println!("cargo::rerun-if-changed={history}");
    Some(commit.to_owned())
}
