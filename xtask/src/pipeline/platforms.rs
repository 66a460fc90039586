//! The program for other processors and systems, built on Linux.

use std::process::Command;

use super::{
    Run,
    proofs::{TESTED_PROGRAM, smoke},
    run::in_background,
    runner,
    tally::Tally,
    tests,
};
use crate::{XtaskError, install, program::PROGRAM, workspace::output};

/// Rust's target, the name of Debian's toolchain, and the emulator.
const ARM: [[&str; 3]; 2] = [
    [
        "armv7-unknown-linux-gnueabihf",
        "arm-linux-gnueabihf",
        "qemu-arm",
    ],
    [
        "aarch64-unknown-linux-gnu",
        "aarch64-linux-gnu",
        "qemu-aarch64",
    ],
];
const WINDOWS: &str = "x86_64-pc-windows-gnu";
const MACOS: &str = "aarch64-apple-darwin";
/// The directory below the target directory.
const FOLDER: &str = "platforms";

/// Builds for 32 and 64 bits. In an emulator, each program passes the smoke test, and opens the data of all releases.
pub(super) fn arm(run: &Run<'_>) -> Result<Tally, XtaskError> {
    let try_one = |[target, toolchain, emulator]: [&str; 3]| {
        // Without optimisation, an emulated node reads its log for longer than a command waits.
        let mut build = cargo(run, &["build", "--release"], target)?;
        // A size that wraps at 32 bits then ends the program. Only our crates get the checks, which slow cryptography down.
        build.args([
            "--config=profile.release.overflow-checks=true",
            "--config=profile.release.package.'*'.overflow-checks=false",
        ]);
        build.arg(format!("--config=target.{target}.linker='{toolchain}-gcc'"));
        let mut tally = run.part(target, &mut build)?;
        if tally.failed > 0 {
            return Ok(tally);
        }
        let emulated = run
            .workspace
            .target()
            .join(FOLDER)
            .join(target)
            .join("release/emulated");
        let script = format!(
            "#!/bin/sh\nexec {emulator} -L /usr/{toolchain} \"${{0%/*}}/{PROGRAM}\" \"$@\"\n"
        );
        run.workspace.write(&emulated, &script)?;
        output(Command::new("chmod").arg("+x").arg(&emulated))?;
        tally += smoke::one_day(run, &emulated)?;
        let released = run
            .built()?
            .binary("dhlrs-cli/it")?
            .jobs(tests::RELEASED_DATA)?;
        let released = released
            .into_iter()
            .map(|job| job.slow().env(TESTED_PROGRAM, &emulated));
        tally += runner::run(run, released, runner::cores());
        Ok(tally)
    };
    ARM.into_iter().map(try_one).sum()
}

/// Compiles and links the program and its tests.
pub(super) fn windows(run: &Run<'_>) -> Result<Tally, XtaskError> {
    run.command(WINDOWS, cargo(run, &["test"], WINDOWS)?.arg("--no-run"))
}

/// Checks the Rust code. The C code of dependencies, and the linker, would need Apple's SDK.
pub(super) fn macos(run: &Run<'_>) -> Result<Tally, XtaskError> {
    let without_c = [
        ("TARGET_CC", "true"),
        ("TARGET_AR", "true"),
        ("SDKROOT", "/usr"),
    ];
    run.command(MACOS, cargo(run, &["check"], MACOS)?.envs(without_c))
}

fn cargo(run: &Run<'_>, command: &[&str], target: &str) -> Result<Command, XtaskError> {
    let mut cargo = install::cargo_for(run.workspace, target)?;
    cargo
        .args(command)
        .args(["--locked", "--package=dhlrs-cli", "--target", target]);
    cargo
        .arg("--target-dir")
        .arg(run.workspace.target().join(FOLDER));
    Ok(in_background(&cargo))
}
