//! Two nodes get, set, watch, forward and replicate through two `rnsd`, while each of those is killed once.

use std::{cell::Cell, time::Duration};

use dhlrs::{Node, StoreHandle, WatchEvent};
use dhlrs_process_testkit::{PATIENCE, until_async};
use tokio::time::{sleep, timeout};

use super::rnsd::{Rnsd, environment};
use crate::world::{Server, World};

const PACE: Duration = Duration::from_millis(200);

async fn client(via: &Server) -> Node {
    let node = Node::client(&via.url).unwrap().start().await.unwrap();
    node.connected(PATIENCE).await.unwrap();
    node
}

async fn has(store: &StoreHandle, path: &str, number: i64) {
    let is_there = async || store.get_as(path).await.ok() == Some(Some(number));
    until_async(&format!("{path} = {number}"), is_there).await;
}

#[tokio::test]
async fn nothing_is_lost_or_applied_twice_while_each_rnsd_is_killed() {
    let Some(bin) = environment("0.5.0") else {
        return;
    };
    let near = Rnsd::start(&bin, true, "");
    let mut daemons = [Rnsd::start(&bin, true, &near.client_interface()), near];
    let world = World::new();
    let serve = |name: &str, more: &[&str]| {
        let own = [
            "--name",
            name,
            "--listen",
            "ws://127.0.0.1:0",
            "--store",
            "main",
        ];
        let stores = ["--store", "copy", "--store", "field=replicated"];
        world.serve(&[&own[..], &stores, more].concat())
    };
    let mesh = format!("rns://{}", daemons[0].server());
    let base = serve("base/p", &["--listen", &mesh, "--allow", "any"]);
    let at_base = client(&base).await;
    let listen = async || {
        at_base
            .status_of(Some(&"base/p".parse().unwrap()))
            .await
            .unwrap()
            .listen
    };
    let own_url = listen()
        .await
        .into_iter()
        .find(|url| url.starts_with(&mesh))
        .unwrap();
    let url = format!(
        "rns://{}{}?key={}",
        daemons[1].server(),
        &own_url[mesh.len()..],
        base.key
    );
    let forward = "main/readings.**=base/p/copy/readings";
    let team = serve("team/p", &["--connect", &url, "--forward", forward]);
    let at_team = client(&team).await;
    let store = |node: &Node, address: &str| node.remote(&address.parse().unwrap());

    let counter = store(&at_team, "base/p/main");
    store(&at_base, "base/p/main")
        .set("count", 0)
        .await
        .unwrap();
    has(&counter, "count", 0).await;
    let mut watch = counter.watch("count").timeout(PATIENCE).await.unwrap();
    let fields = [
        store(&at_base, "base/p/field"),
        store(&at_team, "team/p/field"),
    ];

    let (count, is_over) = (Cell::new(0), Cell::new(false));
    let write = async {
        while !is_over.get() {
            let next = count.get() + 1;
            let added = counter.add("count", 1).timeout(PATIENCE).await.unwrap();
            assert_eq!(added.revision.number, 1 + next as u64);
            let readings = store(&at_team, "team/p/main");
            readings
                .set(format!("readings.n{next}"), next)
                .await
                .unwrap();
            for field in &fields {
                field.add("sum", 1).await.unwrap();
            }
            count.set(next);
            sleep(PACE).await;
        }
    };
    let fail = async {
        let goes_on = async || {
            let from = count.get();
            until_async("writes go on", async || count.get() >= from + 5).await;
        };
        for (place, daemon) in daemons.iter_mut().enumerate() {
            goes_on().await;
            daemon.kill();
            let shows_loss = async || place == 1 || !listen().await.contains(&own_url);
            until_async("the status shows the loss", shows_loss).await;
            daemon.start_again();
        }
        goes_on().await;
        is_over.set(true);
    };
    tokio::join!(write, fail);

    has(&counter, "count", count.get()).await;
    for number in 1..=count.get() {
        let event = timeout(PATIENCE, watch.next()).await.unwrap();
        let Some(WatchEvent::Changes(told)) = event else {
            panic!("change {number} was due, not {event:?}");
        };
        assert_eq!(told.revision.number, 1 + number as u64);
        has(
            &store(&at_base, "base/p/copy"),
            &format!("readings.n{number}"),
            number,
        )
        .await;
    }
    for field in &fields {
        has(field, "sum", 2 * count.get()).await;
    }
    let get = ["get", "//main/count", "--via", &url, "--timeout", "60s"];
    assert_eq!(world.dhlrs(&get).ok(), format!("{}\n", count.get()));
    let log = base.terminate().err;
    assert!(
        log.contains(&format!("not listening at {own_url}")),
        "{log}"
    );
    assert!(!log.contains("not a transport node"), "{log}");
}
