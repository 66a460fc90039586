//! The packages of others that a build brings.

use super::{Problem, graph::packages_of};
use crate::{Workspace, XtaskError};

/// The beginnings of the names of licences that bind the programs of users.
const COPYLEFT: &[&str] = &[
    "AGPL", "CDDL", "EPL", "EUPL", "GPL", "LGPL", "MPL", "OSL", "SSPL",
];

/// The beginnings of the names of packages that only the features `reticulum` and `meshlog` may bring.
const OF_RETICULUM: &[&str] = &[
    "dhlrs-meshlog",
    "dhlrs-transport-reticulum",
    "personal-rns",
    "prns-",
];

/// No feature brings a copyleft package, and the default build has nothing of Reticulum.
pub(super) fn supply(workspace: &Workspace) -> Result<Vec<Problem>, XtaskError> {
    let mut problems = Vec::new();
    for name in ["dhlrs", "dhlrs-cli"] {
        for package in packages_of(workspace, name, &["--format", "{p}"])? {
            if OF_RETICULUM.iter().any(|own| package.starts_with(own)) {
                problems.push(Problem::new(
                    name,
                    format!("its default build has {package}"),
                ));
            }
        }
    }
    let all = ["--all-features", "--format", "{l}; {p}"];
    for line in packages_of(workspace, "dhlrs-cli", &all)? {
        if binds(line.split(';').next().unwrap_or_default()) {
            problems.push(Problem::new(
                "dhlrs-cli",
                format!("brings a copyleft package: {line}"),
            ));
        }
    }
    Ok(problems)
}

/// Whether each choice of a licence expression has a copyleft licence.
fn binds(expression: &str) -> bool {
    let is_copyleft = |name: &str| {
        COPYLEFT
            .iter()
            .any(|own| name.trim_matches([' ', '(']).starts_with(own))
    };
    let has_no_choice = |part: &str| {
        part.split(" OR ")
            .flat_map(|own| own.split('/'))
            .all(is_copyleft)
    };
    expression.split(" AND ").any(has_no_choice)
}

#[cfg(test)]
mod tests {
    use super::binds;

    #[test]
    fn a_copyleft_licence_binds_unless_there_is_another_choice() {
        assert!(binds("GPL-3.0-only") && binds("(MIT OR Apache-2.0) AND MPL-2.0"));
        assert!(!binds("MIT OR LGPL-2.1-or-later") && !binds("MIT/Apache-2.0"));
    }
}
