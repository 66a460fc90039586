//! A gateway keeps a bounded backlog on its disk, reports each gap, and repairs it.

use std::fs;
use std::ops::RangeInclusive;

use dhlrs_process_testkit::until;
use serde_json::{Value as Json, json};

use crate::cluster::member::Site;
use crate::http::curl;
use crate::world::{Server, World};

const PLAIN: &str = "main/r.**=centre/p/main/r";
const EXACT: &str = "exact,main/r.**=centre/p/main/r";

fn gateway(world: &World, data: &str, words: &[&str]) -> Server {
    world.serve(&[&["--name", "gate/p", "--data", data], words].concat())
}

fn centre(world: &World, data: &str, gateway: &Server) -> Server {
    let stores = ["--store", "main", "--store", "other"];
    world.serve(
        &[
            &[
                "--name",
                "centre/p",
                "--data",
                data,
                "--connect",
                &gateway.url,
            ],
            &stores[..],
        ]
        .concat(),
    )
}

/// Runs a command whose words have no spaces.
#[track_caller]
fn run(world: &World, node: &Server, line: &str) -> String {
    let words = line.split(' ').chain(["--timeout", "60s"]);
    node.dhlrs(world, &Vec::from_iter(words)).ok()
}

/// Writes readings of this size to 20 paths. Each begins with its number.
fn write(world: &World, node: &Server, numbers: RangeInclusive<u64>, bytes: usize) {
    let line = |number| format!("//main/r.s{}\t{number:x<bytes$}\n", number % 20);
    let lines: String = numbers.map(line).collect();
    world
        .dhlrs_with(
            &node.words(&["set", "--stdin", "--timeout", "60s"]),
            lines.as_bytes(),
        )
        .ok();
}

fn status(world: &World, node: &Server) -> Json {
    serde_json::from_str(&run(world, node, "status --json")).unwrap()
}

fn backlog(world: &World, node: &Server) -> Json {
    status(world, node)["stores"][0]["backlogs"][0].take()
}

fn problems(world: &World, node: &Server, kind: &str) -> u64 {
    status(world, node)["problem_counts"][kind]
        .as_u64()
        .unwrap()
}

fn revision(world: &World, node: &Server) -> u64 {
    status(world, node)["stores"][0]["revision"]
        .as_u64()
        .unwrap()
}

fn tree(world: &World, node: &Server, store: &str) -> Json {
    let mut tree: Json =
        serde_json::from_str(&run(world, node, &format!("export //{store}"))).unwrap();
    tree["r"].take()
}

fn until_sent(world: &World, gateway: &Server) {
    until("the backlog is empty", || {
        backlog(world, gateway)["changes"] == 0
    });
}

#[test]
fn the_limit_stays_until_a_start_replaces_it_or_it_is_dropped() {
    let world = World::new();
    let limit = |line: &str| {
        let gate = gateway(&world, "gate", &Vec::from_iter(line.split_whitespace()));
        let status = status(&world, &gate);
        gate.terminate();
        let mut stores = status["stores"].as_array().unwrap().iter();
        stores.find_map(|store| store["backlogs"][0]["bytes_max"].as_u64())
    };
    let forward = format!("--forward {PLAIN}");
    assert_eq!(
        limit(&format!("{forward} --backlog-max 2MiB")),
        Some(2 << 20)
    );
    assert_eq!(limit(&forward), Some(2 << 20));
    // The forward is paused, and the second start does not even list its store.
    assert_eq!(limit(""), Some(2 << 20));
    assert_eq!(limit("--store other --backlog-max 3MiB"), Some(3 << 20));
    assert_eq!(limit(&forward), Some(3 << 20));
    let listed = world.dhlrs(&["setup", "list", "--data", "gate"]).ok();
    assert!(listed.contains("backlog-max\tmain=3145728\n"), "{listed}");
    let dropping = ["setup", "drop", "backlog-max", "main", "--data", "gate"];
    world.dhlrs(&dropping).ok();
    assert!(limit(&forward) > Some(3 << 20));
}

