//! A strong store consumes, publishes and forwards, while its leaders are killed.

use std::thread;

use serde_json::Value;

use super::Bench;
use super::proofs::{REST_SECONDS_MAX, carried_out_once, values, values_in};
use crate::XtaskError;
use crate::smoke::members::Members;
use crate::smoke::node::{Node, STORE};
use crate::smoke::process::within;

/// The commands between two kills. Each key comes twice, so that a duplicate would set one back.
const ROUND_COMMANDS: u32 = 200;

pub(super) fn leaders_killed(bench: &Bench<'_>, kills: u32) -> Result<String, XtaskError> {
    let (url, program, python) = (&bench.url, &bench.program, bench.python);
    let mut target = Node::new(program, "target", &[])?;
    let name = json(&target.ask(&["status", "--json"])?)["node"].take();
    let arguments = [
        format!("--consume=shop/orders.**={url}/strong-in"),
        format!("--publish=shop/orders.**={url}/strong-out"),
        format!(
            "--forward=shop/orders.**={}/{STORE}/orders",
            name.as_str().unwrap_or_default()
        ),
        format!("--connect={}", target.url()),
    ];
    let arguments = arguments.each_ref().map(String::as_str);
    let mut members = Members::found(program, bench.folder, &arguments)?;
    let urls = members.urls.clone();
    let ask = |place: usize, words: &[&str]| {
        program.run(&[words, &["--via", &urls[place], "--timeout", "30s"]].concat())
    };
    // The member that uses both topics.
    let worker = || {
        wait_for("a member uses the topics", || {
            (0..urls.len()).find_map(|place| {
                let topics = json(&ask(place, &["status", "--json"]).ok()?)["topics"].take();
                (topics[0]["state"] == "running" && topics[1]["state"] == "running")
                    .then_some(place)
            })
        })
    };
    for first in (0..kills).map(|round| round * ROUND_COMMANDS + 1) {
        let leader = worker()?;
        thread::scope(|scope| {
            let sending = scope.spawn(|| python.send(url, "strong-in", first, ROUND_COMMANDS));
            wait_for("the first command of a round is applied", || {
                let value = ask(leader, &["get", "//shop/orders.o1"]).ok()?;
                value
                    .trim()
                    .parse()
                    .ok()
                    .filter(|number: &u32| *number >= first)
            })?;
            members.kill(leader);
            sending
                .join()
                .map_err(|_| XtaskError::new("the sender has panicked"))?
        })?;
        members.start(leader, program)?;
        members.await_ready()?;
    }
    let sent = kills * ROUND_COMMANDS;
    let refused = carried_out_once(
        bench,
        &|| ask(worker()?, &["status"]),
        (url, "strong-"),
        (sent, kills),
    )?;
    let stored = values_in(&ask(0, &["query", "//shop/orders.**", "--json"])?)?;
    if python.fold(url, "strong-out")?.values != stored {
        return Err(XtaskError::new("the topic differs from the store"));
    }
    wait_for("the forward has arrived", || {
        values(&target).ok().filter(|values| *values == stored)
    })?;
    target.terminate()?;
    Ok(format!(
        "{sent} commands, {kills} kills, {refused} put aside"
    ))
}

fn json(text: &str) -> Value {
    serde_json::from_str(text).unwrap_or_default()
}

fn wait_for<T>(what: &str, mut look: impl FnMut() -> Option<T>) -> Result<T, XtaskError> {
    within(REST_SECONDS_MAX, || Ok(look()))?
        .ok_or_else(|| XtaskError::new(format!("never: {what}")))
}
