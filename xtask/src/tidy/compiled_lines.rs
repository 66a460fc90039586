//! Counts the code lines that a crate compiles, from its declarations of modules.

use std::path::Path;

use crate::{Workspace, XtaskError};

/// The lines of a module and of those below it, without blank lines and comment lines. `folder` has its submodules.
pub(super) fn of_module(
    workspace: &Workspace,
    file: &Path,
    folder: &Path,
    features: &[&str],
) -> Result<usize, XtaskError> {
    let text = workspace.read(file)?;
    let (mut lines, mut is_compiled, mut path) = (0, true, None);
    for line in text.lines().map(str::trim) {
        if line.is_empty() || line.starts_with("//") {
            continue;
        }
        lines += 1;
        if let Some(condition) = between(line, "#[cfg(", ")]") {
            is_compiled &= holds(condition, features);
        } else if let Some(attribute) = between(line, "#[cfg_attr(", "\")]")
            && let Some((condition, other)) = attribute.split_once(", path = \"")
        {
            path = holds(condition, features).then(|| file.with_file_name(other));
        } else if line.ends_with([';', '}']) {
            if let Some(name) = module_name(line).filter(|_| is_compiled) {
                let file = path.unwrap_or_else(|| folder.join(format!("{name}.rs")));
                lines += of_module(workspace, &file, &folder.join(name), features)?;
            }
            (is_compiled, path) = (true, None);
        }
    }
    Ok(lines)
}

fn module_name(line: &str) -> Option<&str> {
    let (visibility, name) = line.strip_suffix(';')?.split_once("mod ")?;
    (visibility.is_empty() || visibility.starts_with("pub")).then_some(name)
}

/// Evaluates a `cfg` for a build on Unix without tests. `any` and `all` must not be nested in each other.
fn holds(condition: &str, features: &[&str]) -> bool {
    let holds = |condition| holds(condition, features);
    if let Some(inner) = between(condition, "not(", ")") {
        !holds(inner)
    } else if let Some(list) = between(condition, "any(", ")") {
        list.split(", ").any(holds)
    } else if let Some(list) = between(condition, "all(", ")") {
        list.split(", ").all(holds)
    } else if let Some(feature) = between(condition, "feature = \"", "\"") {
        features.contains(&feature)
    } else {
        condition == "unix"
    }
}

fn between<'a>(text: &'a str, start: &str, end: &str) -> Option<&'a str> {
    text.strip_prefix(start)?.strip_suffix(end)
}