#[test]
fn each_shard_has_the_saved_limit() {
    let site = Site::new();
    for limit in [&["--backlog-max=2MiB"][..], &[]] {
        let forward = "--forward=shop/maps.**=centre/p/main/maps";
        let words = [&["--size=1", "--shards=2", forward], limit].concat();
        let member = site.spawn(site.serve(&words));
        member.ready();
        let status = site.dhlrs_at(&member, &["status", "--json"]).ok();
        let status: Json = serde_json::from_str(&status).unwrap();
        let stores = status["stores"].as_array().unwrap().iter();
        let limits = stores.filter_map(|store| store["backlogs"][0]["bytes_max"].as_u64());
        assert_eq!(Vec::from_iter(limits), [2 << 20; 2]);
    }
}

#[test]
fn beyond_the_bound_the_status_counts_the_lost_changes_and_an_exact_target_ends_equal() {
    const READINGS: u64 = 2_000;
    let world = World::new();
    let options = format!(
        "backlog-max = \"10000000\"\nforward = [\"{PLAIN}\", \"exact,main/r.**=centre/p/other/r\"]\n"
    );
    world.file("gate.toml", options);
    let start = || {
        gateway(
            &world,
            "gate",
            &["--config", "gate.toml", "--http", "127.0.0.1:0"],
        )
    };
    let gate = start();
    let target = centre(&world, "centre", &gate);
    run(&world, &gate, "set //main/r.gone 1");
    until("the exact forward runs", || {
        tree(&world, &target, "other") == json!({ "gone": 1 })
    });
    until_sent(&world, &gate);
    // Until a source that began empty has read its target, it would take `gone` for the data of a former source.
    run(&world, &gate, "forward repair //main --to centre/p/other/r");
    target.kill();
    run(&world, &gate, "rm //main/r.gone");
    run(&world, &gate, "set //main/r.early 1");
    write(&world, &gate, 1..=READINGS, 8_000);
    gate.kill();

    let mut gate = start();
    until("the bound holds", || {
        backlog(&world, &gate)["bytes"].as_u64().unwrap() <= 10_000_000
    });
    let waiting = backlog(&world, &gate);
    let [changes, given_up] = ["changes", "given_up"].map(|name| waiting[name].as_u64().unwrap());
    assert_eq!(changes + given_up, READINGS + 2, "{waiting}");
    assert!(waiting["age_ms"].is_u64(), "{waiting}");
    assert_eq!(problems(&world, &gate, "backlog_large"), 2);
    assert!(run(&world, &gate, "status").contains(&format!("{given_up} given up, with a gap")));
    let metrics = curl(&world, &format!("http://{}/metrics", gate.http_address())).ok();
    let sample = format!(
        r#"dhlrs_backlog_given_up_total{{store="main",pattern="r.**",target="centre/p/main/r"}} {given_up}"#
    );
    assert!(metrics.contains(&sample), "{metrics}");

    let target = centre(&world, "centre", &gate);
    until_sent(&world, &gate);
    assert_eq!(revision(&world, &target), 1 + changes);
    assert_eq!(backlog(&world, &gate)["given_up"], given_up);
    let source = tree(&world, &gate, "main");
    until("the exact target is equal", || {
        tree(&world, &target, "other") == source
    });
    until("only the plain forward has a gap", || {
        problems(&world, &gate, "forward_gap") == 1
    });

    let repair = gate.dhlrs(&world, &["forward", "repair", "//main", "--timeout", "60s"]);
    assert_eq!(repair.code, 1, "{repair:?}");
    assert_eq!(repair.out, "r.** -> centre/p/main/r\tincomplete\n");
    assert!(repair.err.contains("that the source lacks"), "{repair:?}");
    let repaired = tree(&world, &target, "main");
    assert_eq!([&repaired["gone"], &repaired["early"]], [1, 1]);
    run(&world, &gate, "forward dismiss //main");
    assert_eq!(status(&world, &gate)["problems"], json!([]));
}

