//! How external programs read and write a store through topics, even across crashes.

use std::collections::BTreeMap;

use bytes::Bytes;
use dhlrs_node::{Node, NodeBuilder, StoreOptions};
use dhlrs_process_testkit::until_async;
use dhlrs_storage::{MemoryVfs, Survival};
use dhlrs_transport::{
    Keeps, MemoryBroker, MemoryEndpoint, ReadFrom, Reading, Record, Topic, Transport, TransportUrl,
};

use crate::memory;
use crate::mesh::{Mesh, assert_echoes_end, start, start_again, store, value};

pub(crate) const SHOP: &str = "memory://hub/shop";
pub(crate) const ORDERS: &str = "memory://hub/orders";

fn publishing(mesh: &Mesh, name: &str, disk: &MemoryVfs) -> NodeBuilder {
    with(mesh, name, disk, |store| store.publish("orders.**", SHOP))
}

fn consuming(mesh: &Mesh, name: &str, disk: &MemoryVfs) -> NodeBuilder {
    with(mesh, name, disk, |store| store.consume("orders.**", ORDERS))
}

pub(crate) fn with(
    mesh: &Mesh,
    name: &str,
    disk: &MemoryVfs,
    topics: impl FnOnce(StoreOptions) -> StoreOptions,
) -> NodeBuilder {
    mesh.node(name)
        .store(topics(StoreOptions::owned("main")))
        .vfs(disk.clone())
        .data_dir("data")
}

/// An external program, which has access to the broker and knows nothing of stores.
pub(crate) struct Program {
    endpoint: MemoryEndpoint,
    url: TransportUrl,
    pub(crate) keeps: Keeps,
}

impl Program {
    pub(crate) async fn at(mesh: &Mesh, url: &str) -> Self {
        Self {
            endpoint: mesh.bus.endpoint("program").unwrap(),
            url: url.parse().unwrap(),
            keeps: Keeps::Commands,
        }
    }

    /// A topic ends with its connection.
    pub(crate) async fn topic(&self) -> Box<dyn Topic> {
        let topic = self.endpoint.topic(&self.url, self.keeps);
        topic.await.unwrap()
    }

    pub(crate) async fn records(&self) -> Vec<Record> {
        let mut reader = self.topic().await.read(ReadFrom::Start).await.unwrap();
        let mut records = Vec::new();
        loop {
            match reader.next().await.unwrap() {
                Reading::Record { record, .. } => records.push(record),
                Reading::End => return records,
                _ => {}
            }
        }
    }

    /// A dictionary of all values, with the ids that came twice.
    pub(crate) async fn folded(&self) -> (BTreeMap<String, String>, usize) {
        let (mut shown, mut ids) = (BTreeMap::new(), BTreeMap::new());
        for record in self.records().await {
            *ids.entry(record.header("id").unwrap().to_owned())
                .or_insert(0) += 1;
            let key = record.key.unwrap();
            match record.body {
                Some(body) => {
                    _ = shown.insert(key, String::from_utf8(body.to_vec()).unwrap());
                }
                None => _ = shown.remove(&key),
            }
        }
        (shown, ids.values().filter(|count| **count > 1).count())
    }

    pub(crate) async fn send(&self, key: &str, headers: &[(&str, &str)], body: Option<&str>) {
        let headers = headers.iter();
        let record = Record {
            key: Some(key.to_owned()),
            headers: headers
                .map(|(name, value)| ((*name).to_owned().into(), (*value).to_owned().into()))
                .collect(),
            body: body.map(|body| Bytes::from(body.to_owned())),
        };
        self.topic().await.append(vec![record], None).await.unwrap();
    }
}

fn dictionary(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
    let pairs = pairs.iter();
    pairs
        .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
        .collect()
}

