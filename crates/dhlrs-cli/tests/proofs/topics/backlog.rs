//! The readings of a gateway wait for its centre and its broker, while the gateway is killed.

use std::time::{Duration, Instant};

use dhlrs_broker_testkit::{Kind, Setup};
use dhlrs_process_testkit::{anonymous_bytes, peak_resident_bytes, resident_bytes};

use super::{Rig, size, wait_until_even};
use crate::line::line_to;
use crate::node::{Node, STORE, at};
use crate::readings::{Arrivals, PATHS, published, reach, sent_to, status_number, write};

/// The bound of the gateway's resident memory.
const RESIDENT_BYTES_MAX: u64 = 200_000_000;
/// The most mapped code that counts. A build for release stays below it, and one without optimisation maps over 60 MB.
const CODE_BYTES_MAX: u64 = 40_000_000;
const TOPIC: &str = "readings";

/// The largest figures of all processes of the gateway.
#[derive(Default)]
struct Peaks {
    resident_bytes: u64,
    start_time: Duration,
}

/// All readings arrive once and in order. One kill comes amid the writes, and one while each target catches up.
pub(super) fn backlog(setup: Setup) {
    let Some(mut rig) = Rig::new(setup) else {
        return;
    };
    let writes = size("DHLRS_WRITES", 10_000, 100_000) as u64;
    let mut centre = Node::new(&rig.program, "centre", &[]);
    let arrivals = Arrivals::watch(&centre);
    let (line, centre_address) = line_to(centre.url());
    let forward = sent_to(&format!("centre/main/{STORE}/readings"));
    let publication = sent_to(&format!("{}/{TOPIC}?history", rig.url));
    let arguments = [
        "--connect",
        &line.url(),
        "--forward",
        &forward,
        "--publish",
        &publication,
    ];
    let mut gateway = Node::new(&rig.program, "gateway", &arguments);
    write(&gateway, 1..=1, 1);
    arrivals.wait_for(1);
    wait_until_even(&gateway);
    line.cut();
    rig.server.stop().unwrap();

    let mut peaks = Peaks::default();
    let last = 1 + writes;
    let acknowledged = last / 3 * 2;
    let writer = write(&gateway, 2..=last, acknowledged);
    peaks.kill(&mut gateway);
    drop(writer);
    peaks.start(&mut gateway);
    let stored = status_number(&gateway, "/stores/0/revision");
    assert!(
        stored >= acknowledged,
        "{stored} of {acknowledged} readings have outlived a kill"
    );
    // A short backlog would otherwise stay in the log, and never reach the spool.
    gateway.ask(&["checkpoint", &at("")]);
    write(&gateway, stored + 1..=last, last);
    let backlog_bytes = status_number(&gateway, "/stores/0/backlogs/0/bytes")
        + status_number(&gateway, "/stores/0/backlogs/1/bytes");

    rig.server.start().unwrap();
    let began = Instant::now();
    reach("the topic", last / 10, || published(&gateway));
    let published_at_kill = published(&gateway);
    peaks.kill(&mut gateway);
    line.open(centre_address);
    peaks.start(&mut gateway);
    arrivals.wait_for(last / 10);
    let forwarded_at_kill = arrivals.last();
    peaks.kill(&mut gateway);
    peaks.start(&mut gateway);
    // A duplicate of the last readings would arrive before this one.
    let end = last + 1;
    write(&gateway, end..=end, end);
    arrivals.wait_for(end);
    reach("the topic", end, || published(&gateway));
    let catching_up = began.elapsed();
    peaks.kill(&mut gateway);
    centre.terminate();

    let (in_topic, repeats) = rig.python.order(&rig.url, TOPIC, PATHS);
    assert_eq!(in_topic, end);
    assert!(
        repeats == 0 || rig.kind == Kind::Kafka,
        "the topic has {repeats} repeats"
    );
    println!(
        "{writes} writes, {} MB of backlog, {} MB resident, starts within {:.1?}, caught up in {catching_up:.1?} with kills at \
         {published_at_kill} published and {forwarded_at_kill} forwarded, {repeats} repeats",
        backlog_bytes / 1_000_000,
        peaks.resident_bytes / 1_000_000,
        peaks.start_time,
    );
}

impl Peaks {
    /// Checks the peak memory of the process, and kills it. Only Linux reports that figure.
    #[track_caller]
    fn kill(&mut self, gateway: &mut Node) {
        let bytes = peak_bytes(gateway.process().id()).unwrap_or(0);
        gateway.kill();
        self.resident_bytes = self.resident_bytes.max(bytes);
        assert!(
            bytes < RESIDENT_BYTES_MAX,
            "the gateway had {bytes} resident bytes"
        );
    }

    fn start(&mut self, gateway: &mut Node) {
        let began = Instant::now();
        gateway.start();
        self.start_time = self.start_time.max(began.elapsed());
    }
}

fn peak_bytes(process: u32) -> Option<u64> {
    let code_bytes = resident_bytes(process)?.saturating_sub(anonymous_bytes(process)?);
    peak_resident_bytes(process)?.checked_sub(code_bytes.saturating_sub(CODE_BYTES_MAX))
}