#[test]
fn a_backup_has_the_backlog_and_verify_finds_damage_in_it() {
    let world = World::new();
    let gate = gateway(&world, "gate", &["--forward", PLAIN]);
    write(&world, &gate, 1..=100, 60_000);
    let folder = world.path("gate/stores/main");
    let spool_file = || {
        let mut entries = fs::read_dir(folder.join("spool")).ok()?.flatten();
        entries.find(|entry| entry.path().extension().is_none())
    };
    until("the spool has a file", || spool_file().is_some());
    let early_file = spool_file().unwrap().file_name();
    run(&world, &gate, "checkpoint //main");
    write(&world, &gate, 101..=1_000, 60_000);
    until("only the spool has the first readings", || {
        !folder.join(format!("{:020}.log", 1)).exists()
    });
    world.dhlrs(&["backup", "gate", "copy"]).ok();
    gate.kill();
    assert!(world.dhlrs(&["verify", "copy"]).ok().contains("spool file"));

    world.dhlrs(&["backup", "copy", "damaged"]).ok();
    let file = world.path("damaged/stores/main/spool").join(early_file);
    let mut bytes = fs::read(&file).unwrap();
    *bytes.last_mut().unwrap() ^= 1;
    fs::write(file, bytes).unwrap();
    assert!(
        world
            .dhlrs(&["verify", "damaged"])
            .fails(1)
            .contains("1 spool file")
    );
    assert!(
        world
            .dhlrs(&["backup", "damaged", "next"])
            .fails(1)
            .contains("1 damaged spool file")
    );

    for data in ["copy", "damaged"] {
        let gate = gateway(&world, data, &["--forward", PLAIN]);
        let target = centre(&world, &format!("{data}-centre"), &gate);
        until_sent(&world, &gate);
        let given_up = backlog(&world, &gate)["given_up"].as_u64().unwrap();
        assert_eq!(revision(&world, &target) + given_up, 1_000, "{data}");
        assert_eq!(given_up > 0, data == "damaged");
    }
}

#[test]
fn a_restored_target_is_a_gap_until_a_repair_that_outlasts_a_restart() {
    let world = World::new();
    let gate = gateway(&world, "gate", &["--forward", PLAIN]);
    let target = centre(&world, "centre", &gate);
    run(&world, &gate, "set //main/r.a 1");
    until_sent(&world, &gate);
    world.dhlrs(&["backup", "centre", "copy"]).ok();
    run(&world, &gate, "set //main/r.b 2");
    until_sent(&world, &gate);
    target.kill();
    let target = centre(&world, "copy", &gate);
    run(&world, &gate, "set //main/r.c 3");
    until("the gap is shown", || {
        problems(&world, &gate, "forward_gap") == 1
    });
    target.kill();

    let waiting = gate.dhlrs(&world, &["forward", "repair", "//main", "--timeout", "3s"]);
    assert!(
        waiting.err.contains("continues automatically"),
        "{waiting:?}"
    );
    assert!(waiting.ok().ends_with("repairing\n"));
    gate.kill();
    let gate = gateway(&world, "gate", &["--forward", PLAIN]);
    let target = centre(&world, "copy", &gate);
    until("the target is whole", || {
        tree(&world, &target, "main") == json!({ "a": 1, "b": 2, "c": 3 })
    });
    until("the gap has ended", || {
        problems(&world, &gate, "forward_gap") == 0
    });
}

#[test]
fn a_late_forward_begins_with_the_present_values_or_from_now() {
    let world = World::new();
    let gate = gateway(&world, "gate", &[]);
    run(&world, &gate, "set //main/r.old 1");
    run(&world, &gate, "set //main/r.older 0");
    gate.kill();
    let later = "from=now,main/r.**=centre/p/main/r.later";
    let gate = gateway(&world, "gate", &["--forward", PLAIN, "--forward", later]);
    run(&world, &gate, "set //main/r.old 2");
    let target = centre(&world, "centre", &gate);
    let expected = json!({ "old": 2, "older": 0, "later": { "old": 2 } });
    until("both forwards have arrived", || {
        tree(&world, &target, "main") == expected
    });
    let exact = format!("--forward=exact,{later}");
    let refused = world.dhlrs(&["serve", "--memory", &exact]);
    assert!(refused.err.contains("not exact"), "{refused:?}");
}

#[test]
fn a_repair_fails_while_the_target_refuses_a_record() {
    let world = World::new();
    let gate = gateway(&world, "gate", &["--forward", PLAIN]);
    let check = "main/r.*: total >= 0";
    let _target = world.serve(&[
        "--name",
        "centre/p",
        "--connect",
        &gate.url,
        "--check",
        check,
    ]);
    run(&world, &gate, "set //main/r.bad.total 1");
    until_sent(&world, &gate);
    gate.dhlrs(&world, &["set", "//main/r.bad.total", "--", "-1"])
        .ok();
    let repair = gate.dhlrs(&world, &["forward", "repair", "//main", "--timeout", "60s"]);
    assert_eq!(repair.code, 1, "{repair:?}");
    assert!(repair.err.contains("has refused at `r.bad"), "{repair:?}");
    run(&world, &gate, "set //main/r.bad.total 2");
    assert_eq!(
        run(&world, &gate, "forward repair //main"),
        "r.** -> centre/p/main/r\trepaired\n"
    );
}

