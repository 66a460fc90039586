//! Two connected writers that are killed, stopped and paused in turn.

use std::thread::sleep;
use std::time::Duration;

use dhlrs_process_testkit::Random;

use super::client::Client;
use super::killed_writer::judge;
use super::{replica, until_equal};
use crate::asked;

/// Writes in flight at each fault, at least.
const IN_FLIGHT: u64 = 40;
const PAUSE_MS_MAX: u64 = 400;

#[test]
fn two_writers_lose_nothing_whatever_signal_ends_them() {
    let rounds = asked("DHLRS_ROUNDS", 60);
    let hub = replica("hub/main", None).serve();
    let names = ["one/main", "two/main"];
    let homes = names.map(|name| replica(name, Some(hub.url())));
    let mut writers = homes.each_ref().map(|home| Some(home.serve()));
    let mut clients = names.map(|name| Client::new(&hub, name));
    let bags = ["a", "b"];

    let mut random = Random::new(60);
    for round in 0..rounds {
        for (client, bag) in clients.iter_mut().zip(bags) {
            let in_flight = client.written - client.heard();
            (in_flight..IN_FLIGHT + random.roll(9)).for_each(|_| client.write(bag));
        }
        let at = usize::try_from(random.roll(2)).unwrap();
        (0..random.roll(20)).for_each(|_| clients[at].hear());
        let pause = Duration::from_millis(random.roll(PAUSE_MS_MAX));
        let writer = writers[at].take().unwrap();
        let writer = match round % 3 {
            0 => {
                writer.kill();
                homes[at].serve()
            }
            1 => {
                writer.end("-TERM");
                homes[at].serve()
            }
            _ => {
                writer.pause(pause);
                writer
            }
        };
        let shown = writer.run(&["query", &format!("//field/{}.*.*", bags[at])]);
        let (shown, heard) = (shown.lines().count() as u64, clients[at].heard());
        assert!(shown >= heard, "round {round}: {shown} of {heard} are left");
        writers[at] = Some(writer);
        sleep(pause / 8);
    }
    let written: Vec<u64> = clients.iter().map(|client| client.written).collect();
    clients.into_iter().for_each(Client::finish);
    println!("{rounds} rounds, {written:?} writes acknowledged");
    let writers: Vec<_> = writers.into_iter().flatten().collect();
    until_equal(&[&writers[0], &writers[1], &hub]);
    for node in writers.iter().chain([&hub]) {
        for (bag, written) in bags.iter().zip(&written) {
            judge(node, bag, *written);
        }
    }
}
