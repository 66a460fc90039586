//! Processes that outlive the program that started them.

use std::fs;
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

use crate::BrokerError;

/// Seconds that a server may take to exit after a signal.
const END_SECONDS_MAX: u64 = 20;
const PAUSE: Duration = Duration::from_millis(20);

/// A process, identified by its id and start time. The start time distinguishes it from a later process that reuses the
/// id.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Process {
    /// The process id.
    pub id: u32,
    /// The start time as the system prints it: on Linux in clock ticks since the machine started.
    pub started: String,
}

/// A signal for a [`Process`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Signal {
    /// Asks the process to exit.
    Term,
    /// Ends the process immediately.
    Kill,
    /// Suspends the process; its connections stay open.
    Stop,
    /// Continues a suspended process.
    Cont,
}

impl Process {
    /// Returns the running process with this id. `None` if there is none.
    #[must_use]
    pub fn of(id: u32) -> Option<Self> {
        let started = start_time(id)?;
        Some(Self { id, started })
    }

    /// Returns whether the process is still running.
    #[must_use]
    pub fn is_alive(&self) -> bool {
        Self::of(self.id).as_ref() == Some(self)
    }

    /// Waits up to 20 s for the process to exit.
    pub(crate) fn wait(&self) {
        let start = Instant::now();
        while self.is_alive() && start.elapsed().as_secs() < END_SECONDS_MAX {
            thread::sleep(PAUSE);
        }
    }

    /// Sends a signal. No other process receives the signal, even if the id has been reused.
    ///
    /// # Errors
    ///
    /// Fails if the process has ended.
    pub fn signal(&self, signal: Signal) -> Result<(), BrokerError> {
        let name = match signal {
            Signal::Term => "-TERM",
            Signal::Kill => "-KILL",
            Signal::Stop => "-STOP",
            Signal::Cont => "-CONT",
        };
        let failed = |why: String| {
            BrokerError::new(format!("cannot send {name} to process {}: {why}", self.id))
        };
        if !self.is_alive() {
            return Err(failed("it has ended".to_owned()));
        }
        // The shell has `kill` built in. Minimal systems lack the program.
        let status = Command::new("sh")
            .args(["-c", r#"kill "$0" "$1""#, name, &self.id.to_string()])
            .stderr(Stdio::null())
            .status()
            .map_err(|error| failed(format!("the program `sh`: {error}")))?;
        if status.success() {
            Ok(())
        } else {
            Err(failed(format!("`kill` ended with {status}")))
        }
    }
}

fn start_time(id: u32) -> Option<String> {
    match fs::read_to_string(format!("/proc/{id}/stat")) {
        Ok(stat) => start_ticks(&stat),
        Err(_) if cfg!(target_os = "linux") => None,
        Err(_) => start_date(id),
    }
}

// Parses the start time from `ID (NAME) STATE …`, where the name may contain spaces and brackets. Returns `None` for a
// zombie process.
fn start_ticks(stat: &str) -> Option<String> {
    let (_, after_name) = stat.rsplit_once(") ")?;
    let mut fields = after_name.split(' ');
    let state = fields.next()?;
    // The start time is field 22, the state is field 3.
    let started = fields.nth(18)?;
    (!matches!(state, "Z" | "X")).then(|| started.to_owned())
}

fn start_date(id: u32) -> Option<String> {
    let output = Command::new("ps")
        .args(["-o", "lstart=", "-p", &id.to_string()])
        .output()
        .ok()?;
    let date = String::from_utf8(output.stdout).ok()?;
    let date = date.trim();
    (!date.is_empty()).then(|| date.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_the_start_time_behind_any_name() {
        let after = "1 1 1 0 -1 4194560 1 0 0 0 0 0 0 0 20 0 1 0 8123 0 0";
        let stat = |name, state| format!("7 ({name}) {state} {after}");
        assert_eq!(start_ticks(&stat("a b) R (", "S")).as_deref(), Some("8123"));
        assert_eq!(start_ticks(&stat("a", "Z")), None);
        assert_eq!(start_ticks("7 (a"), None);
    }

    #[test]
    fn another_process_with_the_id_gets_no_signal() {
        let mut own = Process::of(std::process::id()).unwrap();
        assert!(own.is_alive());
        own.started.push('0');
        assert!(!own.is_alive());
        let error = own.signal(Signal::Kill).unwrap_err().to_string();
        assert!(error.contains("it has ended"), "{error}");
    }
}
