//! Stores with a root key: write access, and the behaviour while the root-key node is offline or being moved.

use dhlrs_process_testkit::until;
use serde_json::Value as Json;

use crate::world::{Server, World, text};

/// Makes the root key, and says it.
fn root_key(world: &World) -> String {
    let key = world.dhlrs(&["key", "--identity", "root.key"]).ok();
    key.trim().to_owned()
}

pub(crate) fn serve(world: &World, name: &str, store: &str, more: &[&str]) -> Server {
    let dir = world.path(name.split('/').next().unwrap());
    let words = ["--name", name, "--data", text(&dir), "--store", store];
    let fast = ["--gossip-interval", "500ms"];
    world.serve(&[&words, fast.as_slice(), more].concat())
}

pub(crate) fn keeper(world: &World, name: &str, more: &[&str]) -> Server {
    let key = ["--root-key", "root.key"];
    serve(world, name, "field=replicated", &[&key, more].concat())
}

pub(crate) fn json(world: &World, node: &Server, words: &[&str]) -> Json {
    let out = node.dhlrs(world, &[words, &["--json"]].concat()).ok();
    serde_json::from_str(&out).unwrap()
}

fn standing(world: &World, node: &Server) -> Json {
    json(world, node, &["control", "show", "//field"])["standing"].clone()
}

#[track_caller]
fn until_shown(world: &World, node: &Server, address: &str, value: &str) {
    until(&format!("{address} is {value}"), || {
        node.dhlrs(world, &["get", address]).out.trim() == value
    });
}

#[track_caller]
fn until_writes(world: &World, node: &Server) {
    until("it may write", || standing(world, node) == "granted");
}

/// Returns the `--store` value for further replicas, the root-key node, and a synced node that has a grant.
pub(crate) fn base_and_team(world: &World) -> (String, Server, Server) {
    let store = format!("field=replicated,root={}", root_key(world));
    let base = keeper(world, "base/main", &[]);
    let team = serve(world, "team/main", &store, &["--connect", &base.url]);
    base.dhlrs(world, &["grant", "//field", &team.key]).ok();
    until_writes(world, &team);
    base.dhlrs(world, &["set", "//field/a", "1"]).ok();
    until_shown(world, &team, "//field/a", "1");
    (store, base, team)
}

#[test]
fn a_writer_without_a_grant_is_shown_the_grant_command() {
    let world = World::new();
    let root = root_key(&world);
    let base = keeper(&world, "base/main", &[]);
    let store = format!("field=replicated,root={root}");
    let team = serve(&world, "team/main", &store, &["--connect", &base.url]);
    base.dhlrs(&world, &["set", "//field/plan", "go"]).ok();
    until_shown(&world, &team, "//field/plan", "go");
    let refused = team.dhlrs(&world, &["set", "//field/teams.a", "1"]);
    let line = format!("dhlrs grant '//field' {}", team.key);
    assert!(refused.fails(3).contains(&line));

    let words = ["grant", "//field", &team.key, "teams", "--bytes", "20KiB"];
    assert!(
        team.dhlrs(&world, &words)
            .fails(3)
            .contains("does not have the root key")
    );
    base.dhlrs(&world, &words).ok();
    until_writes(&world, &team);
    team.dhlrs(&world, &["set", "//field/teams.a", "1"]).ok();
    until_shown(&world, &base, "//field/teams.a", "1");
    let outside = team.dhlrs(&world, &["set", "//field/plan", "stay"]);
    assert!(outside.fails(3).contains("below teams"));
    let large = "x".repeat(30_000);
    let much = team.dhlrs(&world, &["set", "//field/teams.a", &large]);
    assert!(much.fails(3).contains("larger grant"));
    let shown = team.dhlrs(&world, &["control", "show", "//field"]).ok();
    assert!(
        shown.contains("may write everything below teams"),
        "{shown}"
    );

    base.dhlrs(&world, &["revoke", "//field", &team.key]).ok();
    until("it is revoked", || standing(&world, &team) == "revoked");
    assert_eq!(crate::status::problems(&world, &team), ["key_revoked"]);
    team.dhlrs(&world, &["set", "//field/teams.a", "2"])
        .fails(3);
    base.dhlrs(&world, &words).fails(3);
}

