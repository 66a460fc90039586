//! A replica that is offline for a while: `sync`, unconfirmed changes, and the transfer of attachments.

use dhlrs_process_testkit::until;

use crate::{
    desk::{Desk, is_quiet, says},
    world::{Server, World},
};

fn node(world: &World, name: &str, store: &str, more: &[&str]) -> Server {
    let own = format!("{name}/main");
    world.serve(&[&["--name", &own, "--data", name, "--store", store], more].concat())
}

fn camp(world: &World, more: &[&str]) -> Server {
    node(world, "camp", "field=replicated", more)
}

#[test]
fn after_sync_both_copies_have_all_changes() {
    let world = World::new();
    let camp = camp(&world, &[]);
    let rows: String = (0..2_000).map(|n| format!("t{n},{n}\n")).collect();
    world.file("trees.csv", format!("tree,cm\n{rows}"));
    camp.dhlrs(
        &world,
        &["import", "//field/trees", "trees.csv", "--key", "tree"],
    )
    .ok();
    let alone = camp.dhlrs(&world, &["sync", "//field", "--timeout", "5s"]);
    says(&alone, 4, &["no peer is connected", "--connect"]);
    let town = node(
        &world,
        "town",
        "field=replicated",
        &["--connect", &camp.url],
    );
    for round in ["1", "2", "3"] {
        town.dhlrs(&world, &["set", "//field/round", round]).ok();
        assert_eq!(
            camp.dhlrs(&world, &["sync", "//field"]).ok(),
            "in sync with town/main\n"
        );
        assert_eq!(
            camp.dhlrs(&world, &["get", "//field/round"]).ok().trim(),
            round
        );
        assert_eq!(
            town.dhlrs(&world, &["get", "//field/trees.t1999.cm"]).ok(),
            "1999\n"
        );
    }
}

#[test]
fn offline_feeds_counts_the_own_changes_that_no_peer_has_confirmed() {
    let world = World::new();
    let camp = camp(&world, &[]);
    let run = |words: &[&str]| camp.dhlrs(&world, words).ok();
    let offline = || {
        let feeds = run(&["feeds", "//field"]);
        feeds
            .lines()
            .find_map(|line| Some(line.strip_prefix("offline  ")?.to_owned()))
    };
    run(&["set", "//field/a", "1"]);
    let town = node(
        &world,
        "town",
        "field=replicated",
        &["--connect", &camp.url],
    );
    town.dhlrs(&world, &["set", "//field/b", "1"]).ok();
    run(&["sync", "//field"]);
    assert_eq!(offline(), None);
    town.terminate();
    until("the link is closed", || offline().is_some());
    assert_eq!(
        offline().unwrap(),
        "0 own changes that no other replica is known to have"
    );
    run(&["set", "//field/a", "2"]);
    assert_eq!(
        offline().unwrap(),
        "1 own change that no other replica is known to have"
    );
    assert!(run(&["feeds", "//field", "--json"]).ends_with(",\"unconfirmed\":1}\n"));
}

#[test]
fn a_copy_with_all_attachments_fetches_old_new_and_late_files() {
    let world = World::new();
    let attach = |node: &Server, path: &str| {
        world.file("leaf.png", path);
        node.dhlrs(&world, &["attach", &format!("//field/{path}"), "leaf.png"])
            .ok()
    };
    let missing = |node: &Server| {
        node.dhlrs(&world, &["attachments", "missing", "//field"])
            .ok()
    };
    // A node sends its files only to the peers that it dials.
    let first = camp(&world, &[]);
    let hash = attach(&first, "t1.leaf");
    let hub = node(
        &world,
        "hub",
        "field=replicated",
        &["--connect", &first.url],
    );
    let to_hub = ["--connect", hub.url.as_str()];
    hub.dhlrs(&world, &["sync", "//field"]).ok();
    assert_eq!(missing(&first), "");
    first.terminate();
    let lacking = format!("t1.leaf\t{}\t7\n", hash.trim());
    assert_eq!(missing(&hub), lacking);

    let town = node(&world, "town", "field=replicated,attachments=all", &to_hub);
    town.dhlrs(&world, &["sync", "//field"]).ok();
    assert_eq!(missing(&town), lacking);
    let waited = town.dhlrs(
        &world,
        &["sync", "//field", "--attachments", "--timeout", "5s"],
    );
    says(&waited, 4, &["1 attachment to fetch"]);
    let again = camp(&world, &to_hub);
    for path in ["t2.leaf", "t3", "loose"] {
        attach(&again, path);
    }
    again.dhlrs(&world, &["sync", "//field"]).ok();
    town.dhlrs(&world, &["sync", "//field", "--attachments"])
        .ok();
    again.terminate();
    hub.terminate();
    for path in ["t1.leaf", "t2.leaf", "t3", "loose"] {
        assert_eq!(
            town.dhlrs(&world, &["fetch", &format!("//field/{path}"), "-"])
                .ok(),
            path
        );
    }
}

