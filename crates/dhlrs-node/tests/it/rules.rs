//! Stores whose nodes rules make.

use std::sync::{Arc, Mutex};

use dhlrs_bag::{Name, Value};
use dhlrs_node::{FunctionCall, FunctionError, NodeBuilder, NodeErrorKind, StoreOptions};
use dhlrs_process_testkit::until_async;
use dhlrs_storage::MemoryVfs;

use crate::mesh::{Mesh, start, value};

const WELLS: &str = r#"
fact Well(level: number, place)  at "field/wells.{well}"
fact Visit(at: timestamp)        at "field/wells.{well}.visits.*"
fact Dry(well, place)            key well

rule "dry"
when w: Well(level < 2)
     not Visit(well == w.well, at > now - 3d)
then emit Dry(well: w.well, place: w.place)

rule "tell" per d
when d: Dry()
then call sms(text: "no water: " + d.place)
"#;

type Sent = Arc<Mutex<Vec<FunctionCall>>>;

/// A process with a field and its alarms, whose messages are kept in `sent`.
fn field(mesh: &Mesh, disk: &MemoryVfs, sent: &Sent) -> NodeBuilder {
    let sent = sent.clone();
    let node = mesh.node("office").vfs(disk.clone()).data_dir("data");
    node.store(StoreOptions::owned("field"))
        .store(StoreOptions::rules("alarms", WELLS))
        .function("sms", move |call| {
            sent.lock().unwrap().push(call);
            async { Ok::<_, FunctionError>("sent".to_owned()) }
        })
}

#[tokio::test]
async fn a_dry_well_alerts_once_and_a_visit_clears_the_alert() {
    let mesh = Mesh::default();
    let (disk, sent) = (MemoryVfs::new(), Sent::default());
    let node = start(field(&mesh, &disk, &sent)).await;
    let (wells, alarms) = (
        node.store("field").await.unwrap(),
        node.store("alarms").await.unwrap(),
    );
    let mut watch = alarms.watch("Dry").await.unwrap();
    wells.set("wells.w7.place", "upper valley").await.unwrap();
    wells.set("wells.w7.level", 1.4).await.unwrap();
    let change = watch.next().await.unwrap();
    assert!(format!("{change:?}").contains("Dry.w7"), "{change:?}");
    until_async("what follows", || async {
        alarms.get("fired.tell").await.unwrap().is_some()
    })
    .await;
    let place = value(&alarms, "Dry.w7.place").await;
    assert_eq!(place, Some(Value::from("upper valley")));

    // Neither another value of the match nor a restart is news.
    wells.set("wells.w7.place", "lower valley").await.unwrap();
    until_async("another place", || async {
        value(&alarms, "Dry.w7.place").await == Some(Value::from("lower valley"))
    })
    .await;
    node.shutdown().await;
    let node = start(field(&mesh, &disk, &sent)).await;
    let (wells, alarms) = (
        node.store("field").await.unwrap(),
        node.store("alarms").await.unwrap(),
    );
    wells.set("wells.w8.level", 5).await.unwrap();
    assert!(alarms.get("Dry.w7").await.unwrap().is_some());
    assert_eq!(sent.lock().unwrap().len(), 1);
    let text = sent.lock().unwrap()[0].argument("text").cloned();
    assert_eq!(text, Some(Value::from("no water: upper valley")));

    let now = std::time::UNIX_EPOCH.elapsed().unwrap().as_nanos();
    let now = dhlrs_bag::Timestamp::from_ns(i64::try_from(now).unwrap());
    wells.set("wells.w7.visits.v1.at", now).await.unwrap();
    until_async("what follows", || async {
        alarms.get("Dry.w7").await.unwrap().is_none()
    })
    .await;
    until_async("what follows", || async {
        alarms.get("fired.tell").await.unwrap().is_none()
    })
    .await;
    node.shutdown().await;
}

