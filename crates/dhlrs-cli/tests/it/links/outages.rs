//! Three processes get, set, watch, forward and replicate, while their broker is killed and later suspended.

use std::{cell::Cell, time::Duration};

use dhlrs::{Node, StoreHandle, WatchEvent};
use dhlrs_process_testkit::{PATIENCE, until_async};
use dhlrs_transport_testkit::{BrokerFaults, brokers::Broker};
use tokio::time::{sleep, timeout};

use super::pinned;
use crate::world::{Server, World};

const PACE: Duration = Duration::from_millis(50);

async fn client(via: &Server) -> Node {
    let node = Node::client(&via.url).unwrap().start().await.unwrap();
    node.connected(PATIENCE).await.unwrap();
    node
}

fn store(client: &Node, address: &str) -> StoreHandle {
    client.remote(&address.parse().unwrap())
}

async fn has(store: &StoreHandle, path: &str, number: i64) {
    let is_there = async || store.get_as(path).await.ok() == Some(Some(number));
    until_async(&format!("{path} = {number}"), is_there).await;
}

async fn outlive(broker: Option<Broker>, suspension: Duration) {
    let Some(broker) = broker.as_ref().map(Broker::private) else {
        return;
    };
    let world = World::new();
    let url = format!("{}/plant/hub", broker.url());
    let serve = |name: &str, more: &[&str]| {
        let own = ["--name", name, "--listen", "ws://127.0.0.1:0"];
        let stores = [
            "--store",
            "main",
            "--store",
            "copy",
            "--store",
            "field=replicated",
        ];
        world.serve(&[&own[..], &stores, more].concat())
    };
    let hub = serve("hub/p", &["--listen", &url, "--allow", "any"]);
    let forward = ["--forward", "main/readings.**=hub/p/copy/readings"];
    let pump = serve(
        "pump/p",
        &[&["--connect", &pinned(&hub, &url)][..], &forward].concat(),
    );
    let desk = serve("desk/p", &["--connect", &pinned(&hub, &url)]);
    let (at_hub, at_pump, at_desk) = tokio::join!(client(&hub), client(&pump), client(&desk));

    let (counter, seen) = (store(&at_pump, "hub/p/main"), store(&at_desk, "hub/p/main"));
    store(&at_hub, "hub/p/main").set("count", 0).await.unwrap();
    has(&counter, "count", 0).await;
    has(&seen, "count", 0).await;
    let mut watch = seen.watch("count").await.unwrap();

    let (count, is_over) = (Cell::new(0), Cell::new(false));
    let set_at_hub = async {
        while !is_over.get() {
            let next = count.get() + 1;
            let written = counter.set("count", next).timeout(PATIENCE).await.unwrap();
            // A write that was applied twice would fail, or skip a revision.
            let once = counter.set(format!("once.n{next}"), next).if_missing();
            once.timeout(PATIENCE).await.unwrap();
            assert_eq!(written.revision.number, 2 * next as u64);
            count.set(next);
            sleep(PACE).await;
        }
    };
    let write_locally = async {
        let readings = store(&at_pump, "pump/p/main");
        let fields = [
            store(&at_pump, "pump/p/field"),
            store(&at_desk, "desk/p/field"),
        ];
        let mut written = 0;
        while !is_over.get() {
            written += 1;
            readings
                .set(format!("readings.n{written}"), written)
                .await
                .unwrap();
            for (author, field) in fields.iter().enumerate() {
                field
                    .set(format!("a{author}-n{written}"), written)
                    .await
                    .unwrap();
            }
            sleep(2 * PACE).await;
        }
        written
    };
    let fail = async {
        let goes_on = async || {
            let from = count.get();
            until_async("writes go on", async || count.get() >= from + 10).await;
        };
        let is_listed = async || {
            let status = at_hub.status_of(Some(&"hub/p".parse().unwrap())).await;
            status.unwrap().listen.contains(&url)
        };
        goes_on().await;
        assert!(is_listed().await);
        broker.kill().await;
        until_async("the status shows the loss", async || !is_listed().await).await;
        broker.start().await;
        goes_on().await;
        assert!(is_listed().await);
        broker.pause().await;
        sleep(suspension).await;
        broker.resume().await;
        goes_on().await;
        is_over.set(true);
    };
    let ((), written, ()) = tokio::join!(set_at_hub, write_locally, fail);

    has(&seen, "count", count.get()).await;
    for number in 1..=count.get() {
        let event = timeout(PATIENCE, watch.next()).await.unwrap();
        let Some(WatchEvent::Changes(told)) = event else {
            panic!("change {number} was due, not {event:?}");
        };
        assert_eq!(told.revision.number, 2 * number as u64);
    }
    let copy = store(&at_hub, "hub/p/copy");
    let fields = [(&at_hub, "hub"), (&at_pump, "pump"), (&at_desk, "desk")];
    let fields = fields.map(|(client, name)| store(client, &format!("{name}/p/field")));
    for number in (1..=written).rev() {
        has(&copy, &format!("readings.n{number}"), number).await;
        for field in &fields {
            has(field, &format!("a0-n{number}"), number).await;
            has(field, &format!("a1-n{number}"), number).await;
        }
    }
    let log = hub.terminate().err;
    assert!(log.contains(&format!("not listening at {url}")), "{log}");
}

#[tokio::test]
async fn nats_is_killed_and_suspended() {
    outlive(Broker::nats(), Duration::from_secs(2)).await;
}

#[tokio::test]
async fn redis_is_killed_and_suspended() {
    outlive(Broker::redis(), Duration::from_secs(2)).await;
}

#[tokio::test]
#[cfg(feature = "kafka")]
async fn kafka_is_killed_and_suspended() {
    outlive(Broker::kafka(), Duration::from_secs(2)).await;
}

#[tokio::test]
#[cfg(feature = "kafka")]
#[ignore = "suspends each broker for 20 s"]
async fn each_broker_is_killed_and_suspended_for_long() {
    for broker in [Broker::nats(), Broker::redis(), Broker::kafka()] {
        outlive(broker, Duration::from_secs(20)).await;
    }
}
