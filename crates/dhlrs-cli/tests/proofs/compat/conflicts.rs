//! This version keeps open conflicts across compaction points, whose results stay those of an earlier version.

use super::{apart, compact};
use crate::node::{Node, STORE, at, meet};
use crate::program::{Program, ROOT_KEY_FILE, Version};

#[test]
#[ignore = "needs the program of a release"]
fn stay_open_at_a_base_of_this_version() {
    stay_open(Version::Present, Version::Earlier);
}

#[test]
#[ignore = "needs the program of a release"]
fn stay_open_at_a_member_of_this_version() {
    stay_open(Version::Earlier, Version::Present);
}

fn stay_open(base_version: Version, team_version: Version) {
    let [base, team, late] = [base_version, team_version, base_version].map(Program::new);
    let store = format!("{STORE}={}", base.rooted_kind());
    let mut base = Node::new(
        &base,
        "base",
        &["--store", &store, "--root-key", ROOT_KEY_FILE],
    );
    let mut team = Node::new(&team, "team", &["--store", &store, "--connect", base.url()]);
    make_conflicts(&mut base, &mut team);
    let (present, earlier) = match base_version {
        Version::Present => (&base, &team),
        Version::Earlier => (&team, &base),
    };
    let listed = || present.ask(&["conflicts", &at("")]);
    let before = listed();
    assert_eq!(before.lines().count(), 4, "{before}");
    compact(&team, &team);
    meet(&[&base, &team]);
    assert_eq!(listed(), before);

    // It takes the member's checkpoint only if that has the hash which the base has signed.
    let late = Node::new(&late, "late", &["--store", &store, "--connect", team.url()]);
    meet(&[&team, &late]);
    earlier.set("gate", "ajar");
    earlier.set("pump.make", "new");
    meet(&[&base, &team]);
    assert_eq!(listed(), "");
}

/// Two values of `gate`, and half of the record `pump`.
fn make_conflicts(base: &mut Node, team: &mut Node) {
    base.ask(&["grant", &at(""), team.key()]);
    base.set("pump.make", "old");
    meet(&[base, team]);
    apart(
        base,
        |base| {
            base.ask(&["rm", &at("pump")]);
            base.set("gate", "shut");
        },
        team,
        |team| {
            team.set("pump.hours", "7");
            team.set("gate", "open");
        },
    );
}