#[tokio::test]
async fn a_program_sees_each_change_as_an_event() {
    let (mesh, disk) = (Mesh::default(), MemoryVfs::new());
    let node = start(publishing(&mesh, "hill", &disk)).await;
    let program = Program::at(&mesh, SHOP).await;
    let main = store(&node, "hill");
    main.set("orders.o1.status", "new").await.unwrap();
    until_async("the first", || async { program.records().await.len() == 1 }).await;
    let paid = main.set("orders.o1.status", "paid").reason("till 3");
    let revision = paid.await.unwrap().revision;
    until_async("the second", || async {
        program.records().await.len() == 2
    })
    .await;
    let record = program.records().await.remove(1);
    assert_eq!(record.key.as_deref(), Some("orders.o1.status"));
    assert_eq!(record.body.as_deref(), Some(&b"\"paid\""[..]));
    let id = format!("{revision}/0");
    let known = [
        ("specversion", "1.0"),
        ("id", &id),
        ("source", "hill/main/main"),
        ("type", "dhlrs.set"),
        ("datacontenttype", "application/json"),
        ("reason", "till 3"),
    ];
    for (name, value) in known {
        assert_eq!(record.header(name), Some(value), "{name}");
    }
    assert_eq!(record.header("cause").unwrap().len(), 32);
    assert!(record.header("time").unwrap().ends_with('Z'));
    assert_eq!(record.header("more"), None);
}

#[tokio::test]
async fn a_topic_converges_whichever_process_dies() {
    let (mesh, disk) = (Mesh::default(), MemoryVfs::new());
    let broker: MemoryBroker = mesh.bus.broker("hub");
    let program = Program::at(&mesh, SHOP).await;
    let mut node = start(publishing(&mesh, "hill", &disk)).await;
    for round in 0..12_i64 {
        for number in 0..20_i64 {
            let main = store(&node, "hill");
            let at = format!("orders.o{}.n", number % 7);
            match number % 5 {
                4 => main.remove(&*at).await.map(drop),
                _ => main.set(&*at, round * 100 + number).await.map(drop),
            }
            .unwrap();
        }
        match round % 4 {
            0 => {
                drop(node);
                disk.power_loss(Survival::SyncedOnly);
                node = start_again(|| publishing(&mesh, "hill", &disk)).await;
            }
            1 => {
                broker.stop();
                broker.start();
            }
            2 => broker.roll_back("shop", 5),
            _ => {}
        }
    }
    let main = store(&node, "hill");
    let (tree, _) = main.published().unwrap();
    let pattern = "orders.**".parse().unwrap();
    let recorded = dhlrs_store::Recorded::new(&pattern);
    let expected: BTreeMap<String, String> = (recorded.all(&tree))
        .map(|node| (node.path.to_string(), node.body.unwrap()))
        .collect();
    until_async("the topic to show the same", || async {
        program.folded().await == (expected.clone(), 0)
    })
    .await;
}

#[tokio::test]
async fn a_backlog_arrives_once_although_its_backup_is_restored() {
    let mesh = Mesh::default();
    let disk = MemoryVfs::new();
    let broker = mesh.bus.broker("hub");
    let program = Program::at(&mesh, SHOP).await;
    broker.stop();
    let node = start(publishing(&mesh, "hill", &disk)).await;
    for number in 0..30_i64 {
        store(&node, "hill").set("orders.n", number).await.unwrap();
    }
    let backup = disk.duplicate();
    backup.power_loss(Survival::SyncedOnly);
    broker.start();
    even(&node).await;
    assert_eq!(program.records().await.len(), 30);
    drop(node);
    let node = start_again(|| publishing(&mesh, "hill", &backup).restored(true)).await;
    store(&node, "hill").set("orders.n", 30).await.unwrap();
    even(&node).await;
    assert_eq!(
        program.folded().await,
        (dictionary(&[("orders.n", "30")]), 0)
    );
    assert!(!store(&node, "hill").backlogs().await.unwrap()[0].has_gap);
}

