//! The proofs, each with real processes.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::fs;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use serde_json::{Map, Value};

use super::Bench;
use crate::XtaskError;
use crate::smoke::node::{Node, STORE};
use crate::smoke::process::within;

/// The longest time until a topic and a store agree, after the last fault.
pub(super) const REST_SECONDS_MAX: u64 = 120;

/// Sets, removes, moves and transactions; a program that folds the topic has what `dhlrs query` prints.
pub(super) fn publish(
    bench: &mut Bench<'_>,
    changes: u32,
    kills: u32,
) -> Result<String, XtaskError> {
    let url = bench.url.clone();
    let publication = format!("{STORE}/orders.**={url}/shop");
    let mut node = Node::new(&bench.program, "publisher", &["--publish", &publication])?;
    let rounds = kills.max(1);
    let each = changes / rounds;
    for round in 0..rounds {
        let mut lines = String::new();
        for number in 0..each.saturating_sub(4) {
            let value = round * each + number;
            // Writing to a string cannot fail.
            let _ = writeln!(lines, "//{STORE}/orders.o{}.n\t{value}", number % 97);
        }
        node.set_lines(&lines)?;
        let at = |order: u32| format!("//{STORE}/orders.o{order}");
        node.ask(&["rm", &at(round % 97)])?;
        node.ask(&["mv", &at((round + 1) % 97), &at(1_000 + round)])?;
        let file = bench.folder.join("orders.json");
        let orders = format!("{{\"t{round}\":{{\"a\":{round},\"b\":\"x\"}},\"last\":{round}}}");
        fs::write(&file, orders).map_err(|error| XtaskError::io("cannot write", &file, error))?;
        let file = file.to_string_lossy();
        node.ask(&["import", &format!("//{STORE}/orders"), &file])?;
        match round % 2 {
            0 => {
                node.kill();
                node.start()?;
            }
            _ => {
                bench.server.kill()?;
                bench.server.start()?;
            }
        }
        if round == rounds / 2 {
            copy(&bench.server.data(), &bench.folder.join("older"))?;
        }
    }
    let folded = agree(bench, &node, &url, "shop")?;
    let (count, twice) = (folded.0, folded.1);
    if twice > 0 && bench.kind.name() != "kafka" {
        return Err(XtaskError::new(format!(
            "{twice} ids are in the topic twice"
        )));
    }
    // The broker comes back with an older copy of its data.
    bench.server.kill()?;
    let data = bench.server.data();
    fs::remove_dir_all(&data).map_err(|error| XtaskError::io("cannot remove", &data, error))?;
    copy(&bench.folder.join("older"), &data)?;
    bench.server.start()?;
    agree(bench, &node, &url, "shop")?;
    node.terminate()?;
    Ok(format!(
        "{changes} changes, {rounds} kills, {count} records, {twice} twice"
    ))
}

/// The programs in the manual read a change with its id, and write a command that the node executes.
pub(super) fn manual(bench: &mut Bench<'_>) -> Result<String, XtaskError> {
    let module = match bench.kind.name() {
        "kafka" => "confluent_kafka",
        other => other,
    };
    let url = bench.url.clone();
    let published = format!("{STORE}/orders.**={url}/manual");
    let consumed = format!("{STORE}/orders.**={url}/manual-in");
    let arguments = ["--publish", &published, "--consume", &consumed];
    let mut node = Node::new(&bench.program, "reader", &arguments)?;
    let order = format!("//{STORE}/orders.o1.status");
    node.ask(&["set", &order, "open"])?;
    let programs = bench.python.of_manual(module, &url, "manual")?;
    let (writing, reading): (Vec<_>, Vec<_>) = programs
        .iter()
        .partition(|program| program.contains("manual-in"));
    // The Redis client writes by the command that `redis-cli` has, which the tests of `dhlrs-cli` run.
    if reading.is_empty() || (writing.is_empty() && module != "redis") {
        return Err(XtaskError::new(format!(
            "docs/guides/brokers.md lacks a program that imports {module}"
        )));
    }
    for program in reading {
        let start = Instant::now();
        // The node may not have made the topic yet.
        loop {
            let printed = bench.python.run(program);
            let is_right =
                |text: &String| text.contains("orders.o1.status") && text.contains("open");
            if printed.as_ref().is_ok_and(is_right) {
                break;
            }
            if start.elapsed().as_secs() > REST_SECONDS_MAX {
                let printed = printed?;
                return Err(XtaskError::new(format!("a program prints `{printed}`")));
            }
        }
    }
    wait_until_consuming(&node)?;
    for program in writing {
        bench.python.run(program)?;
        let start = Instant::now();
        while node.ask(&["get", &order])?.trim_end() != "paid" {
            if start.elapsed().as_secs() > REST_SECONDS_MAX {
                return Err(XtaskError::new("the command of a program has no effect"));
            }
            thread::sleep(Duration::from_millis(50));
        }
    }
    node.terminate()?;
    Ok(format!("{} programs", programs.len()))
}

