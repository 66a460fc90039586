//! The README of each crate that users pick alone, made from its crate documentation.

use std::path::{Path, PathBuf};

use crate::{Workspace, XtaskError};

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
            let text = markdown(&workspace.read(&folder.join("src/lib.rs"))?);
            Ok((
                folder.join(NAME),
                format!("{MADE}\n\n# {}\n\n{text}\n{ENDING}\n", package.name),
            ))
        })
        .collect()
}

/// The crate documentation without the syntax of rustdoc.
fn markdown(source: &str) -> String {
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
            (None, Some("rust")) if line.split_whitespace().next() == Some("#") => continue,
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
            super::markdown(source),
            "`A`, b, `#[d]`, [e](https://e.example)\n## F\n```rust\n#[h]\n```\n"
        );
    }
}
