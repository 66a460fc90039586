//! Compares the page of limits with the constants that it names.

use std::path::Path;

use super::Problem;
use crate::{Workspace, XtaskError};

const PAGE: &str = "docs/reference/limits.md";
/// The sections with constants in Python or JavaScript.
const UNCHECKED_SECTIONS: &[&str] = &["The Python client", "The JavaScript client"];
/// The beginning of each call that makes a duration, and its unit in ms.
const DURATIONS: &[(&str, u64)] = &[
    ("Duration::from_millis(", 1),
    ("Duration::from_secs(", 1_000),
    ("Duration::from_mins(", 60_000),
    ("Duration::from_hours(", 3_600_000),
];

struct Constant {
    /// The crate, as a path spells it: `dhlrs_wire`.
    crate_name: String,
    name: String,
    /// A duration is in ms. `None`: the expression is too complex to evaluate here.
    value: Option<u64>,
}

pub(super) fn agree(workspace: &Workspace) -> Result<Vec<Problem>, XtaskError> {
    let mut constants = Vec::new();
    for file in workspace.files() {
        let name = file.to_string_lossy();
        if let ["crates", package, "src", ..] = name.split('/').collect::<Vec<_>>()[..]
            && file.extension().is_some_and(|kind| kind == "rs")
        {
            let text = workspace.read(file)?;
            constants.extend(text.lines().filter_map(|line| constant(package, line)));
        }
    }
    Ok(compare(&workspace.read(Path::new(PAGE))?, &constants))
}

fn compare(page: &str, constants: &[Constant]) -> Vec<Problem> {
    let mut problems = Vec::new();
    let mut section = "";
    for (number, line) in (1..).zip(page.lines()) {
        section = line.strip_prefix("## ").unwrap_or(section);
        if let ["", _, limit, names, _, ""] = line.split('|').collect::<Vec<_>>()[..]
            && !UNCHECKED_SECTIONS.contains(&section)
        {
            let paths = names.split('`').skip(1).step_by(2);
            let defects = paths.filter_map(|path| defect(path, limit, constants));
            problems.extend(defects.map(|message| Problem::new(PAGE, message).on_line(number)));
        }
    }
    problems
}

/// If several constants have the name, one of them must fit. Options and fields have small letters, and pass.
fn defect(path: &str, limit: &str, constants: &[Constant]) -> Option<String> {
    let (prefix, name) = path.rsplit_once("::").unwrap_or(("", path));
    if name.contains(char::is_lowercase) {
        return None;
    }
    let values = constants
        .iter()
        .filter(|constant| constant.name == name)
        .filter(|constant| !prefix.starts_with("dhlrs") || constant.crate_name == prefix)
        .map(|constant| constant.value)
        .collect::<Option<Vec<u64>>>()?;
    if values.is_empty() {
        return Some(format!("`{path}` is not a constant in the source"));
    }
    let is_shown = numbers(limit).iter().any(|shown| values.contains(shown));
    (!is_shown).then(|| format!("`{path}` is {values:?} in the source; correct the row's limit"))
}

/// The constant that a line of a package defines.
fn constant(package: &str, line: &str) -> Option<Constant> {
    let (name, rest) = line.split_once("const ")?.1.split_once(": ")?;
    let expression = rest.split_once(" = ").map_or("", |(_, after)| after);
    Some(Constant {
        // `dhlrs-node` re-exports the constants of its core.
        crate_name: package.replace("-node-core", "-node").replace('-', "_"),
        name: name.to_owned(),
        value: expression.strip_suffix(';').and_then(evaluate),
    })
}

/// Evaluates integer literals with `*` and `<<`, also inside a duration.
fn evaluate(expression: &str) -> Option<u64> {
    for &(call, unit_ms) in DURATIONS {
        if let Some(argument) = expression.strip_prefix(call) {
            return evaluate(argument.strip_suffix(')')?)?.checked_mul(unit_ms);
        }
    }
    if let Some((left, right)) = expression.split_once(" << ") {
        return evaluate(left)?.checked_shl(right.parse().ok()?);
    }
    if let Some((left, right)) = expression.split_once(" * ") {
        return evaluate(left)?.checked_mul(evaluate(right)?);
    }
    expression.replace('_', "").parse().ok()
}

/// The numbers in a cell, with sizes in bytes and times in ms.
fn numbers(cell: &str) -> Vec<u64> {
    let cell = cell.replace([',', ';'], "");
    let words: Vec<&str> = cell.split_whitespace().chain([""]).collect();
    let pairs = words.iter().zip(words.iter().skip(1));
    pairs
        .filter_map(|(word, unit)| scaled(word, unit))
        .collect()
}

fn scaled(number: &str, unit: &str) -> Option<u64> {
    let factor: u64 = match unit {
        "KiB" => 1 << 10,
        "MiB" => 1 << 20,
        "GiB" => 1 << 30,
        "s" => 1_000,
        "min" | "minutes" => 60_000,
        "h" | "hour" => 3_600_000,
        "days" => 86_400_000,
        "years" => 31_557_600_000,
        _ => 1,
    };
    let decimals = number.split_once('.').map_or(0, |(_, after)| after.len());
    let divisor = 10_u64.checked_pow(u32::try_from(decimals).ok()?)?;
    let digits: u64 = number.replace('.', "").parse().ok()?;
    Some(digits.checked_mul(factor)? / divisor)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOURCE: &str = "pub const BYTES_MAX: usize = 4 * 1_024 << 10;
        const WAIT_MAX: Duration = Duration::from_millis(500);
        const SUM_MAX: usize = BYTES_MAX + 3;";

    fn passes(limit: &str, name: &str) -> bool {
        let constants: Vec<Constant> = SOURCE
            .lines()
            .filter_map(|line| constant("dhlrs-bag", line))
            .collect();
        let row = format!("| item | {limit} | `{name}` | refused |");
        compare(&row, &constants).is_empty()
    }

    #[test]
    fn a_row_shows_the_value_of_its_constant_in_any_unit() {
        assert!(passes("4 MiB", "BYTES_MAX"));
        assert!(passes("64, and 4,096 KiB", "dhlrs_bag::BYTES_MAX"));
        assert!(passes("0.5 s", "WAIT_MAX"));
        assert!(!passes("4 KiB", "BYTES_MAX"));
        assert!(!passes("5 s", "WAIT_MAX"));
    }

    #[test]
    fn a_constant_must_exist_in_the_named_crate() {
        assert!(!passes("4 MiB", "OTHER_MAX"));
        assert!(!passes("4 MiB", "dhlrs_wire::BYTES_MAX"));
    }

    #[test]
    fn options_and_complex_expressions_pass() {
        assert!(passes("7", "--links-max"));
        assert!(passes("7", "SUM_MAX"));
    }
}
