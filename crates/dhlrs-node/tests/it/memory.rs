//! A node whose stores reach its memory limit.

use std::time::Duration;

use dhlrs_bag::Edit;
use dhlrs_node::{Identity, MemoryLimit, Node, NodeHandle, StoreHandle, StoreOptions};
use dhlrs_process_testkit::until_async;
use dhlrs_storage::MemoryVfs;
use dhlrs_trigger::Flow;
use dhlrs_wire::RefusalKind;

use crate::mesh::{Mesh, join, start, store, value};

pub(crate) const LIMIT: u64 = 1_000_000;

/// A fiftieth of the limit.
fn document(number: u64) -> String {
    format!("{number:4}").repeat(5_000)
}

/// Writes documents until the store is full, and returns their number. `None`: it took twice the limit.
pub(crate) async fn fill(store: &StoreHandle) -> Option<u64> {
    for number in 0..100 {
        if let Err(error) = store.set(format!("docs.d{number}"), document(number)).await {
            assert_eq!(error.refusal(), Some(RefusalKind::StoreFull));
            assert!(error.message().contains("--memory-max"), "{error}");
            return Some(number);
        }
    }
    None
}

async fn problems(node: &Node) -> Vec<&'static str> {
    let report = NodeHandle::from(node).report_of(None, true).await.unwrap();
    report
        .problems
        .listed()
        .iter()
        .map(|problem| problem.kind.name())
        .collect()
}

async fn until_problem(node: &Node, kind: &str) {
    until_async(kind, || async { problems(node).await.contains(&kind) }).await;
}

#[tokio::test]
async fn a_full_node_serves_everything_but_growth_until_a_removal() {
    let node = start(
        Mesh::default()
            .owner("a")
            .store(StoreOptions::owned("other"))
            .memory_max(LIMIT),
    )
    .await;
    let main = store(&node, "a");
    let other = node.store("other").await.unwrap();
    other.set("lease", 1).await.unwrap();
    assert_eq!(fill(&main).await, Some(45));
    assert_eq!(fill(&other).await, Some(0));
    assert_eq!(problems(&node).await, ["memory_full"]);

    main.set("docs.d0", document(7)).await.unwrap();
    assert_eq!(value(&main, "docs.d0").await, Some(document(7).into()));
    assert!(other.set("lease", document(0)).await.is_err());
    other
        .expire("lease", Duration::from_millis(1))
        .await
        .unwrap();
    until_async("the expiry", || async {
        value(&other, "lease").await.is_none()
    })
    .await;

    main.remove("docs.d0").await.unwrap();
    assert_eq!(problems(&node).await, ["memory_low"]);
    fill(&main).await.unwrap();
    let edits = [
        Edit::Remove {
            path: "docs".parse().unwrap(),
        },
        Edit::set("docs.small".parse().unwrap(), 1),
    ];
    main.transaction(edits.map(Into::into).into())
        .await
        .unwrap();
    assert!(problems(&node).await.is_empty());
    assert_eq!(fill(&other).await, Some(45));
}

#[tokio::test]
async fn overwrites_shrink_only_their_own_window_and_raise_no_problem() {
    let node = start(
        Mesh::default()
            .owner("a")
            .store(StoreOptions::owned("quiet"))
            .memory_max(LIMIT),
    )
    .await;
    for number in 0..10 {
        node.store("quiet")
            .await
            .unwrap()
            .set("n", number)
            .await
            .unwrap();
    }
    for number in 0..200 {
        store(&node, "a")
            .set("doc", document(number))
            .await
            .unwrap();
    }
    assert!(problems(&node).await.is_empty());
    let stores = node.status_of(None).await.unwrap().stores;
    assert!((175..190).contains(&stores[0].oldest), "{stores:?}");
    assert_eq!(stores[1].oldest, 1);
}

