//! Counters, policies, appends and tokens, as a program uses them.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use dhlrs_bag::{ChangeKind, Shown, Value};
use dhlrs_node::{Identity, NodeErrorKind, StoreOptions, WatchEvent};
use dhlrs_process_testkit::{PATIENCE, until_async};
use dhlrs_storage::MemoryVfs;
use dhlrs_trigger::Flow;
use dhlrs_wire::RefusalKind;
use futures_util::future::try_join_all;

use crate::mesh::{Mesh, join, soon, start, start_again, store, value};
use crate::topics::Program;

const TOPIC: &str = "memory://hub/wells";
const RULES: &str = r#"
fact Well(visits: number, peak: number)  at "main/wells.{well}"
fact Seen(well, visits, peak)            key well
rule "seen"
when w: Well()
then emit Seen(well: w.well, visits: w.visits, peak: w.peak)
"#;

#[tokio::test]
async fn each_reader_of_a_replica_sees_the_merged_value() {
    let (mesh, disks) = (Mesh::default(), [MemoryVfs::new(), MemoryVfs::new()]);
    let node = |name, at: usize| {
        let node = mesh
            .node(name)
            .identity(Identity::from_seed([at as u8; 32]));
        node.vfs(disks[at].clone()).data_dir("data")
    };
    let field = StoreOptions::replicated("main").forward("wells.**", "office/main/copy/wells");
    let office = node("office", 0).store(field.publish("wells.**", TOPIC));
    let office = office.store(StoreOptions::owned("copy"));
    let office = start(office.store(StoreOptions::rules("seen", RULES))).await;
    let van = || node("van", 1).store(StoreOptions::replicated("main"));
    let away = start(van()).await;
    let here = store(&office, "office");
    for (at, peak, state) in [(&here, 35, "dry"), (&store(&away, "van"), 20, "low")] {
        at.set_policy("wells.*.peak", "max").await.unwrap();
        at.set_policy("wells.*.state", "all").await.unwrap();
        at.set("wells.w7.peak", peak).await.unwrap();
        at.set("wells.w7.state", state).await.unwrap();
        at.add("wells.w7.visits", peak).await.unwrap();
    }
    let token = store(&away, "van").token().await.unwrap();
    away.shutdown().await;

    let triggered = Arc::new(Mutex::new(Vec::new()));
    let seen = triggered.clone();
    let subscribed = here.on("wells.*.visits", move |event, _| {
        seen.lock().unwrap().push(event.new().clone());
        Flow::Continue
    });
    subscribed.await.unwrap();
    let mut watch = here.watch("wells").await.unwrap();
    let back = start_again(|| van().connect("memory://office")).await;
    here.reach(&token).timeout(PATIENCE).await.unwrap();

    let mut changes = Vec::new();
    let sum = Shown::Scalar(55.into());
    while changes.iter().all(|(_, _, new)| *new != sum) {
        let Some(WatchEvent::Changes(next)) = soon(watch.next()).await else {
            panic!("the watch has ended");
        };
        changes.extend(
            next.changes
                .into_iter()
                .map(|own| (own.kind, own.path.to_string(), own.new)),
        );
    }
    let conflicts = changes
        .iter()
        .filter(|(kind, ..)| *kind == ChangeKind::Conflict);
    assert_eq!(
        Vec::from_iter(conflicts.map(|(_, path, _)| path)),
        ["wells.w7.state"]
    );
    assert!(
        changes
            .iter()
            .all(|(_, path, _)| !path.contains('~') && !path.ends_with("peak"))
    );
    assert_eq!(*triggered.lock().unwrap(), [sum]);

    let (copy, rules) = (
        office.store("copy").await.unwrap(),
        office.store("seen").await.unwrap(),
    );
    let program = Program::at(&mesh, TOPIC).await;
    until_async("the sum everywhere", || async {
        let published = program.folded().await.0.remove("wells.w7.visits");
        value(&copy, "wells.w7.visits").await == Some(55.into())
            && value(&rules, "Seen.w7.visits").await == Some(55.into())
            && published.is_some_and(|body| body.contains("55"))
    })
    .await;
    assert_eq!(value(&rules, "Seen.w7.peak").await, Some(35.into()));
    let state = copy.get("wells.w7.state").await.unwrap().unwrap();
    assert_eq!(state.attributes().get("conflict"), Some(&2.into()));
    assert_eq!(program.folded().await.0.len(), 3);
    drop(back);
}

#[tokio::test]
async fn sixty_four_clients_lose_no_add_in_an_owned_store() {
    let mesh = Mesh::default();
    let owner = start(mesh.durable("shop", &MemoryVfs::new())).await;
    let clients = (0..64).map(async |n| {
        let client = join(mesh.node(&format!("till{n}")).client(true), &["shop"]).await;
        let shop = store(&client, "shop");
        try_join_all((0..20).map(|_| shop.add("sold", 1).timeout(PATIENCE).into_future())).await
    });
    try_join_all(clients).await.unwrap();
    assert_eq!(
        value(&store(&owner, "shop"), "sold").await,
        Some(1_280.into())
    );
}

