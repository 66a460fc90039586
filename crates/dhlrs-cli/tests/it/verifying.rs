//! `verify` reports and locates damage in a data directory, and changes nothing without `--cut`.

use std::{fs, path::PathBuf};

use crate::{mistakes::alone, world::World};

/// A directory in which a node has written, and its one segment.
fn written(world: &World) -> (String, PathBuf) {
    let dir = world.path("data");
    let dir = dir.to_str().unwrap().to_owned();
    let server = world.serve(&["--name", "m/p", "--data", &dir]);
    for n in ["1", "2", "3"] {
        server.dhlrs(world, &["set", "//main/a", n]).ok();
    }
    let busy = world.dhlrs(&["verify", &dir]);
    assert!(busy.fails(3).contains("stop that process"));
    assert!(
        busy.err.contains("a second `serve`"),
        "verify has no --data"
    );
    server.terminate();
    let store = world.path("data/stores/main");
    let mut names: Vec<PathBuf> = fs::read_dir(store)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.extension().is_some_and(|end| end == "log"))
        .collect();
    names.sort_unstable();
    (dir, names.pop().unwrap())
}

#[test]
fn a_store_without_any_log_file_is_damaged() {
    let world = World::new();
    let (dir, segment) = written(&world);
    fs::remove_file(segment).unwrap();
    let done = world.dhlrs(&["verify", &dir]);
    assert!(done.fails(1).contains("damaged: 1 of 1 store"));
    assert!(done.out.contains("stores/main: this store has a directory"));
}

#[test]
fn without_its_newest_log_file_a_store_opens_only_as_restored() {
    let world = World::new();
    let (dir, first) = written(&world);
    // The digits of a write's incarnation that restarts keep.
    let run = |more: &[&str]| {
        let server = world.serve(&[&["--name", "m/p", "--data", &dir], more].concat());
        let told = server.dhlrs(&world, &["set", "//main/b", "4", "--json"]);
        let told: serde_json::Value = serde_json::from_str(&told.ok()).unwrap();
        server.terminate();
        told["incarnation"].as_str().unwrap()[..8].to_owned()
    };
    // A start joins a small file with the next one, so only a large one stays beside it.
    let server = world.serve(&["--name", "m/p", "--data", &dir]);
    let lines = format!("//main/c\t{0}\n//main/d\t{0}\n", "x".repeat(200_000));
    world
        .dhlrs_with(&server.words(&["set", "--stdin"]), lines.as_bytes())
        .ok();
    server.terminate();
    let old = run(&[]);
    let newest = first.with_file_name("00000000000000000003.log");
    let content = fs::read(&newest).unwrap();
    fs::remove_file(&newest).unwrap();
    let listen = ["--listen", "ws://127.0.0.1:0"];
    let refused = world.dhlrs(&[&["serve", "--name", "m/p", "--data", &dir], &listen[..]].concat());
    let says_remedy = |part| refused.err.contains(part);
    assert!(
        says_remedy("the newest log file is missing") && says_remedy("--restored"),
        "{refused:?}"
    );
    // The refused start has changed nothing, so the file can come back.
    fs::write(&newest, content).unwrap();
    world.dhlrs(&["verify", &dir]).ok();
    fs::remove_file(&newest).unwrap();
    let done = world.dhlrs(&["verify", &dir]);
    done.fails(1);
    assert!(done.out.contains(newest.to_str().unwrap()), "{done:?}");
    let new = run(&["--restored"]);
    assert_ne!(new, old);
    assert_eq!(run(&[]), new);
    world.dhlrs(&["verify", &dir]).ok();
}

#[test]
fn a_directory_in_order_is_said_to_be() {
    let world = World::new();
    let (dir, segment) = written(&world);
    let before = fs::read(&segment).unwrap();
    let told = world.dhlrs(&["verify", &dir]).ok();
    assert!(told.starts_with("main\tin order\t"), "{told}");
    let told = world.dhlrs(&["verify", &dir, "--json"]).ok();
    let told: serde_json::Value = serde_json::from_str(&told).unwrap();
    assert_eq!(
        (&told["store"], &told["ok"]),
        (&"main".into(), &true.into())
    );
    assert_eq!(told["damaged"].as_array().map(Vec::len), Some(0));
    assert_eq!(fs::read(&segment).unwrap(), before);
}

