//! A store with a root whose nodes meet in a topic: the root decides there, too, and the topic stays short.

use std::fmt::Write;
use std::time::Duration;

use dhlrs_bag::{Edit, GuardedEdit};
use dhlrs_feed::Capability;
use dhlrs_identity::PublicKey;
use dhlrs_node::{Identity, NodeBuilder, StoreHandle, StoreOptions};
use dhlrs_process_testkit::until_async;
use dhlrs_storage::MemoryVfs;
use dhlrs_transport::Keeps;
use futures_util::StreamExt;

use crate::mesh::{Mesh, start, store, value};
use crate::topics::{Program, even};

const MEETING: &str = "memory://hub/rooted";
const ANOTHER: &str = "memory://hub/another";

/// Nodes with data of their own.
struct Member {
    name: &'static str,
    disk: MemoryVfs,
    identity: Identity,
}

impl Member {
    fn new(name: &'static str) -> Self {
        Self {
            name,
            disk: MemoryVfs::new(),
            identity: Identity::ephemeral().unwrap(),
        }
    }

    fn key(&self) -> PublicKey {
        self.identity.key()
    }

    /// With the store of this root, which is in the topic, or alone.
    fn node(&self, mesh: &Mesh, root: &Identity, topic: Option<&str>) -> NodeBuilder {
        let store = StoreOptions::replicated("main").root(root.key());
        let store = match topic {
            Some(topic) => store.topic(topic),
            None => store,
        };
        let node = mesh.node(self.name).store(store);
        node.vfs(self.disk.clone())
            .data_dir("data")
            .identity(self.identity.clone())
    }
}

/// The root's decisions travel as everything else does.
#[tokio::test]
async fn a_root_decides_over_authors_that_it_never_meets() {
    let mesh = Mesh::default();
    let root = Identity::ephemeral().unwrap();
    let (office, team) = (Member::new("office"), Member::new("team"));
    let at_office = || {
        let office = office.node(&mesh, &root, Some(MEETING));
        office.root_key(root.clone())
    };
    let at_team = || team.node(&mesh, &root, Some(MEETING));
    for round in 0..3_i64 {
        let node = start(at_office()).await;
        let main = store(&node, "office");
        if round == 0 {
            main.grant(team.key(), Capability::default()).await.unwrap();
        } else {
            until_async("what the team has written", || async {
                value(&main, "wells").await == Some((round - 1).into())
            })
            .await;
        }
        main.set("plan", round).await.unwrap();
        even(&node).await;
        node.shutdown().await;
        let node = start(at_team()).await;
        let main = store(&node, "team");
        until_async("what the office has written", || async {
            value(&main, "plan").await == Some(round.into())
        })
        .await;
        until_async("it to be granted", || async {
            main.set("wells", round).await.is_ok()
        })
        .await;
        even(&node).await;
        node.shutdown().await;
    }
}

/// Writes all 8,000 values anew.
async fn overwrite(main: &StoreHandle, round: u64) {
    overwrite_first(main, round, 32).await;
}

/// Values of 100 letters that say little twice, written 250 at a time.
async fn overwrite_first(main: &StoreHandle, round: u64, batches: u64) {
    let batches = (0..batches).map(|batch| {
        let edits = (0..250_u64).map(|number| {
            let number = batch * 250 + number;
            let mut text = String::new();
            for word in 0..6 {
                let hash = blake3::hash(&[round, number, word].map(u64::to_le_bytes).concat());
                write!(text, "{}", &hash.to_hex()[..16]).unwrap();
            }
            let path = format!("wells.w{number}").parse().unwrap();
            GuardedEdit::from(Edit::set(path, text))
        });
        main.transaction(edits.collect())
    });
    futures_util::stream::iter(batches)
        .for_each_concurrent(4, |write| async {
            write.await.unwrap();
        })
        .await;
}

/// Whether the topic has less than three checkpoints would take.
async fn is_short(program: &Program) -> bool {
    let records = program.records().await;
    let bytes = |body: &Option<bytes::Bytes>| body.as_ref().map_or(0, bytes::Bytes::len);
    let all: usize = records.iter().map(|record| bytes(&record.body)).sum();
    let mark = |header: &str| header.split('/').next().map(str::to_owned);
    let newest = records
        .iter()
        .filter_map(|record| record.header("checkpoint"));
    let Some(newest) = newest.last().and_then(mark) else {
        return false;
    };
    let of_newest = records
        .iter()
        .filter(|record| record.header("checkpoint").and_then(mark).as_ref() == Some(&newest));
    let checkpoint: usize = of_newest.map(|record| bytes(&record.body)).sum();
    all < 3 * checkpoint
}

