//! This version keeps open conflicts across compaction points, whose results stay those of an earlier version.

use super::{MARK_WRITES, apart, compact};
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

#[test]
#[ignore = "needs the program of a release"]
fn a_hub_lists_the_overruled_edit_of_an_earlier_replica() {
    let [hub, office, team] =
        [Version::Present, Version::Present, Version::Earlier].map(Program::new);
    let store = format!("{STORE}={}", hub.rooted_kind());
    let mut hub = Node::new(
        &hub,
        "hub",
        &["--store", &store, "--root-key", ROOT_KEY_FILE],
    );
    let options = ["--store", &store, "--connect", hub.url()];
    let office = Node::new(&office, "office", &options);
    let mut team = Node::new(&team, "team", &options);
    for member in [&office, &team] {
        hub.ask(&["grant", &at(""), member.key()]);
    }
    hub.ask(&[
        "set",
        &at("pump"),
        r#"{"make":"old","hours":1,"parts":[{"id":1},{"id":2}]}"#,
        "--type=json",
    ]);
    meet(&[&hub, &office, &team]);
    assert!(hub.ask(&["status", "--json"]).contains("partial_removals"));

    hub.terminate();
    office.ask(&["mv", &at("pump.parts.#1"), &at("pump.parts.#0")]);
    office.ask(&["rm", &at("pump")]);
    team.set("pump.hours", "7");
    hub.start();
    meet(&[&hub, &office, &team]);
    compact(&team, &team);
    meet(&[&hub, &office, &team]);
    assert!(!team.ask(&["ls", &at("")]).contains("pump"));

    hub.ask(&["conflicts", "--restore", &at("pump")]);
    // An unchanged value makes no event.
    for prefix in ["a", "b", "c"] {
        team.set_all((1..=MARK_WRITES).map(|number| (format!("{prefix}{number}"), 0)));
    }
    compact(&team, &team);
    team.terminate();
    team.start();
    meet(&[&hub, &office, &team]);
    for (field, value) in [("pump.hours", "7"), ("pump.make", "old")] {
        assert_eq!(team.ask(&["get", &at(field)]).trim(), value);
    }
    assert_eq!(office.ask(&["conflicts", &at("")]), "");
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
