//! A gateway is upgraded while its forward and its publication have delivered only a part of their backlogs.

use dhlrs_broker_testkit::Setup;

use crate::line::line_to;
use crate::node::{Node, STORE, at};
use crate::program::{Program, Version};
use crate::readings::{Arrivals, PATHS, published, reach, sent_to, write};
use crate::topics::{Rig, wait_until_even};

/// The readings that each version writes.
const READINGS: u64 = 10_000;
/// The rate of the lines before the upgrade, at which a backlog lasts many seconds.
const SLOW_BYTES_PER_S: usize = 100_000;
/// The rate of the lines after the upgrade.
const FAST_BYTES_PER_S: usize = 100_000_000;
const TOPIC: &str = "readings";

/// The centre is upgraded after the gateway. The broker is Redis.
#[test]
#[ignore = "needs the program of a release"]
fn each_reading_arrives_once_and_in_order() {
    let program = Program::new(Version::Earlier);
    let Some(rig) = Rig::new(Setup::Redis) else {
        return;
    };
    let mut centre = Node::new(&program, "centre", &[]);
    let arrivals = Arrivals::watch(&centre);
    let (to_centre, centre_address) = line_to(centre.url());
    let (to_broker, broker_address) = line_to(&rig.url);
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
    let mut gateway = Node::new(&program, "gateway", &arguments);
    write(&gateway, 1..=1, 1);
    arrivals.wait_for(1);
    wait_until_even(&gateway);
    for line in [&to_centre, &to_broker] {
        line.cut();
        line.throttle(SLOW_BYTES_PER_S);
    }
    write(&gateway, 2..=READINGS, READINGS);
    gateway.ask(&["checkpoint", &at("")]);

    to_broker.open(broker_address);
    reach("the topic", READINGS / 10, || published(&gateway));
    to_broker.cut();
    to_centre.open(centre_address);
    arrivals.wait_for(READINGS / 10);
    to_centre.cut();
    let delivered = arrivals.last().max(published(&gateway));
    assert!(
        delivered < READINGS,
        "a backlog is empty before the upgrade"
    );
    gateway.kill();
    gateway.upgrade();
    gateway.start();
    let last = 2 * READINGS;
    write(&gateway, READINGS + 1..=last, last);
    gateway.kill();
    centre.terminate();
    centre.upgrade();
    centre.start();
    // This watch starts again at the first reading.
    let arrivals = Arrivals::watch(&centre);
    for (line, address) in [(&to_centre, centre_address), (&to_broker, broker_address)] {
        line.throttle(FAST_BYTES_PER_S);
        line.open(address);
    }
    gateway.start();

    arrivals.wait_for(last);
    assert_eq!(arrivals.last(), last);
    reach("the topic", last, || published(&gateway));
    assert_eq!(rig.python.order(&rig.url, TOPIC, PATHS), (last, 0));
    let status = gateway.ask(&["status"]);
    assert!(!status.contains("gap"), "{status}");
    gateway.terminate();
}
