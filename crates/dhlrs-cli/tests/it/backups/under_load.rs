//! Backups beside a writer whose store keeps writing checkpoints and pruning its log.

use std::{cell::Cell, fs, time::Duration};

use dhlrs::cluster::{Cluster, ClusterConfig};
use dhlrs::{Identity, Node, StoreHandle, StoreLimits, StoreOptions};
use dhlrs_bag::{Edit, Value};
use dhlrs_process_testkit::{PATIENCE, until_async};

use crate::world::{Done, World};

/// The number of changes per write. A compaction point is due after 1,000.
const WIDTH: usize = 40;
/// The least writes between two backups.
const GAP: i64 = 20;

async fn dhlrs(world: &World, line: &str) -> Done {
    let child = world
        .command(&Vec::from_iter(line.split(' ')))
        .spawn()
        .unwrap();
    tokio::task::spawn_blocking(|| Done::of(child))
        .await
        .unwrap()
}

/// Backs `data` up to `N/main/1`. Returns for each backup the number of writes that were acknowledged before it.
async fn back_up(world: &World, store: &StoreHandle, has_root: bool, count: i64) -> Vec<i64> {
    let (acknowledged, mut promised) = (Cell::new(0), Vec::new());
    let writing = async {
        loop {
            let edits = (0..WIDTH)
                .map(|at| Edit::set(format!("v.{at}").parse().unwrap(), acknowledged.get()).into());
            store
                .transaction(edits.collect())
                .add("n", 1)
                .timeout(PATIENCE)
                .await
                .unwrap();
            acknowledged.update(|writes| writes + 1);
        }
    };
    let copying = async {
        for number in 0..count {
            while acknowledged.get() < GAP * (number + 1) {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
            if has_root && number == count / 2 {
                // A replica looks once a second, and a fast machine makes many backups in less.
                let is_compacted = async || store.control().await.unwrap().standing.mark > 0;
                until_async("the first compaction point", is_compacted).await;
            }
            promised.push(acknowledged.get());
            dhlrs(world, &format!("backup data {number}/main/1"))
                .await
                .ok();
        }
    };
    tokio::select! {
        () = writing => {}
        () = copying => {}
    }
    for number in 0..count {
        dhlrs(world, &format!("verify {number}/main/1")).await.ok();
    }
    assert!(
        !world
            .path(&format!(
                "{}/main/1/stores/main/00000000000000000001.log",
                count - 1
            ))
            .exists(),
        "nothing was pruned"
    );
    promised
}

async fn must_have(store: &StoreHandle, promised: i64) {
    let get = async |path| {
        store
            .get(path)
            .timeout(PATIENCE)
            .await
            .unwrap()
            .unwrap()
            .row
            .value
    };
    let (count, last) = (get("n").await, get("v.0").await);
    assert!(
        matches!((&count, &last), (Some(Value::Int(count)), Some(Value::Int(last))) if *count >= promised && *count == last + 1),
        "{count:?} {last:?} {promised}"
    );
}

async fn of_a_node(store: fn(&str) -> StoreOptions, has_root: bool, count: i64) {
    let (world, limits) = (
        World::new(),
        StoreLimits {
            window_changes_max: 5 * WIDTH,
            ..StoreLimits::default()
        },
    );
    let start = async |dir: &str| {
        let node = Node::builder("a/main".parse().unwrap())
            .data_dir(world.path(dir))
            .keep_history(Duration::from_millis(1))
            .store(store("main").limits(limits.clone()))
            .store(StoreOptions::mirror("copy", "a/main/main").limits(limits.clone()));
        let node = if has_root {
            node.root_key(Identity::from_seed([7; 32]))
        } else {
            node
        }
        .start()
        .await
        .unwrap();
        (node.store("main").await.unwrap(), node)
    };
    let (main, node) = start("data").await;
    let promised = back_up(&world, &main, has_root, count).await;
    let is_log = |entry: std::io::Result<fs::DirEntry>| {
        entry.unwrap().file_name() == "00000000000000000001.log"
    };
    tokio::time::timeout(PATIENCE, async {
        while fs::read_dir(world.path("data/stores/main/history"))
            .unwrap()
            .any(is_log)
        {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    })
    .await
    .unwrap();
    node.shutdown().await;
    for (number, promised) in promised.into_iter().enumerate() {
        let (main, node) = start(&format!("{number}/main/1")).await;
        must_have(&main, promised).await;
        node.shutdown().await;
    }
}

async fn of_a_member(count: i64) {
    let world = World::new();
    let start = async |dir: &str| {
        let [address] = dhlrs_broker_testkit::free_ports()
            .unwrap()
            .map(|port| format!("127.0.0.1:{port}"));
        Cluster::new(
            ClusterConfig::new("main")
                .size(1)
                .peers([address])
                .data(world.path(dir))
                .checkpoint_bytes_min(4 << 10),
        )
        .await
    };
    let cluster = start("data").await.unwrap();
    let promised = back_up(&world, &cluster.store(), false, count).await;
    cluster.close().await;
    assert!(
        start("0")
            .await
            .unwrap_err()
            .to_string()
            .contains("cluster recover")
    );
    for (number, promised) in promised.into_iter().enumerate() {
        dhlrs(&world, &format!("cluster recover {number}/main/1"))
            .await
            .ok();
        let cluster = start(&number.to_string()).await.unwrap();
        must_have(&cluster.store(), promised).await;
        cluster.close().await;
    }
}

async fn of_each_kind(count: i64) {
    Box::pin(of_a_node(StoreOptions::owned, false, count)).await;
    for has_root in [false, true] {
        Box::pin(of_a_node(StoreOptions::replicated, has_root, count)).await;
    }
    Box::pin(of_a_member(count)).await;
}

#[tokio::test]
async fn each_backup_has_all_writes_from_before_its_start() {
    of_each_kind(8).await;
}

#[tokio::test]
#[ignore = "takes minutes"]
async fn each_of_50_backups_has_all_writes_from_before_its_start() {
    of_each_kind(50).await;
}
