//! Links of Markdown pages stay in the clone, and lead somewhere.

use std::{
    collections::BTreeMap,
    path::{Component, Path, PathBuf},
};

use super::Problem;
use crate::{Workspace, XtaskError, dist};

pub(super) fn resolve(workspace: &Workspace) -> Result<Vec<Problem>, XtaskError> {
    let broken = resolve_among(workspace, workspace.files().iter())?;
    if !broken.is_empty() {
        return Ok(broken);
    }
    let mut unshipped = resolve_among(workspace, dist::shipped(workspace))?;
    for problem in &mut unshipped {
        problem.message += " that the archive has: add it to `dist::SHIPPED`";
    }
    Ok(unshipped)
}

fn resolve_among<'a>(
    workspace: &Workspace,
    paths: impl Iterator<Item = &'a PathBuf>,
) -> Result<Vec<Problem>, XtaskError> {
    let mut files = BTreeMap::new();
    for file in paths {
        let text = match file.extension().is_some_and(|kind| kind == "md") {
            true => workspace.read(file)?,
            false => String::new(),
        };
        files.insert(file.clone(), text);
    }
    Ok(broken_links(&files))
}

/// Checks the links of all pages. `files` has the text of each page, and an empty text for every other file.
#[must_use]
pub fn broken_links(files: &BTreeMap<PathBuf, String>) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (page, text) in files {
        for (number, line) in prose(text) {
            for link in links(line) {
                if let Some(defect) = defect(files, page, link) {
                    let message = format!("the link `{link}` {defect}");
                    problems.push(Problem::new(page, message).on_line(number));
                }
            }
        }
    }
    problems
}

fn defect(files: &BTreeMap<PathBuf, String>, page: &Path, link: &str) -> Option<&'static str> {
    if link.contains(':') {
        return None;
    }
    let (path, anchor) = link.split_once('#').unwrap_or((link, ""));
    let Some(target) =
        follow(page, path).filter(|to| files.keys().any(|file| file.starts_with(to)))
    else {
        return Some("names no file of the repository");
    };
    let has_anchor = |text: &String| anchors(text).iter().any(|known| known == anchor);
    (!anchor.is_empty() && !files.get(&target).is_some_and(has_anchor))
        .then_some("names no heading of its page")
}

/// The file that a relative path on a page names. `None`: it is outside of the repository.
fn follow(page: &Path, path: &str) -> Option<PathBuf> {
    if path.is_empty() {
        return Some(page.to_owned());
    }
    let mut target = page.parent()?.to_owned();
    for step in Path::new(path).components() {
        match step {
            Component::Normal(name) => target.push(name),
            Component::ParentDir if target.pop() => {}
            Component::CurDir => {}
            _ => return None,
        }
    }
    Some(target)
}

/// The lines outside of fenced code, with their numbers.
fn prose(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let mut is_code = false;
    (1..).zip(text.lines()).filter(move |(_, line)| {
        let is_fence = line.trim_start().starts_with("```");
        is_code ^= is_fence;
        !is_code && !is_fence
    })
}

/// The targets of `[text](target)` outside of code spans.
fn links(line: &str) -> impl Iterator<Item = &str> {
    let outside = line.split('`').step_by(2);
    let starts = outside.flat_map(|part| part.split("](").skip(1));
    starts.filter_map(|rest| rest.split([')', ' ']).next())
}

/// The anchors of a page's headings, as GitHub spells them.
fn anchors(text: &str) -> Vec<String> {
    let mut seen = BTreeMap::<String, usize>::new();
    let headings = prose(text).filter_map(|(_, line)| line.strip_prefix('#'));
    let numbered = headings.map(|heading| {
        let title = heading.trim_start_matches('#').trim().to_lowercase();
        let kept = |char: &char| char.is_alphanumeric() || matches!(char, '-' | '_');
        let anchor: String = title.replace(' ', "-").chars().filter(kept).collect();
        let count = seen.entry(anchor.clone()).or_default();
        *count += 1;
        match *count - 1 {
            0 => anchor,
            earlier => format!("{anchor}-{earlier}"),
        }
    });
    numbered.collect()
}
