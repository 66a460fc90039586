//! Ends a process with all processes below it.
//!
//! A process group would not do: tests give some nodes groups of their own, and Ctrl-C reaches only the group of the terminal.

use std::fs;

use dhlrs_process_testkit::signal;

/// The most characters of a command line that are quoted.
const COMMAND_CHARS_MAX: usize = 300;

/// Kills a process and its descendants, and returns the id and the command line of each. Without `/proc`, it finds no
/// descendants. `inspect` gets the ids while the processes are stopped.
pub(super) fn kill_with(root: u32, inspect: impl FnOnce(&[u32])) -> Vec<String> {
    let mut tree = vec![root];
    let mut next = 0;
    while let Some(&id) = tree.get(next) {
        // A stopped process starts no further child. It may have ended meanwhile.
        let _ = signal(id, "-STOP");
        tree.extend(children(id));
        next += 1;
    }
    inspect(&tree);
    let lines = tree.iter().map(|&id| describe(id)).collect();
    for id in tree {
        let _ = signal(id, "-KILL");
    }
    lines
}

fn children(parent: u32) -> Vec<u32> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    let ids = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    ids.filter(|id| parent_of(*id) == Some(parent)).collect()
}

fn parent_of(id: u32) -> Option<u32> {
    let status = fs::read_to_string(format!("/proc/{id}/status")).ok()?;
    let parent = status.lines().find_map(|line| line.strip_prefix("PPid:"))?;
    parent.trim().parse().ok()
}

fn describe(id: u32) -> String {
    let command = fs::read_to_string(format!("/proc/{id}/cmdline")).unwrap_or_default();
    let command = command.replace(char::is_control, " ");
    format!("{id} {:.COMMAND_CHARS_MAX$}", command.trim_end())
}