/// Writes on slowly until the topic is short. Only a new checkpoint trims the topic, so a burst of writes may leave it with
/// a third one.
async fn until_short(mesh: &Mesh, main: &StoreHandle) {
    let mut program = Program::at(mesh, MEETING).await;
    program.keeps = Keeps::Replicas;
    for round in 100..110 {
        for _ in 0..30 {
            if is_short(&program).await {
                return;
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        overwrite_first(main, round, 12).await;
    }
    panic!("the topic never has two checkpoints and little else");
}

#[tokio::test]
async fn the_topic_of_a_store_with_a_root_stays_short() {
    let mesh = Mesh::default();
    let root = Identity::ephemeral().unwrap();
    let [office, gone, new] = ["office", "gone", "new"].map(Member::new);
    let at_office = |topic| {
        let office = office.node(&mesh, &root, Some(topic));
        office.root_key(root.clone())
    };
    let node = start(at_office(MEETING)).await;
    let main = store(&node, "office");
    let grant = |member: &Member| main.grant(member.key(), Capability::default());
    grant(&gone).await.unwrap();

    // One of them has been there, goes away and writes on.
    let away = start(gone.node(&mesh, &root, Some(MEETING))).await;
    let copy = store(&away, "gone");
    until_async("it to be granted", || async {
        copy.set("seen", true).await.is_ok()
    })
    .await;
    even(&away).await;
    away.shutdown().await;
    let away = start(gone.node(&mesh, &root, None)).await;
    store(&away, "gone").set("unheard", 1_i64).await.unwrap();
    away.shutdown().await;
    until_async("its visit", || async {
        value(&main, "seen").await.is_some()
    })
    .await;

    main.evict(gone.key()).await.unwrap();
    for round in 0..3 {
        overwrite(&main, round).await;
    }
    until_short(&mesh, &main).await;
    grant(&new).await.unwrap();
    even(&node).await;
    let expected = value(&main, "wells.w7999").await;
    node.shutdown().await;

    // Another topic gets what the history has come to.
    let node = start(at_office(ANOTHER)).await;
    even(&node).await;
    node.shutdown().await;
    let newcomer = start(new.node(&mesh, &root, Some(ANOTHER))).await;
    let copy = store(&newcomer, "new");
    until_async("what the topic has", || async {
        value(&copy, "wells.w7999").await == expected
    })
    .await;
    newcomer.shutdown().await;
    let back = start(gone.node(&mesh, &root, Some(MEETING))).await;
    let copy = store(&back, "gone");
    until_async("its write to be a draft", || async {
        let drafts = copy.drafts().await;
        drafts.is_ok_and(|drafts| drafts.iter().any(|draft| draft.event.path == "unheard"))
    })
    .await;
    until_async("what was written since", || async {
        value(&copy, "wells.w7999").await == expected
    })
    .await;
    assert_eq!(value(&copy, "unheard").await, None);
}

/// The root compacts history of which the topic has heard nothing yet.
#[tokio::test]
async fn a_broker_that_stands_still_gets_a_checkpoint() {
    let mesh = Mesh::default();
    let root = Identity::ephemeral().unwrap();
    let [office, new] = ["office", "new"].map(Member::new);
    let node = office.node(&mesh, &root, Some(MEETING));
    let node = start(node.root_key(root.clone())).await;
    let main = store(&node, "office");
    overwrite(&main, 0).await;
    let broker = mesh.bus.broker("hub");
    broker.stall();
    for round in 1..3 {
        overwrite(&main, round).await;
    }
    broker.resume();
    overwrite(&main, 3).await;
    even(&node).await;
    until_short(&mesh, &main).await;
    even(&node).await;
    let expected = value(&main, "wells.w7999").await;
    node.shutdown().await;
    let newcomer = start(new.node(&mesh, &root, Some(MEETING))).await;
    let copy = store(&newcomer, "new");
    until_async("what the topic has", || async {
        value(&copy, "wells.w7999").await == expected
    })
    .await;
}
