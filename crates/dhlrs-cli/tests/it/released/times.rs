//! Changes without a principal keep the times that their node has stored in `N.times`. Their senders' clocks are earlier.

use super::Release;
use crate::replicas::copy;

/// The last release that stored no principals.
const COMMIT: &str = "47a1107";

#[test]
fn a_time_selects_the_state_by_the_clock_of_the_node() {
    let release = Release::new(COMMIT);
    release.directory("hub");
    let server = release.world.serve(&["--store", "main"]);
    // The sender has dated revision 4, which adds `n`, at 27.019.
    for (time, has_n) in [("27.034", false), ("27.035", true)] {
        let time = format!("2026-12-31T02:10:{time}Z");
        let restore = ["restore", "//main", "--from", "hub", "--at", &time];
        release.ask(&server, &restore);
        let listed = release.ask(&server, &["ls", "//main"]);
        assert_eq!(listed.contains("n\t7"), has_n, "at {time}: {listed}");
    }
}

#[test]
fn the_history_of_a_member_has_the_times_of_its_log() {
    let release = Release::new(COMMIT);
    copy(
        &release.path("cluster/shop/1"),
        &release.world.path("member"),
    );
    let list = ["log", "//shop", "--from", "member", "--json"];
    let listed = release.world.dhlrs(&list).ok();
    let first = listed.lines().last().unwrap();
    // The sender has dated revision 1 at 32.475.
    assert!(first.contains("2026-12-31T02:10:32.499Z"), "{first}");
}
