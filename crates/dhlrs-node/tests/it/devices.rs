//! Rules over the messages of devices: their times and their objects, and the status of rules that do not fit.

use std::sync::{Arc, Mutex};

use dhlrs_bag::formats::content_from_json;
use dhlrs_bag::{Content, Value};
use dhlrs_node::{FunctionError, NodeBuilder, StoreOptions};
use dhlrs_process_testkit::until_async;
use dhlrs_storage::MemoryVfs;

use crate::mesh::{Mesh, start, value};

/// The JSON of each call, without its key.
type Sent = Arc<Mutex<Vec<String>>>;

fn gateway(mesh: &Mesh, disk: &MemoryVfs, rules: &str) -> NodeBuilder {
    let node = mesh.node("shop").vfs(disk.clone()).data_dir("data");
    node.store(StoreOptions::owned("plant"))
        .store(StoreOptions::rules("rules", rules))
}

fn sending(node: NodeBuilder, sent: &Sent) -> NodeBuilder {
    let sent = sent.clone();
    node.function("send", move |call| {
        let json = call.to_json();
        let (_, arguments) = json.split_once(',').unwrap();
        sent.lock().unwrap().push(format!("{{{arguments}"));
        async { Ok::<_, FunctionError>(String::new()) }
    })
}

fn json(text: &str) -> Content {
    content_from_json(text.as_bytes()).unwrap()
}

#[tokio::test]
async fn a_thaw_counts_across_a_restart_within_its_backlog() {
    let rules = r#"
        fact Probe(celsius) at "plant/probes.{id}" time "seen"
        fact Alarm(id, until) key id
        rule "raise" per p after 1h when p: Probe(celsius > -15) then put Alarm(id: p.id, until: p.time)"#;
    let (mesh, disk) = (Mesh::default(), MemoryVfs::new());
    let readings = [("08:00", -2), ("08:40", -3), ("09:10", -20)];
    for (clock, celsius) in readings {
        let node = start(gateway(&mesh, &disk, rules)).await;
        let plant = node.store("plant").await.unwrap();
        let store = node.store("rules").await.unwrap();
        let reading = format!(r#"{{"celsius":{celsius},"seen":"2020-05-01T{clock}:00Z"}}"#);
        plant.set("probes.ice", json(&reading)).await.unwrap();
        let awaited = if celsius > -15 {
            "waiting.raise"
        } else {
            "Alarm.ice"
        };
        until_async(awaited, || async {
            store.get(awaited).await.unwrap().is_some()
        })
        .await;
        let until = value(&store, "Alarm.ice.until").await;
        let expected =
            (celsius < -15).then(|| Value::Timestamp("2020-05-01T08:40:00Z".parse().unwrap()));
        assert_eq!(until, expected);
        node.shutdown().await;
    }
}

#[tokio::test]
async fn a_call_carries_objects_and_lists_also_across_a_restart() {
    let rules = r#"
        fact Device(config, steps) at "plant/devices.{id}"
        fact Copy(id, config) key id
        rule "copy" when d: Device() then emit Copy(id: d.id, config: d.config)
        rule "send" per d, d.config when d: Device(config != null, len(steps) == 3)
        then call send(config: d.config, steps: d.steps)"#;
    let device = r#"{"config":{"rate":5,"led":{"on":true},"none":{}},"steps":[1,{"a":[2]},[3,4]]}"#;
    let (mesh, disk, sent) = (Mesh::default(), MemoryVfs::new(), Sent::default());
    let failing = gateway(&mesh, &disk, rules).function("send", |_| async {
        Err::<String, _>(FunctionError::passing("away"))
    });
    let node = start(failing).await;
    let plant = node.store("plant").await.unwrap();
    let store = node.store("rules").await.unwrap();
    plant.set("devices.d1", json(device)).await.unwrap();
    until_async("the call", || async {
        store.get("pending.send").await.unwrap().is_some()
    })
    .await;
    assert_eq!(value(&store, "Copy.d1.config").await, Some(Value::Null));
    node.shutdown().await;

    let node = start(sending(gateway(&mesh, &disk, rules), &sent)).await;
    let plant = node.store("plant").await.unwrap();
    plant.set("devices.d1.config.rate", 6).await.unwrap();
    until_async("two calls", || async { sent.lock().unwrap().len() == 2 }).await;
    let expected = [device.to_owned(), device.replace('5', "6")];
    assert_eq!(*sent.lock().unwrap(), expected);
    node.shutdown().await;
}