#[tokio::test]
async fn a_blank_store_publishes_at_once_and_removes_nothing_before_a_repair() {
    let (mesh, disk) = (Mesh::default(), MemoryVfs::new());
    let program = Program::at(&mesh, SHOP).await;
    let headers = [("id", "x"), ("source", "coast/main/main")];
    program.send("orders.o1", &headers, Some("1")).await;
    let node = start(publishing(&mesh, "hill", &disk)).await;
    store(&node, "hill").set("orders.o2", 2).await.unwrap();
    until_gap(&node, "hill").await;
    node.shutdown().await;
    let node = start(publishing(&mesh, "hill", &disk).restored(true)).await;
    until_state(&node, |state| state == "running").await;
    let both = dictionary(&[("orders.o1", "1"), ("orders.o2", "2")]);
    until_async("both values", || async { program.folded().await.0 == both }).await;
    store(&node, "hill").repair_gaps().await.unwrap();
    until_async("the store's own", || async {
        program.folded().await.0 == dictionary(&[("orders.o2", "2")])
    })
    .await;
}

#[tokio::test]
async fn a_blank_replica_keeps_the_keys_of_its_predecessor_too() {
    let mesh = Mesh::default();
    let program = Program::at(&mesh, SHOP).await;
    let headers = [("id", "x"), ("source", "coast/main/main")];
    program.send("orders.o1", &headers, Some("1")).await;
    let replica = |_| StoreOptions::replicated("main").publish("**", SHOP);
    let node = start(with(&mesh, "hill", &MemoryVfs::new(), replica)).await;
    until_gap(&node, "hill").await;
    assert_eq!(program.folded().await.0, dictionary(&[("orders.o1", "1")]));
}

#[tokio::test]
async fn records_written_by_programs_are_not_overwritten() {
    let (mesh, disk) = (Mesh::default(), MemoryVfs::new());
    let program = Program::at(&mesh, SHOP).await;
    program.send("orders.o1", &[("id", "x")], Some("1")).await;
    let node = start(publishing(&mesh, "hill", &disk)).await;
    store(&node, "hill").set("orders.o2", 2).await.unwrap();
    until_state(&node, |state| state.starts_with("stopped: another program")).await;
    assert_eq!(program.folded().await.0, dictionary(&[("orders.o1", "1")]));
}

#[tokio::test]
async fn a_topic_has_one_use() {
    let (mesh, disk) = (Mesh::default(), MemoryVfs::new());
    let other = "memory://other/orders";
    let twice: [fn(StoreOptions) -> StoreOptions; 3] = [
        |store| store.publish("a.**", SHOP).publish("b.**", SHOP),
        |store| store.publish("a.**", SHOP).consume("a.**", SHOP),
        |store| {
            store
                .consume("a.**", ORDERS)
                .consume("a.**", "memory://other/orders")
        },
    ];
    for topics in twice {
        let started = with(&mesh, "hill", &disk, topics).start().await;
        let error = started.expect_err("it does not start");
        assert_eq!(error.kind(), dhlrs_node::NodeErrorKind::Config);
    }
    let both = with(&mesh, "hill", &disk, |store| {
        store.publish("a.**", SHOP).consume("a.**", other)
    });
    start(both).await;
}

#[tokio::test]
async fn of_two_publishers_the_first_one_stops() {
    for is_idle in [false, true] {
        let mesh = Mesh::default();
        let disks = [MemoryVfs::new(), MemoryVfs::new()];
        let program = Program::at(&mesh, SHOP).await;
        let mut first = start(publishing(&mesh, "first", &disks[0])).await;
        store(&first, "first").set("orders.o1", 1).await.unwrap();
        until_async("the first", || async { program.records().await.len() == 1 }).await;
        if is_idle {
            // It has nothing to say in this life.
            first.shutdown().await;
            first = start_again(|| publishing(&mesh, "first", &disks[0])).await;
            until_state(&first, |state| state == "running").await;
        }
        let second = start(mesh.durable("second", &disks[1])).await;
        store(&second, "second").set("orders.o2", 2).await.unwrap();
        second.shutdown().await;
        let second = start(publishing(&mesh, "second", &disks[1])).await;
        until_gap(&second, "second").await;
        store(&second, "second").repair_gaps().await.unwrap();
        let of_second = dictionary(&[("orders.o2", "2")]);
        until_async("the second to take over", || async {
            program.folded().await.0 == of_second
        })
        .await;
        store(&first, "first").set("orders.o1", 3).await.unwrap();
        until_state(&first, |state| state.contains("second/main")).await;
        assert_eq!(program.folded().await.0, of_second);
    }
}