#[test]
fn members_keep_working_while_the_root_is_offline() {
    let world = World::new();
    let (store, base, team) = base_and_team(&world);
    base.kill();
    team.dhlrs(&world, &["set", "//field/b", "2"]).ok();
    let new = serve(&world, "new/main", &store, &["--connect", &team.url]);
    until_shown(&world, &new, "//field/a", "1");
    until_shown(&world, &new, "//field/b", "2");
    let base = keeper(&world, "base/main", &["--connect", &team.url]);
    until_shown(&world, &base, "//field/b", "2");
    base.dhlrs(&world, &["grant", "//field", &new.key]).ok();
    until_writes(&world, &new);
    new.dhlrs(&world, &["set", "//field/c", "3"]).ok();
    until_shown(&world, &base, "//field/c", "3");
}

#[test]
fn the_roots_key_moves_to_another_machine() {
    let world = World::new();
    let (_, base, team) = base_and_team(&world);
    assert_eq!(base.terminate().code, 0);

    let moved = keeper(&world, "moved/main", &["--restored"]);
    let early = moved.dhlrs(&world, &["control", "adopt", "//field"]);
    assert!(early.fails(4).contains("--alone"));
    assert_eq!(moved.terminate().code, 0);
    let moved = keeper(
        &world,
        "moved/main",
        &["--restored", "--connect", &team.url],
    );
    until_shown(&world, &moved, "//field/a", "1");
    let waits = moved.dhlrs(&world, &["grant", "//field", &moved.key]);
    assert!(waits.fails(4).contains("dhlrs control adopt"));
    moved.dhlrs(&world, &["control", "adopt", "//field"]).ok();
    until_writes(&world, &moved);
    moved.dhlrs(&world, &["set", "//field/b", "2"]).ok();
    until_shown(&world, &team, "//field/b", "2");

    // The old machine was forgotten, and goes on with the same key.
    let base = keeper(&world, "base/main", &[]);
    let stranger = "ab".repeat(32);
    base.dhlrs(&world, &["grant", "//field", &stranger]).ok();
    assert_eq!(base.terminate().code, 0);
    let base = keeper(&world, "base/main", &["--connect", &team.url]);
    for node in [&base, &team, &moved] {
        until("the fork is told", || {
            !json(&world, node, &["control", "show", "//field"])["forked_at"].is_null()
        });
    }
    let over = moved.dhlrs(&world, &["grant", "//field", &stranger]);
    assert!(over.fails(3).contains("used in two places"));
    for node in [&base, &team, &moved] {
        assert_eq!(node.dhlrs(&world, &["get", "//field/a"]).ok(), "1\n");
    }
}

/// The root key has moved without `--restored`. Unless the node listens to its peers first, it starts a second control log.
#[test]
fn a_root_that_knows_nothing_listens_first() {
    let world = World::new();
    let (_, base, team) = base_and_team(&world);
    let moved = keeper(&world, "moved/main", &["--connect", &team.url]);
    until_shown(&world, &moved, "//field/a", "1");
    let refused = moved.dhlrs(&world, &["grant", "//field", &moved.key]);
    assert!(refused.fails(4).contains("dhlrs control adopt"));
    for node in [&base, &team, &moved] {
        assert!(json(&world, node, &["control", "show", "//field"])["forked_at"].is_null());
    }
}

/// The refusal of the first attempt was the answer to all others.
#[test]
fn a_write_waits_until_its_process_may_write_again() {
    let world = World::new();
    let (store, base, team) = base_and_team(&world);
    assert_eq!(team.terminate().code, 0);
    let more = ["--restored", "--connect", &base.url];
    let team = serve(&world, "team/main", &store, &more);
    let words = ["set", "//field/b", "2", "--timeout", "60s"];
    team.dhlrs(&world, &words).ok();
    until_shown(&world, &base, "//field/b", "2");
}

