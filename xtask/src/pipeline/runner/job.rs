//! One test as a process: its network, its time limit and its outcome.

use std::{
    ffi::OsStr,
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    process::{Child, Command, ExitStatus, Stdio},
    time::{Duration, Instant},
};

use dhlrs_broker_testkit::{NEEDS_SHARED_NETWORK, OWN_NETWORK_VARIABLE};
use dhlrs_process_testkit::{LOGS_VARIABLE, LONG_VARIABLE, poll};
use tempfile::TempDir;

use super::{descendants, logs, namespace, reaper::REAPER};
use crate::pipeline::{
    run::{fixed_cases, wrapped},
    tally::Tally,
};

/// The time limit of a test. The longest ones take ten minutes on two cores beside four busy processes.
const LIMIT: Duration = Duration::from_secs(20 * 60);
/// The time limit of the long form of a test.
const LONG_LIMIT: Duration = Duration::from_secs(6 * 60 * 60);

/// A command that is one test.
#[derive(Debug)]
pub(in crate::pipeline) struct Job {
    pub(super) name: String,
    command: Command,
    limit: Duration,
    /// Whether it gets a network namespace, where the machine allows that.
    is_isolated: bool,
    /// Whether a note of the library fails the test.
    refuses_notes: bool,
}

/// The end of a job.
#[derive(Debug)]
pub(super) struct Outcome {
    pub(super) tally: Tally,
    pub(super) took: Duration,
    /// Both output streams. After a failure, its cause and the logs of the child processes follow.
    pub(super) text: String,
}

impl Job {
    /// A test with the usual time limit, and a network of its own.
    pub(in crate::pipeline) fn new(name: impl Into<String>, command: Command) -> Self {
        Self {
            name: name.into(),
            command,
            limit: LIMIT,
            is_isolated: true,
            refuses_notes: false,
        }
    }

    /// Uses the network of the machine: for shared brokers and registries, or for a test that opens no socket.
    pub(in crate::pipeline) fn without_namespace(self) -> Self {
        Self {
            is_isolated: false,
            ..self
        }
    }

    pub(in crate::pipeline) fn without_notes(self) -> Self {
        Self {
            refuses_notes: true,
            ..self
        }
    }

    /// Selects the long form of the test.
    pub(in crate::pipeline) fn long(self) -> Self {
        self.env(LONG_VARIABLE, "1").slow()
    }

    /// Like [`Job::long`], if `is_long` is set.
    pub(in crate::pipeline) fn long_if(self, is_long: bool) -> Self {
        if is_long { self.long() } else { self }
    }

    /// Gives the test the time limit of a long form.
    pub(in crate::pipeline) fn slow(self) -> Self {
        Self {
            limit: LONG_LIMIT,
            ..self
        }
    }

    pub(in crate::pipeline) fn env(mut self, name: &str, value: impl AsRef<OsStr>) -> Self {
        self.command.env(name, value);
        self
    }

    pub(in crate::pipeline) fn envs(mut self, variables: &[(&str, PathBuf)]) -> Self {
        self.command.envs(variables.iter().cloned());
        self
    }

    /// Runs the test to its end. `limit` replaces its own time limit.
    pub(super) fn execute(&self, limit: Option<Duration>) -> Outcome {
        let limit = limit.unwrap_or(self.limit);
        let namespace = self.is_isolated.then(namespace::prefix).flatten();
        let mut outcome = self.attempt(namespace, limit);
        if namespace.is_some() && outcome.text.contains(NEEDS_SHARED_NETWORK) {
            outcome = self.attempt(None, limit);
        }
        outcome
    }

    fn attempt(&self, namespace: Option<&[String]>, limit: Duration) -> Outcome {
        let mut command = wrapped(namespace.unwrap_or_default(), &self.command);
        command.envs(namespace.map(|_| (OWN_NETWORK_VARIABLE, "1")));
        command.envs(fixed_cases());
        let start = Instant::now();
        let (tally, text) = self.watch(command, limit).unwrap_or_else(|error| {
            let text = format!("error: cannot run {}: {error}", self.name);
            (Tally::of(false), text)
        });
        let took = start.elapsed();
        Outcome { tally, took, text }
    }

    fn watch(&self, mut command: Command, limit: Duration) -> io::Result<(Tally, String)> {
        let folder = TempDir::with_prefix("dhlrs-test-")?;
        // A file, because a process that outlives the test would hold a pipe open.
        let output = folder.path().join("output");
        let file = File::options().create(true).append(true).open(&output)?;
        command.env(LOGS_VARIABLE, folder.path());
        REAPER.adopt(&mut command);
        command
            .stdin(Stdio::null())
            .stdout(file.try_clone()?)
            .stderr(file);
        let (status, killed) = wait(command.spawn()?, limit, folder.path())?;
        let mut text = read(&output)?;
        let has_note = self.refuses_notes && text.contains("dhlrs: note: ");
        let tally = Tally::of_output(&self.name, status.success() && !has_note, &text);
        if let Some(killed) = killed {
            let seconds = limit.as_secs();
            text += &format!(
                "\nerror: {} has exceeded its time limit of {seconds} s\n",
                self.name
            );
            text.extend(killed.iter().map(|process| format!("killed {process}\n")));
        } else if status.code().is_none() {
            text += &format!("\nerror: {} has ended by {status}\n", self.name);
        }
        if tally.failed > 0 {
            text += &logs::ends(folder.path());
            text += &format!(
                "to repeat it: {:?}\n",
                wrapped(&["env"], &self.command).envs(fixed_cases())
            );
        }
        Ok((tally, text))
    }
}

