//! Memory that the rules of the shop take with all their facts, measured in a process of its own: an allocator that counts
//! would slow down all other measurements.

use std::env;
use std::path::Path;
use std::process::Command;

use dhlrs_bag::Timestamp;
use dhlrs_rules::{Functions, Reasoner, Rules};

use crate::Wrong;
use crate::clips;
use crate::shop::{RULES, Shop};

/// The argument of the process that measures, before the number of orders.
const ARGUMENT: &str = "--memory-of";

/// Bytes for each order: here, and in CLIPS.
pub(crate) fn bytes(python: &Path, orders: usize) -> Result<(f64, f64), Wrong> {
    let mut measuring = Command::new(env::current_exe()?);
    let output = measuring.args([ARGUMENT, &orders.to_string()]).output()?;
    let output = String::from_utf8(output.stdout)?;
    let figures = output.trim().split_once(' ');
    let (bytes, conclusions) = figures.ok_or("the measuring process has failed")?;
    let (bytes, conclusions): (f64, u64) = (bytes.parse()?, conclusions.parse()?);
    let peer = clips::run_peer(python, "shop.clp", &Shop::new(orders).facts())?;
    if conclusions != peer.conclusions {
        let theirs = peer.conclusions;
        return Err(format!("{conclusions} conclusions, in CLIPS {theirs}").into());
    }
    let each = |bytes: f64| bytes / orders as f64;
    Ok((each(bytes), each(peer.bytes)))
}

/// The output of the measuring process: the bytes, and the number of conclusions. `None`: this is not the measuring process.
pub(crate) fn measured() -> Result<Option<String>, Wrong> {
    let mut arguments = env::args().skip_while(|argument| argument != ARGUMENT);
    let Some(orders) = arguments.nth(1) else {
        return Ok(None);
    };
    let shop = Shop::new(orders.parse()?);
    let mut reasoner = Reasoner::new(Rules::parse(RULES)?, Functions::new())?;
    let before = resident_bytes()?;
    for changes in shop.in_parts() {
        reasoner.step(Timestamp::from_ns(0), changes);
    }
    let bytes = resident_bytes()? - before;
    Ok(Some(format!("{bytes} {}", reasoner.conclusions().count())))
}

/// The resident memory of this process.
fn resident_bytes() -> Result<f64, Wrong> {
    let bytes = dhlrs_process_testkit::resident_bytes(std::process::id());
    Ok(bytes.ok_or("the system reports no resident memory")? as f64)
}
