//! A gateway is upgraded while its forward and its publication have delivered only a part of their backlogs.

use std::path::Path;

use dhlrs_broker_testkit::{Server, Setup};

use crate::smoke::checks::Checks;
use crate::smoke::node::{Node, Program, STORE};
use crate::topics::backlog::readings::{Arrivals, PATHS, published, reach, sent_to, write};
use crate::topics::program::Python;
use crate::topics::proofs::wait_until_even;
use crate::topics::relay::{line_to, url};
use crate::{Workspace, XtaskError, brokers};

/// The readings that each version writes.
const READINGS: u64 = 10_000;
/// The rate of the lines before the upgrade, at which a backlog lasts many seconds.
const SLOW_BYTES_PER_S: usize = 100_000;
/// The rate of the lines after the upgrade.
const FAST_BYTES_PER_S: usize = 100_000_000;
const TOPIC: &str = "readings";

/// Checks that each reading arrives once and in order, at a centre of the earlier version and in Redis.
pub(super) fn upgrade(
    workspace: &Workspace,
    old: &Path,
    new: &Path,
    folder: &Path,
    checks: &mut Checks,
) -> Result<(), XtaskError> {
    let program = Program::new(old, folder.join("nodes"))?;
    // This command came with 0.1.1.
    if !program.knows("backup")? {
        return Ok(());
    }
    let mut broker = Server::create(
        Setup::Redis,
        &folder.join("broker"),
        &brokers::home(workspace),
    )?;
    let broker_url = url(&mut broker, 0)?;
    let centre = Node::new(&program, "centre", &[])?;
    let arrivals = Arrivals::watch(&centre)?;
    let (to_centre, centre_address) = line_to(centre.url())?;
    let (to_broker, broker_address) = line_to(&broker_url)?;
    let forward = sent_to(&format!("centre/main/{STORE}/readings"));
    let publication = sent_to(&format!("redis://{}/{TOPIC}", to_broker.address()));
    let arguments = [
        "--connect",
        &to_centre.url(),
        "--forward",
        &forward,
        "--publish",
        &publication,
    ];
    let mut gateway = Node::new(&program, "gateway", &arguments)?;
    write(&gateway, 1..=1, 1)?;
    arrivals.wait_for(1)?;
    wait_until_even(&gateway)?;
    for line in [&to_centre, &to_broker] {
        line.cut();
        line.throttle(SLOW_BYTES_PER_S);
    }
    write(&gateway, 2..=READINGS, READINGS)?;
    gateway.ask(&["checkpoint", &format!("//{STORE}")])?;

    to_broker.open(broker_address);
    reach("the topic", READINGS / 10, || published(&gateway))?;
    to_broker.cut();
    to_centre.open(centre_address);
    arrivals.wait_for(READINGS / 10)?;
    to_centre.cut();
    let is_partial = arrivals.last()?.max(published(&gateway)?) < READINGS;
    checks.equal(
        "both backlogs are partly delivered",
        is_partial,
        true,
        &[&gateway],
    );
    gateway.kill();
    gateway.upgrade(new);
    gateway.start()?;
    let last = 2 * READINGS;
    write(&gateway, READINGS + 1..=last, last)?;
    gateway.kill();
    for (line, address) in [(&to_centre, centre_address), (&to_broker, broker_address)] {
        line.throttle(FAST_BYTES_PER_S);
        line.open(address);
    }
    gateway.start()?;

    arrivals.wait_for(last)?;
    checks.equal(
        "readings forwarded once and in order",
        arrivals.last()?,
        last,
        &[&gateway],
    );
    reach("the topic", last, || published(&gateway))?;
    let (in_topic, repeats) = Python::make(workspace)?.order(&broker_url, TOPIC, PATHS)?;
    checks.equal("readings published in order", in_topic, last, &[&gateway]);
    checks.equal("no reading is published twice", repeats, 0, &[&gateway]);
    let has_gap = gateway.ask(&["status"])?.contains("gap");
    checks.equal("the status shows no gap", has_gap, false, &[&gateway]);
    gateway.terminate()
}