#[test]
fn damage_is_named_with_its_file_and_place() {
    let world = World::new();
    let (dir, segment) = written(&world);
    let mut bytes = fs::read(&segment).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    fs::write(&segment, bytes).unwrap();
    let done = world.dhlrs(&["verify", &dir]);
    assert!(done.fails(1).contains("damaged: 1 of 1 store"));
    let file = segment.to_str().unwrap();
    let told = &done.out;
    assert!(
        told.contains("main\tDAMAGED\t") && told.contains(file),
        "{told}"
    );
    let done = world.dhlrs(&["verify", &dir, "--json"]);
    let told: serde_json::Value = serde_json::from_str(&done.out).unwrap();
    let damaged = &told["damaged"][0];
    assert_eq!(
        (&told["ok"], &damaged["file"]),
        (&false.into(), &file.into())
    );
    let offset = usize::try_from(damaged["offset"].as_u64().unwrap()).unwrap();
    assert!(offset <= middle, "{damaged}");
}

#[test]
fn a_directory_that_is_not_a_data_directory_is_left_unchanged() {
    let world = World::new();
    let dir = world.path("elsewhere");
    fs::create_dir(&dir).unwrap();
    let done = world.dhlrs(&["verify", dir.to_str().unwrap()]);
    assert!(done.fails(1).contains("--data"));
    assert_eq!(fs::read_dir(&dir).unwrap().count(), 0);
    let missing = world.path("missing");
    world.dhlrs(&["verify", missing.to_str().unwrap()]).fails(1);
    assert!(!missing.exists());
}

#[test]
fn a_tail_after_a_power_cut_is_shown_and_removed_when_asked_for() {
    let world = World::new();
    let (dir, segment) = written(&world);
    let whole = fs::read(&segment).unwrap();
    let noise: Vec<u8> = (0..5000_u32).map(|at| (at * 31 % 251) as u8 + 1).collect();
    fs::write(&segment, [whole.clone(), noise.clone()].concat()).unwrap();
    let serve = ["serve", "--data", &dir, "--listen", "ws://127.0.0.1:0"];
    let refusal = (3, "corrupt", "is damaged at byte", "dhlrs verify --cut DIR");
    alone(&world, &serve, refusal);

    let done = world.dhlrs(&["verify", &dir]);
    assert!(done.fails(1).contains("dhlrs verify --cut"), "{done:?}");
    let place = format!("ends in 5000 bytes, from byte {} on", whole.len());
    assert!(done.out.contains(&place), "{done:?}");
    assert_eq!(fs::read(&segment).unwrap().len(), whole.len() + 5000);

    let done = world.dhlrs(&["verify", "--cut", &dir]).ok();
    let lines: Vec<&str> = done.lines().collect();
    let [damaged, _, tail, cut, whole_again] = lines[..] else {
        panic!("{done}")
    };
    assert!(
        damaged.contains("DAMAGED") && tail.contains(&place),
        "{done}"
    );
    assert!(whole_again.starts_with("main\tin order\t"), "{done}");
    let kept = cut.split(['\t', ' ']).nth(2).unwrap();
    assert_eq!(fs::read(kept).unwrap(), noise);
    assert_eq!(fs::read(&segment).unwrap(), whole);

    let server = world.serve(&["--name", "m/p", "--data", &dir]);
    assert_eq!(server.dhlrs(&world, &["get", "//main/a"]).ok().trim(), "3");
    server.terminate();
}

#[test]
fn a_tail_is_one_field_in_json() {
    let world = World::new();
    let (dir, segment) = written(&world);
    let whole = fs::read(&segment).unwrap();
    fs::write(&segment, [whole.clone(), vec![7; 900]].concat()).unwrap();
    let tell = |words: &[&str]| -> serde_json::Value {
        let done = world.dhlrs(words);
        serde_json::from_str(&done.out).unwrap_or_else(|cause| panic!("{cause}: {done:?}"))
    };
    let told = tell(&["verify", &dir, "--json"]);
    assert_eq!(
        (&told["ok"], &told["tail"]["bytes"]),
        (&false.into(), &900.into())
    );
    assert!(told["tail"]["kept"].is_null(), "{told}");
    let told = tell(&["verify", "--cut", &dir, "--json"]);
    assert_eq!(
        (&told["ok"], &told["tail"]["offset"]),
        (&true.into(), &whole.len().into())
    );
    assert!(told["tail"]["kept"].is_string(), "{told}");
    assert!(tell(&["verify", &dir, "--json"])["tail"].is_null());
}
