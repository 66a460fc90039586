//! Tracks the descendants of a command that has no process group of its own.

use std::collections::BTreeSet;
use std::fs;
use std::process::Command;

use rustix::process::{Pid, Signal, getpgrp, kill_process};

pub(super) struct Family {
    /// The process ids found by the last scan. A process stays in this set even after its parent exits.
    members: BTreeSet<i32>,
    /// The random end of an environment variable that only the command's descendants inherit. On Linux, it identifies
    /// orphaned descendants.
    mark: String,
}

struct Process {
    id: i32,
    parent: i32,
    group: i32,
}

impl Family {
    pub(super) fn new(command: Option<Pid>, mark: String) -> Self {
        let members = command.iter().map(|id| id.as_raw_pid()).collect();
        Self { members, mark }
    }

    pub(super) fn is_running(&mut self) -> bool {
        self.search();
        !self.members.is_empty()
    }

    pub(super) fn send(&mut self, signal: Signal) {
        self.search();
        for id in self.members.iter().copied().filter_map(Pid::from_raw) {
            // An error means that the process has exited, or belongs to another user.
            let _ = kill_process(id, signal);
        }
    }

    fn search(&mut self) {
        let Some(all) = from_proc().or_else(from_ps) else {
            return;
        };
        let group = getpgrp().as_raw_pid();
        let is_member = |process: &&Process| {
            self.members.contains(&process.id) || process.group == group && self.marks(process.id)
        };
        let mut open = Vec::from_iter(all.iter().filter(is_member));
        self.members.clear();
        while let Some(member) = open.pop() {
            if self.members.insert(member.id) {
                open.extend(all.iter().filter(|child| child.parent == member.id));
            }
        }
    }

    fn marks(&self, id: i32) -> bool {
        let environment = fs::read(format!("/proc/{id}/environ")).unwrap_or_default();
        let mut entries = environment.split(|byte| *byte == 0);
        entries.any(|entry| entry.ends_with(self.mark.as_bytes()))
    }
}

/// Lists the running processes from `/proc`. Returns `None` if the system is not Linux.
fn from_proc() -> Option<Vec<Process>> {
    let entries = fs::read_dir("/proc").ok()?.flatten();
    let all = Vec::from_iter(entries.filter_map(|entry| {
        let bytes = fs::read(entry.path().join("stat")).ok()?;
        // The program name is in parentheses, and may contain arbitrary bytes.
        let line = String::from_utf8_lossy(&bytes);
        parse(entry.file_name().to_str()?, line.rsplit_once(')')?.1)
    }));
    (!all.is_empty()).then_some(all)
}

fn from_ps() -> Option<Vec<Process>> {
    let arguments = ["-A", "-opid=", "-ostate=", "-oppid=", "-opgid="];
    let output = Command::new("ps").args(arguments).output().ok()?;
    let text = String::from_utf8_lossy(&output.stdout);
    let rows = text.lines().filter_map(|line| line.trim().split_once(' '));
    let all = Vec::from_iter(rows.filter_map(|(id, fields)| parse(id, fields)));
    (!all.is_empty()).then_some(all)
}

/// Parses a process's status `fields`, which start with the state, the parent id and the process group. Returns `None`
/// if the process has exited.
fn parse(id: &str, fields: &str) -> Option<Process> {
    let mut fields = fields.split_whitespace();
    fields.next().filter(|state| !state.starts_with('Z'))?;
    Some(Process {
        id: id.parse().ok()?,
        parent: fields.next()?.parse().ok()?,
        group: fields.next()?.parse().ok()?,
    })
}