#[tokio::test]
async fn others_write_records_and_texts_alone() {
    let mesh = Mesh::default();
    let (disk, sent) = (MemoryVfs::new(), Sent::default());
    let node = start(field(&mesh, &disk, &sent)).await;
    let (wells, alarms) = (
        node.store("field").await.unwrap(),
        node.store("alarms").await.unwrap(),
    );
    wells.set("wells.w7.level", 1).await.unwrap();
    until_async("what follows", || async {
        alarms.get("fired.tell").await.unwrap().is_some()
    })
    .await;

    let refused = alarms.set("Dry.w7.place", "here").await.unwrap_err();
    assert!(refused.to_string().contains("the rules write"), "{refused}");
    let refused = alarms.set("rules", "rule \"x\" whn").await.unwrap_err();
    assert!(refused.to_string().contains("rules:1:10"), "{refused}");

    // The match reacts again, with another key.
    alarms.remove("fired.tell").await.unwrap();
    until_async("what follows", || async { sent.lock().unwrap().len() == 2 }).await;
    let keys: Vec<String> = sent
        .lock()
        .unwrap()
        .iter()
        .map(|call| call.key.clone())
        .collect();
    assert_ne!(keys[0], keys[1]);

    let lower = WELLS.replace("level < 2", "level < 1");
    alarms.set("rules", lower).await.unwrap();
    until_async("what follows", || async {
        alarms.get("Dry.w7").await.unwrap().is_none()
    })
    .await;
    // The file has not changed, so the text that was written stays in force.
    node.shutdown().await;
    let node = start(field(&mesh, &disk, &sent)).await;
    let alarms = node.store("alarms").await.unwrap();
    assert!(alarms.get("Dry.w7").await.unwrap().is_none());
    node.shutdown().await;
}

#[tokio::test]
async fn rules_write_to_their_source_once_for_each_match() {
    let rules = r#"
        fact Order(state) at "shop/orders.*"
        rule "send" when o: Order(state == "paid") then set o.state = "sent"
    "#;
    let mesh = Mesh::default();
    let node = mesh
        .node("shop")
        .store(StoreOptions::owned("shop"))
        .store(StoreOptions::rules("desk", rules));
    let node = start(node).await;
    let shop = node.store("shop").await.unwrap();
    let mut watch = shop.watch("orders").await.unwrap();
    for order in 0..20 {
        shop.set(format!("orders.o{order}.state").as_str(), "paid")
            .await
            .unwrap();
    }
    let mut sent = 0;
    while sent < 20 {
        let event = format!("{:?}", watch.next().await.unwrap());
        sent += event.matches("new: Scalar(Text(\"sent\"))").count();
    }
    for order in 0..20 {
        let state = value(&shop, &format!("orders.o{order}.state")).await;
        assert_eq!(state, Some(Value::from("sent")));
    }
    node.shutdown().await;
}

#[tokio::test]
async fn a_node_does_not_start_with_rules_that_cannot_run() {
    let mesh = Mesh::default();
    let refused = async |store: StoreOptions| {
        let node = mesh
            .node("office")
            .store(StoreOptions::owned("field"))
            .store(store);
        let error = node.start().await.err().unwrap();
        assert_eq!(error.kind(), NodeErrorKind::Config);
        error.to_string()
    };
    let unknown = refused(StoreOptions::rules("alarms", "fact A(x) at \"yard/a.*\"")).await;
    assert!(unknown.contains("the store yard"), "{unknown}");
    let circle = refused(StoreOptions::rules("alarms", "fact A(x) at \"alarms/a.*\"")).await;
    assert!(circle.contains("alarms reads alarms"), "{circle}");
}

const LARGE: &str = r#"
fact Order(amount: number) at "shop/orders.{order}"
fact Large(order)          key order
rule "large" when o: Order(amount > 100) then emit Large(order: o.order)
"#;

/// A node with a shop and what its data directory has beside it.
fn shop(mesh: &Mesh, disk: &MemoryVfs) -> NodeBuilder {
    let node = mesh.node("shop").vfs(disk.clone()).data_dir("data");
    node.store(StoreOptions::owned("shop"))
}

#[tokio::test]
async fn a_rule_store_goes_on_where_nobody_names_it() {
    let mesh = Mesh::default();
    let disk = MemoryVfs::new();
    let node = start(shop(&mesh, &disk).store(StoreOptions::rules("desk", LARGE))).await;
    node.shutdown().await;
    let node = start(shop(&mesh, &disk)).await;
    let (shop, desk) = (
        node.store("shop").await.unwrap(),
        node.store("desk").await.unwrap(),
    );
    shop.set("orders.o1.amount", 200).await.unwrap();
    until_async("a conclusion", || async {
        desk.get("Large.o1").await.unwrap().is_some()
    })
    .await;
    shop.set("orders.o1.amount", 20).await.unwrap();
    until_async("none", || async {
        desk.get("Large.o1").await.unwrap().is_none()
    })
    .await;
    node.shutdown().await;
}

