//! A broker for one test: a process with its own data on a free port of this machine.

use std::ffi::OsStr;
use std::fs;
use std::io;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::Mutex;
use std::time::Duration;

use async_trait::async_trait;
use dhlrs_broker_testkit::free_ports;
use rustix::process::{Pid, Signal, WaitOptions, kill_process, waitpid};
use tempfile::TempDir;

use crate::BrokerFaults;
use crate::brokers::replace;

/// The environment variable that lists the required brokers, such as `nats,redis,kafka`. Tests of an unlisted broker
/// are skipped if that broker is not installed.
const REQUIRE_VARIABLE: &str = "DHLRS_REQUIRE";

const READY_MS_MAX: u64 = 30_000;
const POLL_MS: u64 = 5;
/// The maximum number of attempts to start on a free port. Another process may take the port first.
const PORTS_MAX: usize = 5;

type MakeCommand = dyn Fn(u16, &Path) -> Command + Send + Sync;

/// A server process that runs for the duration of one test.
pub struct ServerProcess {
    command: Box<MakeCommand>,
    port: u16,
    // A part of the line that the server logs when it is ready to accept connections.
    ready: &'static str,
    // Has the file `log` and the directories `data` and, once a copy was taken, `copy`.
    directory: TempDir,
    child: Mutex<Option<Child>>,
}

impl ServerProcess {
    /// Starts a server, and waits until it logs `ready`. `command` builds the command line from a free port on
    /// 127.0.0.1 and an empty directory. Returns `None` if the program is not installed.
    ///
    /// # Panics
    ///
    /// If the server does not start, or if it is not installed and `DHLRS_REQUIRE` lists `broker`.
    pub fn start_new(
        broker: &str,
        ready: &'static str,
        command: impl Fn(u16, &Path) -> Command + Send + Sync + 'static,
    ) -> Option<Self> {
        let mut server = Self {
            command: Box::new(command),
            port: 0,
            ready,
            directory: TempDir::new().expect("a directory"),
            child: Mutex::new(None),
        };
        fs::create_dir(server.data()).expect("a directory");
        for _ in 0..PORTS_MAX {
            [server.port] = free_ports().expect("a free port");
            match server.try_start() {
                Ok(true) => return Some(server),
                Ok(false) => {}
                Err(err) if err.kind() == io::ErrorKind::NotFound => {
                    absent(broker, (server.command)(0, Path::new("")).get_program());
                    return None;
                }
                Err(err) => panic!("{broker} does not start: {err}"),
            }
        }
        panic!("{broker} ended {PORTS_MAX} times while it started");
    }

    /// Returns the port on 127.0.0.1 at which the server listens.
    pub fn port(&self) -> u16 {
        self.port
    }

    fn data(&self) -> std::path::PathBuf {
        self.directory.path().join("data")
    }

    /// Starts the server. Returns `true` once it accepts connections, or `false` if it has exited.
    fn try_start(&self) -> io::Result<bool> {
        let log = self.directory.path().join("log");
        let file = fs::File::create(&log)?;
        let mut command = (self.command)(self.port, &self.data());
        let command = command.stdin(Stdio::null()).stdout(file.try_clone()?);
        let mut child = command.stderr(file).spawn()?;
        for _ in 0..READY_MS_MAX / POLL_MS {
            if child.try_wait()?.is_some() {
                return Ok(false);
            }
            // Check the log instead of connecting, because another process may have taken the port.
            if String::from_utf8_lossy(&fs::read(&log)?).contains(self.ready) {
                *self.child.lock().expect("a child") = Some(child);
                return Ok(true);
            }
            std::thread::sleep(Duration::from_millis(POLL_MS));
        }
        child.kill()?;
        child.wait()?;
        Err(io::Error::other(format!(
            "it does not log {:?}",
            self.ready
        )))
    }

    fn signal(&self, signal: Signal) {
        let child = self.child.lock().expect("a child");
        let child = child.as_ref().expect("a running server");
        let pid = Pid::from_child(child);
        kill_process(pid, signal).expect("a signal");
        if signal == Signal::STOP {
            // Wait until all of the server's threads have stopped. Until then, the server may still answer a request.
            waitpid(Some(pid), WaitOptions::UNTRACED).expect("its stop");
        }
    }

    fn end(&self, signal: Signal) {
        self.signal(signal);
        let child = self.child.lock().expect("a child").take();
        child.expect("a running server").wait().expect("its end");
    }
}

#[async_trait]
impl BrokerFaults for ServerProcess {
    async fn stop(&self) {
        self.end(Signal::TERM);
    }

    async fn kill(&self) {
        self.end(Signal::KILL);
    }

    async fn start(&self) {
        assert!(self.try_start().expect("a start"), "the server has ended");
    }

    async fn pause(&self) {
        self.signal(Signal::STOP);
    }

    async fn resume(&self) {
        self.signal(Signal::CONT);
    }

    async fn remember(&self) {
        self.signal(Signal::STOP);
        replace(&self.data(), &self.directory.path().join("copy"));
        self.signal(Signal::CONT);
    }

    async fn roll_back(&self) {
        self.end(Signal::KILL);
        replace(&self.directory.path().join("copy"), &self.data());
        self.start().await;
    }
}

impl Drop for ServerProcess {
    fn drop(&mut self) {
        let child = self.child.get_mut().ok().and_then(Option::take);
        if let Some(mut child) = child {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

fn absent(broker: &str, program: &OsStr) {
    let required = std::env::var(REQUIRE_VARIABLE).unwrap_or_default();
    assert!(
        !required.split(',').any(|known| known == broker),
        "{REQUIRE_VARIABLE} has {broker}, and {program:?} is not installed"
    );
    crate::skip(&format!("{program:?} is not installed"));
}