#[test]
fn the_name_of_a_file_gives_its_media_type_and_a_dash_is_standard_output() {
    let desk = Desk::new();
    for (rest, mime) in [
        ("BARK.JPG", "image/jpeg"),
        ("bark", "application/octet-stream"),
        ("bark.jpg --mime image/webp", "image/webp"),
    ] {
        desk.world.file(rest.split(' ').next().unwrap(), "rough");
        desk.run(&format!("attach //main/t {rest}")).ok();
        assert_eq!(desk.run("get //main/t?mime").ok().trim(), mime);
    }
    let fetched = desk.run("fetch //main/t -");
    is_quiet(&fetched);
    assert_eq!(fetched.out, "rough");
    assert!(!desk.world.path("-").exists());
    let shown = desk
        .world
        .on_terminal(&desk.node.words(&["fetch", "//main/t", "-"]));
    assert!(
        shown.contains("is a terminal") && !shown.contains("rough"),
        "{shown}"
    );
}

#[test]
fn a_losing_file_is_missing_until_it_is_fetched_also_if_it_arrives_last() {
    let world = World::new();
    let serve = |name: &str, more: &str| {
        let line = format!("--name {name}/main --data {name} --store field=replicated{more}");
        world.serve(&Vec::from_iter(line.split(' ')))
    };
    let run = |node: &Server, line: &str| node.dhlrs(&world, &Vec::from_iter(line.split(' ')));
    let camp = serve("camp", "");
    let town = serve("town", "");
    for (node, file) in [(&camp, "first.jpg"), (&town, "second.jpg")] {
        world.file(file, file);
        run(node, &format!("attach //field/photo {file}")).ok();
    }
    let lost = run(&camp, "get //field/photo?blob").ok();
    let base = serve("base", &format!(",attachments=all --connect {}", town.url));
    let sync = "sync //field --attachments --timeout";
    run(&base, &format!("{sync} 60s")).ok();
    camp.kill();
    let _camp = serve("camp", &format!(" --connect {}", base.url));
    until("the conflict", || {
        run(&town, "conflicts //field").out.contains("blob")
    });

    says(&run(&town, &format!("{sync} 5s")), 4, &["1 attachment"]);
    assert_eq!(
        run(&town, "attachments missing //field").ok(),
        format!("photo\t{}\t9\n", lost.trim())
    );
    let backup = |dir| {
        world
            .dhlrs(&["backup", dir, &format!("{dir}-copy"), "--json"])
            .ok()
    };
    assert!(backup("town").contains(r#""missing_attachments":["//field/photo"]"#));

    run(&base, &format!("{sync} 60s")).ok();
    assert!(backup("base").contains(r#""missing_attachments":[]"#));
    let file = world.path(&format!("base-copy/stores/field/blobs/{}", lost.trim()));
    assert_eq!(std::fs::read(file).unwrap(), b"first.jpg");
    let fetch = |hash: &str| run(&town, &format!("fetch //field/photo - --blob {hash}"));
    assert_eq!(fetch(lost.trim()).ok(), "first.jpg");
    says(&fetch(&"ab".repeat(32)), 1, &["this hash"]);
}
