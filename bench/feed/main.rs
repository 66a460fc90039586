//! The cost of a set in a replicated store, including its event and reduction, compared with a minimal baseline.
//!
//! `cargo xtask bench feed [--rounds N] [--json] [--stores | --adds | --records]`. Sets of 10,000 paths in random order, each there before; then a
//! million of them, and how a process opens them again; then whole stores of up to a million bag nodes. Ours, the floor
//! and the peers take turns within each round, and the best round of each counts: what else the machine does can only
//! add to that. Processor time counts, and for whole stores the time that a user of the program waits. The run fails by a time
//! of one set or event that misses its aim by more than a fifth, by more bytes of an event than the aim, by a missed aim of whole
//! stores, and by replicas that do not end alike. With `--stores`, only whole stores are measured; with `--adds`, only
//! adds to counters; with `--records`, only a table of 200,000 records.
#![expect(clippy::print_stdout, reason = "the figures are what this is for")]

mod adds;
mod floor;
mod large;
mod measure;
mod million;
mod newcomer;
mod nodes;
#[path = "../options/mod.rs"]
mod options;
mod peers;
mod program;
mod records;
mod replica;
#[path = "../timer/mod.rs"]
mod timer;

use std::process::ExitCode;

use dhlrs_process_testkit::Random;
use floor::Floor;
use measure::{Measure, Unit};
use million::Million;
use options::options;
use peers::{Figures, Peers};
use replica::{Receiver, Writer};
use timer::Timer;

const STORES: &str = "--stores";
const LARGE: &str = "--large";
const ADDS: &str = "--adds";
const RECORDS: &str = "--records";
const ROUNDS: usize = 9;
const PATHS: usize = 10_000;
const SETS: usize = 10_000;

const SET: &str = "local set as in a store, run of 64 signed";
const EVENT: &str = "its event and reduction alone";
const RECEIVED_64: &str = "verify and reduce a received event, runs of 64";
const RECEIVED_256: &str = "the same, runs of 256";
const BYTES_64: &str = "bytes of an event, runs of 64";
const BYTES_256: &str = "bytes of an event, runs of 256";
const BYTES_ALONE: &str = "bytes of an event, one alone";
const OPEN: &str = "open from a checkpoint, 100,000 events";

fn main() -> Result<ExitCode, String> {
    let (rounds, json) = options(ROUNDS, &[STORES, LARGE, ADDS, RECORDS])?;
    let [stores, large, adds, records] =
        [STORES, LARGE, ADDS, RECORDS].map(|flag| std::env::args().any(|own| own == flag));
    let all = !(stores || large || adds || records);
    let mut is_met = !all || events(rounds, json)?;
    let mut figures = Vec::new();
    if all || adds {
        figures.extend(adds::figures(rounds).map_err(|error| error.to_string())?);
    }
    if all || stores {
        figures.extend(nodes::figures().map_err(|error| error.to_string())?);
    }
    if all || stores || large {
        figures.extend(large::figures().map_err(|error| error.to_string())?);
    }
    if all || stores || records {
        figures.extend(records::figures().map_err(|error| error.to_string())?);
    }
    for (name, value, aim) in figures {
        figure(json, &name, value, aim);
        is_met &= aim.is_none_or(|aim| value <= aim);
    }
    Ok(match is_met {
        true => ExitCode::SUCCESS,
        false => ExitCode::FAILURE,
    })
}

