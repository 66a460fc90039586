//! A server that this process started.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use crate::state::{Entry, Started};
use crate::{BrokerError, Endpoint, Home, Process, Setup, Signal, cluster, kafka};

/// Seconds that a server may take until it accepts connections. Kafka takes about 5.
pub const READY_SECONDS_MAX: u64 = 120;

/// The maximum number of attempts to start a server, each with different ports: another process may take a free port
/// first.
const ATTEMPTS_MAX: u32 = 3;
const PAUSE: Duration = Duration::from_millis(20);
const LOG_FILE: &str = "server.log";
const QUOTED_LINES_MAX: usize = 5;

/// A broker started by this process, which can be stopped, killed and restarted. The broker is killed on drop.
#[derive(Debug)]
pub struct Server {
    setup: Setup,
    folder: PathBuf,
    home: Home,
    endpoints: Vec<Endpoint>,
    // `None` while the server is down.
    running: Option<Child>,
}

impl Server {
    /// Starts a server with no data, and waits until it accepts connections. It keeps its data,
    /// configuration and log in `folder`, whose former content is deleted.
    ///
    /// # Errors
    ///
    /// Fails if the server's program is missing, exits, or is not ready after [`READY_SECONDS_MAX`].
    pub fn create(setup: Setup, folder: &Path, home: &Home) -> Result<Self, BrokerError> {
        let mut attempt = 1;
        loop {
            let made = Self::create_once(setup, folder, home);
            if made.is_ok() || attempt == ATTEMPTS_MAX || !port_was_taken(folder) {
                return made;
            }
            attempt += 1;
        }
    }

    fn create_once(setup: Setup, folder: &Path, home: &Home) -> Result<Self, BrokerError> {
        let folder = emptied(folder)?;
        let mut server = Self {
            setup,
            endpoints: setup.configure(&folder, home)?,
            folder,
            home: home.clone(),
            running: None,
        };
        server.start()?;
        Ok(server)
    }

    /// Like [`create`](Self::create), for three servers of NATS or Kafka that form a cluster.
    ///
    /// # Errors
    ///
    /// Fails like [`Self::create`].
    pub fn create_cluster(
        setup: Setup,
        folder: &Path,
        home: &Home,
    ) -> Result<[Self; 3], BrokerError> {
        let [a, b, c] = ["a", "b", "c"].map(|name| emptied(&folder.join(name)));
        let folders = [a?, b?, c?];
        let endpoints = cluster::configure(setup.kind(), &folders, home)?;
        let mut servers = [0, 1, 2].map(|at| Self {
            setup,
            folder: folders[at].clone(),
            home: home.clone(),
            endpoints: vec![endpoints[at].clone()],
            running: None,
        });
        // Spawn all servers before waiting, because no server becomes ready until a second server is running.
        servers.iter_mut().try_for_each(Self::spawn)?;
        servers.iter_mut().try_for_each(Self::wait)?;
        Ok(servers)
    }

    /// Makes the server usable through a relay from the port `relay` to its port `own`.
    ///
    /// # Errors
    ///
    /// Fails like [`Self::create`].
    pub fn advertise(&mut self, own: u16, relay: u16) -> Result<(), BrokerError> {
        // Only Kafka clients connect to the addresses that a standalone server advertises.
        if self.setup == Setup::Kafka {
            self.stop()?;
            kafka::advertise(&self.folder, own, relay)?;
        }
        self.start()
    }

    /// Returns the endpoints that clients connect to. They do not change when the server restarts.
    #[must_use]
    pub fn endpoints(&self) -> &[Endpoint] {
        &self.endpoints
    }

    /// Returns the directory of the server's data. A test may replace it while the server is down.
    #[must_use]
    pub fn data(&self) -> PathBuf {
        self.folder.join("data")
    }

    /// Restarts the server with its existing data, and waits until it accepts connections. Does nothing if the server
    /// is running.
    ///
    /// # Errors
    ///
    /// Fails like [`Self::create`].
    pub fn start(&mut self) -> Result<(), BrokerError> {
        if self.running.is_some() {
            return Ok(());
        }
        self.spawn()?;
        self.wait()
    }

    fn spawn(&mut self) -> Result<(), BrokerError> {
        let path = self.folder.join(LOG_FILE);
        let (out, err) = File::create(&path)
            .and_then(|file| Ok((file.try_clone()?, file)))
            .map_err(|error| BrokerError::io("cannot create", &path, error))?;
        let mut command = self.setup.command(&self.home)?;
        let child = command
            .current_dir(&self.folder)
            .stdin(Stdio::null())
            .stdout(out)
            .stderr(err)
            .spawn()
            .map_err(|error| BrokerError::new(format!("cannot start {}: {error}", self.setup)))?;
        self.running = Some(child);
        Ok(())
    }

