//! Ends the processes of the tests when the runner ends, also by a signal.

use std::{
    process::{self, Child, Command, Stdio},
    sync::LazyLock,
    time::UNIX_EPOCH,
};

/// Each process of a test inherits this variable, also in a process group of its own.
const VARIABLE: &str = "DHLRS_TEST_RUN";

/// Waits for the end of its input, and then kills the processes whose environment has the entry `$0`. The later rounds
/// find the processes that were started meanwhile. Without `/proc`, it finds none.
const SCRIPT: &str = r#"trap '' HUP INT QUIT TERM
read -r _
for _ in 1 2 3; do
    for id in $(grep -lszxF "$0" /proc/[0-9]*/environ | cut -d/ -f3); do kill -KILL "$id"; done
done"#;

/// The system closes the input of this reaper when the runner ends.
pub(super) static REAPER: LazyLock<Reaper> = LazyLock::new(Reaper::start);

pub(super) struct Reaper {
    /// Unique on this machine.
    run: String,
    /// `None`: the machine has no shell.
    _shell: Option<Child>,
}

impl Reaper {
    fn start() -> Self {
        let run = format!(
            "{}-{}",
            process::id(),
            UNIX_EPOCH.elapsed().unwrap_or_default().as_nanos()
        );
        let mut shell = Command::new("sh");
        shell.args(["-c", SCRIPT, &format!("{VARIABLE}={run}")]);
        shell
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        Self {
            run,
            _shell: shell.spawn().ok(),
        }
    }

    pub(super) fn adopt(&self, command: &mut Command) {
        command.env(VARIABLE, &self.run);
    }
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use dhlrs_broker_testkit::Process;
    use dhlrs_process_testkit::until;

    use super::*;

    #[test]
    fn the_end_of_a_run_ends_its_orphans_and_no_others() {
        let [(ended, orphan), (_running, other)] = [(); 2].map(|()| {
            let reaper = Reaper::start();
            let mut test = Command::new("sh");
            reaper.adopt(test.args(["-c", "sleep 100000 >&- 2>&- & echo $!"]));
            let id = String::from_utf8(test.output().unwrap().stdout).unwrap();
            (reaper, id.trim().parse().unwrap())
        });
        drop(ended);
        until("the orphan has ended", || Process::of(orphan).is_none());
        assert!(Process::of(other).is_some());
    }
}