/// Waits until the topic matches the store. Returns the number of records and of duplicate ids.
pub(super) fn agree(
    bench: &Bench<'_>,
    node: &Node,
    url: &str,
    topic: &str,
) -> Result<(usize, u64), XtaskError> {
    let start = Instant::now();
    loop {
        let expected = values(node)?;
        // The topic of a broker that has just started may not answer yet.
        let folded = bench.python.fold(url, topic);
        match &folded {
            Ok(folded) if folded.values == expected => {
                return Ok((folded.records.len(), folded.twice));
            }
            _ if start.elapsed().as_secs() < REST_SECONDS_MAX => {
                thread::sleep(Duration::from_millis(200));
            }
            Ok(folded) => {
                let differs =
                    |(key, value): &(&String, &Value)| folded.values.get(*key) != Some(*value);
                let missing = expected.iter().find(differs);
                return Err(XtaskError::new(format!(
                    "the topic has {} values, the store {}; first difference {missing:?}; {}",
                    folded.values.len(),
                    expected.len(),
                    node.ask(&["status"])?
                )));
            }
            Err(_) => return Err(folded.err().unwrap_or_else(|| XtaskError::new("no answer"))),
        }
    }
}

/// All scalars below `orders`, by path.
pub(super) fn values(node: &Node) -> Result<Map<String, Value>, XtaskError> {
    values_in(&node.ask(&["query", &format!("//{STORE}/orders.**"), "--json"])?)
}

/// The scalars in the output of `query --json`, by path.
pub(super) fn values_in(rows: &str) -> Result<Map<String, Value>, XtaskError> {
    let rows = rows.lines().map(|line| {
        let row: Value = serde_json::from_str(line)
            .map_err(|error| XtaskError::new(format!("`{line}`: {error}")))?;
        let path = row["path"].as_str().unwrap_or_default().to_owned();
        let value = row
            .get("value")
            .filter(|value| value.get("$branch").is_none());
        Ok(value.map(|value| (path, value.clone())))
    });
    rows.filter_map(Result::transpose).collect()
}

/// Each valid command is executed once, in order for its key. Each invalid command becomes a dead letter, with the reason.
pub(super) fn consume(
    bench: &mut Bench<'_>,
    commands: u32,
    kills: u32,
) -> Result<String, XtaskError> {
    let url = bench.url.clone();
    let consumed = format!("{STORE}/orders.**={url}/in");
    let published = format!("{STORE}/orders.**={url}/out");
    let arguments = ["--consume", &consumed, "--publish", &published];
    let mut node = Node::new(&bench.program, "consumer", &arguments)?;
    wait_until_consuming(&node)?;
    let rounds = kills.max(1);
    let each = commands / rounds;
    for round in 0..rounds {
        bench.python.send(&url, "in", round * each + 1, each)?;
        match round % 2 {
            0 => {
                node.kill();
                node.start()?;
            }
            _ => {
                bench.server.kill()?;
                bench.server.start()?;
            }
        }
    }
    let sent = rounds * each;
    let refused = carried_out_once(bench, &|| node.ask(&["status"]), (&url, ""), (sent, rounds))?;
    node.terminate()?;
    Ok(format!(
        "{sent} commands, {rounds} kills, {refused} put aside"
    ))
}

/// Checks the topics `PREFIXout` and `PREFIXin-refused` after so many commands and kills.
/// Returns the number of refused commands.
pub(super) fn carried_out_once(
    bench: &Bench<'_>,
    status: &dyn Fn() -> Result<String, XtaskError>,
    (url, prefix): (&str, &str),
    (sent, rounds): (u32, u32),
) -> Result<usize, XtaskError> {
    let right = (1..=sent).filter(|number| number % 50 != 0);
    let expected: Map<String, Value> = right
        .clone()
        .map(|number| (format!("orders.o{}", number % 100), number.into()))
        .collect();
    let start = Instant::now();
    let out = loop {
        match bench.python.fold(url, &format!("{prefix}out")) {
            Ok(out) if out.values == expected => break out,
            _ if start.elapsed().as_secs() < REST_SECONDS_MAX => {
                thread::sleep(Duration::from_millis(200));
            }
            Ok(out) => {
                return Err(XtaskError::new(format!(
                    "{} of {} values came from the last command; {}",
                    (expected.iter())
                        .filter(|(key, value)| out.values.get(*key) == Some(*value))
                        .count(),
                    expected.len(),
                    status()?
                )));
            }
            Err(error) => return Err(error),
        }
    };
    // Kafka hands over many commands at once. Those to one node then make one change, and a crash may repeat a record.
    let is_kafka = bench.kind.name() == "kafka";
    let mut last: BTreeMap<&str, i64> = BTreeMap::new();
    let mut effects = 0;
    for (key, body) in &out.records {
        let number = body.as_i64().unwrap_or(-1);
        let before = last.insert(key, number).unwrap_or(0);
        if number < before || (number == before && !is_kafka) {
            return Err(XtaskError::new(format!(
                "{key} was set to {number} after {before}"
            )));
        }
        effects += 1;
    }
    if !is_kafka && effects != right.clone().count() {
        return Err(XtaskError::new(format!(
            "{effects} commands had an effect, {} were right",
            right.count()
        )));
    }
    let wrong = (sent / 50) as usize;
    // A wrong command may be behind the last right one.
    let mut refused = 0;
    within(REST_SECONDS_MAX, || {
        refused = bench
            .python
            .fold(url, &format!("{prefix}in-refused"))?
            .records
            .len();
        Ok((refused >= wrong).then_some(()))
    })?;
    if refused < wrong || refused > wrong + rounds as usize {
        return Err(XtaskError::new(format!(
            "{refused} commands were put aside, {wrong} were wrong"
        )));
    }
    Ok(refused)
}

