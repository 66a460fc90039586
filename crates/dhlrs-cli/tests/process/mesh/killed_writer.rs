//! Repeatedly kills a replica under write load, while its peer receives the events that it signs.

use std::collections::BTreeMap;
use std::thread::sleep;
use std::time::{Duration, Instant};

use dhlrs_process_testkit::Random;
use serde_json::Value as Json;

use super::client::Client;
use super::{feeds, replica, until_equal};
use crate::asked;
use crate::served::Served;

/// The maximum number of writes in flight when the process is killed.
const BURST_MAX: u64 = 48;
/// Time between the last acknowledgement that is waited for and the kill: before others, or about when a run is signed.
const PAUSES_MS_MAX: [u64; 2] = [4, 70];
const TOLD_EVERY: usize = 100;

#[test]
fn a_writer_that_is_killed_again_and_again_loses_nothing_and_forks_no_feed() {
    let kills = asked("DHLRS_KILLS", 12);
    let neighbour = replica("n/main", None).serve();
    let home = replica("w/main", Some(neighbour.url()));
    let mut writer = home.serve();

    let mut client = Client::new(&neighbour, "w/main");
    let mut random = Random::new(8);
    let (mut starts, mut slowest, mut begun) = (Duration::ZERO, Duration::ZERO, Instant::now());
    for kill in 1..=kills {
        (0..random.between(1, BURST_MAX)).for_each(|_| client.write("all"));
        let in_flight = client.written - client.heard();
        (0..random.between(1, in_flight)).for_each(|_| client.hear());
        let pause_ms_max = PAUSES_MS_MAX[kill % PAUSES_MS_MAX.len()];
        sleep(Duration::from_millis(random.roll(pause_ms_max)));
        writer.kill();
        let restart = Instant::now();
        writer = home.serve();
        starts += restart.elapsed();
        slowest = slowest.max(restart.elapsed());
        if kill % TOLD_EVERY == 0 || kill == kills {
            let in_this = u32::try_from((kill - 1) % TOLD_EVERY + 1).unwrap();
            println!(
                "{kill} kills in {:.1} s more, {} writes acknowledged; a start took {:.0} ms, the slowest {:.0} ms",
                begun.elapsed().as_secs_f64(),
                client.heard(),
                (starts / in_this).as_secs_f64() * 1_000.0,
                slowest.as_secs_f64() * 1_000.0,
            );
            (starts, slowest, begun) = (Duration::ZERO, Duration::ZERO, Instant::now());
        }
    }
    let written = client.written;
    client.finish();

    until_equal(&[&writer, &neighbour]);
    for node in [&writer, &neighbour] {
        judge(node, "all", written);
    }
}

/// All writes below a bag are there once, and no feed was forked.
pub(super) fn judge(node: &Served, bag: &str, written: u64) {
    let told = feeds(node);
    let rows = told["feeds"].as_array().unwrap();
    let is_open = |row: &Json| row["standing"] == "open";
    assert!(rows.iter().all(is_open), "{}: a fork", node.name());
    assert_eq!((&told["drafts"], &told["refused"]), (&0.into(), &0.into()));
    let there = node.run(&["query", &format!("//field/{bag}.*.*")]);
    let there: BTreeMap<&str, &str> = there
        .lines()
        .map(|line| line.split_once('\t').unwrap())
        .collect();
    for n in 0..written {
        let path = format!("{bag}.k{}.v{n}", n % 7);
        let value = there
            .get(path.as_str())
            .and_then(|value| value.parse().ok());
        assert_eq!(value, Some(n), "{path} at {}", node.name());
    }
    assert_eq!(there.len() as u64, written);
}
