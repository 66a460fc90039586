//! Signals and memory figures of any process, by its id.

use std::fmt::Display;
use std::process::Command;
use std::{fs, io};

/// Sends a signal, named as for `kill`: `-TERM`. A negative id names a process group.
///
/// # Errors
///
/// When there is no such process.
pub fn signal(id: impl Display, name: &str) -> io::Result<()> {
    // The shell has `kill` built in. Minimal systems lack the program.
    let kill = Command::new("sh")
        .args(["-c", r#"kill -s "${0#-}" -- "$1""#, name, &id.to_string()])
        .output()?;
    if kill.status.success() {
        return Ok(());
    }
    Err(io::Error::other(
        String::from_utf8_lossy(&kill.stderr).trim(),
    ))
}

/// The resident memory of a process. `None`: it has exited, or the system is not Linux.
#[must_use]
pub fn resident_bytes(id: u32) -> Option<u64> {
    status_bytes(id, "VmRSS:")
}

/// The highest [`resident_bytes`] since the start of the process.
#[must_use]
pub fn peak_resident_bytes(id: u32) -> Option<u64> {
    status_bytes(id, "VmHWM:")
}

/// Like [`resident_bytes`], without mapped files and shared memory.
#[must_use]
pub fn anonymous_bytes(id: u32) -> Option<u64> {
    status_bytes(id, "RssAnon:")
}

fn status_bytes(id: u32, field: &str) -> Option<u64> {
    let status = fs::read_to_string(format!("/proc/{id}/status")).ok()?;
    let value = status.lines().find_map(|line| line.strip_prefix(field))?;
    let kib: u64 = value.split_whitespace().next()?.parse().ok()?;
    Some(kib * 1_024)
}

/// Whether a thread of the process is not stopped. Always `false` without `/proc`.
pub(crate) fn has_running_thread(id: u32) -> bool {
    let threads = fs::read_dir(format!("/proc/{id}/task"));
    let threads = threads.into_iter().flatten().flatten();
    threads
        .filter_map(|thread| fs::read_to_string(thread.path().join("stat")).ok())
        // `ID (NAME) STATE …`, where the name may hold brackets.
        .any(|stat| {
            let state = stat.rsplit(')').next().unwrap_or_default().trim_start();
            // A thread that has ended never stops.
            !state.starts_with(['T', 't', 'Z', 'X'])
        })
}
