//! The queues, locks, actors and shards of a Rust program, as the metrics and queries of another member show them.

use std::time::Duration;

use dhlrs::cluster::{Cluster, ClusterConfig, QueueOptions, actor};
use dhlrs_broker_testkit::skip_without;
use dhlrs_process_testkit::until;
use serde::{Deserialize, Serialize};
use tokio::runtime::Runtime;

use super::member::{Member, Site};
use crate::http::curl;

#[derive(Default, Serialize, Deserialize)]
struct Lamp(bool);

#[actor]
impl Lamp {
    fn switch(&mut self, is_on: bool) {
        self.0 = is_on;
    }
}

/// A sole voter with two shards, its HTTP address, and this process as a further member.
fn start(site: &Site, runtime: &Runtime) -> (Member, String, Cluster) {
    let member = site.spawn(site.serve(&["--size", "1", "--shards", "2", "--http", "127.0.0.1:0"]));
    member.ready();
    let line = member.says(" http://");
    let http = line.rsplit(' ').next().unwrap().trim_end_matches('/');
    let config = ClusterConfig::new("shop")
        .size(1)
        .shards(2)
        .never_vote()
        .peers(site.peers())
        .data(site.world.path("own"))
        .report(|_| {});
    (
        member,
        http.to_owned(),
        runtime.block_on(Cluster::new(config)).unwrap(),
    )
}

#[test]
fn the_metrics_show_jobs_waiters_actors_and_the_disk() {
    if skip_without(&["curl"]) {
        return;
    }
    let site = Site::new();
    let runtime = Runtime::new().unwrap();
    let (_member, http, cluster) = start(&site, &runtime);
    let _held = runtime.block_on(async {
        cluster.dqueue::<u8>("say \"hi\"").await.unwrap();
        let queue = cluster
            .dqueue_with::<u8>("q", QueueOptions::new().tries(1))
            .await
            .unwrap();
        for delay_s in [0, 0, 0, 0, 0, 9_000, 9_000] {
            queue
                .push_after(1, Duration::from_secs(delay_s))
                .await
                .unwrap();
        }
        queue.take().await.unwrap().retry("no ink").await.unwrap();
        for (name, is_on) in [("hall", true), ("yard", false)] {
            let lamp = cluster.spawn_actor::<Lamp>(name).await.unwrap();
            lamp.switch(is_on).await.unwrap();
        }
        let dlock = cluster.dlock("door").await.unwrap();
        let store = cluster.store();
        let guards = (
            dlock.lock().await.unwrap(),
            store.lock("gate").await.unwrap(),
        );
        let mut waiters = tokio::task::JoinSet::new();
        waiters.spawn(
            async move { drop(tokio::join!(dlock.lock(), dlock.lock(), store.lock("gate"))) },
        );
        (queue.take().await.unwrap(), guards, waiters)
    });
    let sample = |series: &str| -> f64 {
        let metrics = curl(&site.world, &format!("{http}/metrics")).ok();
        let found = metrics
            .lines()
            .find_map(|line| line.strip_prefix("dhlrs_")?.strip_prefix(series));
        assert!(found.is_some(), "{series}\n{metrics}");
        found.unwrap().trim().parse().unwrap()
    };
    until("three callers wait", || {
        sample(r#"lock_waiters{store="shop"}"#) as u64 == 3
    });
    for (series, expected) in [
        (r#"queue_jobs{store="shop",queue="q",state="ready"}"#, 3),
        (r#"queue_jobs{store="shop",queue="q",state="delayed"}"#, 2),
        (r#"queue_jobs{store="shop",queue="q",state="taken"}"#, 1),
        (r#"queue_dead_jobs{store="shop",queue="q"}"#, 1),
        (
            r#"queue_oldest_job_age_seconds{store="shop",queue="say \"hi\""}"#,
            0,
        ),
        (r#"actors_stored{store="shop",type="Lamp"}"#, 2),
        (r#"actors_running{store="shop",type="Lamp"}"#, 2),
    ] {
        assert_eq!(sample(series) as u64, expected, "{series}");
    }
    for series in [
        r#"queue_oldest_job_age_seconds{store="shop",queue="q"}"#,
        "disk_used_bytes",
        "disk_free_bytes",
    ] {
        assert!(sample(series) > 0.0, "{series}");
    }
}

#[test]
fn the_program_and_http_read_a_sharded_map_only_by_its_shards() {
    if skip_without(&["curl"]) {
        return;
    }
    let site = Site::new();
    let runtime = Runtime::new().unwrap();
    let (member, http, cluster) = start(&site, &runtime);
    runtime.block_on(async {
        let seats = cluster.sharded_map::<u8, u8>("seats").await.unwrap();
        for key in 0..12 {
            seats.insert(key, 1).await.unwrap();
        }
    });
    let seats = "shop/any/shop/maps.seats";
    let keys = "//shop/maps.seats.*";
    let get = |path: &str| {
        curl(
            &site.world,
            &format!("-i --no-fail '{http}/v2/stores/{path}'"),
        )
        .ok()
    };
    let remedy = "read each of shop-0, shop-1";
    for words in [
        &["get", seats][..],
        &["ls", seats],
        &["watch", seats],
        &["export", "//shop"],
        &["query", keys],
        &["query", keys, "--count"],
    ] {
        let done = site.dhlrs_at(&member, words);
        assert!(
            done.code != 0 && done.err.contains(remedy),
            "{words:?}: {done:?}"
        );
    }
    for path in [
        "shop/maps/seats",
        "shop/maps/seats/*",
        "shop/maps/seats/*?limit=3",
    ] {
        let answer = get(path);
        assert!(
            answer.starts_with("HTTP/1.1 400") && answer.contains(remedy),
            "{answer}"
        );
    }
    let mut found = 0;
    for shard in ["shop-0", "shop-1"] {
        let listed = site.dhlrs_at(&member, &["query", &format!("//{shard}/maps.seats.*")]);
        found += listed.ok().lines().count();
        let answer = get(&format!("{shard}/maps/seats"));
        assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
    }
    assert_eq!(found, 12);
    site.dhlrs_at(&member, &["ls", "//shop"]).ok();
}