#[tokio::test]
async fn the_conditions_of_a_write_hold_for_its_adds() {
    let node = start(Mesh::default().owner("shop")).await;
    let shop = store(&node, "shop");
    let failed = Some(RefusalKind::PreconditionFailed);
    assert_eq!(
        shop.add("n", 1).if_present().await.unwrap_err().refusal(),
        failed
    );
    let read = shop.add("n", 1).if_missing().await.unwrap().revision;
    shop.add("n", 2)
        .add("n", 2)
        .if_unchanged_since(read)
        .await
        .unwrap();
    assert_eq!(
        shop.add("n", 1)
            .if_revision(read)
            .await
            .unwrap_err()
            .refusal(),
        failed
    );
    assert_eq!(value(&shop, "n").await, Some(5.into()));
}

#[tokio::test]
async fn appended_children_sort_by_time() {
    let node = start(Mesh::default().owner("shop")).await;
    let shop = store(&node, "shop");
    let appended = try_join_all((0..100).map(|n| shop.append("notes", n).into_future()));
    let appended = appended.await.unwrap();
    assert!(appended.is_sorted_by(|a, b| a.path.as_str() < b.path.as_str()));
    assert_eq!(
        value(&shop, appended[7].path.as_str()).await,
        Some(7.into())
    );
}

#[tokio::test]
async fn only_a_replica_of_the_same_store_takes_tokens_and_policies() {
    let mesh = Mesh::default();
    let replicas = ["a", "b"].map(StoreOptions::replicated);
    let node = start(
        replicas
            .into_iter()
            .fold(mesh.owner("shop"), |node, own| node.store(own)),
    )
    .await;
    let (a, b) = (
        node.store("a").await.unwrap(),
        node.store("b").await.unwrap(),
    );
    a.set("n", 1).await.unwrap();
    let token = a.token().await.unwrap().to_string().parse().unwrap();
    a.reach(&token)
        .timeout(Duration::from_secs(30))
        .await
        .unwrap();
    assert_eq!(
        b.reach(&token).await.unwrap_err().refusal(),
        Some(RefusalKind::Invalid)
    );
    let owned = store(&node, "shop");
    let refused = owned.set_policy("n", "max").await.unwrap_err();
    assert!(refused.message().contains("no merge policies"), "{refused}");
    assert!(
        owned
            .get("")
            .await
            .unwrap()
            .unwrap()
            .attributes()
            .is_empty()
    );
    for (pattern, name) in [("n?colour", "max"), ("n", "sum"), (&"n".repeat(250), "max")] {
        assert_eq!(
            a.set_policy(pattern, name).await.unwrap_err().refusal(),
            Some(RefusalKind::Invalid)
        );
    }
    let taken = StoreOptions::replicated("c").policy("max", |_| Some(Value::Null));
    let refused = mesh.node("other").store(taken).start().await.unwrap_err();
    assert_eq!(refused.kind(), NodeErrorKind::Config);
}

#[tokio::test]
async fn two_variants_spoil_no_search_and_half_a_record_is_a_conflict() {
    type Outcome = Result<u8, u8>;
    let mesh = Mesh::default();
    let disk = MemoryVfs::new();
    let replica = |name| mesh.node(name).store(StoreOptions::replicated("main"));
    let van = || {
        replica("van")
            .identity(Identity::from_seed([1; 32]))
            .vfs(disk.clone())
            .data_dir("data")
    };
    let office = start(replica("office")).await;
    let here = store(&office, "office");
    here.set_from("jobs.a", &Outcome::Ok(1)).await.unwrap();
    here.set("well.place", "hill").await.unwrap();
    let near = start(van().connect("memory://office")).await;
    store(&near, "van")
        .reach(&here.token().await.unwrap())
        .timeout(PATIENCE)
        .await
        .unwrap();
    near.shutdown().await;

    let away = start_again(van).await;
    let there = store(&away, "van");
    here.set_from("jobs.b", &Outcome::Ok(2)).await.unwrap();
    there.set_from("jobs.b", &Outcome::Err(3)).await.unwrap();
    here.remove("well").await.unwrap();
    there.set("well.depth", 31).await.unwrap();
    let token = there.token().await.unwrap();
    away.shutdown().await;
    let _back = start_again(|| van().connect("memory://office")).await;
    here.reach(&token).timeout(PATIENCE).await.unwrap();

    let jobs: Vec<Outcome> = here.search("jobs.*").await.unwrap().to_types().unwrap();
    assert!(matches!(jobs[..], [Ok(1), Ok(2) | Err(3)]), "{jobs:?}");
    let conflicts = here.conflicts("").await.unwrap();
    let listed = conflicts
        .iter()
        .map(|own| (own.path.as_str(), own.kind.name()));
    assert_eq!(
        Vec::from_iter(listed),
        [("well", "removed"), ("jobs.b", "replaced")]
    );
}
