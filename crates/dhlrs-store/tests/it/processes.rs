//! Each process writes a feed of its own: restarts, backups, copies and wrong clocks cost nothing.

use dhlrs_bag::Edit;

use crate::bench::{Bench, path, resolvers};
use crate::drafts;
use crate::feeds::feeds;
use crate::mesh::{Mesh, replicated};

/// Nothing is lost, void or forked, and all show the same.
#[track_caller]
fn assert_whole(mesh: &mut Mesh, expected: &[(&str, &str)]) {
    mesh.settle();
    mesh.assert_equal();
    for at in 0..mesh.nodes.len() {
        for (label, value) in expected {
            assert_eq!(
                mesh.nodes[at].shown(label).as_deref(),
                Some(*value),
                "{label}"
            );
        }
        assert_eq!(drafts::list(&mut mesh.nodes[at]), []);
        assert_eq!(
            mesh.nodes[at].store.replica().feeds_closed().count(),
            0,
            "no fork"
        );
    }
}

#[test]
fn offline_writes_before_a_restart_reach_a_newcomer() {
    for window in [None, Some(7)] {
        let mut mesh = Mesh::with_window(2, window);
        for n in 0..100 {
            mesh.nodes[0].set(&format!("n{n}"), n);
        }
        mesh.restart(0);
        mesh.link(0, 1);
        mesh.settle();
        assert_eq!(mesh.nodes[1].store.published().root().len(), 100);
        mesh.nodes[0].set("one", 1);
        for _ in 0..2 {
            mesh.restart(0);
            assert!(mesh.nodes[0].store.is_open());
        }
        assert_whole(&mut mesh, &[("n0", "0"), ("n99", "99"), ("one", "1")]);
    }
}

#[test]
fn a_backup_that_is_put_back_needs_no_flag() {
    for (restored, restarts) in [(false, 0), (false, 2), (true, 0)] {
        let mut mesh = Mesh::of(2);
        mesh.link(0, 1);
        mesh.nodes[0].set("a", 1);
        mesh.settle();
        let backup = mesh.nodes[0].disk.clone();
        mesh.nodes[0].set("b", 2);
        mesh.settle();
        mesh.cut(0, 1);
        mesh.nodes[0].disk = backup;
        mesh.restart_as(0, restored);
        mesh.nodes[0].set("c", 3);
        (0..restarts).for_each(|_| mesh.restart(0));
        mesh.nodes[0].set("d", 4);
        mesh.link(0, 1);
        assert_whole(&mut mesh, &[("a", "1"), ("b", "2"), ("c", "3"), ("d", "4")]);
    }
}

/// The copy is made between any two tickets, and the original goes on.
#[test]
fn a_directory_copied_during_writes_and_put_back_forks_no_feed() {
    for copied in 0..12 {
        let mut mesh = Mesh::of(2);
        mesh.link(0, 1);
        let mut copy = Vec::new();
        for n in 0..12 {
            mesh.nodes[0].at_once = false;
            mesh.nodes[0].set_later(&format!("n{n}"), n);
            if n == copied {
                copy = mesh.nodes[0].disk.clone();
            }
            mesh.nodes[0].at_once = true;
            mesh.nodes[0].sync();
            mesh.deliver();
        }
        mesh.nodes[0].disk = copy;
        mesh.restart(0);
        mesh.nodes[0].set("again", 1);
        assert_whole(&mut mesh, &[("n0", "0"), ("n11", "11"), ("again", "1")]);
    }
}

#[test]
fn one_image_on_three_devices_is_three_authors() {
    let mut mesh = Mesh::of(4);
    mesh.nodes[0].set("image", 1);
    let image = mesh.nodes[0].disk.clone();
    for (at, node) in mesh.nodes[..3].iter_mut().enumerate() {
        let mut device = Bench::of(replicated(1, true), resolvers());
        device.disk.clone_from(&image);
        // Each start has other random bytes.
        device.syncs = 10 + at;
        device.restart_as(replicated(1, true), resolvers());
        device.set(&format!("device{at}"), 1);
        *node = device;
    }
    (0..3).for_each(|at| mesh.link(at, at + 1));
    let devices = [("device0", "1"), ("device1", "1"), ("device2", "1")];
    assert_whole(&mut mesh, &[&[("image", "1")][..], &devices].concat());
}

