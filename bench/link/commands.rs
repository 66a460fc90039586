//! The program `dhlrs` as people run it: one command after the other, and a server after many writes.

use std::ffi::OsString;
use std::fmt::Write as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use dhlrs_process_testkit::TestNode;
use dhlrs_transport_testkit::ServerProcess;

use crate::redis;

use crate::meter::resident_mb;

/// Where `cargo xtask bench link` says that the program is.
const PROGRAM: &str = "DHLRS_PROGRAM";
/// Commands of each contestant in each round.
const COMMANDS: u32 = 30;
const SETS: usize = 156_000;
const PATHS: usize = 1_000;
const BULK_SETS: usize = 100_000;
const BULK_VALUE_BYTES: usize = 200;
/// The clock ticks of Linux in `/proc`, in µs.
const TICK_US: f64 = 10_000.0;

pub(crate) struct Commands {
    program: OsString,
    folder: OsString,
    redis: ServerProcess,
    server: Serving,
    written: u64,
}

/// The options of a store without a log. `--memory` would keep `--beside` from measuring 0.1.
const IN_MEMORY: [&str; 2] = ["--store", "main=owned,memory"];

/// A process `dhlrs serve`.
struct Serving {
    process: TestNode,
    url: String,
}

impl Commands {
    /// Both servers sync each write. `None`: the environment does not name the program.
    pub(crate) fn start(dir: &Path) -> Option<Self> {
        let program = std::env::var_os(PROGRAM)?;
        let dir_name = dir.to_str().unwrap();
        let log = [
            "--dir",
            dir_name,
            "--appendonly",
            "yes",
            "--appendfsync",
            "always",
        ];
        let redis = redis::server(log.map(str::to_owned).to_vec())?;
        let folder = dir.as_os_str().to_owned();
        let data = dir.join("data");
        let server = Serving::start(&program, &folder, &["--data", data.to_str().unwrap()]);
        Some(Self {
            redis,
            server,
            program,
            folder,
            written: 0,
        })
    }

    /// The time of one `dhlrs set`, and of one `redis-cli set`, in ms.
    pub(crate) fn round(&mut self) -> (f64, f64) {
        let port = self.redis.port().to_string();
        let (mut dhlrs_time, mut redis_time) = (Duration::ZERO, Duration::ZERO);
        for _ in 0..COMMANDS {
            self.written += 1;
            let value = self.written.to_string();
            let mut set = client(&self.program, &self.folder, &self.server.url);
            dhlrs_time += timed(set.args(["set", "//main/x", &value]));
            redis_time += timed(Command::new("redis-cli").args(["-p", &port, "set", "x", &value]));
        }
        let each_ms = |all: Duration| all.as_secs_f64() * 1e3 / f64::from(COMMANDS);
        (each_ms(dhlrs_time), each_ms(redis_time))
    }

    /// The memory of a server without a log after [`SETS`] writes to [`PATHS`] paths, in MB.
    pub(crate) fn server_mb(&self) -> f64 {
        let server = Serving::start(&self.program, &self.folder, &IN_MEMORY);
        self.set_lines(&server, SETS, 64);
        resident_mb(server.process.id())
    }

    /// `set --stdin` beside `redis-benchmark`, both with 64 writes in flight.
    pub(crate) fn bulk(&self) -> Bulk {
        let (server, redis) = (
            Serving::start(&self.program, &self.folder, &IN_MEMORY),
            redis::server(Vec::new()).unwrap(),
        );
        let rate = |server| {
            BULK_SETS as f64
                / self
                    .set_lines(server, BULK_SETS, BULK_VALUE_BYTES)
                    .as_secs_f64()
        };
        let in_memory = rate(&server) / redis_rate(&redis);
        let stat = std::fs::read_to_string(format!("/proc/{}/stat", server.process.id())).unwrap();
        let ticks = stat
            .split(' ')
            .skip(13)
            .take(2)
            .map(|ticks| ticks.parse::<f64>().unwrap());
        Bulk {
            in_memory,
            synced: rate(&self.server) / redis_rate(&self.redis),
            server_us: ticks.sum::<f64>() * TICK_US / BULK_SETS as f64,
        }
    }

    fn set_lines(&self, server: &Serving, sets: usize, value_bytes: usize) -> Duration {
        let mut lines = String::new();
        for n in 0..sets {
            // Writing to a string cannot fail.
            let _ = writeln!(lines, "//main/p{}\t{n:x>value_bytes$}", n % PATHS);
        }
        let file = Path::new(&self.folder).join("lines");
        std::fs::write(&file, lines).unwrap();
        let mut set = client(&self.program, &self.folder, &server.url);
        timed(
            set.args(["set", "--stdin"])
                .stdin(std::fs::File::open(file).unwrap()),
        )
    }
}

/// The rates of writes in bulk, by those of Redis, and the server's processor time for a write in memory.
pub(crate) struct Bulk {
    pub(crate) in_memory: f64,
    pub(crate) synced: f64,
    pub(crate) server_us: f64,
}

/// The `SET`s a second that `redis-benchmark` reports.
fn redis_rate(server: &ServerProcess) -> f64 {
    let port = server.port();
    let options = format!(
        "-h 127.0.0.1 -p {port} -t set -c 1 -P 64 -n {BULK_SETS} -d {BULK_VALUE_BYTES} -r {PATHS} --csv"
    );
    let output = Command::new("redis-benchmark")
        .args(options.split(' '))
        .output()
        .unwrap();
    let table = String::from_utf8_lossy(&output.stdout);
    let rate = table.lines().find_map(|row| {
        row.strip_prefix(r#""SET",""#)?
            .split('"')
            .next()?
            .parse()
            .ok()
    });
    assert!(rate.is_some(), "redis-benchmark has no result: {output:?}");
    rate.unwrap_or_default()
}

impl Serving {
    fn start(program: &OsString, folder: &OsString, arguments: &[&str]) -> Self {
        let mut serve = Command::new(program);
        serve.args(["serve", "--listen", "ws://127.0.0.1:0"]);
        serve
            .args(arguments)
            .current_dir(folder)
            .env("HOME", folder);
        let process = TestNode::spawn(&mut serve).unwrap();
        let url = process.ready().unwrap().url;
        Self { process, url }
    }
}

fn client(program: &OsString, folder: &OsString, url: &str) -> Command {
    let mut client = Command::new(program);
    client.env("DHLRS_URL", url).env("HOME", folder);
    client
}

fn timed(command: &mut Command) -> Duration {
    let began = Instant::now();
    let status = command.stdout(Stdio::null()).status().unwrap();
    assert!(status.success(), "{command:?}");
    began.elapsed()
}