#[tokio::test]
async fn a_rule_text_sees_changes_made_while_another_was_in_force() {
    let mesh = Mesh::default();
    let disk = MemoryVfs::new();
    let rules = StoreOptions::rules("desk", LARGE);
    let node = shop(&mesh, &disk)
        .store(rules)
        .store(StoreOptions::owned("field"));
    let node = start(node).await;
    let (shop, desk) = (
        node.store("shop").await.unwrap(),
        node.store("desk").await.unwrap(),
    );
    shop.set("orders.o1.amount", 200).await.unwrap();
    until_async("a conclusion", || async {
        desk.get("Large.o1").await.unwrap().is_some()
    })
    .await;

    desk.set("rules", "fact Well(level) at \"field/wells.*\"")
        .await
        .unwrap();
    until_async("none", || async {
        desk.get("Large.o1").await.unwrap().is_none()
    })
    .await;
    shop.remove("orders.o1").await.unwrap();
    shop.set("orders.o2.amount", 200).await.unwrap();
    desk.set("rules", LARGE).await.unwrap();
    until_async("another", || async {
        desk.get("Large.o2").await.unwrap().is_some()
    })
    .await;
    assert!(desk.get("Large.o1").await.unwrap().is_none());
    node.shutdown().await;
}

#[tokio::test]
async fn rules_over_rules_in_memory_do_not_react_again_after_a_restart() {
    let tell = r#"
        fact Large(order) at "desk/Large.{order}"
        rule "tell" when l: Large() then call note(order: l.order)
    "#;
    let mesh = Mesh::default();
    let (disk, sent) = (MemoryVfs::new(), Sent::default());
    let node = || {
        let sent = sent.clone();
        shop(&mesh, &disk)
            .store(StoreOptions::rules("desk", LARGE).in_memory())
            .store(StoreOptions::rules("bell", tell))
            .function("note", move |call| {
                sent.lock().unwrap().push(call);
                async { Ok::<_, FunctionError>(String::new()) }
            })
    };
    for round in 0..3 {
        let node = start(node()).await;
        let (shop, bell) = (
            node.store("shop").await.unwrap(),
            node.store("bell").await.unwrap(),
        );
        shop.set(format!("orders.o{round}.amount").as_str(), 200)
            .await
            .unwrap();
        until_async("a call", || async { sent.lock().unwrap().len() > round }).await;
        until_async("its record", || async {
            let records = bell.get("fired.tell").await.unwrap();
            records.is_some_and(|records| records.row.children as usize == round + 1)
        })
        .await;
        node.shutdown().await;
    }
    assert_eq!(sent.lock().unwrap().len(), 3);
}

#[tokio::test]
async fn matches_that_are_skipped_are_no_flood() {
    let tell = r#"
        fact Order(amount: number) at "shop/orders.{order}"
        rule "tell" when o: Order(amount > 100) then call note(order: o.order)
    "#;
    let mesh = Mesh::default();
    let sent = Sent::default();
    let told = sent.clone();
    let node = mesh
        .node("shop")
        .store(StoreOptions::owned("shop"))
        .store(StoreOptions::rules("bell", "").brake(5))
        .function("note", move |call| {
            told.lock().unwrap().push(call);
            async { Ok::<_, FunctionError>(String::new()) }
        });
    let node = start(node).await;
    let (shop, bell) = (
        node.store("shop").await.unwrap(),
        node.store("bell").await.unwrap(),
    );
    for order in 0..20 {
        shop.set(format!("orders.o{order}.amount").as_str(), 200)
            .await
            .unwrap();
    }
    let skip = [(Name::new("skip").unwrap(), Value::from(true))];
    let set = bell
        .set("rules", tell)
        .attributes(skip.into_iter().collect());
    set.await.unwrap();
    until_async("records", || async {
        bell.get("fired.tell").await.unwrap().is_some()
    })
    .await;
    assert!(bell.get("halted").await.unwrap().is_none());
    shop.set("orders.new.amount", 200).await.unwrap();
    until_async("a call", || async { sent.lock().unwrap().len() == 1 }).await;

    // Without it they are.
    bell.set("rules", "").await.unwrap();
    bell.set("rules", tell).await.unwrap();
    until_async("the brake", || async {
        bell.get("halted.tell").await.unwrap().is_some()
    })
    .await;
    node.shutdown().await;
}
