//! Gossip between two or three replicas: few messages, and none once they have converged.

use dhlrs_bag::Text;
use dhlrs_feed::{
    AuthorClose, CloseProof, FeedInput, FeedLimits, ForkProof, LinkOptions, Payload, Run,
};

use crate::authors::{Author, set, store};
use crate::network::{Network, Replica};

fn sets(network: &mut Network, replica: usize, count: u64) {
    for n in 0..count {
        network.write(replica, set(&format!("p{}", n % 10_000), n as i64));
    }
    network.seal(replica);
}

#[test]
fn equal_replicas_say_where_they_are_and_are_silent() {
    let mut network = Network::of(1, 2);
    let link = network.link(0, 1);
    network.up(link);
    network.settle(10_000);
    assert_eq!(
        network.links[link].messages, 4,
        "a beacon and an answer each"
    );
    sets(&mut network, 0, 100);
    network.settle(10_000);
    network.check_equal();
    assert_eq!(
        network.links[link].messages,
        4 + 2 + 1,
        "two runs and one acknowledgement"
    );
    network.down(link);
    network.up(link);
    network.settle(10_000);
    assert_eq!(network.links[link].messages, 11);
    network.pass(10_000_000);
    assert_eq!(network.links[link].messages, 11);
}

fn pause(network: &mut Network, replica: usize, is_paused: bool) {
    let (now, mut outputs) = (network.time(), Vec::new());
    network.replicas[replica]
        .machine
        .set_paused(now, is_paused, &mut outputs);
    for input in network.carry_out(replica, outputs) {
        network.give(replica, input);
    }
}

#[test]
fn a_paused_replica_sends_but_costs_little_traffic_and_catches_up_within_seconds() {
    for message_bytes_max in [256, 65_536] {
        let mut network = Network::of(1, 2);
        let link = network.link(0, 1);
        network.links[link].options.message_bytes_max = message_bytes_max;
        network.up(link);
        network.settle(10_000);
        pause(&mut network, 1, true);
        sets(&mut network, 0, 5_000);
        sets(&mut network, 1, 10);
        network.pass(60_000);
        assert_eq!(network.replicas[0].seen.len(), 10);
        assert!(network.replicas[1].seen.is_empty());
        assert!(
            network
                .replicas
                .iter()
                .all(|replica| !replica.machine.is_whole())
        );

        let before = network.links[link].bytes[0];
        network.pass(3_600_000);
        let bytes = network.links[link].bytes[0] - before;
        assert!(bytes < 40_000, "{bytes} bytes in an hour");

        pause(&mut network, 1, false);
        network.pass(3_000);
        assert!(!network.replicas[1].seen.is_empty());
        network.settle(100_000);
        network.check_equal();
    }
}

#[test]
fn a_paused_replica_learns_at_once_that_a_peer_holds_events_back() {
    let mut network = Network::of(1, 2);
    pause(&mut network, 1, true);
    let link = network.link(0, 1);
    network.up(link);
    network.settle(10_000);
    sets(&mut network, 0, 1);
    network.pass(100);
    assert!(!network.replicas[1].machine.has_all_of_a_peer());
}

#[test]
fn ends_that_never_meet_are_equal_through_the_middle_and_each_run_goes_over_a_link_once() {
    let mut network = Network::of(2, 3);
    let links = [network.link(0, 1), network.link(1, 2)];
    sets(&mut network, 0, 10_000);
    sets(&mut network, 2, 10_000);
    links.iter().for_each(|link| network.up(*link));
    network.settle(100_000);
    network.check_equal();
    assert_eq!(network.replicas[1].seen.len(), 20_000);
    let runs = network.run_bytes(1);
    for link in links {
        let bytes: u64 = network.links[link].bytes.iter().sum();
        let ratio = bytes as f64 / runs as f64;
        assert!(ratio <= 1.1, "{ratio}");
    }
}

#[test]
fn runs_that_overtake_one_another_wait_and_none_goes_twice() {
    let mut network = Network::of(12, 2);
    let link = network.link(0, 1);
    network.links[link].options.is_ordered = false;
    network.links[link].delay_ms = 60;
    sets(&mut network, 0, 64 * 50);
    network.up(link);
    network.settle(10_000);
    network.check_equal();
    let bytes = network.links[link].bytes[0] as f64;
    let ratio = bytes / network.run_bytes(1) as f64;
    assert!(ratio < 1.2, "{ratio}");
    assert!(network.now_ms < 500, "{} ms: it had to ask", network.now_ms);
}