/// Prints the figures of single sets and events. `false` if the run fails by them.
fn events(rounds: usize, json: bool) -> Result<bool, String> {
    let mut peers = Peers::start();
    let paths: Vec<String> = (0..PATHS)
        .map(|n| format!("sites.s{}.k{}", n / 100, n % 100))
        .collect();
    let mut floors = [Floor::new(64), Floor::new(256)];
    let mut writers = [Writer::new(64, &paths)?, Writer::new(256, &paths)?];
    let mut shown = Writer::new(64, &paths)?;
    let mut receivers = [Receiver::new(), Receiver::new()];
    let mut tree = dhlrs_bag::Bag::new();
    let mut local = Measure::new(SET, Unit::Ns, Some(3.0)).below(&["loro", "yrs"]);
    let mut event = Measure::new(EVENT, Unit::Ns, Some(1.6));
    let mut received = [
        Measure::new(RECEIVED_64, Unit::Ns, None).below(&["yrs"]),
        Measure::new(RECEIVED_256, Unit::Ns, None),
    ];
    let mut tree_ns = f64::INFINITY;
    let mut order = Random::new(0);
    let all: Vec<(&str, i64)> = paths.iter().map(|path| (path.as_str(), -1)).collect();
    ask(&mut peers, "sets 64", &[], &all);
    for round in 0..=rounds {
        let sets: Vec<(&str, i64)> = (0..SETS)
            .map(|n| {
                (
                    paths[order.below(PATHS)].as_str(),
                    (round * SETS + n) as i64,
                )
            })
            .collect();
        let ns = |begun: Timer| begun.elapsed_us() * 1e3 / SETS as f64;
        let mut floor_ns = [0.0; 2];
        for (at, floor) in floors.iter_mut().enumerate() {
            let begun = Timer::begin();
            sets.iter()
                .for_each(|(path, value)| floor.write(path, *value));
            floor_ns[at] = ns(begun);
        }
        let begun = Timer::begin();
        for (path, value) in &sets {
            tree.set(path, *value).map_err(|error| error.to_string())?;
        }
        let tree_round = ns(begun);
        let mut writer_ns = [0.0; 2];
        for (at, writer) in writers.iter_mut().enumerate() {
            let begun = Timer::begin();
            for (path, value) in &sets {
                writer.write(path, *value)?;
            }
            writer_ns[at] = ns(begun);
        }
        let begun = Timer::begin();
        for (path, value) in &sets {
            shown.edit(path, *value)?;
        }
        let shown_ns = ns(begun);
        for (at, receiver) in receivers.iter_mut().enumerate() {
            let runs = writers[at].sealed();
            let floor_runs = floors[at].sealed();
            let begun = Timer::begin();
            for run in &floor_runs {
                floors[at].receive(run);
            }
            let floor = ns(begun);
            let begun = Timer::begin();
            for run in &runs {
                receiver.receive(writers[at].feed(), run)?;
            }
            let ours = ns(begun);
            // The first round warms up, and brings the paths along.
            if round > 0 {
                received[at].add(ours, Some(floor));
            }
        }
        let (told_64, told_256) = match round {
            0 => (&[][..], &[][..]),
            _ => (
                &[SET, RECEIVED_64, BYTES_64][..],
                &["", RECEIVED_256, BYTES_256][..],
            ),
        };
        ask(&mut peers, "sets 64", told_64, &sets);
        // Other values: what sets a value to what it is costs some of them nothing.
        let values = sets.iter().cycle().skip(1).map(|(_, value)| *value);
        let others = sets
            .iter()
            .zip(values)
            .map(|((path, _), value)| (*path, value));
        let others: Vec<(&str, i64)> = others.collect();
        ask(&mut peers, "sets 256", told_256, &others);
        if round > 0 {
            tree_ns = tree_ns.min(tree_round);
            local.add(shown_ns, Some(floor_ns[0]));
            event.add(writer_ns[0], Some(floor_ns[0]));
        }
    }
    for measure in &mut received {
        measure.aim = measure.floor().map(|floor| (floor + 3.0 * tree_ns) / floor);
    }
    let mut bulk = Measure::new(BYTES_64, Unit::Bytes, Some(11.0));
    bulk.add(bytes_an_event(&paths, 64)?, None);
    let mut long = Measure::new(BYTES_256, Unit::Bytes, None);
    long.add(bytes_an_event(&paths, 256)?, None);
    let mut alone = Measure::new(BYTES_ALONE, Unit::Bytes, Some(130.0));
    alone.add(bytes_alone(&paths)?, None);
    let one = [(paths[PATHS / 2].as_str(), -2)];
    ask(&mut peers, "sets 1", &["", "", BYTES_ALONE], &one);
    let million = Million::run(&paths)?;
    let mut open = Measure::new(OPEN, Unit::Ns, Some(3.0));
    let opened = million::EVENTS[0];
    open.add(million.first.opened_ns, Some(million.first.read_ns));
    let sets: Vec<(&str, i64)> = (0..opened)
        .map(|n| (paths[order.below(PATHS)].as_str(), n as i64))
        .collect();
    ask(&mut peers, "open", &[OPEN], &sets);
    let (figures, missing) = match peers {
        Ok(peers) => (peers.into_figures(), None),
        Err(why) => (Figures::new(), Some(why)),
    };
    if !json {
        println!(
            "best of {rounds} rounds of {SETS} sets of {PATHS} paths; the floor is a flat map, the chain, and a signature a run"
        );
        println!(
            "the peers sign nothing, and put as many sets into a transaction as stand in a run"
        );
        if let Some(why) = &missing {
            println!("without loro, yrs and automerge: {why}");
        }
        println!("{}", Measure::head());
    }
    let [received_64, received_256] = received;
    let measures = [
        local,
        event,
        received_64,
        received_256,
        bulk,
        long,
        alone,
        open,
    ];
    for measure in &measures {
        match json {
            true => (measure.json(&figures).iter()).for_each(|line| println!("{line}")),
            false => println!("{}", measure.row(&figures)),
        }
    }
    figure(json, "a set in a bag alone, ns", tree_ns, None);
    for (events, us) in million.event_us {
        let name = format!("verify and reduce, us an event of {events}");
        figure(json, &name, us, None);
    }
    let [(_, first_us), _, (_, all_us)] = million.event_us;
    let figures_of_million = [
        (
            "an event of a million beside one of 100,000",
            all_us / first_us,
            Some(1.5),
        ),
        (
            "memory, bytes an event of a million",
            million.event_bytes[0],
            None,
        ),
        (
            "the same, once an image was written",
            million.event_bytes[1],
            None,
        ),
        (
            "image of a million, bytes an event",
            million.image_bytes as f64 / 1e6,
            None,
        ),
        ("that image, taken, us", million.image_take_us, None),
        ("that image, encoded, ms", million.image_encode_ms, None),
        ("that image, opened, ms", million.open_ms, None),
        (
            "reading and reducing a million again, ms",
            million.replay_ms,
            None,
        ),
        (
            "opened beside that",
            million.open_ms / million.replay_ms,
            Some(0.1),
        ),
        (
            "reducing again beside verifying alone",
            million.replay_ms / million.verify_ms,
            Some(1.5),
        ),
    ];
    for (name, value, aim) in figures_of_million {
        figure(json, name, value, aim);
    }
    let alike = (0..2).all(|at| writers[at].state_hash() == receivers[at].state_hash())
        && shown.is_shown(&tree)
        && million.is_alike;
    if !alike {
        println!("FAILED: not all replicas have come to the same");
    }
    let failed = measures.iter().filter(|measure| measure.fails(&figures));
    let failed: Vec<&str> = failed.map(Measure::name).collect();
    for name in &failed {
        println!("FAILED: {name}: more than the aim");
    }
    Ok(alike && failed.is_empty())
}

