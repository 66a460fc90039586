//! Copies do not return to the place where they began, and answers do.

use dhlrs_bag::{Edit, Shown};
use dhlrs_node::{Node, NodeBuilder, StoreHandle, StoreOptions};
use dhlrs_process_testkit::until_async;
use dhlrs_storage::MemoryVfs;
use dhlrs_trigger::{Event, Flow, Reactions};

use crate::mesh::{Mesh, join, reached, soon, start, store, value};
use crate::topics::{Program, until_state};
use crate::warnings;

#[derive(Clone, Copy, Debug)]
enum Hop {
    Forward,
    Topic,
}

const RINGS: [&[Hop]; 6] = [
    &[Hop::Forward, Hop::Forward],
    &[Hop::Topic, Hop::Topic],
    &[Hop::Forward, Hop::Topic],
    &[Hop::Topic, Hop::Forward],
    &[Hop::Forward, Hop::Forward, Hop::Forward],
    &[Hop::Forward, Hop::Topic, Hop::Forward],
];

fn durable(mesh: &Mesh, name: &str, options: StoreOptions) -> NodeBuilder {
    mesh.node(name)
        .store(options)
        .vfs(MemoryVfs::new())
        .data_dir("data")
}

/// The node at this place of a ring, in which each store sends `jobs.**` to the next one.
fn member(mesh: &Mesh, ring: &[Hop], place: usize, options: StoreOptions) -> NodeBuilder {
    let (before, next) = (
        (place + ring.len() - 1) % ring.len(),
        (place + 1) % ring.len(),
    );
    let options = match ring[place] {
        Hop::Forward => options.forward("jobs.**", &format!("n{next}/main/main/jobs")),
        Hop::Topic => options.publish("jobs.**", &format!("memory://hub/t{place}")),
    };
    let options = match ring[before] {
        Hop::Forward => options,
        Hop::Topic => options.consume("jobs.**", &format!("memory://hub/t{before}")),
    };
    durable(mesh, &format!("n{place}"), options)
}

fn owned() -> StoreOptions {
    StoreOptions::owned("main")
}

/// Starts all members but the first. The last one gets these rules.
async fn others(mesh: &Mesh, ring: &[Hop], rules: Option<&str>) -> Vec<Node> {
    let mut nodes = Vec::new();
    for place in 1..ring.len() {
        let mut node = member(mesh, ring, place, owned());
        if let Some(rules) = rules.filter(|_| place + 1 == ring.len()) {
            node = node.store(StoreOptions::rules("desk", rules));
        }
        nodes.push(join(node, &["n0"]).await);
    }
    nodes
}

async fn shows(store: &StoreHandle, path: &str, number: i64) {
    let what = format!("{path} = {number}");
    until_async(&what, || async {
        value(store, path).await == Some(number.into())
    })
    .await;
}

/// Raises `jobs.ball` to `to` when it is one less.
async fn return_ball(store: &StoreHandle, to: i64) {
    let answer = move |event: &Event<'_>, then: &mut Reactions| {
        if let Shown::Scalar(dhlrs_bag::Value::Int(number)) = event.new()
            && number + 1 == to
        {
            then.emit_here(Edit::set("jobs.ball".parse().unwrap(), to));
        }
        Flow::Continue
    };
    store.on("jobs.ball", answer).await.unwrap();
}

#[tokio::test]
async fn a_copy_does_not_return_by_any_route() {
    let replicated = [
        (RINGS[0], StoreOptions::replicated("main")),
        (RINGS[1], StoreOptions::replicated("main")),
    ];
    for (ring, options) in RINGS
        .map(|ring| (ring, owned()))
        .into_iter()
        .chain(replicated)
    {
        let mesh = Mesh::default();
        let first = start(member(&mesh, ring, 0, options)).await;
        let (here, there) = (store(&first, "n0"), store(&first, "n1"));
        here.set("jobs.done", 0).await.unwrap();
        if let Hop::Topic = ring[0] {
            until_state(&first, |state| state == "running").await;
        }
        here.set("jobs.j1.size", 7).await.unwrap();
        here.remove("jobs.j1").await.unwrap();
        for _ in 0..5 {
            here.add("jobs.done", 3).await.unwrap();
        }
        let mut watch = here.watch("jobs").await.unwrap();
        let _others = others(&mesh, ring, None).await;
        reached(&first, "n1").await;
        shows(&there, "jobs.done", 15).await;
        // This change travels behind all echoes.
        there.set("jobs.last", 1).await.unwrap();
        let change = format!("{:?}", soon(watch.next()).await);
        assert!(change.contains("jobs.last"), "{ring:?}: {change}");
    }
}

#[tokio::test]
async fn the_write_of_a_rule_travels_round_to_the_same_path() {
    let rules = r#"fact Job(size: number) at "main/jobs.{id}"
        rule "cap" when j: Job(size > 10) then set j.size = 10"#;
    for ring in RINGS {
        let mesh = Mesh::default();
        let first = start(member(&mesh, ring, 0, owned())).await;
        let others = others(&mesh, ring, Some(rules)).await;
        store(&first, "n0").set("jobs.j1.size", 70).await.unwrap();
        shows(&store(&first, "n0"), "jobs.j1.size", 10).await;
        shows(&store(&others[0], "n1"), "jobs.j1.size", 10).await;
    }
}

