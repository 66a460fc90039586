//! Embeds the Git commit for `dhlrs version --verbose`, and sets the stack size on Windows.

use std::{env, fs, path::Path, process::Command};

/// The length of the abbreviated commit hash.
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
    // An unoptimised build nearly exhausts the MSVC linker's default main-thread stack of 1 MiB.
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

/// The commit that is checked out. Debug builds omit it, so that committing does not make Cargo recompile the tests.
fn of_checkout() -> Option<String> {
    // Without the check for `.git`, Git could report the commit of an enclosing repository.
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