#[test]
fn a_courier_that_writes_nothing_carries_feeds_between_teams_that_never_meet() {
    let mut network = Network::of(3, 3);
    let (to_one, to_other) = (network.link(0, 1), network.link(1, 2));
    sets(&mut network, 0, 300);
    sets(&mut network, 2, 300);
    for link in [to_one, to_other, to_one] {
        network.up(link);
        network.settle(100_000);
        network.down(link);
    }
    network.check_equal();
    assert_eq!(network.replicas[0].seen.len(), 300);
}

#[test]
fn a_few_changed_feeds_of_many_are_known_from_the_beacons() {
    let mut network = Network::of(4, 2);
    for number in 100..600 {
        let mut author = Author::new(number, 1);
        let run = author.run(1);
        for replica in &mut network.replicas[..2] {
            replica.stored.push(run.clone());
        }
    }
    let link = network.link(0, 1);
    network.up(link);
    network.restart(0);
    network.restart(1);
    network.settle(10_000);
    let before = network.messages();
    network.down(link);
    sets(&mut network, 0, 10);
    sets(&mut network, 1, 10);
    network.up(link);
    network.settle(10_000);
    network.check_equal();
    assert_eq!(
        network.messages() - before,
        4 + 2 + 2,
        "beacons, runs, acknowledgements"
    );
}

#[test]
fn thousands_of_changed_feeds_are_found_too() {
    let mut network = Network::of(5, 2);
    for number in 100..1_100 {
        let mut author = Author::new(number, 1);
        let run = author.run(1);
        let replicas = match number % 5 {
            0 => vec![0],
            1 => vec![1],
            _ => vec![0, 1],
        };
        for replica in replicas {
            network.replicas[replica].stored.push(run.clone());
        }
    }
    let link = network.link(0, 1);
    network.links[link].options.message_bytes_max = 256;
    network.links[link].is_up = true;
    network.restart(0);
    network.restart(1);
    network.settle(100_000);
    network.check_equal();
    assert_eq!(
        network.replicas[0].machine.feeds().frontier().count(),
        1_000
    );
}

#[test]
fn a_long_event_passes_a_link_of_256_bytes_and_goes_on_after_a_break() {
    let mut network = Network::of(6, 2);
    let link = network.link(0, 1);
    network.links[link].options.message_bytes_max = 256;
    network.links[link].delay_ms = 2;
    let bytes: Vec<u8> = (0..100_000_u32).map(|n| (n % 251) as u8).collect();
    network.write(
        0,
        Payload::Other {
            kind: Text::new("note"),
            bytes,
        },
    );
    network.seal(0);
    network.up(link);
    while network.links[link].bytes[0] < 60_000 {
        network.pass(10);
    }
    network.down(link);
    network.up(link);
    network.settle(1_000_000);
    network.check_equal();
    assert!(
        network.links[link].bytes[0] < 130_000,
        "{}",
        network.links[link].bytes[0]
    );
}

#[test]
fn a_link_gets_no_more_bytes_than_its_budget() {
    // In parts, and run by run.
    for message_bytes_max in [256, 2_000] {
        let mut network = Network::of(7, 2);
        let link = network.link(0, 1);
        network.links[link].options = LinkOptions {
            message_bytes_max,
            bytes_per_s: Some(1_000),
            ..LinkOptions::default()
        };
        sets(&mut network, 0, 1_000);
        network.up(link);
        network.settle(10_000_000);
        network.check_equal();
        // A bucket of a message or a quarter of a second, and the message that empties it.
        let most = 1_000 + 2 * message_bytes_max;
        for (from, _, _) in &network.traffic {
            let second = *from..from + 1_000;
            let sent = network.traffic.iter();
            let sent = sent.filter(|(at, side, _)| *side == 0 && second.contains(at));
            let bytes: usize = sent.map(|(_, _, bytes)| bytes).sum();
            assert!(bytes <= most, "{bytes} bytes in a second");
        }
    }
}

#[test]
fn no_more_is_on_its_way_than_the_window_holds() {
    let mut network = Network::of(13, 2);
    let link = network.link(0, 1);
    network.links[link].delay_ms = 500;
    network.links[link].options.window_bytes_max = 3_000;
    sets(&mut network, 0, 2_000);
    network.up(link);
    network.settle(100_000);
    network.check_equal();
    // Nothing is acknowledged within the least time that a message takes.
    for (from, _, _) in &network.traffic {
        let sent = network.traffic.iter();
        let sent = sent.filter(|(at, side, _)| *side == 0 && (*from..from + 250).contains(at));
        let bytes: usize = sent.map(|(_, _, bytes)| bytes).sum();
        assert!(bytes <= 3_000 + 1_000 + 512, "{bytes} bytes");
    }
}

