//! Moves a replicated store with `export` and `import`. A note reports any data that is not transferred.

use crate::replicas::{field, until_equal};
use crate::world::World;

#[test]
fn the_loser_of_a_label_arrives_under_a_free_one() {
    let world = World::new();
    let hill = field(&world, "hill/main", &world.path("hill"), &[]);
    let coast = field(&world, "coast/main", &world.path("coast"), &[]);
    // More than one batch, so that the label is repeated above the rows of the next one.
    let text = "x".repeat(100_000);
    let tools = format!(r#"{{"new":{{"a":"{text}","b":"{text}","c":"{text}"}},"saw":2}}"#);
    world.file("tools.json", tools);
    hill.dhlrs(&world, &["import", "//field/tools", "tools.json"])
        .ok();
    hill.dhlrs(&world, &["rename", "//field/tools.new", "axe"])
        .ok();
    coast.dhlrs(&world, &["set", "//field/tools.axe", "1"]).ok();
    coast.terminate();
    let near = ["--connect", &hill.url];
    let coast = field(&world, "coast/main", &world.path("coast"), &near);
    until_equal(&world, &[&hill, &coast]);
    let tree = hill.dhlrs(&world, &["get", "//field"]).ok();
    assert!(tree.contains("axe~"));
    let export = ["export", "//field", "--typed", "--output", "all.json"];
    let noted = hill.dhlrs(&world, &export).err;
    assert!(
        noted.lines().count() == 1 && noted.contains("open conflicts (1)"),
        "{noted}"
    );

    let new = world.serve(&["--store", "field=replicated", "--store", "plain"]);
    for _ in 0..2 {
        let done = new.dhlrs(&world, &["import", "//field", "all.json", "--typed"]);
        assert!(done.err.starts_with(r"note: tools.axe\~"), "{done:?}");
        assert!(!done.err.contains("in this way"), "{done:?}");
        done.ok();
        assert!(new.dhlrs(&world, &["get", "//field"]).ok() == tree.replace("axe~", "axe-"));
    }
    // An owned store takes the label, and the source has it already.
    for (node, store) in [(&new, "//plain"), (&hill, "//field")] {
        let done = node.dhlrs(&world, &["import", store, "all.json", "--typed"]);
        assert_eq!((done.code, done.err.as_str()), (0, ""));
        assert!(node.dhlrs(&world, &["get", store]).ok() == tree);
    }
}

#[test]
fn an_export_says_that_it_leaves_out_records() {
    let world = World::new();
    let node = world.serve(&["--name", "m/p", "--store", "forms=replicated"]);
    for id in ["pump", "tank"] {
        node.dhlrs(&world, &["record", "create", "//forms", id, "check"])
            .ok();
    }
    let done = node.dhlrs(&world, &["export", "//forms", "--typed"]);
    assert!(done.err.contains("leaves out 2 records"), "{done:?}");
    assert!(done.err.contains("`dhlrs record show 'm/p/forms' --json`"));
    done.ok();
}

#[test]
fn reads_note_reports_and_their_export_imports_as_documents() {
    let world = World::new();
    let node = world.serve(&["--store", "forms=replicated"]);
    let run = |line: &str| node.dhlrs(&world, &Vec::from_iter(line.split(' ')));
    assert_eq!(run("get //forms").err, "");
    run("record create //forms pump.7 check").ok();
    run("record set //forms pump.7 bar 2.5").ok();
    run("record note //forms tank leaks").ok();
    for line in [
        "get //forms",
        "get //forms/tank",
        "query //forms/**.bar",
        "query //forms/* --count",
    ] {
        let done = run(line);
        assert!(done.err.contains("has 2 reports"), "{line}: {done:?}");
    }
    let exported = run("record export //forms").ok();
    for _ in 0..2 {
        let import = node.words(&["import", "//forms/checks", "-"]);
        world.dhlrs_with(&import, exported.as_bytes()).ok();
    }
    let checks: serde_json::Value =
        serde_json::from_str(&run("export //forms/checks").ok()).unwrap();
    assert_eq!(checks["pump.7"]["fields"]["bar"], 2.5);
    assert_eq!(checks["pump.7"]["form"], "check");
    assert_eq!(checks["tank"]["notes"], serde_json::json!(["leaks"]));
}