/// Five replicas, one online at a time, and a broker that forgets: all end equal.
pub(super) fn never_together(bench: &mut Bench<'_>) -> Result<String, XtaskError> {
    const NAMES: [&str; 5] = ["r1", "r2", "r3", "r4", "r5"];
    const ROUNDS: usize = 4;
    let store = format!("{STORE}=replicated,topic={}/field", bench.url);
    let mut nodes: Vec<Node> = Vec::new();
    let mut hashes = Vec::new();
    for round in 0..ROUNDS {
        for (at, name) in NAMES.into_iter().enumerate() {
            match nodes.get_mut(at) {
                Some(node) => node.start()?,
                None => nodes.push(Node::new(&bench.program, name, &["--store", &store])?),
            }
            let Some(node) = nodes.get_mut(at) else {
                continue;
            };
            if round < 2 {
                node.set_many(&format!("{name}.r{round}n"), 50)?;
            }
            wait_until_even(node)?;
            if round + 1 == ROUNDS {
                hashes.push(node.state_hash()?);
            }
            let nodes = node.count()?;
            if round + 1 == ROUNDS && nodes != NAMES.len() * 101 {
                return Err(XtaskError::new(format!("{name} has {nodes} nodes")));
            }
            node.terminate()?;
            if round < 2 && at == 2 {
                copy(
                    &bench.server.data(),
                    &bench.folder.join(format!("field{round}")),
                )?;
            }
        }
        if round < 2 {
            // The broker loses the records that the last two nodes appended.
            bench.server.kill()?;
            let data = bench.server.data();
            fs::remove_dir_all(&data)
                .map_err(|error| XtaskError::io("cannot remove", &data, error))?;
            copy(&bench.folder.join(format!("field{round}")), &data)?;
            bench.server.start()?;
        }
    }
    hashes.dedup();
    match hashes.as_slice() {
        [_] => Ok(format!(
            "{} replicas, {ROUNDS} rounds, 2 rollbacks",
            NAMES.len()
        )),
        hashes => Err(XtaskError::new(format!("the replicas differ: {hashes:?}"))),
    }
}

/// Waits until neither the store nor its topic lacks anything.
pub(crate) fn wait_until_even(node: &Node) -> Result<(), XtaskError> {
    wait_for_topic(node, "is not even with the topic", |topic| {
        topic["state"] == "running"
            && topic["waiting"] == 0
            && topic["position"].as_str().is_some_and(|at| !at.is_empty())
    })
}

/// Waits for the topic of commands. The node makes it after it is ready, and a broker refuses commands before that.
pub(super) fn wait_until_consuming(node: &Node) -> Result<(), XtaskError> {
    wait_for_topic(node, "takes no commands", |topic| {
        topic["used_for"] == "consume" && topic["state"] == "running"
    })
}

/// Waits until the status of a topic is right. `otherwise` is what the error says of the node.
fn wait_for_topic(
    node: &Node,
    otherwise: &str,
    is_right: impl Fn(&Value) -> bool,
) -> Result<(), XtaskError> {
    let start = Instant::now();
    loop {
        let status = node.ask(&["status", "--json"])?;
        let status: Value = serde_json::from_str(&status).unwrap_or_default();
        let topics = &status["topics"];
        if topics.as_array().into_iter().flatten().any(&is_right) {
            return Ok(());
        }
        if start.elapsed().as_secs() > REST_SECONDS_MAX {
            return Err(XtaskError::new(format!(
                "{} {otherwise}: {topics}",
                node.name()
            )));
        }
        thread::sleep(Duration::from_millis(100));
    }
}

fn copy(from: &Path, to: &Path) -> Result<(), XtaskError> {
    let wrong = |error| XtaskError::io("cannot copy", from, error);
    fs::create_dir_all(to).map_err(wrong)?;
    for entry in fs::read_dir(from).map_err(wrong)? {
        let entry = entry.map_err(wrong)?;
        let target = to.join(entry.file_name());
        match entry.file_type().map_err(wrong)?.is_dir() {
            true => copy(&entry.path(), &target)?,
            false => {
                // A broker that runs may remove a file just now.
                if let Err(error) = fs::copy(entry.path(), target)
                    && error.kind() != std::io::ErrorKind::NotFound
                {
                    return Err(wrong(error));
                }
            }
        }
    }
    Ok(())
}