#[test]
fn a_peer_with_neither_branch_learns_of_a_fork() {
    let mut network = Network::of(14, 2);
    let mut author = Author::new(7, 1);
    let shared = author.run(3);
    let mut twin = author.clone();
    let (one, other) = (author.run(1), twin.run(2));
    for replica in &mut network.replicas {
        replica.stored.push(shared.clone());
    }
    let proof = ForkProof::new(author.feed(), *one.claim(), *other.claim()).unwrap();
    network.replicas[0].proofs.push(CloseProof::Fork(proof));
    network.restart(0);
    network.restart(1);
    let link = network.link(0, 1);
    network.up(link);
    network.settle(10_000);
    network.check_equal();
    let feeds = network.replicas[1].machine.feeds();
    assert!(feeds.is_closed(&author.feed()));
    assert_eq!(feeds.head(&author.feed()).seq, 3);
}

#[test]
fn a_full_replica_says_so_and_is_sent_the_feeds_that_it_names() {
    let mut network = Network::of(8, 1);
    let limits = FeedLimits {
        authors_max: 2,
        ..FeedLimits::default()
    };
    network
        .replicas
        .push(Replica::new(Author::new(1, 1), limits));
    let link = network.link(0, 1);
    network.up(link);
    sets(&mut network, 0, 10);
    sets(&mut network, 1, 10);
    network.settle(10_000);
    let mut other = Author::new(50, 1);
    for _ in 0..2 {
        let run = other.run(3);
        network.replicas[0].stored.push(run.clone());
    }
    network.restart(0);
    sets(&mut network, 0, 10);
    network.settle(200_000);
    let full = network.replicas[1].machine.feeds();
    assert!(full.is_full());
    assert_eq!(full.frontier().count(), 2, "no new feed");
    assert_eq!(
        full.head(&network.replicas[0].author.feed()).seq,
        20,
        "known feeds go on"
    );
    assert!(network.replicas[0].machine.is_whole() && network.replicas[1].machine.is_whole());
}

#[test]
fn events_lost_by_a_disk_are_fetched_again() {
    let mut network = Network::of(9, 2);
    let link = network.link(0, 1);
    network.up(link);
    for _ in 0..5 {
        sets(&mut network, 0, 10);
    }
    network.settle(10_000);
    let feed = network.replicas[0].author.feed();
    network.replicas[1].stored.truncate(2);
    network.replicas[1].seen.truncate(20);
    network.give(1, FeedInput::Lost { feed, seq: 20 });
    network.settle(10_000);
    network.check_equal();
    assert_eq!(network.replicas[1].stored.len(), 5);
}

#[test]
fn a_restored_replica_learns_that_it_is_behind_itself() {
    let mut network = Network::of(10, 2);
    let link = network.link(0, 1);
    network.up(link);
    sets(&mut network, 0, 10);
    let backup = (
        network.replicas[0].stored.clone(),
        network.replicas[0].author.clone(),
    );
    sets(&mut network, 0, 10);
    network.settle(10_000);
    assert_eq!(network.replicas[0].own_ahead, 0);
    (network.replicas[0].stored, network.replicas[0].author) = backup;
    network.restart(0);
    network.settle(10_000);
    assert_eq!(network.replicas[0].own_ahead, 1);
    assert_eq!(
        network.replicas[0]
            .machine
            .feeds()
            .head(&network.replicas[1].author.feed())
            .seq,
        0
    );
    network.check_equal();
}

/// A backup was restored, and the process continues its feed before it meets any peer. Publishing those writes would
/// fork the feed, and every replica would lose the events that the backup lacks.
#[test]
fn offline_writes_of_a_restored_replica_cause_no_fork() {
    for written_alone in [5, 30] {
        let mut network = Network::of(10, 2);
        let link = network.link(0, 1);
        network.up(link);
        sets(&mut network, 0, 10);
        let backup = (
            network.replicas[0].stored.clone(),
            network.replicas[0].author.clone(),
        );
        sets(&mut network, 0, 10);
        network.settle(10_000);
        network.down(link);
        (network.replicas[0].stored, network.replicas[0].author) = backup;
        network.restart(0);
        let first = &mut network.replicas[0];
        let (feed, stored) = (first.author.feed(), first.stored.clone().into_iter());
        let own = stored.filter(|run| *run.feed() == feed);
        first.machine.continue_feed(feed, 0, own);
        sets(&mut network, 0, written_alone);
        network.up(link);
        network.settle(100_000);
        network.check_equal();
        let feed = network.replicas[0].author.feed();
        let feeds = network.replicas[0].machine.feeds();
        assert_eq!((feeds.head(&feed).seq, feeds.is_closed(&feed)), (20, false));
        assert_eq!(network.replicas[0].own_ahead, 1);
    }
}

