//! Devices publish while the node, the broker and the devices restart. `DHLRS_SEED=SEED` runs one seed.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};

use dhlrs_process_testkit::{ChildProcess, Random, eventually, repetitions, until};
use serde_json::Value;

use super::Gateway;
use super::broker::Broker;
use super::consuming::has_each_in_order;

const DEVICES: usize = 4;
const STEPS: u64 = 80;

struct Fleet {
    broker: Broker,
    /// Each has a clean session, subscribes with QoS 0, and writes its messages to a file.
    devices: Vec<ChildProcess>,
    /// The number of readings of QoS 1.
    readings: u32,
    desired: BTreeMap<usize, u64>,
    /// The devices whose state a broker has lost after the node had stored it.
    orphans: BTreeSet<String>,
    /// The devices whose last message has cleared their state.
    cleared: BTreeSet<String>,
}

impl Fleet {
    fn device(broker: &Broker, number: usize) -> ChildProcess {
        let file = File::create(broker.world.path(&format!("d{number}"))).unwrap();
        let mut client = broker.client("mosquitto_sub");
        client
            .args(["-q", "0", "-t", &format!("dev/d{number}/desired")])
            .stdout(file);
        ChildProcess::spawn(&mut client).unwrap()
    }

    /// Waits until the node has a session, and has stored all its messages.
    fn settle(&self, gateway: &Gateway, mark: &str) {
        until("the node hears the broker", || {
            self.broker.publish("t/mark", mark);
            gateway
                .node
                .dhlrs(&gateway.world, &["get", "//main/in.mark"])
                .out
                .trim_end()
                == mark
        });
    }

    /// Lets a device send a message.
    fn talk(&mut self, random: &mut Random, step: u64) {
        let device = format!("d{}", random.below(DEVICES));
        let topic = format!("t/{device}/state");
        match random.below(6) {
            0 | 1 => {
                self.broker
                    .publish_numbers("t/n", self.readings + 1..=self.readings + 5);
                self.readings += 5;
                return;
            }
            2 => {
                self.broker.retain(&topic, "");
                self.orphans.remove(&device);
                self.cleared.insert(device);
                return;
            }
            3 => self.broker.retain(&topic, &step.to_string()),
            4 => self.broker.retain_unqueued(&topic, &step.to_string()),
            _ => {
                return self
                    .broker
                    .publish(&format!("t/{device}"), format!(r#"{{"uptime":{step}}}"#));
            }
        }
        self.cleared.remove(&device);
    }

    fn step(&mut self, gateway: Gateway, random: &mut Random, step: u64) -> Gateway {
        let device = random.below(DEVICES);
        match random.below(20) {
            0..3 => {
                return gateway
                    .restarted(|| (0..3).for_each(|part| self.talk(random, 1_000 * step + part)));
            }
            3 => {
                self.broker.save_and_kill();
                self.broker.start();
            }
            4 => {
                self.settle(&gateway, &format!("before {step}"));
                self.orphans.extend(states(&gateway).into_keys());
                self.broker.lose_state();
                self.settle(&gateway, &format!("after {step}"));
            }
            5 | 6 => self.devices[device] = Self::device(&self.broker, device),
            7..11 => {
                gateway.run(&["set", &format!("//main/want.d{device}"), &step.to_string()]);
                self.desired.insert(device, step);
            }
            _ => self.talk(random, step),
        }
        gateway
    }

    fn check(&self, gateway: &Gateway) -> Result<(), String> {
        let stored = states(gateway);
        for line in self.broker.retained("t/+/state") {
            let (device, state) = line[2..].split_once("/state ").unwrap();
            if stored.get(device).map(Value::to_string).as_deref() != Some(state) {
                return Err(format!(
                    "the broker retains {line}, but the store has {stored:?}"
                ));
            }
        }
        assert!(
            self.orphans
                .iter()
                .all(|device| stored.contains_key(device)),
            "{:?} {stored:?}",
            self.orphans
        );
        assert!(
            !self
                .cleared
                .iter()
                .any(|device| stored.contains_key(device)),
            "{:?} {stored:?}",
            self.cleared
        );
        for (device, state) in &self.desired {
            let heard = fs::read_to_string(self.broker.world.path(&format!("d{device}"))).unwrap();
            if heard.lines().last() != Some(&state.to_string()) {
                return Err(format!(
                    "d{device} should have {state}, but has heard {heard:?}"
                ));
            }
        }
        Ok(())
    }
}

fn states(gateway: &Gateway) -> BTreeMap<String, Value> {
    let records = gateway.json("in").as_object().unwrap().clone().into_iter();
    records
        .filter_map(|(device, record)| Some((device, record.get("state")?.clone())))
        .collect()
}

#[test]
fn law_no_kept_message_is_lost_and_store_and_devices_have_the_latest() {
    let given = std::env::var("DHLRS_SEED")
        .ok()
        .map(|seed| seed.parse().unwrap());
    for seed in given.map_or(0..repetitions(1, 20), |seed: u64| seed..seed + 1) {
        eprintln!("seed {seed}");
        let Some(broker) = Broker::new() else {
            return;
        };
        let publish = format!("main/want.{{id}}={}", broker.url("dev/{id}/desired"));
        let mut gateway = Gateway::at(
            &broker,
            "in.**",
            &["--publish", &publish, "--keep-history", "1d"],
        );
        let mut fleet = Fleet {
            devices: (0..DEVICES)
                .map(|number| Fleet::device(&broker, number))
                .collect(),
            broker,
            readings: 0,
            desired: BTreeMap::new(),
            orphans: BTreeSet::new(),
            cleared: BTreeSet::new(),
        };
        let mut random = Random::new(seed);
        for step in 1..=STEPS {
            gateway = fleet.step(gateway, &mut random, step);
        }
        // The node removes records only at the end of a replay.
        fleet.broker.retain("t/last", "1");
        let gateway = gateway.restarted(|| {});
        gateway.await_replay(fleet.broker.retained("t/#").len() as u64);
        eventually(|| fleet.check(&gateway));
        let log = gateway.run(&["log", "//main/in.n", "--json", "--limit", "1000000"]);
        has_each_in_order(&log, fleet.readings.into());
    }
}