/// Waits for the exit. At the limit it kills the child and its descendants, and returns a line about each.
fn wait(
    mut child: Child,
    limit: Duration,
    folder: &Path,
) -> io::Result<(ExitStatus, Option<Vec<String>>)> {
    if let Some(status) = poll(limit, || child.try_wait().transpose()) {
        return Ok((status?, None));
    }
    let killed = descendants::kill_with(child.id(), |ids| logs::collect(ids, folder));
    // This works even where no shell can be started to send a signal.
    child.kill()?;
    Ok((child.wait()?, Some(killed)))
}

pub(super) fn read(file: &Path) -> io::Result<String> {
    Ok(String::from_utf8_lossy(&fs::read(file)?).into_owned())
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use std::{env, net::TcpListener, thread};

    use dhlrs_broker_testkit::{Process, require_shared_network};
    use dhlrs_process_testkit::{TestNode, until};

    use super::*;

    /// Set for the process in which a test of this module is the job.
    const AS_JOB: &str = "DHLRS_AS_JOB";

    /// The calling test as a job. `None`: this process is that job.
    fn this_test() -> Option<Job> {
        if env::var_os(AS_JOB).is_some() {
            return None;
        }
        let name = thread::current().name().unwrap().to_owned();
        let mut command = Command::new(env::current_exe().unwrap());
        command.args(["--exact", "--nocapture", &name]);
        command.env_remove(OWN_NETWORK_VARIABLE);
        Some(Job::new(name, command).env(AS_JOB, "1"))
    }

    #[test]
    fn a_test_that_hangs_is_named_at_its_limit_with_the_log_of_its_node() {
        let Some(job) = this_test() else {
            let mut node = Command::new("sh");
            node.args(["-c", "echo stuck as $$ >&2; exec sleep 100000"]);
            let _node = TestNode::spawn(&mut node).unwrap();
            loop {
                thread::park();
            }
        };
        // On a busy machine, a short limit may pass before the node has logged.
        let outcomes = [2, 10, 60].into_iter().map(|seconds| {
            let limit = Duration::from_secs(seconds);
            (limit, job.execute(Some(limit)))
        });
        let mut outcomes = outcomes.filter(|(_, outcome)| outcome.text.contains("| stuck as "));
        let (limit, Outcome { tally, took, text }) = outcomes.next().unwrap();
        assert_eq!((tally.passed, tally.failed), (0, 1));
        assert!(took >= limit);
        let named = format!(
            "{} has exceeded its time limit of {} s",
            job.name,
            limit.as_secs()
        );
        assert!(text.contains(&named), "{text}");
        let node = text
            .lines()
            .find_map(|line| line.strip_prefix("  | stuck as "))
            .unwrap();
        assert!(
            text.contains(&format!("killed {node} sleep 100000")),
            "{text}"
        );
        until("the node has ended", || {
            Process::of(node.parse().unwrap()).is_none()
        });
    }

    #[test]
    fn a_test_that_is_killed_names_the_signal_and_its_command() {
        let mut command = Command::new("sh");
        command.args(["-c", "kill -KILL $$"]);
        let Outcome { tally, text, .. } =
            Job::new("one", command).without_namespace().execute(None);
        assert_eq!(tally, Tally::of(false));
        assert!(
            text.contains("one has ended by signal: 9") && text.contains("kill -KILL $$"),
            "{text}"
        );
    }

    #[test]
    fn a_test_with_a_namespace_gets_a_port_that_is_taken_outside() {
        let Some(job) = this_test() else {
            TcpListener::bind(env::var("DHLRS_TAKEN").unwrap()).unwrap();
            return;
        };
        let taken = TcpListener::bind("127.0.0.1:0").unwrap();
        let job = job.env("DHLRS_TAKEN", taken.local_addr().unwrap().to_string());
        let has_namespace = namespace::prefix().is_some();
        assert_eq!(job.execute(None).tally, Tally::of(has_namespace));
        assert_eq!(
            job.without_namespace().execute(None).tally,
            Tally::of(false)
        );
    }

    #[test]
    fn a_test_that_asks_for_a_shared_server_reaches_it() {
        let Some(job) = this_test() else {
            require_shared_network();
            std::net::TcpStream::connect(env::var("DHLRS_SHARED").unwrap()).unwrap();
            return;
        };
        let shared = TcpListener::bind("127.0.0.1:0").unwrap();
        let job = job.env("DHLRS_SHARED", shared.local_addr().unwrap().to_string());
        let outcome = job.execute(None);
        assert_eq!(outcome.tally, Tally::of(true), "{}", outcome.text);
    }
}