/// By how much the wall clock of a replica is off, in milliseconds, before it is set right.
const OFF_MS: [i64; 5] = [
    -1_700_000_000_000,
    -1_200_000,
    7_200_000,
    3 * 86_400_000,
    1 << 41,
];

#[test]
fn a_wrong_clock_hides_delays_and_withdraws_nothing() {
    for off_ms in OFF_MS {
        let mut mesh = Mesh::of(2);
        for node in &mut mesh.nodes {
            node.now.wall_ms = 1_700_000_000_000;
        }
        mesh.link(0, 1);
        mesh.nodes[0].set("right", 1);
        mesh.settle();
        let right_ms = mesh.nodes[0].now.wall_ms;
        mesh.nodes[0].now.wall_ms = right_ms.saturating_add_signed(off_ms);
        mesh.restart(0);
        assert_whole(&mut mesh, &[("right", "1")]);
        mesh.nodes[0].set("wrong", 1);
        mesh.nodes[0].set("right", 2);
        assert_whole(&mut mesh, &[("right", "2"), ("wrong", "1")]);
        mesh.nodes[0].now.wall_ms = right_ms + 60_000;
        mesh.nodes[1].set("right", 3);
        assert_whole(&mut mesh, &[("right", "3"), ("wrong", "1")]);
        mesh.nodes[0].set("right", 4);
        assert_whole(&mut mesh, &[("right", "4"), ("wrong", "1")]);
    }
}

/// The first of January of a year, give or take a few days.
const fn year_ms(year: u64) -> u64 {
    (year - 1970) * 31_557_600_000
}

#[test]
fn the_later_of_two_concurrent_writes_wins_in_any_year() {
    for year in [2035, 2090, 2250] {
        let mut mesh = Mesh::of(2);
        mesh.nodes[0].now.wall_ms = year_ms(year);
        mesh.nodes[1].now.wall_ms = year_ms(year) + 5_000;
        (1..=5).for_each(|n| _ = mesh.nodes[0].set("valve", n));
        mesh.nodes[1].set("valve", 9);
        mesh.link(0, 1);
        assert_whole(&mut mesh, &[("valve", "9")]);
    }
}

#[test]
fn a_change_from_a_clock_that_was_centuries_ahead_is_warned_of() {
    let mut mesh = Mesh::of(2);
    mesh.nodes[0].now.wall_ms = year_ms(2245);
    mesh.nodes[0].set("valve", 1);
    mesh.nodes
        .iter_mut()
        .for_each(|node| node.now.wall_ms = year_ms(2045));
    mesh.link(0, 1);
    assert_whole(&mut mesh, &[("valve", "1")]);
    mesh.nodes[1].set("valve", 2);
    let warnings = mesh.nodes[1].warnings();
    let told = warnings
        .iter()
        .filter(|text| text.contains("dated 200 years ahead"));
    assert_eq!(told.count(), 1, "{warnings:?}");
}

#[test]
fn a_clock_that_jumps_by_centuries_is_warned_of_and_ignored() {
    let mut mesh = Mesh::of(1);
    mesh.nodes[0].now.wall_ms = year_ms(2045);
    mesh.nodes[0].set("valve", 1);
    mesh.nodes[0].now.wall_ms = year_ms(2345);
    mesh.restart(0);
    let node = &mut mesh.nodes[0];
    (2..=4).for_each(|n| _ = node.set("valve", n));
    let [warning] = &node.warnings()[..] else {
        panic!("one warning");
    };
    assert!(warning.contains("not trusted: it is 300 years ahead"));
    let latest = feeds(node).rows.iter().map(|row| row.stamp.wall_ms()).max();
    assert_eq!(latest, Some(year_ms(2045)));
}

#[test]
fn a_bag_with_values_of_fifty_processes_is_removed_by_a_new_one() {
    let mut mesh = Mesh::of(3);
    mesh.link(0, 1);
    mesh.link(1, 2);
    for n in 0..50 {
        mesh.nodes[0].set(&format!("bag.n{n}"), n);
        mesh.restart(0);
    }
    mesh.settle();
    mesh.restart(2);
    let edit = Edit::Remove { path: path("bag") };
    mesh.nodes[2].write(vec![edit.into()]).unwrap();
    assert_whole(&mut mesh, &[]);
    assert_eq!(mesh.nodes[0].store.published().root().len(), 0);
}

