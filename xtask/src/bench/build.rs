//! `cargo xtask bench build`: the CPU time that a newcomer's first `cargo demo` takes.

use std::fs;

use crate::workspace::new_folder;
use crate::workspace::succeed;
use crate::{Workspace, XtaskError, report};

const MINUTES_MAX: f64 = 8.0;
/// By this factor the aim may be missed before the run fails.
const TOLERANCE: f64 = 1.2;
/// The unit of the times in `/proc`.
const TICKS_A_MINUTE: f64 = 6_000.0;

pub(super) fn run(workspace: &Workspace) -> Result<bool, XtaskError> {
    let target = new_folder("dhlrs-build-")?;
    let before = minutes_of_children()?;
    let mut cargo = workspace.cargo();
    cargo.args(["--locked", "demo"]);
    succeed(cargo.env("CARGO_TARGET_DIR", target.path()))?;
    let minutes = minutes_of_children()? - before;
    let met = if minutes <= MINUTES_MAX {
        "met"
    } else {
        "MISSED"
    };
    report(&format!(
        "a clean build and the demo: {minutes:.1} minutes of processor time, aim {MINUTES_MAX} {met}"
    ));
    Ok(minutes <= MINUTES_MAX * TOLERANCE)
}

/// The CPU time of all child processes that have ended.
fn minutes_of_children() -> Result<f64, XtaskError> {
    let stat = fs::read_to_string("/proc/self/stat").unwrap_or_default();
    // `cutime` and `cstime` are the 14th and 15th field after the program's name.
    let ticks = stat.rsplit_once(')').and_then(|(_, fields)| {
        let times = fields.split_whitespace().skip(13).take(2);
        times
            .map(|time| time.parse::<f64>().ok())
            .sum::<Option<f64>>()
    });
    let ticks = ticks.ok_or_else(|| XtaskError::new("this benchmark needs the /proc of Linux"))?;
    Ok(ticks / TICKS_A_MINUTE)
}
