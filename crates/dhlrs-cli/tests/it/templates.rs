//! Templates of stores, and `store rm`.

use std::fs;

use crate::world::{Server, World};

const SERVE: &str = "--data d --root-key root.key --store parts=replicated";

fn words(line: &str) -> Vec<&str> {
    line.split_whitespace().collect()
}

fn world() -> World {
    let world = World::new();
    world.dhlrs(&words("key --identity root.key")).ok();
    world
}

fn serve(world: &World, template: &str) -> Server {
    world.serve(&words(&format!(
        "{SERVE} --store tech-*=replicated{template}"
    )))
}

#[test]
fn the_first_write_creates_a_store_up_to_the_limit() {
    let world = world();
    world.file("photo.jpg", "pixels");
    let node = serve(&world, ",max=3,policy=orders.*.note:text");
    let run = |line: &str| node.dhlrs(&world, &words(line));
    let read = run("get //tech-ana/n");
    assert!(read.err.contains("it has parts, tech-*"), "{read:?}");
    run("set //tech-ana/n 1").ok();
    run("attach //tech-ben/photo photo.jpg").ok();
    run("append //tech-cleo/list 1").ok();
    let refused = run("set //tech-dora/n 1");
    assert!(refused.err.contains("limit of 3 stores"), "{refused:?}");
    node.kill();

    let node = serve(&world, ",policy=orders.*.note:text");
    let run = |line: &str| node.dhlrs(&world, &words(line));
    assert_eq!(run("get //tech-ana/n").ok().trim(), "1");
    dhlrs_process_testkit::until("the policy is bound", || {
        run("policy list //tech-ben").ok().contains("orders.*.note")
    });
    run("set //tech-dora/n 1").ok();
}

#[test]
fn a_removed_store_is_gone_until_it_is_added() {
    let world = world();
    world.file("photo.jpg", "pixels");
    let node = serve(&world, "");
    let run = |line: &str| node.dhlrs(&world, &words(line));
    run("attach //tech-ana/photo photo.jpg").ok();
    run("store add notes").ok();
    run("set //notes/n 1").ok();
    for line in ["store rm tech-ana", "store rm tech-ana", "store rm notes"] {
        run(line).ok();
    }
    assert_eq!(fs::read_dir(world.path("d/stores")).unwrap().count(), 1);
    for (line, why) in [
        ("store rm parts", "the options of the node name it"),
        ("store rm tech-typo", "has no store tech-typo"),
        ("set //tech-ana/n 1", "was removed"),
        ("get //notes/n", "has no store notes"),
    ] {
        let refused = run(line);
        assert!(refused.err.contains(why), "{refused:?}");
    }
    node.kill();

    let node = serve(&world, "");
    let run = |line: &str| node.dhlrs(&world, &words(line));
    assert!(run("set //tech-ana/n 1").err.contains("was removed"));
    run("store add tech-ana").ok();
    run("set //tech-ana/n 1").ok();
    assert_eq!(run("ls //tech-ana").ok().lines().count(), 1);
}

#[test]
fn a_start_finishes_an_interrupted_removal() {
    let world = world();
    let node = serve(&world, "");
    node.dhlrs(&world, &words("set //tech-ana/n 1")).ok();
    node.kill();
    world.file("d/templates", "template tech-*\nremoving tech-ana\n");
    let node = serve(&world, "");
    assert!(!world.path("d/stores/tech-ana").exists());
    let refused = node.dhlrs(&world, &words("set //tech-ana/n 1"));
    assert!(refused.err.contains("was removed"), "{refused:?}");
}

#[test]
fn a_restored_node_writes_to_the_stores_of_templates_without_an_admin() {
    let world = world();
    let node = serve(&world, "");
    let run = |line: &str| node.dhlrs(&world, &words(line));
    for line in [
        "set //tech-ana/n 1",
        "set //tech-ben/n 1",
        "store rm tech-ben",
    ] {
        run(line).ok();
    }
    world.dhlrs(&words("backup d copy")).ok();
    node.kill();
    let restored = SERVE.replace("--data d", "--data copy");
    let node = world.serve(&words(&format!("{restored} --store tech-*=replicated")));
    let run = |line: &str| node.dhlrs(&world, &words(line));
    assert_eq!(run("add //tech-ana/n 1").ok().trim(), "2");
    assert!(run("set //tech-ben/n 1").err.contains("was removed"));
}

#[cfg(target_os = "linux")]
#[test]
fn further_stores_keep_no_file_open() {
    let world = world();
    let node = serve(&world, "");
    let open_files_after = |users: std::ops::Range<u32>| {
        let lines = String::from_iter(users.map(|user| format!("//tech-{user}/n\t{user}\n")));
        world
            .dhlrs_with(&node.words(&["set", "--stdin"]), lines.as_bytes())
            .ok();
        fs::read_dir(format!("/proc/{}/fd", node.pid()))
            .unwrap()
            .count()
    };
    let before = open_files_after(0..40);
    // A second write opens the log again.
    open_files_after(40..140);
    assert!(open_files_after(40..140) < before + 20);
    node.kill();
    let node = serve(&world, "");
    assert_eq!(
        node.dhlrs(&world, &words("get //tech-139/n")).ok().trim(),
        "139"
    );
}

#[test]
fn a_wrong_template_is_refused_with_its_cause() {
    let world = world();
    for (options, why) in [
        ("--store tech-*=replicated", "needs a root key"),
        ("--root-key root.key --store tech-*", "must be replicated"),
        (
            "--root-key root.key --store *=replicated",
            "must be a prefix",
        ),
        (
            "--root-key root.key --store t*ch=replicated",
            "must be a prefix",
        ),
        (
            "--root-key root.key --store tech-{sub}=replicated",
            "ends with a star",
        ),
        ("--root-key root.key --store t*=replicated,max=0", "above 0"),
        (
            "--root-key root.key --store t*=replicated,retain=all",
            "no option `retain=all`",
        ),
        (
            "--root-key root.key --store t*=replicated,policy=a:txet",
            "no such policy",
        ),
        (
            "--root-key root.key --store t*=replicated --store te*=replicated",
            "overlap",
        ),
    ] {
        let refused = world.dhlrs(&words(&format!(
            "serve --data d --listen ws://127.0.0.1:0 {options}"
        )));
        assert!(refused.err.contains(why), "{options}: {refused:?}");
    }
}