#[test]
fn the_dependencies_of_an_event_do_not_grow_with_the_number_of_processes() {
    let mut mesh = Mesh::of(1);
    for n in 0..75 {
        let edit = Edit::Remove { path: path("bag") };
        _ = mesh.nodes[0].write(vec![edit.into()]);
        mesh.nodes[0].set(&format!("bag.n{n}"), n);
        mesh.restart(0);
    }
    let store = &mesh.nodes[0].store;
    let held: Vec<_> = store.replica().feeds_held().map(|(feed, _)| feed).collect();
    assert_eq!(held.len(), 75);
    let events = held.iter().flat_map(|feed| store.replica().events_of(feed));
    let names = events.map(|stored| stored.event.deps.len()).max();
    assert!(names <= Some(3), "{names:?}");
}

/// Older versions signed some time after they had acknowledged, and left the last events of a process without a signature.
#[test]
fn the_unsigned_end_of_an_older_log_counts_and_is_signed_in_another_feed() {
    let mut mesh = Mesh::of(2);
    mesh.link(0, 1);
    mesh.nodes[1].set("b.x", 1);
    mesh.settle();
    for round in 1..4 {
        mesh.nodes[0].set("a", round);
        mesh.settle();
        mesh.cut(0, 1);
        let edit = Edit::Remove { path: path("b.x") };
        _ = mesh.nodes[0].write(vec![edit.into()]);
        mesh.nodes[0].set("a", 10 * round);
        // The signature of the last write.
        mesh.nodes[0].disk.pop();
        mesh.restart(0);
        let last = (10 * round).to_string();
        assert_eq!(mesh.nodes[0].shown("a"), Some(last.clone()));
        mesh.link(0, 1);
        assert_whole(&mut mesh, &[("a", &last)]);
        assert_eq!(mesh.nodes[1].shown("b.x"), None);
        let status = feeds(&mut mesh.nodes[1]);
        assert_eq!(status.rows.iter().map(|row| row.void).sum::<u64>(), 0);
    }
}

/// Writes that others made after a hot backup survive, even though the backup ends in unsigned writes.
#[test]
fn the_unsigned_end_of_an_old_copy_hides_nothing_newer() {
    let mut mesh = Mesh::of(2);
    mesh.link(0, 1);
    mesh.nodes[0].set("a", 1);
    let mut copy = mesh.nodes[0].disk.clone();
    copy.pop();
    mesh.settle();
    mesh.nodes[1].set("a", 2);
    mesh.settle();
    mesh.nodes[0].disk = copy;
    mesh.restart(0);
    assert_whole(&mut mesh, &[("a", "2")]);
}

/// With a root a process goes on in its feed. Peers may know more of it, also after a second start.
#[test]
fn a_backup_of_a_member_forks_no_feed() {
    for restarts in 0..3 {
        let mut mesh = Mesh::around_root(3);
        mesh.nodes[1].set("a", 1);
        mesh.settle();
        let backup = mesh.nodes[1].disk.clone();
        mesh.nodes[1].set("b", 2);
        mesh.settle();
        mesh.cut(0, 1);
        mesh.nodes[1].disk = backup;
        mesh.restart(1);
        // More than one run in one ticket.
        mesh.nodes[1].at_once = false;
        (0..80).for_each(|n| mesh.nodes[1].set_later("c", n));
        mesh.nodes[1].at_once = true;
        mesh.nodes[1].sync();
        (0..restarts).for_each(|_| mesh.restart(1));
        mesh.link(0, 1);
        mesh.settle();
        mesh.assert_equal();
        assert_eq!(mesh.nodes[2].shown("b").as_deref(), Some("2"));
        let forked = mesh
            .nodes
            .iter()
            .map(|node| node.store.replica().feeds_closed().count());
        assert_eq!(forked.sum::<usize>(), 0, "{restarts} restarts");
        let is_draft = drafts::list(&mut mesh.nodes[1])
            .iter()
            .any(|draft| draft.event.path == "c");
        assert!(is_draft || mesh.nodes[2].shown("c").is_some());
    }
}

/// Writes one value in each of so many processes, and gives the feeds that there are.
fn write_in_processes(mesh: &mut Mesh, count: usize, limit: usize) -> usize {
    for n in 0..count {
        let mut config = replicated(1, true);
        config.replication.as_mut().unwrap().limits.authors_max = limit;
        mesh.nodes[0].restart_as(config, resolvers());
        mesh.nodes[0].set(&format!("n{n}"), n as i64);
    }
    mesh.nodes[0].store.replica().reduced().len()
}

