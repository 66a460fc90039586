//! A forward of a cluster sends the keys of all shards.

use dhlrs_process_testkit::until;
use serde_json::{Value as Json, json};

use super::member::Site;

#[test]
fn each_shard_sends_and_removes_only_its_own_keys() {
    let site = Site::new();
    let archive = site.world.serve(&["--name", "archive/main"]);
    let forward = "--forward=shop/maps.**=archive/main/main/maps";
    let words = ["--size=1", "--shards=2", "--connect", &archive.url, forward];
    let member = site.spawn(site.serve(&words));
    member.ready();
    let until_archived = |expected: Json| {
        until(&expected.to_string(), || {
            let tree = archive.dhlrs(&site.world, &["export", "//main"]).ok();
            serde_json::from_str::<Json>(&tree).unwrap()["maps"]["users"] == expected
        });
    };
    site.dhlrs(&["set", "shop/any/shop/maps.users.ana", "1"])
        .ok();
    site.dhlrs(&["set", "shop/any/shop-1/maps.users.ben", "2"])
        .ok();
    until_archived(json!({"ana": 1, "ben": 2}));
    site.dhlrs(&["rm", "shop/any/shop-1/maps.users"]).ok();
    until_archived(json!({"ana": 1}));
}
