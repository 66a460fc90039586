//! A node whose stores reach its memory limit.

use std::time::Duration;

use dhlrs_bag::Edit;
use dhlrs_feed::Capability;
use dhlrs_node::{Identity, Node, NodeHandle, StoreHandle, StoreOptions};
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

async fn until_value(store: &StoreHandle, path: &str) {
    until_async(path, || async { value(store, path).await.is_some() }).await;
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
    let node = start(mesh.durable("a", &disk)).await;
    assert_eq!(fill(&store(&node, "a")).await, None);
    node.shutdown().await;
    let node = start(mesh.durable("a", &disk).memory_max(LIMIT)).await;
    assert_eq!(problems(&node).await, ["memory_full"]);
    assert_eq!(
        value(&store(&node, "a"), "docs.d99").await,
        Some(document(99).into())
    );
    store(&node, "a").remove("docs").await.unwrap();
    assert!(problems(&node).await.is_empty());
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

#[tokio::test(start_paused = true)]
async fn a_write_of_a_rule_waits_for_room_that_another_rule_may_make() {
    let rules = r#"
        fact Door(open: bool, alarm) at "main/doors.*"
        rule "alarm" when d: Door(open == true) then set d.alarm = "on"
        fact Clean(now_please: bool) at "main/clean"
        fact Document() at "main/docs.*"
        rule "clean" when Clean(now_please == true) d: Document() then remove d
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
    main.set("clean.now_please", false).await.unwrap();
    let subscribed = main.on("doors.*.open", |_, then| {
        then.emit_here(Edit::set("seen".parse().unwrap(), 1));
        Flow::Continue
    });
    subscribed.await.unwrap();
    fill(&main).await.unwrap();
    main.set("doors.front.open", true).await.unwrap();
    until_problem(&node, "trigger_refused").await;
    until_problem(&node, "rules_degraded").await;
    assert_eq!(value(&main, "doors.front.alarm").await, None);

    main.set("clean.now_please", true).await.unwrap();
    until_value(&main, "doors.front.alarm").await;
    until_async("the end of the problem", || async {
        problems(&node).await == ["trigger_refused"]
    })
    .await;
}

const PAIRS: &str = r#"
    fact Member(club) at "main/members.{id}"
    fact Pair(a, b)
    fact Club(name)
    rule "pairs" when x: Member() y: Member(club == x.club) then emit Pair(a: x.id, b: y.id)
    rule "clubs" when x: Member() then emit Club(name: x.club)
"#;

#[tokio::test]
async fn a_mirror_keeps_its_copy_while_its_source_does_not_fit() {
    let mesh = Mesh::default();
    let hub = start(mesh.owner("hub")).await;
    let source = store(&hub, "hub");
    source.set("first", 1).await.unwrap();
    let options = StoreOptions::mirror("main", "hub/main/main");
    let edge = join(mesh.node("edge").store(options).memory_max(LIMIT), &["hub"]).await;
    let mirror = store(&edge, "edge");
    until_async("the first copy", || async {
        mirror.get("first").await.is_ok()
    })
    .await;

    assert_eq!(fill(&source).await, None);
    until_problem(&edge, "mirror_failing").await;
    assert!(value(&mirror, "first").await.is_some());
    assert_eq!(value(&mirror, "docs.d60").await, None);

    source.remove("docs").await.unwrap();
    source.set("last", 2).await.unwrap();
    until_value(&mirror, "last").await;
    assert_eq!(value(&mirror, "docs.d0").await, None);
}

async fn add_members(main: &StoreHandle, numbers: std::ops::Range<u64>) {
    let edits = numbers.map(|number| {
        Edit::set(format!("members.m{number}.club").parse().unwrap(), "chess").into()
    });
    main.transaction(edits.collect()).await.unwrap();
}

async fn until_conclusions(node: &Node, fact: &str, count: u64) {
    let rules = node.store("rules").await.unwrap();
    until_async(fact, || async {
        let (tree, _) = rules.published().unwrap();
        tree.root().child(fact).map(|bag| bag.len()) == Some(count)
    })
    .await;
}

#[tokio::test]
async fn a_rule_that_does_not_fit_stops_alone_also_after_a_restart_until_the_data_shrinks() {
    let (mesh, disk) = (Mesh::default(), MemoryVfs::new());
    let club = || {
        mesh.durable("a", &disk)
            .store(StoreOptions::rules("rules", PAIRS))
            .memory_max(LIMIT)
    };
    let node = start(club()).await;
    add_members(&store(&node, "a"), 0..5).await;
    until_conclusions(&node, "Pair", 25).await;
    add_members(&store(&node, "a"), 5..60).await;
    until_problem(&node, "rule_stopped").await;
    assert_eq!(problems(&node).await, ["rule_stopped"]);
    node.shutdown().await;

    let node = start(club()).await;
    let main = store(&node, "a");
    main.set("members.m0.club", "go").await.unwrap();
    until_conclusions(&node, "Club", 2).await;
    until_conclusions(&node, "Pair", 25).await;
    assert_eq!(problems(&node).await, ["rule_stopped"]);

    main.remove("members").await.unwrap();
    add_members(&main, 10..13).await;
    until_conclusions(&node, "Pair", 9).await;
    assert!(problems(&node).await.is_empty());
    assert!(
        node.store("rules")
            .await
            .unwrap()
            .get("halted.pairs")
            .await
            .unwrap()
            .is_none()
    );
}

#[tokio::test(start_paused = true)]
async fn a_stopped_rule_resumes_when_another_store_makes_room() {
    let builder = Mesh::default()
        .owner("a")
        .store(StoreOptions::owned("other"));
    let node = start(
        builder
            .store(StoreOptions::rules("rules", PAIRS))
            .memory_max(LIMIT),
    )
    .await;
    let other = node.store("other").await.unwrap();
    for number in 0..30 {
        other
            .set(format!("docs.d{number}"), document(number))
            .await
            .unwrap();
    }
    add_members(&store(&node, "a"), 0..22).await;
    until_problem(&node, "rule_stopped").await;
    // The clock is paused. The first retry, which needs no cause, fails meanwhile.
    tokio::time::sleep(Duration::from_secs(10)).await;
    other.remove("docs").await.unwrap();
    until_conclusions(&node, "Pair", 22 * 22).await;
}

#[tokio::test]
async fn conclusions_that_need_most_of_the_limit_fit_again_after_a_restart() {
    let (mesh, disk) = (Mesh::default(), MemoryVfs::new());
    let club = || {
        mesh.durable("a", &disk)
            .store(StoreOptions::rules("rules", PAIRS))
            .memory_max(LIMIT)
    };
    let node = start(club()).await;
    add_members(&store(&node, "a"), 0..22).await;
    until_conclusions(&node, "Pair", 22 * 22).await;
    node.shutdown().await;

    let node = start(club()).await;
    store(&node, "a").remove("members.m0").await.unwrap();
    until_conclusions(&node, "Pair", 21 * 21).await;
    assert!(!problems(&node).await.contains(&"rule_stopped"));
}

#[tokio::test(start_paused = true)]
async fn many_matches_with_few_conclusions_fit_but_many_groups_do_not() {
    let rules = r#"
        fact Member(club) at "main/members.{id}"
        fact Club(name)
        fact Rank(a, b, n)
        rule "clubs" when x: Member() y: Member(club == x.club) then emit Club(name: y.club)
        rule "ranks" when x: Member() g: from Member(club == x.club) by id take n = count()
            then emit Rank(a: x.id, b: g.id, n: g.n)
    "#;
    let builder = Mesh::default()
        .owner("a")
        .store(StoreOptions::rules("rules", rules));
    let node = start(builder.memory_max(LIMIT)).await;
    add_members(&store(&node, "a"), 0..45).await;
    until_conclusions(&node, "Club", 1).await;
    assert_eq!(problems(&node).await, ["rule_stopped"]);
}

#[tokio::test(start_paused = true)]
async fn a_full_replica_only_sends_until_there_is_room() {
    let mesh = Mesh::default();
    let replica = |name| mesh.node(name).store(StoreOptions::replicated("main"));
    let small = start(
        replica("small")
            .store(StoreOptions::owned("other"))
            .memory_max(LIMIT),
    )
    .await;
    let (copy, other) = (store(&small, "small"), small.store("other").await.unwrap());
    copy.set("own", 1).await.unwrap();
    fill(&other).await.unwrap();

    let large = join(replica("large"), &["small"]).await;
    let main = store(&large, "large");
    main.set("theirs", 1).await.unwrap();
    until_value(&main, "own").await;
    for replica in [&copy, &main] {
        assert!(
            replica
                .sync()
                .timeout(Duration::from_secs(30))
                .await
                .is_err()
        );
    }
    assert_eq!(value(&copy, "theirs").await, None);

    other.remove("docs").await.unwrap();
    until_value(&copy, "theirs").await;
    copy.sync().await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_replica_without_a_root_key_stays_at_its_limit_and_names_the_remedy() {
    let mesh = Mesh::default();
    let replica = |name| mesh.node(name).store(StoreOptions::replicated("main"));
    let small = start(replica("small").memory_max(LIMIT)).await;
    let large = join(replica("large"), &["small"]).await;
    let (copy, main) = (store(&small, "small"), store(&large, "large"));
    assert_eq!(fill(&main).await, None);
    assert!(copy.sync().timeout(Duration::from_secs(30)).await.is_err());
    let needed_bytes = NodeHandle::from(&small)
        .memory()
        .await
        .unwrap()
        .needed_bytes;
    assert!(
        (LIMIT..LIMIT + LIMIT / 4).contains(&needed_bytes),
        "{needed_bytes}"
    );
    let refusal = copy.set("more", 1).await.unwrap_err();
    assert!(refusal.message().contains("--root-key"), "{refusal}");

    copy.remove("docs.d0").await.unwrap();
    until_async("the removal", || async {
        value(&main, "docs.d0").await.is_none()
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_removal_reaches_a_full_replica() {
    let mesh = Mesh::default();
    let replica = |name| mesh.node(name).store(StoreOptions::replicated("main"));
    let small = start(replica("small").memory_max(LIMIT)).await;
    let large = join(replica("large"), &["small"]).await;
    let (copy, main) = (store(&small, "small"), store(&large, "large"));
    fill(&copy).await.unwrap();
    copy.sync().await.unwrap();
    main.remove("docs").await.unwrap();
    main.set("next", 1).await.unwrap();
    until_value(&copy, "next").await;
}

#[tokio::test(start_paused = true)]
async fn replicas_that_become_full_together_still_compact() {
    let (mesh, root) = (Mesh::default(), Identity::ephemeral().unwrap());
    let replica = |name| {
        let options = StoreOptions::replicated("main").root(root.key());
        mesh.node(name).store(options).memory_max(LIMIT)
    };
    let base = start(replica("base").root_key(root.clone())).await;
    let van = join(replica("van"), &["base"]).await;
    let (main, copy) = (store(&base, "base"), store(&van, "van"));
    main.grant(van.key(), Capability::default()).await.unwrap();
    for number in 0..200 {
        until_async("room", || async {
            copy.set("doc", document(number)).await.is_ok()
        })
        .await;
    }
    copy.sync().await.unwrap();
    assert_eq!(value(&main, "doc").await, Some(document(199).into()));
}

#[tokio::test(start_paused = true)]
async fn a_new_replica_takes_a_checkpoint_only_if_it_fits() {
    for (count, text_bytes) in [(30, 20_000), (3_000, 1)] {
        let (mesh, root) = (Mesh::default(), Identity::ephemeral().unwrap());
        let replica = |name| {
            mesh.node(name)
                .store(StoreOptions::replicated("main").root(root.key()))
        };
        // Under its own limit, the root-key node compacts early.
        let base = replica("base")
            .root_key(root.clone())
            .store(StoreOptions::owned("other"));
        let base = start(base.memory_max(8 * LIMIT)).await;
        let main = store(&base, "base");
        for number in 0..count {
            main.set(format!("docs.d{number}"), "x".repeat(text_bytes))
                .await
                .unwrap();
        }
        let other = base.store("other").await.unwrap();
        for number in 0.. {
            if other
                .set(format!("d{number}"), document(number))
                .await
                .is_err()
            {
                break;
            }
        }
        // The clock is paused.
        tokio::time::sleep(Duration::from_secs(60)).await;

        let small = join(replica("small").memory_max(LIMIT), &["base"]).await;
        until_problem(&small, "memory_full").await;
        let copy = store(&small, "small");
        assert_eq!(value(&copy, "docs.d0").await, None);
        assert!(copy.sync().timeout(Duration::from_secs(30)).await.is_err());
        let large = join(replica("large").memory_max(4 * LIMIT), &["base"]).await;
        until_value(&store(&large, "large"), "docs.d0").await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_root_key_compacts_early_to_make_room() {
    let builder = Mesh::default()
        .node("a")
        .store(StoreOptions::replicated("main"));
    let node = start(
        builder
            .root_key(Identity::ephemeral().unwrap())
            .memory_max(LIMIT),
    )
    .await;
    let main = store(&node, "a");
    for number in 0..200 {
        tokio::time::sleep(Duration::from_secs(1)).await;
        main.set("doc", document(number)).await.unwrap();
    }
    assert!(fill(&main).await.is_some());
}
