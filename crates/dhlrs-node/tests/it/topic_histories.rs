//! A `?history` topic has each reading, and marks the records that are no readings.

use dhlrs_node::StoreOptions;
use dhlrs_process_testkit::until_async;
use dhlrs_storage::{MemoryVfs, Survival};

use crate::mesh::{Mesh, start, start_again, store};
use crate::topics::{ORDERS, Program, SHOP, even, until_gap, with};

#[tokio::test]
async fn each_command_is_a_record_of_the_history_even_if_it_is_equal() {
    let mesh = Mesh::default();
    let sensor = Program::at(&mesh, ORDERS).await;
    let levels = Vec::from_iter((0..200).map(|number| (number / 3).to_string()));
    for level in &levels {
        sensor.send("tank", &[], Some(level)).await;
        if level == "7" {
            sensor.send("tank", &[("if", "missing")], Some("-1")).await;
        }
    }
    let both = |store: StoreOptions| {
        store
            .consume("**", ORDERS)
            .publish("**", &format!("{SHOP}?history"))
    };
    let _node = start(with(&mesh, "hill", &MemoryVfs::new(), both)).await;
    let history = Program::at(&mesh, SHOP).await;
    until_async("all readings", || async {
        history.records().await.len() >= levels.len()
    })
    .await;
    assert_eq!(
        Vec::from_iter(
            history
                .records()
                .await
                .into_iter()
                .map(|record| record.body.unwrap())
        ),
        levels
    );
    assert_eq!(
        Program::at(&mesh, "memory://hub/orders-refused")
            .await
            .records()
            .await
            .len(),
        3
    );
}

#[tokio::test]
async fn a_consumed_repair_gets_no_stamp_and_stays_marked() {
    let mesh = Mesh::default();
    let upstream = Program::at(&mesh, ORDERS).await;
    let repair = [("reason", "topic repair")];
    for (headers, level) in [(&[][..], "2"), (&repair, "2"), (&repair, "1")] {
        upstream.send("tank", headers, Some(level)).await;
    }
    let both = |store: StoreOptions| {
        store
            .consume("**", ORDERS)
            .publish("**", &format!("{SHOP}?history"))
    };
    let _node = start(with(&mesh, "hill", &MemoryVfs::new(), both)).await;
    let history = Program::at(&mesh, SHOP).await;
    until_async("two records", || async {
        history.records().await.len() >= 2
    })
    .await;
    let last = history.records().await.remove(1);
    assert_eq!(last.header("reason"), Some("topic repair"));
    assert_eq!(last.body.unwrap(), "1");
}

#[tokio::test]
async fn a_restore_marks_its_records_in_a_history_and_is_a_gap() {
    let mesh = Mesh::default();
    let disk = MemoryVfs::new();
    let options = |disk| {
        with(&mesh, "hill", disk, |store| {
            store.publish("**", &format!("{SHOP}?history"))
        })
    };
    let history = Program::at(&mesh, SHOP).await;
    let node = start(options(&disk)).await;
    store(&node, "hill").set("tank", 1).await.unwrap();
    even(&node).await;
    let backup = disk.duplicate();
    backup.power_loss(Survival::SyncedOnly);
    store(&node, "hill").set("tank", 2).await.unwrap();
    until_async("both readings", || async {
        history.records().await.len() == 2
    })
    .await;
    node.shutdown().await;
    let node = start_again(|| options(&backup).restored(true)).await;
    until_gap(&node, "hill").await;
    until_async("the repair", || async {
        history.records().await.len() == 3
    })
    .await;
    let records = history.records().await;
    assert_eq!(
        Vec::from_iter(records.iter().map(|record| record.header("reason"))),
        [None, None, Some("topic repair")]
    );
}

#[tokio::test]
async fn an_equal_document_is_a_record_of_each_of_its_fields_and_lists() {
    let mesh = Mesh::default();
    let sensor = Program::at(&mesh, ORDERS).await;
    for _ in 0..2 {
        let reading = r#"{"level":20,"probes":[{"t":1},{"t":2}]}"#;
        sensor.send("tank", &[], Some(reading)).await;
    }
    let both = |store: StoreOptions| {
        store
            .consume("**", ORDERS)
            .publish("**", &format!("{SHOP}?history"))
    };
    let _node = start(with(&mesh, "hill", &MemoryVfs::new(), both)).await;
    let history = Program::at(&mesh, SHOP).await;
    until_async("both readings", || async {
        history.records().await.len() >= 4
    })
    .await;
    let records = history.records().await;
    let keys = Vec::from_iter(records.iter().map(|record| record.key.as_deref().unwrap()));
    assert_eq!(
        keys,
        ["tank.level", "tank.probes", "tank.level", "tank.probes"]
    );
    assert_eq!(records[3].body.as_ref().unwrap(), r#"[{"t":1},{"t":2}]"#);
}

#[tokio::test]
async fn a_command_replaces_an_object_by_a_list_and_a_list_by_an_object() {
    let mesh = Mesh::default();
    let both = |store: StoreOptions| {
        store
            .consume("**", ORDERS)
            .publish("*", &format!("{SHOP}?history"))
    };
    let node = start(with(&mesh, "hill", &MemoryVfs::new(), both)).await;
    store(&node, "hill")
        .set_from("list", &[[1], [2]])
        .await
        .unwrap();
    let sender = Program::at(&mesh, ORDERS).await;
    sender.send("object.0.sku", &[], Some("1")).await;
    sender.send("object", &[], Some(r#"[{"sku":2}]"#)).await;
    sender.send("list", &[], Some("{}")).await;
    let history = Program::at(&mesh, SHOP).await;
    let expected = [("list", "{}"), ("object", r#"[{"sku":2}]"#)]
        .map(|(key, body)| (key.to_owned(), body.to_owned()));
    until_async("the new shapes", || async {
        history.folded().await.0 == std::collections::BTreeMap::from(expected.clone())
    })
    .await;
}
