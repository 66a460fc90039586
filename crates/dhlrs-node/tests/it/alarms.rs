//! An alarm on a place in records hears of each record once, however it came.

use std::sync::{Arc, Mutex};

use dhlrs_bag::{Branch, Edit, Row, Shown};
use dhlrs_node::{StoreHandle, StoreOptions, WatchEvent};
use dhlrs_process_testkit::until_async;
use dhlrs_trigger::Flow;

use crate::mesh::{Mesh, join, start, store};

fn record(temp: i64) -> Branch {
    let rows = [("temp", temp), ("power", 3)];
    let rows = rows.map(|(label, value)| Row::value(0, label.parse().unwrap(), value));
    Branch::from_rows(rows).unwrap()
}

fn import(label: &str, temp: i64) -> Edit {
    let record = record(temp);
    let inside = record.rows().iter().map(|row| Row {
        depth: 1,
        ..row.clone()
    });
    let rows = std::iter::once(Row::bag(0, label.parse().unwrap())).chain(inside);
    Edit::Merge {
        path: "sensors".parse().unwrap(),
        branch: Branch::from_rows(rows.collect::<Vec<_>>()).unwrap(),
    }
}

type Heard = Arc<Mutex<Vec<String>>>;

fn line(path: &str, new: &Shown) -> String {
    match new {
        Shown::Scalar(value) => format!("{path} {value:?}"),
        other => format!("{path} {other:?}"),
    }
}

/// A callback in the process of the store.
async fn alarm(store: &StoreHandle) -> Heard {
    let heard = Heard::default();
    let own = heard.clone();
    let subscribed = store.on("sensors.*.temp", move |event, _| {
        let line = line(event.path().as_str(), event.new());
        own.lock().unwrap().push(line);
        Flow::Continue
    });
    subscribed.await.unwrap();
    heard
}

/// A watch, as another process has it.
async fn watch(store: &StoreHandle) -> Heard {
    let heard = Heard::default();
    let own = heard.clone();
    let mut watch = store.watch("sensors.*.temp").await.unwrap();
    tokio::spawn(async move {
        while let Some(event) = watch.next().await {
            let mut heard = own.lock().unwrap();
            match event {
                WatchEvent::Changes(told) => heard.extend(
                    told.changes
                        .iter()
                        .map(|change| line(change.path.as_str(), &change.new)),
                ),
                other => heard.push(format!("{other:?}")),
            }
        }
    });
    heard
}

async fn hear(heard: &[&Heard], expected: &[&str]) {
    until_async("the alarms", || async {
        heard
            .iter()
            .all(|heard| heard.lock().unwrap().len() >= expected.len())
    })
    .await;
    for heard in heard {
        assert_eq!(*heard.lock().unwrap(), expected);
    }
}

#[tokio::test]
async fn imported_set_and_forwarded_records_are_heard_once_each() {
    let mesh = Mesh::default();
    let base = start(mesh.owner("base")).await;
    let options = StoreOptions::owned("main").forward("out.**", "base/main/main/sensors");
    let field = join(mesh.node("field").store(options), &["base"]).await;
    let (there, here) = (store(&field, "base"), store(&base, "base"));
    let (alarm, watch) = (alarm(&here).await, watch(&there).await);
    let heard = [&alarm, &watch];

    there.batch(vec![import("w1", 5).into()]).await.unwrap();
    hear(&heard, &["sensors.w1.temp Int(5)"]).await;
    there.set("sensors.w2", record(6)).await.unwrap();
    hear(
        &heard,
        &["sensors.w1.temp Int(5)", "sensors.w2.temp Int(6)"],
    )
    .await;
    store(&field, "field")
        .set("out.w3", record(7))
        .await
        .unwrap();
    let expected = [
        "sensors.w1.temp Int(5)",
        "sensors.w2.temp Int(6)",
        "sensors.w3.temp Int(7)",
    ];
    hear(&heard, &expected).await;
    // The next write shows that nothing arrived twice.
    here.set("sensors.w3.temp", 8).await.unwrap();
    let after = [&expected[..], &["sensors.w3.temp Int(8)"]].concat();
    hear(&heard, &after).await;
}

#[tokio::test]
async fn a_replicated_record_is_heard_once_at_each_replica() {
    let mesh = Mesh::default();
    let replica = |name: &str| {
        let options = StoreOptions::replicated("wells").gossip_interval_ms(50);
        mesh.node(name).store(options)
    };
    let one = start(replica("one")).await;
    let other = join(replica("other"), &["one"]).await;
    let (here, there) = (
        one.store("wells").await.unwrap(),
        other.store("wells").await.unwrap(),
    );
    let heard = [
        &alarm(&here).await,
        &alarm(&there).await,
        &watch(&there).await,
    ];
    here.set("sensors.w1", record(5)).await.unwrap();
    hear(&heard, &["sensors.w1.temp Int(5)"]).await;
    here.batch(vec![import("w2", 6).into()]).await.unwrap();
    hear(
        &heard,
        &["sensors.w1.temp Int(5)", "sensors.w2.temp Int(6)"],
    )
    .await;
    here.set("sensors.w2.temp", 7).await.unwrap();
    let expected = [
        "sensors.w1.temp Int(5)",
        "sensors.w2.temp Int(6)",
        "sensors.w2.temp Int(7)",
    ];
    hear(&heard, &expected).await;
}
