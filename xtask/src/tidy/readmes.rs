//! The README of each crate that users pick alone, made from its crate documentation.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

use cargo_metadata::Package;

use crate::{Workspace, XtaskError};

/// The crates whose README has a whole program and its dependencies. The step `alone` runs them.
pub(crate) const ALONE: &[&str] = &[
    "dhlrs-path",
    "dhlrs-bag",
    "dhlrs-resolver",
    "dhlrs-trigger",
    "dhlrs-tree",
    "dhlrs-merge-testkit",
    "dhlrs-clock",
    "dhlrs-feed",
    "dhlrs-reducer",
    "dhlrs-policy",
    "dhlrs-transport",
    "dhlrs-transport-tcp",
    "dhlrs-transport-websocket",
    "dhlrs-transport-reticulum",
    "dhlrs-transport-nats",
    "dhlrs-transport-redis",
    "dhlrs-transport-kafka",
];
/// The directory of the crates, seen from a project beside a clone.
pub(crate) const CRATES_FOLDER: &str = "../dhlrs/crates";

const NAME: &str = "README.md";
const MADE: &str = "<!-- `cargo xtask tidy --write` makes this file from src/lib.rs. -->";
const ENDING: &str = "This crate belongs to dhlrs, a reactive tree that many processes share. The licence is MIT or Apache-2.0, as you like.";

/// Each file, and its text.
pub(super) fn wanted(workspace: &Workspace) -> Result<Vec<(PathBuf, String)>, XtaskError> {
    let packages = workspace.members().map(|member| member.package);
    packages
        .filter(|package| package.readme.as_ref().is_some_and(|file| file == NAME))
        .map(|package| {
            let folder = Path::new("crates").join(package.name.as_str());
            let is_alone = ALONE.contains(&package.name.as_str());
            let mut text = markdown(&workspace.read(&folder.join("src/lib.rs"))?, is_alone);
            if is_alone && let Some(example) = first_block(&text, "rust") {
                text =
                    text.replacen(example, &program(example), 1) + &dependencies(package, example);
            }
            Ok((
                folder.join(NAME),
                format!("{MADE}\n\n# {}\n\n{text}\n{ENDING}\n", package.name),
            ))
        })
        .collect()
}

/// The content of a page's first code block in this language.
pub(crate) fn first_block<'a>(page: &'a str, language: &str) -> Option<&'a str> {
    let (_, rest) = page.split_once(&format!("```{language}\n"))?;
    Some(rest.split_once("```")?.0)
}

/// A doctest as a `main.rs`: its hidden lines show, and it has the `main` that rustdoc would add.
fn program(example: &str) -> String {
    let mut example = example.to_owned();
    if let Some((code, result)) = example.split_once("# Ok::<(), ") {
        let error = result.trim_end_matches(">(())\n");
        let (imports, body) = code.split_once("\n\n").unwrap_or(("", code));
        example =
            format!("{imports}\n\n# fn main() -> Result<(), {error}> {{\n{body}# Ok(())\n# }}\n");
    }
    let mut program = String::new();
    let mut is_in_main = false;
    for line in example.lines() {
        is_in_main &= line != "# }";
        if is_in_main && !line.is_empty() {
            program += "    ";
        }
        program.extend([line.strip_prefix("# ").map_or(line, str::trim_start), "\n"]);
        is_in_main |= line.starts_with("# ") && line.contains("fn main(");
    }
    program
}

/// The paragraph that lists the crates which an example names.
fn dependencies(package: &Package, example: &str) -> String {
    let own = |name: &str| format!("{name} = {{ path = \"{CRATES_FOLDER}/{name}\" }}\n");
    let mut lines = BTreeSet::from([own(&package.name)]);
    for dependency in &package.dependencies {
        let name = dependency.name.as_str();
        let prefix = format!("{}::", name.replace('-', "_"));
        if !example
            .split([' ', '\n', '[', '(', '<', '&'])
            .any(|word| word.starts_with(&prefix))
        {
            continue;
        }
        let version = dependency.req.to_string().replace('^', "");
        lines.insert(match name {
            _ if dependency.path.is_some() => own(name),
            "tokio" => {
                let mut features = vec!["macros", "rt"];
                features.extend(example.contains("start_paused").then_some("test-util"));
                format!("tokio = {{ version = \"{version}\", features = {features:?} }}\n")
            }
            "serde" => format!("serde = {{ version = \"{version}\", features = [\"derive\"] }}\n"),
            _ => format!("{name} = \"{version}\"\n"),
        });
    }
    let lines = String::from_iter(lines);
    format!(
        "\nThe example is a whole `main.rs`. In a project beside a clone of dhlrs, it needs:\n\n```toml\n[dependencies]\n{lines}```\n"
    )
}

/// The crate documentation without the syntax of rustdoc.
fn markdown(source: &str, keeps_hidden_lines: bool) -> String {
    let (mut page, mut open) = (String::new(), None);
    for line in source.lines().filter_map(|line| line.strip_prefix("//!")) {
        let line = line.strip_prefix(' ').unwrap_or(line);
        match (line.strip_prefix("```"), open) {
            (Some(_), Some(_)) => {
                open = None;
                page += line;
            }
            (Some(words), None) => {
                let is_rust = matches!(words, "" | "no_run" | "ignore");
                page.extend(["```", *open.insert(if is_rust { "rust" } else { words })]);
            }
            (None, Some("rust"))
                if !keeps_hidden_lines && line.split_whitespace().next() == Some("#") =>
            {
                continue;
            }
            (None, Some(_)) => page += line,
            (None, None) if line.starts_with('#') => page.extend(["#", line]),
            (None, None) => page += &without_links_to_items(line),
        }
        page.push('\n');
    }
    page
}

fn without_links_to_items(mut line: &str) -> String {
    let mut plain = String::new();
    while let Some((before, rest)) = line.split_once('[')
        && let Some((text, after)) = rest.split_once(']')
    {
        plain += before;
        let is_code = plain.matches('`').count() % 2 == 1;
        if is_code || after.starts_with("(http") {
            plain.push('[');
            line = rest;
        } else {
            plain += text;
            line = after
                .strip_prefix('(')
                .and_then(|target| target.split_once(')'))
                .map_or(after, |(_, behind)| behind);
        }
    }
    plain + line
}

#[cfg(test)]
mod tests {
    #[test]
    fn hidden_lines_and_links_to_items_go() {
        let source = "//! [`A`], [b](c::B), `#[d]`, [e](https://e.example)\n//! # F\n//! ```no_run\n//! # g\n//! #[h]\n//! ```\nmod i;";
        assert_eq!(
            super::markdown(source, false),
            "`A`, b, `#[d]`, [e](https://e.example)\n## F\n```rust\n#[h]\n```\n"
        );
    }
}
