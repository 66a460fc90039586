//! `serve --cluster` and `cluster`, with real processes.

mod deploys;
mod holders;
pub(crate) mod hosts;
mod kills;
mod linked_rules;
pub(crate) mod member;
mod messages;
mod primitives;
#[path = "../../../dhlrs-sim/tests/it/chained_rules/program.rs"]
mod program;
mod reacts;
mod rules;
mod shards;
mod steering;

use std::collections::BTreeMap;
use std::fs;

use dhlrs::cluster::{Cluster, ClusterConfig, ClusterErrorKind};

use crate::http::curl;
use crate::world::Running;
use member::Site;

#[test]
fn a_lost_majority_is_recovered_from_the_survivor() {
    let site = Site::new();
    let members = site.three();
    site.dhlrs(&["set", "shop/any/shop/kept", "1"]).ok();
    // A read at a member shows that it has the write.
    members
        .iter()
        .for_each(|member| drop(site.dhlrs_at(member, &["get", "shop/any/shop/kept"]).ok()));
    assert!(
        site.world
            .dhlrs(&["cluster", "recover", ".dhlrs/shop/1"])
            .fails(3)
            .contains("in use")
    );
    drop(members);
    for number in [1, 3] {
        fs::remove_dir_all(site.world.path(&format!(".dhlrs/shop/{number}"))).unwrap();
    }
    site.start()
        .says("shop: 1 of 3, needs 1 more; if they are lost, see dhlrs cluster recover");

    assert!(
        site.world
            .dhlrs(&["cluster", "recover", ".dhlrs"])
            .err
            .contains("not the directory of a member")
    );
    let recovered = site.world.dhlrs(&["cluster", "recover", ".dhlrs/shop/2"]);
    assert!(
        recovered
            .err
            .contains("writes that this member had not received are lost")
            && recovered.code == 0,
        "{recovered:?}"
    );
    let [survivor, joined, _other] = site.three();
    joined.says("shop: ready, 3 of 3");
    drop(survivor);
    site.dhlrs(&["set", "shop/any/shop/new", "2"]).ok();
    assert_eq!(site.dhlrs(&["get", "shop/any/shop/kept"]).ok(), "1\n");
}

#[test]
fn a_restarted_quorum_accepts_its_first_lock_ttl_sum_and_idempotency_key() {
    // Each write gets a new cluster, so that it is the first of its store with a deadline or a key.
    let writes: [fn(&Site, &str); 4] = [
        |site, _| {
            let lock = site.world.dhlrs(&[
                "lock",
                "shop/any/shop/crane",
                "--timeout",
                "60s",
                "--via",
                &site.via(),
                "--",
                "echo",
                "held",
            ]);
            assert_eq!(lock.ok(), "held\n");
        },
        |site, _| {
            site.dhlrs(&["set", "shop/any/shop/offer", "1", "--ttl", "1h"])
                .ok();
            let left = site.dhlrs(&["expire", "shop/any/shop/offer"]).ok();
            let seconds: u64 = left.trim_end().trim_end_matches('s').parse().unwrap();
            assert!((3_000..=3_600).contains(&seconds), "{left}");
        },
        |site, _| {
            let sum = site.dhlrs(&["add", "shop/any/shop/stock", "2", "--sum"]);
            assert_eq!(sum.ok(), "7\n");
        },
        |site, http| {
            let add = format!(
                "-H 'Idempotency-Key: first' -H 'Content-Type: application/json' -d 2 '{http}/v2/stores/shop/stock?add'"
            );
            for _ in 0..2 {
                curl(&site.world, &add).ok();
            }
            assert_eq!(site.dhlrs(&["get", "shop/any/shop/stock"]).ok(), "7\n");
        },
    ];
    for write in writes {
        let site = Site::new();
        let members = site.three();
        site.dhlrs(&["set", "shop/any/shop/stock", "5"]).ok();
        drop(members);

        let members = [
            site.spawn(site.serve(&["--http", "127.0.0.1:0"])),
            site.start(),
        ];
        for member in &members {
            member.says("shop: ready, 2 of 3");
        }
        let line = members[0].says(" http://");
        write(
            &site,
            line.rsplit(' ').next().unwrap().trim_end_matches('/'),
        );
    }
}

#[test]
fn a_watch_goes_on_at_another_member_and_has_each_revision_once() {
    let site = Site::new();
    let mut members = site.three().map(Some);
    let via = site.via();
    let watch = [
        "watch",
        "--json",
        "--via",
        &via,
        "--timeout",
        "60s",
        "--from",
        "1",
        "shop/any/shop/n",
    ];
    let mut watch = Running::of(site.world.command(&watch).spawn().unwrap());
    let mut written = 0;
    // Each member is killed in turn, so that of the watch is one of them.
    for member in &mut members {
        for step in 0..6 {
            written += 1;
            site.dhlrs(&["set", "shop/any/shop/n", &written.to_string()])
                .ok();
            if step == 2 {
                *member = None;
            }
        }
        member.insert(site.start()).ready();
    }
    for expected in 1..=written {
        let change: serde_json::Value = serde_json::from_str(&watch.line()).unwrap();
        assert_eq!(change["new"], expected, "{change}");
    }
}

#[test]
fn the_commands_work_on_a_map_of_structs() {
    let site = Site::new();
    let _members = [site.start(), site.start()];
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let config = ClusterConfig::new("shop")
        .peers(site.peers())
        .data(site.world.path("own"))
        .report(|_| {});
    let cluster = runtime.block_on(Cluster::new(config)).unwrap();
    #[derive(serde::Serialize, serde::Deserialize)]
    struct Item {
        stock: u32,
        prices: BTreeMap<String, u32>,
    }
    let item = |stock| Item {
        stock,
        prices: [("eur".to_owned(), 4)].into(),
    };
    let items = runtime
        .block_on(cluster.dhashmap::<String, Item>("items"))
        .unwrap();
    let revision = runtime
        .block_on(items.insert("tea", item(3)).into_future())
        .unwrap();

    assert_eq!(
        site.dhlrs(&["get", "shop/any/shop/maps.items.tea"]).ok(),
        "{\n\"stock\":3,\n\"prices\":{\"eur\":4}\n}\n"
    );
    assert!(
        site.dhlrs(&["query", "shop/any/shop/maps.items.*.stock"])
            .ok()
            .contains("maps.items.tea.stock")
    );
    site.dhlrs(&["set", "shop/any/shop/maps.items.tea.prices.eur", "5"])
        .ok();
    let next = (revision.number + 1).to_string();
    assert!(
        site.dhlrs(&[
            "watch",
            "--from",
            &next,
            "--count",
            "1",
            "shop/any/shop/maps.items"
        ])
        .ok()
        .contains("prices.eur")
    );
    let refused = runtime.block_on(
        items
            .insert("tea", item(2))
            .if_revision(revision)
            .into_future(),
    );
    assert_eq!(refused.unwrap_err().kind(), ClusterErrorKind::Conflict);
}
