//! A shell that kills the command of `lock` if this process dies. The shell detects that by the closing of its stdin.

use std::io::{self, PipeWriter, Write};
use std::process::Stdio;

use tokio::process::{Child, Command};

/// Kills the process group `$1`.
const END_GROUP: &str = r#"end() { kill -s KILL -- "-$1"; }"#;

/// Kills the process `$1` and its descendants. It suspends each process first, so that it cannot fork.
const END_FAMILY: &str = r#"end() {
    kill -s STOP "$1" || return
    for child in $(pgrep -P "$1" || grep -l "^PPid:.$1\$" /proc/[0-9]*/status | cut -d/ -f3); do end "$child"; done
    kill -s KILL "$1"
}"#;

/// The command already runs before its id can be sent. If the id never arrives, the mark `$0` identifies the command
/// on Linux. A process has no readable environment during `exec`, so the search is repeated.
const WATCH: &str = r#"if read id; then
    read line
    end "$id"
else
    for pause in 0 1; do
        sleep "$pause"
        for id in $(grep -lF -e "$0" /proc/[0-9]*/environ | cut -d/ -f3); do end "$id"; done
    done
fi"#;

pub(super) struct Watchdog {
    shell: Child,
    input: PipeWriter,
}

impl Watchdog {
    /// Call before starting the command. `mark` is a random word that only the command's environment contains.
    pub(super) fn start(mark: &str, has_group: bool) -> io::Result<Self> {
        let end = if has_group { END_GROUP } else { END_FAMILY };
        let (stdin, input) = io::pipe()?;
        let shell = Command::new("/bin/sh")
            .args(["-c", &format!("{end}\n{WATCH}"), mark])
            .process_group(0)
            .stdin(stdin)
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()?;
        Ok(Self { shell, input })
    }

    /// Sends the command's process id.
    pub(super) fn watch(&mut self, id: u32) {
        // An error means that the shell has exited.
        let _ = self.input.write_all(format!("{id}\n").as_bytes());
    }

    /// Stops the shell without killing the command's processes.
    pub(super) fn cancel(&mut self) {
        let _ = self.shell.start_kill();
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::os::unix::process::ExitStatusExt;

    use super::*;

    #[tokio::test]
    async fn a_command_is_killed_even_if_its_id_was_never_sent() {
        let directory = tempfile::tempdir().unwrap();
        let start = |mark: &str| {
            let mut sleep = Command::new("sleep");
            sleep.arg("60").env("DHLRS_LOCK", mark);
            sleep.process_group(0).kill_on_drop(true).spawn().unwrap()
        };
        let mark = directory.path().to_str().unwrap();
        let mut other = start("another lock");
        for has_group in [false, true] {
            let Watchdog { mut shell, input } = Watchdog::start(mark, has_group).unwrap();
            let mut command = start(mark);
            drop(input);
            assert_eq!(command.wait().await.unwrap().signal(), Some(9));
            shell.wait().await.unwrap();
            assert_eq!(other.try_wait().unwrap(), None);
        }
    }
}
