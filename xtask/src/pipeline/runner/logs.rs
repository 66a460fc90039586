//! The logs that the child processes of a failed test have left.

use std::{collections::BTreeSet, fs, path::Path};

use super::job::read;

/// The most logs that are quoted. A test that restarts its nodes leaves many.
const LOGS_MAX: usize = 8;
/// The most lines that are quoted from one log.
const LINES_MAX: usize = 20;

/// Adds the files to which these processes write their errors, as the nodes of a shell script do.
pub(super) fn collect(processes: &[u32], folder: &Path) {
    let mut seen = BTreeSet::new();
    for id in processes {
        if let Ok(file) = fs::read_link(format!("/proc/{id}/fd/2"))
            && file.is_file()
            && !file.starts_with(folder)
            && seen.insert(file.clone())
        {
            // This fails if the test has shared that log already.
            let _ = fs::hard_link(file, folder.join(format!("{id}.log")));
        }
    }
}

/// The ends of the logs in this directory that were written last.
pub(super) fn ends(folder: &Path) -> String {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let mut logs: Vec<_> = entries
        .filter(|entry| entry.path().extension().is_some_and(|end| end == "log"))
        .filter_map(|entry| {
            Some((
                entry.metadata().ok().filter(|file| file.len() > 0)?,
                entry.path(),
            ))
        })
        .collect();
    logs.sort_by_key(|(file, _)| file.modified().ok());
    let mut text = String::new();
    for (_, path) in last(&logs, LOGS_MAX) {
        let process = path.file_stem().unwrap_or_default().display();
        let log = read(path).unwrap_or_else(|error| error.to_string());
        text += &format!("log of process {process}:\n");
        for line in last(&Vec::from_iter(log.lines()), LINES_MAX) {
            text += &format!("  | {line}\n");
        }
    }
    text
}

fn last<T>(items: &[T], count: usize) -> &[T] {
    &items[items.len().saturating_sub(count)..]
}
