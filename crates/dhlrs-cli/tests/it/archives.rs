//! The status of a centre shows its sites, and an admin dismisses one that is gone.

use dhlrs_process_testkit::until;
use serde_json::{Value as Json, json};

use crate::world::World;

#[test]
fn a_site_is_listed_after_its_end_until_it_is_dismissed() {
    let world = World::new();
    let forward = "main/r.**=centre/p/main/r";
    let gateway = world.serve(&["--name", "gate/p", "--data", "gate", "--forward", forward]);
    let centre = world.serve(&[
        "--name",
        "centre/p",
        "--data",
        "centre",
        "--connect",
        &gateway.url,
    ]);
    let run = |words: &[&str]| centre.dhlrs(&world, words).ok();
    let sources = || {
        let mut status: Json = serde_json::from_str(&run(&["status", "--json"])).unwrap();
        status["stores"][0]["sources"].take()
    };
    until("the site", || sources()[0]["problems"] == json!([]));
    drop(gateway);
    let mut site = sources()[0].take();
    assert!(site["heard_age_ms"].take().is_u64());
    assert_eq!(site["source"], "gate/p/main/r.**");
    assert_eq!(site["silent"], false);
    assert!(run(&["status"]).contains("  source    gate/p/main/r.** -> centre/p/main/r heard "));
    run(&["forward", "dismiss", "//main", "--to", "centre/p/main/r"]);
    assert_eq!(sources(), Json::Null);
}