/// They hold the same events of it, and what one has above its end will never come to the other.
#[test]
fn two_ends_of_one_feed_become_one() {
    let mut liar = Author::new(9, 1);
    let runs = [liar.run(1), liar.run(1)];
    let end = |run: &Run| {
        let claim = Some(*run.claim());
        CloseProof::Author(AuthorClose::sign(
            &store(),
            liar.feed(),
            claim,
            &liar.signer,
        ))
    };
    let mut network = Network::of(12, 2);
    network.replicas[0].stored.push(runs[0].clone());
    network.replicas[0].proofs.push(end(&runs[1]));
    network.replicas[1].stored.extend(runs.clone());
    network.replicas[1].proofs.push(end(&runs[0]));
    (0..2).for_each(|replica| network.restart(replica));
    let heads = [0, 1].map(|at: usize| network.replicas[at].machine.feeds().head(&liar.feed()).seq);
    assert_eq!(heads, [1, 1]);
    let link = network.link(0, 1);
    network.up(link);
    network.settle(10_000);
    network.check_equal();
    for replica in &network.replicas {
        let proof = replica.machine.feeds().proof(&liar.feed());
        assert_eq!(proof.unwrap().close_at(), 1);
    }
}

#[test]
fn replicas_on_two_branches_find_the_fork_and_end_the_feed_alike() {
    for (shared, one, other) in [
        (0, 1, 1),
        (0, 3, 1),
        (1, 2, 40),
        (300, 40, 200),
        (300, 1, 0),
    ] {
        let mut network = Network::new(11);
        let author = Author::new(1, 1);
        network.add(author);
        for _ in 0..shared {
            sets(&mut network, 0, 2);
        }
        let twin = network.replicas[0].author.clone();
        let stored = network.replicas[0].stored.clone();
        network.add(twin);
        network.replicas[1].stored = stored;
        network.add(Author::new(2, 1));
        network.add(Author::new(3, 1));
        network.restart(1);
        (0..one).for_each(|_| sets(&mut network, 0, 3));
        (0..other).for_each(|_| sets(&mut network, 1, 4));
        // Each branch reaches another replica before the branches meet.
        for (one, other) in [(0, 2), (1, 3), (2, 3), (0, 1)] {
            let link = network.link(one, other);
            network.up(link);
            network.settle(100_000);
        }
        let feed = network.replicas[0].author.feed();
        let is_forked = other > 0;
        for replica in &network.replicas {
            let feeds = replica.machine.feeds();
            assert_eq!(feeds.is_closed(&feed), is_forked, "{shared} {one} {other}");
            let left = if is_forked {
                shared * 2
            } else {
                shared * 2 + one * 3
            };
            assert_eq!(feeds.head(&feed).seq, left);
            assert_eq!(replica.closed.len(), usize::from(is_forked));
        }
        let digests = network
            .replicas
            .iter()
            .map(|replica| replica.machine.feeds().digest());
        let digests: std::collections::BTreeSet<_> = digests.collect();
        assert_eq!(digests.len(), 1);
    }
}

#[test]
fn only_the_first_comparison_of_a_link_begins_a_catch_up() {
    // Whether the second replica ever catches up, and whether it ever awaits events, until it has this many.
    let receive = |network: &mut Network, events: usize| {
        let mut found = (false, false);
        for _ in 0..100_000 {
            network.pass(1);
            let machine = &network.replicas[1].machine;
            found.0 |= machine.is_catching_up();
            found.1 |= machine.awaits_events();
        }
        assert_eq!(network.replicas[1].seen.len(), events);
        found
    };
    let mut network = Network::of(1, 2);
    let link = network.link(0, 1);
    network.links[link].options.bytes_per_s = Some(10_000);
    sets(&mut network, 0, 2_000);
    network.up(link);
    assert_eq!(receive(&mut network, 2_000), (true, true));

    sets(&mut network, 0, 2_000);
    let beacon = network.replicas[0].machine.beacon_to_all();
    network.post(link, 0, beacon);
    assert_eq!(receive(&mut network, 4_000), (false, true));
}
