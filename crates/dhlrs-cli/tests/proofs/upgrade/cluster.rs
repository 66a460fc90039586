//! A cluster is upgraded member by member, while a client writes to it through HTTP.

use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::Duration;

use dhlrs_broker_testkit::free_ports;
use dhlrs_process_testkit::{eventually, until};
use serde_json::{Map, Value as Json, json};

use super::{await_refusal, lists_other_version};
use crate::members::{MEMBERS, Members};
use crate::program::{Program, Version};

/// The writes that must be acknowledged at each stage with a quorum.
const STAGE_WRITES: u64 = 20;
/// The attempts that must fail during the pause: two at each member.
const PAUSE_ATTEMPTS: u64 = 2 * MEMBERS as u64;
/// The time after which the client gives up on a member, and tries the next one.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(2);
const RETRY_DELAY: Duration = Duration::from_millis(20);

#[test]
#[ignore = "needs the program of a release"]
fn pauses_without_a_quorum_and_applies_each_acknowledged_write_once() {
    let earlier = Program::new(Version::Earlier);
    let mut present = earlier.clone();
    present.upgrade();
    let ports = free_ports().unwrap();
    let mut members = Members::found_with_http(&earlier, ports);
    let writer = Writer::new(ports);
    thread::scope(|scope| {
        scope.spawn(|| writer.run());
        let _stop = StopOnDrop(&writer);
        upgrade(&mut members, &present, &writer);
    });

    // The earlier version has acknowledged this write.
    eventually(|| writer.send(0, ports[0]));
    let count = writer.acknowledged();
    let keys = (0..count).map(|number| (format!("k{number}"), number.into()));
    let expected = json!({"keys": keys.collect::<Map<_, _>>(), "count": count});
    for port in ports {
        let found = eventually(|| call(port, "GET /v2/stores/shop/till", "", ""));
        assert_eq!(found.status, 200, "{}", found.body);
        assert_eq!(found.body.parse::<Json>().unwrap(), expected);
    }
}

fn upgrade(members: &mut Members<'_>, present: &Program, writer: &Writer) {
    let [first, second, third] = writer.ports;
    for port in writer.ports {
        until("a new member is ready", || readiness(port) == Some(200));
    }
    writer.await_writes();

    members.stop(0);
    members.spawn(0, present);
    await_refusal(members.process(0), "");
    writer.await_writes();
    until("the first member answers", || readiness(first).is_some());
    assert_eq!(readiness(first), Some(503));
    let status = call(first, "GET /status", "", "").unwrap().body;
    assert!(lists_other_version(&status, ""), "{status}");

    members.stop(1);
    let before = writer.acknowledged();
    let enough = writer.failures() + PAUSE_ATTEMPTS;
    until("each member fails a write", || writer.failures() >= enough);
    // The answer to one committed write may have been in flight.
    assert!(writer.acknowledged() <= before + 1);
    until("the third member is not ready", || {
        readiness(third) == Some(503)
    });
    assert_eq!(readiness(first), Some(503));

    members.spawn(1, present);
    for port in [first, second] {
        until("an upgraded member is ready", || {
            readiness(port) == Some(200)
        });
    }
    writer.await_writes();
    assert_eq!(readiness(third), Some(503));

    members.stop(2);
    members.spawn(2, present);
    until("the third member is ready", || {
        readiness(third) == Some(200)
    });
    writer.await_writes();
}

/// The status of a member's `/readyz`. `None`: it does not answer.
fn readiness(port: u16) -> Option<u16> {
    let answer = call(port, "GET /readyz", "", "");
    answer.ok().map(|answer| answer.status)
}

/// A client whose writes each set a new key and raise a counter. It retries a write at the next member, with the same
/// idempotency key.
struct Writer {
    /// The HTTP port of each member.
    ports: [u16; MEMBERS],
    acknowledged: AtomicU64,
    /// The number of attempts without an acknowledgement.
    failures: AtomicU64,
    is_stopped: AtomicBool,
}

impl Writer {
    fn new(ports: [u16; MEMBERS]) -> Self {
        Self {
            ports,
            acknowledged: AtomicU64::new(0),
            failures: AtomicU64::new(0),
            is_stopped: AtomicBool::new(false),
        }
    }

    /// Writes until it is stopped, and finishes its last write.
    fn run(&self) {
        let mut member = 0;
        while !self.is_stopped.load(Ordering::Relaxed) {
            eventually(|| {
                let sent = self.send(self.acknowledged(), self.ports[member]);
                if sent.is_err() {
                    self.failures.fetch_add(1, Ordering::Relaxed);
                    member = (member + 1) % MEMBERS;
                    thread::sleep(RETRY_DELAY);
                }
                sent
            });
            self.acknowledged.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Sends the write with this number. An error means that it must be retried.
    fn send(&self, number: u64, port: u16) -> io::Result<()> {
        let steps = json!([
            {"op": "set", "path": format!("till.keys.k{number}"), "value": number},
            {"op": "add", "path": "till.count", "value": 1},
        ]);
        let key = format!("Idempotency-Key: write-{number}\r\n");
        let answer = call(port, "POST /v2/transactions/shop", &key, &steps.to_string())?;
        match answer.status {
            200 => Ok(()),
            503 | 504 => Err(io::Error::other(answer.body)),
            status => panic!("write {number} got {status}: {}", answer.body),
        }
    }

    fn await_writes(&self) {
        let enough = self.acknowledged() + STAGE_WRITES;
        until("writes are acknowledged", || self.acknowledged() >= enough);
    }

    fn acknowledged(&self) -> u64 {
        self.acknowledged.load(Ordering::Relaxed)
    }

    fn failures(&self) -> u64 {
        self.failures.load(Ordering::Relaxed)
    }
}

/// Stops the writer, also if the test fails.
struct StopOnDrop<'a>(&'a Writer);

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.is_stopped.store(true, Ordering::Relaxed);
    }
}

struct Answer {
    status: u16,
    body: String,
}

/// Sends one request, such as `GET /readyz`. Each line of `headers` ends with a line break.
fn call(port: u16, request: &str, headers: &str, body: &str) -> io::Result<Answer> {
    let mut socket = TcpStream::connect(("127.0.0.1", port))?;
    socket.set_read_timeout(Some(ATTEMPT_TIMEOUT))?;
    let length = body.len();
    // With HTTP/1.0, the body of the answer has no chunks, and ends with the connection.
    let text = format!(
        "{request} HTTP/1.0\r\nHost: 127.0.0.1:{port}\r\nContent-Type: application/json\r\n\
         Content-Length: {length}\r\n{headers}\r\n{body}"
    );
    socket.write_all(text.as_bytes())?;
    let mut answer = String::new();
    socket.read_to_string(&mut answer)?;
    let (head, body) = answer
        .split_once("\r\n\r\n")
        .ok_or(io::ErrorKind::UnexpectedEof)?;
    Ok(Answer {
        status: head.split(' ').nth(1).unwrap().parse().unwrap(),
        body: body.to_owned(),
    })
}