#[test]
fn above_the_limit_a_process_continues_the_last_feed_and_warns() {
    let mut mesh = Mesh::of(2);
    assert_eq!(write_in_processes(&mut mesh, 10, 10), 10);
    assert_eq!(mesh.nodes[0].warnings(), Vec::<String>::new());
    assert_eq!(write_in_processes(&mut mesh, 4, 10), 10);
    let warnings = mesh.nodes[0].warnings().join("\n");
    assert!(warnings.contains("--restored"), "{warnings}");
    // Another author writes on, and so does who had a feed.
    mesh.nodes[1].set("other", 1);
    mesh.link(0, 1);
    assert_whole(
        &mut mesh,
        &[("n0", "0"), ("n3", "3"), ("n4", "4"), ("other", "1")],
    );
    mesh.nodes[0].set("n4", 5);
    assert_whole(&mut mesh, &[("n4", "5")]);
}

#[test]
fn above_the_limit_only_a_process_without_a_feed_is_refused() {
    let mut mesh = Mesh::of(2);
    write_in_processes(&mut mesh, 5, 5);
    let mut config = replicated(2, true);
    config.replication.as_mut().unwrap().limits.authors_max = 5;
    mesh.nodes[1].restart_as(config, resolvers());
    mesh.link(0, 1);
    mesh.settle();
    let refused = mesh.nodes[1].write(vec![crate::bench::set("a", 1)]);
    assert_eq!(
        refused.unwrap_err().kind(),
        dhlrs_wire::RefusalKind::StoreFull
    );
}

/// It was promised that the directory is never put back. Where it was all the same, the neighbour that knows more is heard
/// before anything leaves.
#[test]
fn a_continued_feed_yields_to_the_events_that_a_neighbour_has() {
    for restarts in 0..3 {
        let mut mesh = Mesh::of(2);
        mesh.link(0, 1);
        write_in_processes(&mut mesh, 2, 2);
        mesh.cut(0, 1);
        mesh.link(0, 1);
        mesh.settle();
        let backup = mesh.nodes[0].disk.clone();
        write_in_processes(&mut mesh, 1, 2);
        mesh.nodes[0].set("b", 2);
        mesh.cut(0, 1);
        mesh.link(0, 1);
        mesh.settle();
        mesh.cut(0, 1);
        mesh.nodes[0].disk = backup;
        for _ in 0..=restarts {
            write_in_processes(&mut mesh, 1, 2);
            mesh.nodes[0].set("c", 3);
        }
        mesh.link(0, 1);
        mesh.settle();
        mesh.assert_equal();
        assert_eq!(mesh.nodes[1].shown("b").as_deref(), Some("2"));
        assert_eq!(
            mesh.nodes[1].store.replica().feeds_closed().count(),
            0,
            "no fork"
        );
        let is_draft = drafts::list(&mut mesh.nodes[0])
            .iter()
            .any(|draft| draft.event.path == "c");
        assert!(is_draft || mesh.nodes[1].shown("c").is_some());
    }
}

/// The root has compacted what the member wrote, and something of it was removed since.
#[test]
fn writes_in_a_backup_of_a_member_are_not_drafts_after_a_compaction() {
    for restarts in 0..2 {
        let mut mesh = Mesh::around_root(3);
        (0..5).for_each(|n| _ = mesh.nodes[1].set(&format!("x{n}"), n));
        mesh.settle();
        let backup = mesh.nodes[1].disk.clone();
        let edit = Edit::Remove { path: path("x1") };
        mesh.nodes[0].write(vec![edit.into()]).unwrap();
        for _ in 0..3 {
            (0..3).for_each(|at| _ = mesh.nodes[at].set(&format!("more{at}"), 1));
            crate::rooted::let_the_root_mark(&mut mesh);
        }
        mesh.cut(0, 1);
        mesh.nodes[1].disk = backup;
        mesh.restart(1);
        (0..restarts).for_each(|_| mesh.restart(1));
        mesh.link(0, 1);
        mesh.settle();
        mesh.settle();
        mesh.assert_equal();
        assert_eq!(drafts::list(&mut mesh.nodes[1]), []);
        assert_eq!(mesh.nodes[1].warnings(), Vec::<String>::new());
    }
}
