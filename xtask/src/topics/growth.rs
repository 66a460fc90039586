//! The topic of a store with a root key stays short, even while a replica is offline.

use std::fmt::Write;
use std::time::Instant;

use super::Bench;
use super::proofs::{REST_SECONDS_MAX, wait_until_even};
use crate::XtaskError;
use crate::smoke::node::{Node, STORE};

/// How often each value is overwritten.
const ROUNDS: u32 = 4;
/// Values that one command writes.
const AT_ONCE: usize = 1_000;
/// The topic is to be smaller than so many checkpoints.
const CHECKPOINTS: u64 = 3;

/// Overwrites values while one node is offline. It finds its writes as drafts, and a newcomer begins at a checkpoint.
pub(super) fn growth(bench: &mut Bench<'_>, overwrites: u32) -> Result<String, XtaskError> {
    let url = bench.url.clone();
    let key = bench.program.run(&["key", "--identity", "root.key"])?;
    let store = format!("{STORE}=replicated,root={}", key.trim());
    let in_topic = format!("{store},topic={url}/growth");
    let in_topic = ["--store", in_topic.as_str()];
    let with_root = ["--root-key", "root.key"];
    let mut root = Node::new(&bench.program, "root", &[in_topic, with_root].concat())?;
    let address = format!("//{STORE}");

    let mut away = Node::new(&bench.program, "away", &in_topic)?;
    root.ask(&["grant", &address, away.key()])?;
    let start = Instant::now();
    while away.set("seen")?.acknowledged == 0 {
        if start.elapsed().as_secs() > REST_SECONDS_MAX {
            return Err(XtaskError::new("a node was not granted in time"));
        }
    }
    wait_until_even(&away)?;
    bench.server.kill()?;
    away.set("unheard")?;
    away.terminate()?;
    bench.server.start()?;
    root.ask(&["evict", &address, away.key()])?;

    let values = overwrites / ROUNDS;
    for round in 0..=ROUNDS {
        for first in (0..values).step_by(AT_ONCE) {
            let mut lines = String::new();
            for number in (first..values).take(AT_ONCE) {
                // Writing to a string cannot fail.
                let _ = writeln!(lines, "//{STORE}/w{number}\t{}", round * values + number);
            }
            root.set_lines(&lines)?;
        }
    }
    wait_until_even(&root)?;
    let (size, checkpoint) = bench.python.size(&url, "growth")?;
    let figures = format!(
        "{overwrites} overwrites leave {} KB, a checkpoint has {} KB",
        size >> 10,
        checkpoint >> 10
    );
    if size >= CHECKPOINTS * checkpoint {
        return Err(XtaskError::new(figures));
    }

    // While it is there it lets the other one write again, and no draft is left.
    let hash = root.state_hash()?;
    root.terminate()?;
    let newcomer = Node::new(&bench.program, "newcomer", &in_topic)?;
    wait_until_even(&newcomer)?;
    away.start()?;
    wait_until_even(&away)?;
    for node in [&newcomer, &away] {
        if node.state_hash()? != hash {
            return Err(XtaskError::new(format!("{} is not equal", node.name())));
        }
    }
    let drafts = away.ask(&["drafts", "list", &address])?;
    match drafts.contains("unheard") {
        true => Ok(figures),
        false => Err(XtaskError::new(format!("no draft is left: {drafts}"))),
    }
}