#[tokio::test]
async fn a_trigger_answers_the_answer_of_a_trigger() {
    for ring in RINGS {
        let mesh = Mesh::default();
        let first = start(member(&mesh, ring, 0, owned())).await;
        let others = others(&mesh, ring, None).await;
        let (here, there) = (store(&first, "n0"), store(&others[0], "n1"));
        return_ball(&there, 2).await;
        return_ball(&here, 3).await;
        here.set("jobs.ball", 1).await.unwrap();
        shows(&there, "jobs.ball", 3).await;
    }
}

#[tokio::test]
async fn a_conclusion_comes_back_through_a_broker_and_is_published() {
    let rules = r#"fact Box(kg: number) at "main/Box.{id}"
        fact Fee(id, cents) key id
        rule "fee" when b: Box() then emit Fee(id: b.id, cents: b.kg * 30)"#;
    let (mesh, out, back) = (Mesh::default(), "memory://hub/out", "memory://hub/back");
    let desk = StoreOptions::rules("desk", rules).publish("Fee.**", back);
    let _engine = start(durable(&mesh, "engine", owned().consume("**", out)).store(desk)).await;
    let post = start(durable(
        &mesh,
        "post",
        owned().publish("**", out).consume("Fee.**", back),
    ))
    .await;
    for kg in [2, 3] {
        store(&post, "post").set("Box.b1.kg", kg).await.unwrap();
        shows(&store(&post, "post"), "Fee.b1.cents", kg * 30).await;
    }
    let program = Program::at(&mesh, out).await;
    until_async("the published fee", || async {
        program
            .folded()
            .await
            .0
            .get("Fee.b1.cents")
            .is_some_and(|cents| cents == "90")
    })
    .await;
}

#[tokio::test]
async fn the_answers_of_a_release_at_a_broker_are_distinguished_from_its_copies() {
    let (mesh, ring) = (Mesh::default(), RINGS[1]);
    let node = start(member(&mesh, ring, 0, owned())).await;
    let main = store(&node, "n0");
    main.set("jobs.first", 1).await.unwrap();
    let (out, back) = (
        Program::at(&mesh, "memory://hub/t0").await,
        Program::at(&mesh, "memory://hub/t1").await,
    );
    until_async("the entry", || async { !out.records().await.is_empty() }).await;
    let own = out.records().await[0].header("cause").unwrap().to_owned();
    let (plain, trigger) = ("7e".repeat(16), format!("{}{:016x}", "7e".repeat(8), 1));
    let cases = [
        ("jobs.copy", format!("{own},{plain}"), "5f/2/0", false),
        (
            "jobs.ring",
            format!("{own},{plain},{plain}"),
            "5f/2/0",
            false,
        ),
        (
            "jobs.reaction",
            format!("{own},{plain},{plain}"),
            "rule cap",
            true,
        ),
        ("jobs.trigger", format!("{own},{trigger},{plain}"), "", true),
        ("jobs.conclusion", format!("{own},{plain}"), "main@4", true),
    ];
    for (key, cause, reason, _) in &cases {
        back.send(key, &[("cause", cause), ("reason", reason)], Some("1"))
            .await;
    }
    until_async("the last answer", || async {
        out.folded().await.0.contains_key("jobs.conclusion")
    })
    .await;
    for (key, .., is_answer) in cases {
        assert_eq!(value(&main, key).await.is_some(), is_answer, "{key}");
    }
}

#[tokio::test]
async fn a_copy_returns_under_another_path() {
    let mesh = Mesh::default();
    let away = StoreOptions::owned("away").forward("in.sent.**", "a/main/main/seen");
    let node = start(
        mesh.node("a")
            .store(owned().forward("**", "a/main/away/in"))
            .store(away),
    )
    .await;
    store(&node, "a").set("sent.m1", 4).await.unwrap();
    shows(&store(&node, "a"), "seen.m1", 4).await;
}

#[tokio::test]
async fn a_mirror_forwards_nothing_to_the_same_path_of_its_original() {
    let mesh = Mesh::default();
    let original = "a/main/main/jobs";
    let mirror = StoreOptions::mirror("copy", original).every_ms(3_600_000);
    let a = start(mesh.owner("a")).await;
    let main = store(&a, "a");
    main.set("jobs.j1", 1).await.unwrap();
    // The echo waits until `relay` starts.
    let b = join(
        mesh.node("b")
            .store(mirror.forward("jobs.**", "relay/main/main/in")),
        &["a"],
    )
    .await;
    let copy = b.store("copy").await.unwrap();
    until_async("the copy", || async { copy.get("jobs.j1").await.is_ok() }).await;
    main.remove("jobs.j1").await.unwrap();
    let relay = join(
        mesh.node("relay").store(owned().forward("in.**", original)),
        &["a"],
    )
    .await;
    shows(&store(&relay, "relay"), "in.j1", 1).await;
    store(&relay, "relay").set("in.last", 1).await.unwrap();
    shows(&main, "jobs.last", 1).await;
    assert_eq!(value(&main, "jobs.j1").await, None);
    assert_eq!(
        relay.status_of(None).await.unwrap().stores[0].forwards[0].refused,
        0
    );
}

#[tokio::test]
async fn a_ring_through_two_replicas_causes_a_warning() {
    warnings::listen();
    let mesh = Mesh::default();
    let replica = || StoreOptions::replicated("twins");
    let a = start(mesh.node("a").store(replica().forward("**", "b/main/main"))).await;
    let _b = join(
        mesh.node("b")
            .store(owned().forward("**", "b/main/twins"))
            .store(replica()),
        &["a"],
    )
    .await;
    a.store("twins").await.unwrap().set("x", 1).await.unwrap();
    until_async("the warning", || async {
        !warnings::heard("store twins: changes that another replica").is_empty()
    })
    .await;
}