#[tokio::test]
async fn a_store_that_is_above_the_limit_opens_whole() {
    let mesh = Mesh::default();
    let disk = MemoryVfs::new();
    let node = start(
        mesh.durable("a", &disk)
            .memory_limit(Some(MemoryLimit::Advisory(LIMIT))),
    )
    .await;
    assert_eq!(fill(&store(&node, "a")).await, None);
    assert_eq!(problems(&node).await, ["memory_low"]);
    node.shutdown().await;
    let node = start(mesh.durable("a", &disk).memory_max(LIMIT)).await;
    assert_eq!(problems(&node).await, ["memory_full"]);
    assert_eq!(
        value(&store(&node, "a"), "docs.d99").await,
        Some(document(99).into())
    );
}

#[tokio::test]
async fn a_forward_waits_for_room_and_skips_nothing() {
    let mesh = Mesh::default();
    let to = start(mesh.owner("to").memory_max(LIMIT)).await;
    let options = StoreOptions::owned("main").forward("out.**", "to/main/main/in");
    let from = join(mesh.node("from").store(options), &["to"]).await;
    let target = store(&to, "to");
    fill(&target).await.unwrap();
    for key in ["out.a", "out.b", "out.c"] {
        store(&from, "from").set(key, 1).await.unwrap();
    }
    until_async("the reason in the status", || async {
        let report = NodeHandle::from(&from).report_of(None, true).await.unwrap();
        report
            .problems
            .listed()
            .iter()
            .any(|problem| problem.message.contains("memory of to/main is full"))
    })
    .await;
    target.remove("docs").await.unwrap();
    for key in ["in.a", "in.b", "in.c"] {
        until_async(key, || async { value(&target, key).await.is_some() }).await;
    }
}

#[tokio::test]
async fn refused_writes_of_rules_and_triggers_are_problems() {
    let rules = r#"
        fact Door(open: bool, alarm) at "main/doors.*"
        rule "alarm" when d: Door(open == true) then set d.alarm = "on"
    "#;
    let node = start(
        Mesh::default()
            .owner("a")
            .store(StoreOptions::rules("rules", rules))
            .memory_max(LIMIT),
    )
    .await;
    let main = store(&node, "a");
    main.set("doors.front.open", false).await.unwrap();
    let subscribed = main.on("doors.*.open", |_, then| {
        then.emit_here(Edit::set("seen".parse().unwrap(), 1));
        Flow::Continue
    });
    subscribed.await.unwrap();
    fill(&main).await.unwrap();
    main.set("doors.front.open", true).await.unwrap();
    until_problem(&node, "trigger_refused").await;
    until_problem(&node, "rules_degraded").await;
}

#[tokio::test]
async fn a_replica_without_a_root_key_obeys_only_an_explicit_limit_and_takes_all_events_of_peers() {
    let mesh = Mesh::default();
    let replica = |name| mesh.node(name).store(StoreOptions::replicated("main"));
    let strict = start(replica("strict").memory_max(LIMIT)).await;
    let lenient = join(
        replica("lenient").memory_limit(Some(MemoryLimit::Derived(LIMIT))),
        &["strict"],
    )
    .await;
    assert_eq!(fill(&store(&lenient, "lenient")).await, None);
    let copy = store(&strict, "strict");
    until_async("all events", || async {
        value(&copy, "docs.d99").await.is_some()
    })
    .await;
    assert_eq!(fill(&copy).await, Some(0));
    copy.remove("docs").await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn the_root_key_compacts_early_to_make_room() {
    let builder = Mesh::default()
        .node("a")
        .store(StoreOptions::replicated("main"));
    let node = start(
        builder
            .root_key(Identity::ephemeral().unwrap())
            .memory_limit(Some(MemoryLimit::Derived(LIMIT))),
    )
    .await;
    let main = store(&node, "a");
    for number in 0..200 {
        tokio::time::sleep(Duration::from_secs(1)).await;
        main.set("doc", document(number)).await.unwrap();
    }
    assert!(fill(&main).await.is_some());
}