#[test]
fn mistakes_with_a_root_are_reported() {
    let world = World::new();
    let root = root_key(&world);
    let fails = |words: &[&str], code: i32, said: &str| {
        let all = [&["serve", "--listen", "ws://127.0.0.1:0"], words].concat();
        let done = world.dhlrs(&all);
        let told = done.fails(code);
        assert!(told.contains(said), "{words:?}: {told}");
    };
    fails(
        &["--root-key", "none.key"],
        2,
        "dhlrs key --identity none.key",
    );
    fails(&["--root-key", "root.key", "--memory"], 2, "--memory");
    let other = world.path("other");
    let kept = ["--root-key", "root.key", "--data", text(&other)];
    fails(&kept, 2, "no store of this node has the root");
    fails(&["--evict-after", "1h"], 2, "--root-key");
    fails(
        &[&kept[..], &["--store", "field=replicated,retain=all"]].concat(),
        2,
        "retain=all cannot be used on the node",
    );
    let base = keeper(&world, "base/main", &[]);
    assert_eq!(base.terminate().code, 0);
    let dir = world.path("base");
    let without = ["--data", text(&dir), "--store", "field=replicated"];
    fails(&without, 2, &format!("root={root}"));
}

#[test]
fn nodes_whose_stores_differ_in_their_root_say_so() {
    let world = World::new();
    let root = root_key(&world);
    let other = world.dhlrs(&["key", "--identity", "other.key"]).ok();
    let base = keeper(&world, "base/main", &[]);
    let near = ["--connect", &base.url];
    let bare = serve(&world, "bare/main", "field=replicated", &near);
    let store = format!("field=replicated,root={}", other.trim());
    let wrong = serve(&world, "wrong/main", &store, &near);
    let store = format!("field=replicated,root={root}");
    let right = serve(&world, "right/main", &store, &near);
    let stranger = serve(&world, "stranger/main", "notes=replicated", &near);

    let says = |node: &Server, cause: &str| {
        until(cause, || {
            node.dhlrs(&world, &["feeds", "//field"])
                .ok()
                .contains(cause)
        });
    };
    for node in [&bare, &wrong] {
        says(
            node,
            &format!("exchanges nothing: its store has the root key {root}"),
        );
    }
    says(&base, "exchanges nothing: its store has no root key");
    says(
        &base,
        &format!("its store has the root key {}", other.trim()),
    );
    says(&right, "in sync");
    let peers = json(&world, &bare, &["feeds", "//field"])["peers"].take();
    assert_eq!(peers[0]["mismatch"]["root"], root.as_str());
    until("both mismatches are problems", || {
        crate::status::problems(&world, &base) == ["root_mismatch"; 2]
    });

    let warnings = |node: Server| node.terminate().err.matches("nothing is exchanged").count();
    assert_eq!(
        [bare, wrong, right, stranger, base].map(warnings),
        [1, 1, 0, 0, 2]
    );
}

#[test]
fn a_root_that_lives_for_a_moment_compacts_before_it_ends() {
    let world = World::new();
    let store = format!("field=replicated,root={}", root_key(&world));
    let base = keeper(&world, "base/main", &[]);
    let values: Vec<_> = (0..20_000).map(|n| format!("\"k{n}\":{n}")).collect();
    world.file("values.json", format!("{{{}}}", values.join(",")));
    base.dhlrs(
        &world,
        &["import", "//field", "values.json", "--timeout", "60s"],
    )
    .ok();
    base.kill();
    keeper(&world, "base/main", &[]).terminate();

    // Without the root key, this process writes no compaction point itself.
    let base = serve(&world, "base/main", &store, &[]);
    let shown = base.dhlrs(&world, &["control", "show", "//field"]).ok();
    assert!(shown.contains("compacted up to record 2"), "{shown}");
}
