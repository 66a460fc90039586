//! Members as real processes. Each is this program again, which runs the same test and finds itself to be a worker.

use std::env;
use std::fs::{self, OpenOptions};
use std::io::Write;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use dhlrs_cluster::{Cluster, ClusterConfig};
use dhlrs_process_testkit::{ChildProcess, PATIENCE};
use tempfile::TempDir;

/// Five times a sync on a busy disk. With the default, members on such a disk elect no leader.
const ELECTION_TIMEOUT: Duration = Duration::from_millis(1_500);
/// A session needs commits within two fifths of this. On a busy disk, a commit can take over a second.
const SESSION_TIMEOUT: Duration = Duration::from_secs(4);
/// The variable with a worker's number.
const WORKER: &str = "DHLRS_TEST_WORKER";

fn config() -> ClusterConfig {
    ClusterConfig::new("crew")
        .election_timeout(ELECTION_TIMEOUT)
        .session_timeout(SESSION_TIMEOUT)
        .report(|_| {})
}

fn run<T>(future: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .unwrap()
        .block_on(future)
}

/// Runs a test. In a worker, it runs `work` with the worker's number instead, and stays a member until it is killed.
pub(super) fn test_with(work: impl AsyncFnOnce(&Cluster, usize), test: impl AsyncFnOnce(Crew)) {
    let Ok(number) = env::var(WORKER) else {
        return run(test(Crew::new()));
    };
    // The test holds the other end, so no worker outlives it.
    std::thread::spawn(|| {
        let _ = std::io::stdin().read_line(&mut String::new());
        signal(std::process::id(), "-KILL");
    });
    run(async {
        let cluster = Cluster::new(config()).await.unwrap();
        work(&cluster, number.parse().unwrap()).await;
        cluster.stopped().await;
    });
}

/// Appends a line to the journal that all workers share. One write is never torn.
pub(super) fn note(line: &str) {
    let mut journal = OpenOptions::new()
        .create(true)
        .append(true)
        .open("journal")
        .unwrap();
    journal.write_all(format!("{line}\n").as_bytes()).unwrap();
}

pub(super) fn signal(process: u32, signal: &str) {
    dhlrs_process_testkit::signal(process, signal).unwrap();
}

/// The numbers of the lines that begin with a word.
pub(super) fn numbers(journal: &str, word: &str) -> Vec<Vec<u64>> {
    let lines = journal
        .lines()
        .filter_map(|line| line.strip_prefix(word)?.strip_prefix(' '));
    lines
        .map(|line| {
            line.split(' ')
                .map(|number| number.parse().unwrap())
                .collect()
        })
        .collect()
}

pub(super) struct Crew {
    workers: Vec<ChildProcess>,
    dir: TempDir,
    peers: Vec<String>,
    test: String,
    /// The workers that have died and were started again.
    pub(super) deaths: usize,
    journal_bytes: usize,
    last_news: Instant,
}

impl Crew {
    fn new() -> Self {
        let ports: [u16; 4] = dhlrs_broker_testkit::free_ports().unwrap();
        Self {
            workers: Vec::new(),
            dir: TempDir::new().unwrap(),
            peers: ports.map(|port| format!("127.0.0.1:{port}")).to_vec(),
            test: std::thread::current().name().unwrap().to_owned(),
            deaths: 0,
            journal_bytes: 0,
            last_news: Instant::now(),
        }
    }

    /// Starts so many workers, and joins them with this process.
    pub(super) async fn start(&mut self, workers: usize) -> Cluster {
        self.workers = (0..workers).map(|number| self.spawn(number)).collect();
        let joined = Cluster::new(config().peers(&self.peers).data(self.path("own")));
        tokio::time::timeout(PATIENCE, joined)
            .await
            .unwrap()
            .unwrap()
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn spawn(&self, number: usize) -> ChildProcess {
        Command::new(env::current_exe().unwrap())
            .args(["--exact", &self.test, "--include-ignored", "--nocapture"])
            .env(WORKER, number.to_string())
            .env("DHLRS_PEERS", self.peers.join(","))
            .env("DHLRS_DATA", number.to_string())
            .current_dir(self.dir.path())
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .spawn()
            .unwrap()
            .into()
    }

    pub(super) fn kill(&mut self, number: usize) {
        self.workers[number].kill().unwrap();
    }

    /// Starts the workers again that were killed.
    pub(super) fn revive(&mut self) {
        for number in 0..self.workers.len() {
            if let Some(status) = self.workers[number].try_wait().unwrap() {
                assert_eq!(status.code(), None, "worker {number} has failed");
                self.workers[number] = self.spawn(number);
                self.deaths += 1;
            }
        }
    }

    /// Waits a moment, revives workers, and returns the whole lines of the journal.
    pub(super) async fn journal(&mut self) -> String {
        tokio::time::sleep(Duration::from_millis(50)).await;
        self.revive();
        let mut journal = fs::read_to_string(self.path("journal")).unwrap_or_default();
        journal.truncate(journal.rfind('\n').map_or(0, |end| end + 1));
        if std::mem::replace(&mut self.journal_bytes, journal.len()) != journal.len() {
            self.last_news = Instant::now();
        }
        assert!(
            self.last_news.elapsed() < PATIENCE,
            "no progress after {:?}",
            journal.lines().last()
        );
        journal
    }
}