/// Asks the peers, if they are there; they are not any more once they fail.
fn ask(
    peers: &mut Result<Peers, String>,
    told: &str,
    measures: &[&'static str],
    sets: &[(&str, i64)],
) {
    if let Ok(running) = peers
        && let Err(why) = running.take(told, measures, sets)
    {
        *peers = Err(why);
    }
}

/// A figure that no floor and no peer has.
fn figure(json: bool, name: &str, value: f64, aim: Option<f64>) {
    let met = match aim {
        Some(aim) if value > aim => "MISSED",
        Some(_) => "met",
        None => "",
    };
    let told = aim.map_or("-".to_owned(), |aim| format!("{aim:.2}"));
    match json {
        true => {
            let aim = aim.map_or("null".to_owned(), |aim| format!("{aim:.2}"));
            println!(r#"{{"measure":"{name}","value":{value:.3},"aim":{aim}}}"#);
        }
        false => println!(
            "{name:<46} {value:>8.2} {:>8} {:>6} {told:>8}  {met}",
            "", ""
        ),
    }
}

/// Sets in random order, the same ones every time: the bytes of their runs for each.
fn bytes_an_event(paths: &[String], run_events: usize) -> Result<f64, String> {
    let mut writer = Writer::new(run_events, paths)?;
    writer.sealed();
    let mut order = Random::new(0);
    for n in 0..SETS {
        writer.write(&paths[order.below(PATHS)], n as i64)?;
    }
    let bytes: usize = writer.sealed().iter().map(Vec::len).sum();
    Ok(bytes as f64 / SETS as f64)
}

/// A run of one set: header, signature and the whole path.
fn bytes_alone(paths: &[String]) -> Result<f64, String> {
    let mut writer = Writer::new(1, paths)?;
    writer.sealed();
    writer.write(&paths[PATHS / 2], 1)?;
    let bytes: usize = writer.sealed().iter().map(Vec::len).sum();
    Ok(bytes as f64)
}
