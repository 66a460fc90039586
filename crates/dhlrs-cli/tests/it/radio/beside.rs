//! The bytes of dhlrs and of a stock meshlogd for the same work at 1,200 bit/s: the first table of `docs/reference/radio.md`.

use std::{
    fs,
    io::{BufRead, BufReader, Write},
    net::TcpStream,
    path::Path,
    process::{Command, Stdio},
    thread::{scope, sleep},
    time::{Duration, Instant},
};

use dhlrs_broker_testkit::free_ports;
use dhlrs_process_testkit::{ChildProcess, until};
use serde_json::json;

use super::{
    ether::Ether,
    mesh::team,
    rnsd::{configuration, environment},
};
use crate::world::World;

const STEPS: [&str; 3] = [
    "first contact, and a backlog of 100 records",
    "one more record",
    "ten idle minutes",
];
const MINUTE: Duration = Duration::from_secs(60);

/// Each count includes the 10 s after the arrival.
fn measure<N>(
    start: impl Fn(&Ether, usize) -> N,
    write: impl Fn(&N, usize),
    has: impl Fn(&N, usize) -> bool,
) -> [u64; 3] {
    let ether = Ether::new(1_200);
    let first = start(&ether, 0);
    (0..100).for_each(|record| write(&first, record));
    ether.meet(0, 1);
    ether.take_bytes();
    let second = start(&ether, 1);
    let bytes_until = |record| {
        let begun = Instant::now();
        while !has(&second, record) {
            assert!(begun.elapsed() < 30 * MINUTE);
            sleep(Duration::from_secs(1));
        }
        sleep(Duration::from_secs(10));
        ether.take_bytes()
    };
    let backlog = bytes_until(99);
    sleep(5 * MINUTE);
    ether.take_bytes();
    write(&first, 100);
    let change = bytes_until(100);
    sleep(10 * MINUTE);
    [backlog, change, ether.take_bytes()]
}

fn of_dhlrs(bin: &Path) -> [u64; 3] {
    let (world, address) = (World::new(), |record| {
        format!("//field/records.R-{record}.fields.status")
    });
    measure(
        |ether, number| team(&world, bin, ether, number),
        |(node, _), record| {
            drop(
                node.dhlrs(&world, &["set", &address(record), "OPENED"])
                    .ok(),
            )
        },
        |(node, _), record| node.dhlrs(&world, &["get", &address(record)]).code == 0,
    )
}

fn of_meshlogd(bin: &Path) -> [u64; 3] {
    let start = |ether: &Ether, _| {
        let (directory, [port]) = (configuration(&ether.antenna()), free_ports().unwrap());
        let (address, mut command) = (
            format!("127.0.0.1:{port}"),
            Command::new(bin.join("meshlogd")),
        );
        command
            .args(
                "serve --rns --configdir . --identity id --persist events.jsonl --raw --tcp"
                    .split(' '),
            )
            .arg(&address);
        let process =
            ChildProcess::spawn(command.current_dir(&directory).stdout(Stdio::null())).unwrap();
        until("meshlogd listens", || TcpStream::connect(&address).is_ok());
        (address, process, directory)
    };
    measure(
        start,
        |(address, ..), record| {
            let payload =
                json!({ "record_id": format!("R-{record}"), "field": "status", "value": "OPENED" });
            let call = json!({ "jsonrpc": "2.0", "id": 1, "method": "emit", "params": { "kind": "field.set", "payload": payload } });
            let mut stream = TcpStream::connect(address).unwrap();
            writeln!(stream, "{call}").unwrap();
            assert!(
                BufReader::new(stream)
                    .lines()
                    .any(|line| line.unwrap().contains("result"))
            );
        },
        |(.., directory), record| {
            fs::read_to_string(directory.path().join("events.jsonl"))
                .is_ok_and(|text| text.lines().count() > record)
        },
    )
}

#[test]
#[ignore = "prints figures, and takes 20 minutes"]
fn prints_the_table() {
    let Some(bin) = environment("0.5.0") else {
        return;
    };
    let (ours, theirs) = scope(|scope| {
        let theirs = scope.spawn(|| of_meshlogd(&bin));
        (of_dhlrs(&bin), theirs.join().unwrap())
    });
    println!("\n| | dhlrs | meshlogd 0.5.0 |\n|---|---|---|");
    for (row, step) in STEPS.iter().enumerate() {
        println!("| {step} | {} B | {} B |", ours[row], theirs[row]);
    }
}