#[tokio::test]
async fn each_command_is_named_as_the_reason_of_its_change() {
    let (mesh, disk) = (Mesh::default(), MemoryVfs::new());
    let program = Program::at(&mesh, ORDERS).await;
    let id = |number: usize| format!("{number:02}-of-an-import-that-names-each-of-its-records");
    for number in 0..20 {
        let key = format!("orders.o{number}");
        program.send(&key, &[("id", &id(number))], Some("1")).await;
    }
    let both = |store: StoreOptions| {
        store
            .consume("orders.**", ORDERS)
            .publish("orders.**", SHOP)
    };
    let _node = start(with(&mesh, "hill", &disk, both)).await;
    let published = Program::at(&mesh, SHOP).await;
    until_async("all changes", || async {
        published.records().await.len() == 20
    })
    .await;
    for (number, record) in published.records().await.iter().enumerate() {
        assert_eq!(record.key, Some(format!("orders.o{number}")));
        let reason = record.header("reason").unwrap_or_default();
        assert!(
            reason.split(' ').any(|own| own == id(number)),
            "{number}: {reason}"
        );
    }
}

#[tokio::test]
async fn a_consumer_pauses_while_the_memory_is_full() {
    let mesh = Mesh::default();
    let program = Program::at(&mesh, ORDERS).await;
    let node = start(consuming(&mesh, "hill", &MemoryVfs::new()).memory_max(memory::LIMIT)).await;
    let main = store(&node, "hill");
    memory::fill(&main).await.unwrap();
    program.send("orders.o1", &[], Some("1")).await;
    until_state(&node, |state| state.contains("memory of hill")).await;
    main.remove("docs").await.unwrap();
    until_async("the command", || async {
        value(&main, "orders.o1").await.is_some()
    })
    .await;
}

#[tokio::test]
async fn the_id_of_a_command_keeps_no_rule_from_reacting() {
    let (mesh, disk) = (Mesh::default(), MemoryVfs::new());
    let program = Program::at(&mesh, ORDERS).await;
    let headers = [("id", "restored without reactions")];
    program.send("orders.o1", &headers, Some("1")).await;
    let both = |store: StoreOptions| {
        store
            .consume("orders.**", ORDERS)
            .publish("orders.**", SHOP)
    };
    let _node = start(with(&mesh, "hill", &disk, both)).await;
    let published = Program::at(&mesh, SHOP).await;
    until_async("the change", || async {
        published.records().await.len() == 1
    })
    .await;
    assert_eq!(
        published.records().await[0].header("reason"),
        Some("restored")
    );
}

#[tokio::test]
async fn each_command_is_executed_once_whichever_process_dies() {
    let (mesh, disk) = (Mesh::default(), MemoryVfs::new());
    let broker = mesh.bus.broker("hub");
    let program = Program::at(&mesh, ORDERS).await;
    let mut node = start(consuming(&mesh, "hill", &disk)).await;
    let mut sent = 0_i64;
    for round in 0..8 {
        for _ in 0..25 {
            sent += 1;
            program
                .send("orders.o1", &[], Some(&sent.to_string()))
                .await;
        }
        match round % 3 {
            0 => {
                drop(node);
                disk.power_loss(Survival::SyncedOnly);
                node = start_again(|| consuming(&mesh, "hill", &disk)).await;
            }
            1 => {
                broker.stop();
                broker.start();
            }
            _ => {}
        }
    }
    let main = store(&node, "hill");
    until_async("the last one", || async {
        value(&main, "orders.o1").await == Some(sent.into())
    })
    .await;
    let root = main.get("").await.unwrap().unwrap();
    let noted = root.row.attributes.get("consumed:orders").unwrap();
    let newest = program.topic().await.newest().await.unwrap();
    assert_eq!(noted.as_text(), Some(newest.to_string().as_str()));
}