/// Lets a gateway send one value, and replaces it by an empty one with this forward.
fn replaced_source(world: &World, forward: &str) -> (Server, Server) {
    let gate = gateway(world, "old", &["--forward", PLAIN]);
    let target = centre(world, "centre", &gate);
    run(world, &gate, "set //main/r.old 1");
    until_sent(world, &gate);
    drop((gate, target));
    let gate = gateway(world, "new", &["--forward", forward]);
    let target = centre(world, "centre", &gate);
    (gate, target)
}

#[test]
fn a_replaced_source_is_a_gap_until_it_is_dismissed() {
    let world = World::new();
    let (gate, target) = replaced_source(&world, PLAIN);
    run(&world, &gate, "set //main/r.new 2");
    until("the gap is shown", || {
        problems(&world, &gate, "forward_gap") == 1
    });
    until_sent(&world, &gate);
    let passed_on = target.dhlrs(&world, &["forward", "dismiss", "gate/p/main"]);
    assert!(passed_on.err.contains("act as an admin"), "{passed_on:?}");
    let mistaken = gate.dhlrs(
        &world,
        &["forward", "dismiss", "//main", "--to", "centre/p/mian"],
    );
    assert_ne!(mistaken.code, 0);
    run(&world, &gate, "forward dismiss //main --to centre/p/main/r");
    gate.kill();
    let gate = gateway(&world, "new", &["--forward", PLAIN]);
    assert_eq!(problems(&world, &gate, "forward_gap"), 0);
    assert_eq!(tree(&world, &target, "main"), json!({ "old": 1, "new": 2 }));
}

#[test]
fn an_empty_source_clears_an_exact_target_only_at_the_command() {
    let world = World::new();
    let (gate, target) = replaced_source(&world, EXACT);
    until("the gap is shown", || {
        problems(&world, &gate, "forward_gap") == 1
    });
    assert_eq!(tree(&world, &target, "main"), json!({ "old": 1 }));
    run(&world, &gate, "forward repair //main");
    assert!(tree(&world, &target, "main")["old"].is_null());
}

#[test]
fn keep_takes_over_the_backlog_and_sends_no_removal_or_expiry() {
    let world = World::new();
    let gate = gateway(&world, "gate", &["--forward", PLAIN]);
    run(&world, &gate, "set //main/r.a 1");
    gate.kill();
    let gate = gateway(&world, "gate", &["--forward", &format!("keep=r.*,{PLAIN}")]);
    run(&world, &gate, "rm //main/r.a");
    run(&world, &gate, "set //main/r.b 2 --ttl 1s");
    until("the value has expired", || {
        tree(&world, &gate, "main")["b"].is_null()
    });
    run(&world, &gate, "set //main/r.c 3");
    let target = centre(&world, "centre", &gate);
    until_sent(&world, &gate);
    assert_eq!(
        tree(&world, &target, "main"),
        json!({ "a": 1, "b": 2, "c": 3 })
    );
}

#[test]
fn mistaken_options_are_refused_or_noted() {
    let world = World::new();
    for (words, reason) in [
        (format!("--forward keep,{EXACT}"), "only one of"),
        (
            format!("--forward keep,{PLAIN}"),
            "write `keep=r.*,main/r.**=",
        ),
        (
            format!("--forward {EXACT} --forward main/s.**=centre/p/main/r.s"),
            "would remove the writes",
        ),
        ("--backlog-max 63KiB".to_owned(), "at least 64KiB"),
    ] {
        let line = format!("serve --listen ws://127.0.0.1:0 --until-stdin-ends {words}");
        let refused = world.dhlrs(&Vec::from_iter(line.split(' ')));
        assert!(refused.fails(2).contains(reason), "{refused:?}");
    }
    let gate = world.serve(&["--forward", &format!("{PLAIN},exact"), "--forward", EXACT]);
    assert!(
        gate.terminate()
            .err
            .contains("`exact` is interpreted as part of the path")
    );
}
