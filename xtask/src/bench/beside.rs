//! `cargo xtask bench --beside COMMIT NAME`: a benchmark and that of an earlier commit take turns.

use std::collections::BTreeMap;
use std::process::{Command, Stdio};

use serde_json::Value;

use crate::{XtaskError, earlier::Earlier, report};

/// The benchmarks whose figures can be compared.
pub(super) const NAMES: [&str; 2] = ["bag", "link"];
const TURNS_MIN: usize = 4;
/// While a measure misses, both sides get further turns: on a shared machine, one may not have had a quiet moment yet.
const TURNS_MAX: usize = 16;
/// The part of the earlier speed that each measure must reach.
const RATIO_MIN: f64 = 0.95;
/// Measures of `link` that run no code of this project.
const FLOORS: [&str; 3] = ["append", "echo", "redis"];

/// Operations a second, by measure: the best of all turns.
type Speeds = BTreeMap<String, f64>;

/// The package that has a benchmark at an earlier commit. Up to 0.1.2, `bench/` held only the peers.
pub(super) fn package_of(earlier: &Earlier, name: &str) -> &'static str {
    match name {
        _ if earlier.source.join("bench").join(name).is_dir() => super::PACKAGE,
        "link" => "dhlrs",
        _ => "xtask",
    }
}

/// Prints each measure that both commands have. `true` if none has become slower.
pub(super) fn compare(mut earlier: Command, mut own: Command) -> Result<bool, XtaskError> {
    let (mut before, mut now) = (Speeds::new(), Speeds::new());
    let mut turns = 0;
    while turns < TURNS_MIN || turns < TURNS_MAX && has_slower(&before, &now) {
        take_turn(&mut earlier, &mut before)?;
        take_turn(&mut own, &mut now)?;
        now.retain(|name, _| before.contains_key(name));
        turns += 1;
    }
    report(&format!("the best of {turns} turns each"));
    let mut is_met = !now.is_empty();
    for (name, speed) in now {
        let ratio = speed / before[&name];
        is_met &= ratio >= RATIO_MIN;
        let met = if ratio >= RATIO_MIN { "met" } else { "MISSED" };
        report(&format!(
            "{name:<46} {ratio:>6.2} x the earlier speed, aim {RATIO_MIN} {met}"
        ));
    }
    Ok(is_met)
}

fn has_slower(before: &Speeds, now: &Speeds) -> bool {
    (now.iter()).any(|(name, speed)| speed / before[name] < RATIO_MIN)
}

fn take_turn(bench: &mut Command, speeds: &mut Speeds) -> Result<(), XtaskError> {
    // The exit code is about the benchmark's own aims.
    let output = bench.stderr(Stdio::inherit()).output();
    let output =
        output.map_err(|error| XtaskError::new(format!("cannot run cargo bench: {error}")))?;
    let text = String::from_utf8_lossy(&output.stdout);
    let mut measured = text.lines().filter_map(speed).peekable();
    if measured.peek().is_none() {
        return Err(XtaskError::new("the benchmark printed no figures"));
    }
    for (name, speed) in measured {
        let best = speeds.entry(name).or_default();
        *best = speed.max(*best);
    }
    Ok(())
}

/// The measure and its speed in a line of `--json`.
fn speed(line: &str) -> Option<(String, f64)> {
    let line: Value = serde_json::from_str(line).ok()?;
    if let Some(name) = line["measure"].as_str() {
        return Some((name.to_owned(), 1e9 / line["ours_ns"].as_f64()?));
    }
    let name = line["name"].as_str()?;
    let is_ours = !FLOORS.iter().any(|floor| name.contains(floor));
    is_ours.then_some((name.to_owned(), line["per_second"].as_f64()?))
}