#[tokio::test]
async fn wrong_commands_are_put_aside_with_the_reason() {
    let (mesh, disk) = (Mesh::default(), MemoryVfs::new());
    let program = Program::at(&mesh, ORDERS).await;
    program.send("orders.o1", &[], Some("1")).await;
    program
        .send("orders.o1", &[("if", "missing")], Some("2"))
        .await;
    program.send("orders.o2", &[], Some("{\"a\":")).await;
    program.send("other", &[], Some("3")).await;
    program
        .send("orders.o3", &[("id", "x7")], Some("{\"a\":{\"b\":3}}"))
        .await;
    let node = start(consuming(&mesh, "hill", &disk)).await;
    let main = store(&node, "hill");
    until_async("the last one", || async {
        value(&main, "orders.o3.a.b").await == Some(3.into())
    })
    .await;
    assert_eq!(value(&main, "orders.o1").await, Some(1.into()));
    assert_eq!(value(&main, "orders.o2").await, None);
    let refused = Program::at(&mesh, "memory://hub/orders-refused").await;
    let refused = refused.records().await;
    let whys: Vec<&str> = refused
        .iter()
        .map(|own| own.header("refused").unwrap())
        .collect();
    assert_eq!(whys.len(), 3, "{whys:?}");
    assert!(whys[0].contains("orders.o1"), "{whys:?}");
    assert!(whys[1].contains("its body"), "{whys:?}");
    assert!(whys[2].contains("does not match"), "{whys:?}");
}

#[tokio::test]
async fn two_stores_that_mirror_each_other_come_to_rest() {
    let mesh = Mesh::default();
    let disks = [MemoryVfs::new(), MemoryVfs::new()];
    let (there, back) = ("memory://hub/there", "memory://hub/back");
    let a = start(with(&mesh, "a", &disks[0], |store| {
        store.publish("orders.**", there).consume("orders.**", back)
    }));
    let a = a.await;
    let b = start(with(&mesh, "b", &disks[1], |store| {
        store.publish("orders.**", back).consume("orders.**", there)
    }));
    let b = b.await;
    assert_echoes_end(&a, &b, "orders").await;
}

fn meeting(mesh: &Mesh, name: &str, disk: &MemoryVfs) -> NodeBuilder {
    let store = StoreOptions::replicated("main").topic("memory://hub/field");
    mesh.node(name)
        .store(store)
        .vfs(disk.clone())
        .data_dir("data")
}

#[tokio::test]
async fn replicas_that_are_never_online_together_end_equal() {
    const NAMES: [&str; 4] = ["a", "b", "c", "d"];
    let mesh = Mesh::default();
    let disks: Vec<MemoryVfs> = NAMES.iter().map(|_| MemoryVfs::new()).collect();
    // Each node keeps its identity across the power losses.
    let identities: Vec<_> = NAMES
        .iter()
        .map(|_| dhlrs_node::Identity::ephemeral().unwrap())
        .collect();
    let mut shown = Vec::new();
    for round in 0..4 {
        for (at, name) in NAMES.iter().enumerate() {
            let node = meeting(&mesh, name, &disks[at]).identity(identities[at].clone());
            let node = start(node).await;
            let main = store(&node, name);
            if round < 2 {
                for number in 0..10_i64 {
                    let path = format!("{name}.n{}", round * 10 + number);
                    main.set(&*path, number).await.unwrap();
                }
            }
            even(&node).await;
            if round == 3 {
                let (tree, _) = main.published().unwrap();
                let all = dhlrs_store::Recorded::new(&"**".parse().unwrap());
                let mut all: Vec<String> = all.all(&tree).map(|node| format!("{node:?}")).collect();
                all.sort();
                shown.push(all.join("\n"));
            }
            node.shutdown().await;
        }
        if round < 2 {
            mesh.bus.broker("hub").roll_back("field", 3);
        }
    }
    assert!(shown[0].contains("n19"), "{}", shown[0]);
    assert!(shown.iter().all(|one| *one == shown[0]), "{shown:#?}");
}

