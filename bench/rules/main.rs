//! How long programs take that CLIPS runs, too, on the same facts. They must react as often there.
//!
//! The memory that three rules over a shop take, here and there.
//!
//! The cost of a store update until its rules have settled: with ten times the data, and compared with a purpose-built
//! program.
//!
//! `cargo xtask bench rules [--rounds N] [--json]`. N orders of N/10 customers, and three rules: large open orders of gold
//! customers who are not blocked, customers without an open order, and customers whose open orders exceed a limit in sum. Of
//! the updates 70 % change an amount, 20 % block a customer or let it go on, and 10 % give an order to another customer.
//!
//! Then how long an alarm takes: from a write to the event of its conclusion, beside the event of the write. Also at
//! another node, through a mirror; and what a change costs a mirror of 100,000 bag nodes, beside one of 1,000.
//!
//! And what it costs to replace one of 500 rules over 100,000 facts, of which four do too much: they are held, stopped or
//! cut, and the others go on.
//!
//! The best round of each counts. A missed aim fails the run.
#![expect(clippy::print_stdout, reason = "the figures are what this is for")]

mod alarm;
mod by_hand;
mod clips;
mod harm;
mod memory;
mod mirror;
#[path = "../options/mod.rs"]
mod options;
mod shop;
mod stores;
#[path = "../timer/mod.rs"]
mod timer;
mod updates;

use std::error::Error;
use std::process::ExitCode;

use mimalloc::MiMalloc;
use options::options;

/// That of the program `dhlrs`.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

/// Any error of this benchmark. Errors are only printed.
type Wrong = Box<dyn Error>;

const ROUNDS: usize = 6;
const ORDERS: usize = 10_000;
/// The most times the time to the event of the write itself.
const ALARM_MAX: f64 = 3.0;
/// The most times the time to the event of a watch at the other node.
const LINKED_ALARM_MAX: f64 = 2.0;
/// The most times the cost of a change in a mirror of a hundredth of the size.
const MIRROR_GROWTH_MAX: f64 = 1.2;
/// The most times the CPU time of CLIPS.
const CLIPS_MAX: f64 = 0.5;
/// The most times the memory of CLIPS.
const MEMORY_MAX: f64 = 0.33;
/// The most times the time to load all rules.
const REPLACED_MAX: f64 = 0.05;
/// The most times the cost of an update at a tenth of the data.
const GROWTH_MAX: f64 = 1.3;
/// The most times the cost in the program that was written by hand.
const BY_HAND_MAX: f64 = 8.0;

#[tokio::main]
async fn main() -> Result<ExitCode, Wrong> {
    if let Some(measured) = memory::measured()? {
        println!("{measured}");
        return Ok(ExitCode::SUCCESS);
    }
    let (rounds, json) = options(ROUNDS, &[])?;
    let mut figures = Vec::new();
    let python = clips::python()?;
    for program in clips::programs() {
        let (mut own, mut peer) = (f64::MAX, f64::MAX);
        for _ in 0..rounds {
            let ((reactions, own_s), (theirs, peer_s)) =
                (program.run()?, program.run_peer(&python)?);
            if reactions != theirs {
                return Err(
                    format!("{}: {reactions} reactions, in CLIPS {theirs}", program.name).into(),
                );
            }
            (own, peer) = (own.min(own_s), peer.min(peer_s));
        }
        figures.push((program.name, own, peer, CLIPS_MAX));
    }
    let (own_bytes, peer_bytes) = memory::bytes(&python, 10 * ORDERS)?;
    figures.push((
        "memory, bytes an order".to_owned(),
        own_bytes,
        peer_bytes,
        MEMORY_MAX,
    ));
    let [small, large] = updates::costs(rounds)?;
    let folder = tempfile::tempdir()?;
    let in_memory = alarm::median_us(None).await?;
    let on_disk = alarm::median_us(Some(folder.path())).await?;
    let (mut all_s, mut one_s) = (f64::MAX, f64::MAX);
    for _ in 0..rounds {
        let (all, one) = harm::seconds().await?;
        (all_s, one_s) = (all_s.min(all), one_s.min(one));
    }
    let linked = alarm::linked_median_us().await?;
    let mut mirrors = [(f64::MAX, f64::MAX); 2];
    for _ in 0..rounds {
        for (best, nodes) in mirrors.iter_mut().zip([100_000, 1_000]) {
            let (bytes, time_us) = mirror::cost(nodes)?;
            *best = (bytes, best.1.min(time_us));
        }
    }
    let [wide, narrow] = mirrors;
    let others = [
        (
            "an alarm at another node, us",
            linked.0,
            linked.1,
            LINKED_ALARM_MAX,
        ),
        (
            "a change in a large mirror, bytes",
            wide.0,
            narrow.0,
            MIRROR_GROWTH_MAX,
        ),
        (
            "a change in a large mirror, us",
            wide.1,
            narrow.1,
            MIRROR_GROWTH_MAX,
        ),
        ("one of 500 rules replaced, s", one_s, all_s, REPLACED_MAX),
        (
            "an alarm in memory, us",
            in_memory.0,
            in_memory.1,
            ALARM_MAX,
        ),
        ("an alarm on disk, us", on_disk.0, on_disk.1, ALARM_MAX),
        (
            "an update at 10 times the orders, us",
            large.stores_us,
            small.stores_us,
            GROWTH_MAX,
        ),
        (
            "the rules alone beside a program, us",
            large.rules_us,
            large.by_hand_us,
            BY_HAND_MAX,
        ),
    ];
    figures.extend(others.map(|(name, value, floor, aim)| (name.to_owned(), value, floor, aim)));
    let mut is_met = true;
    for (name, value, floor, aim) in figures {
        let ratio = value / floor;
        is_met &= ratio <= aim;
        let told = if ratio <= aim { "met" } else { "MISSED" };
        match json {
            true => println!(
                r#"{{"measure":"{name}","value":{value:.3},"floor":{floor:.3},"ratio":{ratio:.2},"aim":{aim}}}"#
            ),
            false => println!(
                "{name:<40} {value:>8.2}, floor {floor:>8.2}, {ratio:.2} x, aim {aim} {told}"
            ),
        }
    }
    Ok(if is_met {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}
