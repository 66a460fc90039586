//! The records of `bench sizes` in a replica, beside loro and beside an owned store. Times are processor time. For Linux.

use std::path::Path;
use std::time::{Duration, Instant};
use std::{fs, thread};

use dhlrs_process_testkit::resident_bytes;
use serde_json::{Map, Value, json};

use crate::nodes::Figure;
use crate::peers::Peers;
use crate::program::{Serving, Wrong, program};

const RECORDS: usize = 200_000;
const FILE: &str = "records.json";
const OWNED: [&str; 4] = ["--data", "owned", "--store", "main"];
const REPLICA: [&str; 4] = ["--data", "replica", "--store", "main=replicated"];
const NEWCOMER: [&str; 6] = [
    "--data",
    "newcomer",
    "--store",
    "main=replicated",
    "--name",
    "newcomer/main",
];
const ROOTED: [&str; 6] = [
    "--data",
    "rooted",
    "--store",
    "main=replicated",
    "--root-key",
    "root.key",
];
/// The best of so many rounds counts for loro.
const ROUNDS: usize = 3;
/// A node is idle when it uses at most one clock tick in this time.
const IDLE: Duration = Duration::from_millis(500);
/// The unit of the times in `/proc`, in seconds.
const TICK_S: f64 = 0.01;
/// The longest wait for a sync or a compaction.
const PATIENCE: Duration = Duration::from_secs(900);

pub(crate) fn figures() -> Result<Vec<Figure>, Wrong> {
    let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
    let folder = folder.path();
    let records = Map::from_iter((0..RECORDS).map(|number| (format!("o{number}"), record(number))));
    fs::write(folder.join(FILE), Value::Object(records).to_string())?;
    program(folder)?
        .args(["key", "--identity", "root.key"])
        .output()?;
    let [loro_import_s, loro_sync_s] = loro_s(&folder.join(FILE))?;

    let replica = Serving::start(folder, &REPLICA)?;
    let resident =
        || resident_bytes(replica.process.id()).ok_or("the memory of the node cannot be read");
    let empty_bytes = resident()?;
    let import_s = import(&replica)?;
    // The state hash visits every bag node, as `/status` does.
    replica.ask(&["feeds", "//main"])?;
    let before_s = idle_s(&replica)?;
    let record_bytes = (resident()? as f64 - empty_bytes as f64) / RECORDS as f64;

    let newcomer = Serving::start(
        folder,
        &[&NEWCOMER[..], &["--connect", &replica.url]].concat(),
    )?;
    until(|| Ok(has_last_record(&newcomer)))?;
    let sync_s = idle_s(&newcomer)? + idle_s(&replica)? - before_s;
    drop((newcomer, replica));

    import(&Serving::start(folder, &OWNED)?)?;
    let rooted = Serving::start(folder, &ROOTED)?;
    import(&rooted)?;
    until(|| is_compacted(&rooted))?;
    drop(rooted);
    let owned_s = restart_s(folder, &OWNED)?;

    let figures = [
        ("import / loro", import_s / loro_import_s, 1.0),
        ("first sync / loro", sync_s / loro_sync_s, 1.0),
        ("memory of each, bytes", record_bytes, 1_400.0),
        (
            "restart / owned",
            restart_s(folder, &REPLICA)? / owned_s,
            2.0,
        ),
        (
            "restart with root / owned",
            restart_s(folder, &ROOTED)? / owned_s,
            2.0,
        ),
    ];
    Ok(figures
        .map(|(name, value, aim)| (format!("200,000 records: {name}"), value, Some(aim)))
        .into())
}

/// About 235 bytes of JSON.
fn record(number: usize) -> Value {
    let status = ["open", "paid", "sent"][number % 3];
    json!({
        "name": format!("Customer {number}"),
        "email": format!("customer{number}@example.org"),
        "status": status,
        "total": number * 7919 % 1_000_003,
        "price": (number % 997) as f64 + 0.5,
        "city": format!("City {}", number % 50),
        "owner": number % 1000,
        "active": number.is_multiple_of(2),
        "created": format!("2026-01-{:02}T12:00:00Z", number % 28 + 1),
        "note": "Leave it at the front door, please",
    })
}

/// Returns the times of loro's import and first sync.
fn loro_s(file: &Path) -> Result<[f64; 2], Wrong> {
    const MEASURES: [&str; 2] = ["import", "sync"];
    let mut peers = Peers::start()?;
    for _ in 0..ROUNDS {
        peers.take(&format!("records {}", file.display()), &MEASURES, &[])?;
    }
    let figures = peers.into_figures();
    let seconds = |measure| {
        figures
            .get(&(measure, "loro".to_owned()))
            .map(|ns| ns / 1e9)
            .ok_or("loro gave no figure")
    };
    Ok([seconds(MEASURES[0])?, seconds(MEASURES[1])?])
}

/// Imports the records, and returns the time of the node and the command.
fn import(node: &Serving<'_>) -> Result<f64, Wrong> {
    let total_s = || Ok::<_, Wrong>(idle_s(node)? + stat_s(std::process::id(), CHILDREN_TIMES)?);
    let before_s = total_s()?;
    node.ask(&["import", "//main/orders", FILE])?;
    Ok(total_s()? - before_s)
}

/// Only the first restart counts, because its stop may shorten the next one.
fn restart_s(folder: &Path, options: &[&str]) -> Result<f64, Wrong> {
    let node = Serving::start(folder, options)?;
    if !has_last_record(&node) {
        return Err("a record is missing after a restart".into());
    }
    idle_s(&node)
}

fn has_last_record(node: &Serving<'_>) -> bool {
    node.ask(&["get", &format!("//main/orders.o{}.note", RECORDS - 1)])
        .is_ok()
}

fn is_compacted(node: &Serving<'_>) -> Result<bool, Wrong> {
    let control: Value =
        serde_json::from_str(&node.ask(&["control", "show", "//main", "--json"])?)?;
    Ok(control["mark"].as_u64() > Some(0))
}

fn until(mut holds: impl FnMut() -> Result<bool, Wrong>) -> Result<(), Wrong> {
    let begun = Instant::now();
    while !holds()? {
        if begun.elapsed() > PATIENCE {
            return Err("a sync or a compaction does not end".into());
        }
        thread::sleep(IDLE);
    }
    Ok(())
}

/// The index of the user time in `/proc/ID/stat`, counted after the name. The system time follows it.
const OWN_TIMES: usize = 11;
/// Like [`OWN_TIMES`], for the children that have ended.
const CHILDREN_TIMES: usize = 13;

/// Waits until a node is idle, and returns its time so far.
fn idle_s(node: &Serving<'_>) -> Result<f64, Wrong> {
    let mut before_s = f64::NEG_INFINITY;
    loop {
        let now_s = stat_s(node.process.id(), OWN_TIMES)?;
        if now_s - before_s < 1.5 * TICK_S {
            return Ok(now_s);
        }
        before_s = now_s;
        thread::sleep(IDLE);
    }
}

fn stat_s(process: u32, index: usize) -> Result<f64, Wrong> {
    let stat = fs::read_to_string(format!("/proc/{process}/stat"))?;
    let (_, fields) = stat.rsplit_once(')').ok_or("a process has no name")?;
    let ticks = fields
        .split_whitespace()
        .skip(index)
        .take(2)
        .map(str::parse::<f64>);
    Ok(ticks.sum::<Result<f64, _>>()? * TICK_S)
}