#[tokio::test]
async fn the_status_counts_a_write_that_the_topic_lacks_at_once() {
    let (mesh, disk) = (Mesh::default(), MemoryVfs::new());
    let node = start(meeting(&mesh, "hill", &disk)).await;
    let main = store(&node, "hill");
    for number in 0..20 {
        main.set("a", number).await.unwrap();
        even(&node).await;
        mesh.bus.broker("hub").stall();
        main.set("a", -1).await.unwrap();
        let topics = node.topics_of(None).await.unwrap();
        assert!(topics[0].waiting > 0, "{:?}", topics[0]);
        mesh.bus.broker("hub").resume();
    }
}

/// Waits until the node says this of its topic.
pub(crate) async fn until_state(node: &Node, is_so: impl Fn(&str) -> bool) {
    until_async("another state of the topic", || async {
        let topics = node.topics_of(None).await.unwrap();
        topics.iter().any(|topic| is_so(&topic.state))
    })
    .await;
}

/// Waits until the node and its topic lack nothing of each other.
pub(crate) async fn even(node: &Node) {
    until_async("the topic to be even", || async {
        let topics = node.topics_of(None).await.unwrap();
        topics.first().is_some_and(|topic| {
            topic.state == "running" && topic.waiting == 0 && !topic.position.is_empty()
        })
    })
    .await;
}

#[tokio::test]
async fn a_moved_item_is_published_at_its_new_place() {
    let (mesh, disk) = (Mesh::default(), MemoryVfs::new());
    let publish = |store: StoreOptions| {
        store
            .publish("orders.*", &format!("{SHOP}?lists"))
            .publish("orders.*", ORDERS)
    };
    let node = start(with(&mesh, "hill", &disk, publish)).await;
    let store = store(&node, "hill");
    store.set_from("orders.o1", &[[1], [2]]).await.unwrap();
    store.move_to("orders.o1.1", "orders.o1.#0").await.unwrap();
    for (url, body) in [(SHOP, "[[2],[1]]"), (ORDERS, "[[2],[1]]")] {
        let program = Program::at(&mesh, url).await;
        until_async(body, || async {
            program.folded().await.0 == dictionary(&[("orders.o1", body)])
        })
        .await;
    }
}

#[tokio::test]
async fn a_list_of_records_is_published_as_an_array() {
    let (mesh, disk) = (Mesh::default(), MemoryVfs::new());
    let publish = |store: StoreOptions| {
        store
            .publish("orders.*", &format!("{SHOP}?lists"))
            .publish("orders.*", ORDERS)
    };
    let node = start(with(&mesh, "hill", &disk, publish)).await;
    let order = r#"{"lines":[{"sku":"tea"},[1]],"sizes":{"0":1},"none":{}}"#;
    let content = dhlrs_store::content_from_json(order.as_bytes()).unwrap();
    store(&node, "hill")
        .set("orders.o1", content)
        .await
        .unwrap();
    for (url, body) in [(SHOP, order), (ORDERS, order)] {
        let program = Program::at(&mesh, url).await;
        until_async(body, || async {
            program.folded().await.0 == dictionary(&[("orders.o1", body)])
        })
        .await;
    }
}

pub(crate) async fn until_gap(node: &Node, name: &str) {
    until_async("a gap", || async {
        store(node, name).backlogs().await.unwrap()[0].has_gap
    })
    .await;
}