    fn wait(&mut self) -> Result<(), BrokerError> {
        let path = self.folder.join(LOG_FILE);
        if let Some(child) = &mut self.running
            && let Err(why) = wait_until_ready(child, self.setup, &path)
        {
            let last = last_lines(&path);
            self.kill()?;
            return Err(BrokerError::new(format!("{} {why}{last}", self.setup)));
        }
        Ok(())
    }

    /// Shuts the server down gracefully. Does nothing if it is down.
    ///
    /// # Errors
    ///
    /// Fails if the operating system cannot stop the process.
    pub fn stop(&mut self) -> Result<(), BrokerError> {
        if self.running.is_none() {
            return Ok(());
        }
        let process = self.process()?;
        process.signal(Signal::Term)?;
        process.wait();
        // Reaps the process, or kills it if it has not exited.
        self.kill()
    }

    /// Kills the server with SIGKILL, to simulate a crash. Does nothing if it is down.
    ///
    /// # Errors
    ///
    /// Fails if the operating system cannot kill the process.
    pub fn kill(&mut self) -> Result<(), BrokerError> {
        let Some(mut child) = self.running.take() else {
            return Ok(());
        };
        child
            .kill()
            .and_then(|()| child.wait())
            .map_err(|error| BrokerError::new(format!("cannot kill {}: {error}", self.setup)))?;
        Ok(())
    }

    /// Suspends the server: connections stay open, but the server does not respond.
    ///
    /// # Errors
    ///
    /// Fails if the server is down.
    pub fn pause(&self) -> Result<(), BrokerError> {
        self.process()?.signal(Signal::Stop)
    }

    /// Continues a suspended server.
    ///
    /// # Errors
    ///
    /// Fails if the server is down.
    pub fn resume(&self) -> Result<(), BrokerError> {
        self.process()?.signal(Signal::Cont)
    }

    /// Keeps the server running after this process exits. Save the returned entry in a state file.
    ///
    /// # Errors
    ///
    /// Fails if the server is down.
    pub fn detach(mut self) -> Result<Entry, BrokerError> {
        let process = self.process()?;
        self.running = None;
        Ok(Entry {
            endpoints: std::mem::take(&mut self.endpoints),
            started: Some(Started {
                setup: self.setup,
                process,
                for_tests: false,
            }),
        })
    }

    fn process(&self) -> Result<Process, BrokerError> {
        self.running
            .as_ref()
            .and_then(|child| Process::of(child.id()))
            .ok_or_else(|| BrokerError::new(format!("{} is down", self.setup)))
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // Fails only if the process has ended.
        let _ = self.kill();
    }
}

/// Creates a directory with nothing but an empty data directory, and returns its absolute path. A relative path would
/// not work, because servers and clients have different working directories.
fn emptied(folder: &Path) -> Result<PathBuf, BrokerError> {
    delete(folder)?;
    let data = folder.join("data");
    fs::create_dir_all(&data).map_err(|error| BrokerError::io("cannot make", &data, error))?;
    folder
        .canonicalize()
        .map_err(|error| BrokerError::io("cannot find", folder, error))
}

/// Deletes a server's directory with its data, if there is one.
pub(crate) fn delete(folder: &Path) -> Result<(), BrokerError> {
    match fs::remove_dir_all(folder) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            Err(BrokerError::io("cannot delete", folder, error))
        }
        _ => Ok(()),
    }
}

pub(crate) fn write(path: &Path, text: &str) -> Result<(), BrokerError> {
    fs::write(path, text).map_err(|error| BrokerError::io("cannot write", path, error))
}

fn wait_until_ready(child: &mut Child, setup: Setup, log: &Path) -> Result<(), String> {
    let start = Instant::now();
    loop {
        let ended = child.try_wait().map_err(|error| error.to_string())?;
        if let Some(status) = ended {
            return Err(format!("ended before it was ready: {status}"));
        }
        if read(log).contains(setup.ready_line()) {
            return Ok(());
        }
        if start.elapsed().as_secs() >= READY_SECONDS_MAX {
            return Err(format!("was not ready within {READY_SECONDS_MAX} s"));
        }
        thread::sleep(PAUSE);
    }
}

fn port_was_taken(folder: &Path) -> bool {
    let log = read(&folder.join(LOG_FILE)).to_lowercase();
    log.contains("address already in use")
}

fn last_lines(log: &Path) -> String {
    let text = read(log);
    let lines: Vec<&str> = text.lines().collect();
    let (earlier, last) = lines.split_at(lines.len().saturating_sub(QUOTED_LINES_MAX));
    // Kafka logs its shutdown after the cause of a failure, so search the earlier lines for the cause.
    let cause = earlier.iter().rfind(|line| line.starts_with("Caused by"));
    (cause.into_iter().chain(last))
        .map(|line| format!("\n    {line}"))
        .collect()
}

fn read(log: &Path) -> String {
    let bytes = fs::read(log).unwrap_or_default();
    String::from_utf8_lossy(&bytes).into_owned()
}
