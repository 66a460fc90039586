//! The strong store of a cluster, as its members and its clients see it.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use dhlrs_bag::{Edit, Value};
use dhlrs_cluster::{Cluster, ClusterConfig, ClusterErrorKind};
use dhlrs_node::{StoreOptions, WatchEvent};
use dhlrs_storage::Survival;
use dhlrs_trigger::Flow;
use dhlrs_wire::RefusalKind;
use tokio::time::Instant;

use crate::lab::{Lab, soon, until, wait_ms};

#[tokio::test(start_paused = true)]
async fn a_write_at_any_member_is_read_at_each_with_the_same_revision() {
    let lab = Lab::of_three().await;
    for writer in 0..3 {
        let written = lab[writer].store().set("x", writer as i64).await.unwrap();
        for reader in 0..3 {
            let read = lab[reader].store().get("x").await.unwrap().unwrap();
            assert_eq!(
                (read.value(), read.row.revision),
                (Some(&Value::Int(writer as i64)), written.revision.number)
            );
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_state_says_what_the_cluster_can_do() {
    let mut lab = Lab::of_three().await;
    assert_eq!(lab[0].state(), "shop: ready, 3 of 3");
    lab.start(3).await;
    lab.ready().await;
    assert_eq!(lab[3].state(), "shop: ready, 3 of 3, not voting");
    for (at, state) in [
        (3, "shop: ready, 3 of 3"),
        (2, "shop: ready, 2 of 3"),
        (
            1,
            "shop: 1 of 3, needs 1 more; if they are lost, see dhlrs cluster recover",
        ),
    ] {
        lab.crash(at, Survival::SyncedOnly).await;
        wait_ms(5_000).await;
        assert_eq!(lab[0].state(), state);
    }
    let error = lab[0]
        .dhashmap::<u8, u8>("m")
        .await
        .unwrap()
        .insert(1, 1)
        .await
        .unwrap_err();
    assert_eq!(error.kind(), ClusterErrorKind::NoLeader, "{error}");
}

#[tokio::test(start_paused = true)]
async fn all_members_restart_at_other_addresses() {
    let mut lab = Lab::of_three().await;
    lab[0].store().set("kept", 1).await.unwrap();
    for at in 0..3 {
        lab.crash(at, Survival::SyncedOnly).await;
        let disk = lab.disks.remove(&at).unwrap();
        lab.disks.insert(at + 3, disk);
    }
    for at in 3..6 {
        lab.start(at).await;
    }
    lab.ready().await;
    assert!(lab[5].store().get("kept").await.unwrap().is_some());
}

#[tokio::test(start_paused = true)]
async fn a_closing_leader_costs_the_others_no_election() {
    let lab = Lab::of_three().await;
    let ([leader, other, _], began) = (lab.by_role(), Instant::now());
    lab[leader].close().await;
    lab[other].store().set("after", 1).await.unwrap();
    assert!(
        began.elapsed() < Duration::from_millis(600),
        "{:?}",
        began.elapsed()
    );
    assert_eq!(lab.labels(other, "_dhlrs.sessions").len(), 2);
    assert_eq!(
        lab[leader].dlock("l").await.unwrap_err().kind(),
        ClusterErrorKind::Closed
    );
}

#[tokio::test(start_paused = true)]
async fn a_client_and_its_watch_leave_a_member_that_is_cut_off_from_the_others() {
    let lab = Lab::of_three().await;
    let (_client, store) = lab.client(&[0, 1, 2]).await;
    wait_ms(1_000).await;
    let mut watch = store.watch("n").await.unwrap();
    for at in 0..3 {
        (0..3)
            .filter(|other| *other != at)
            .for_each(|other| lab.line(at, other).cut());
        let written = store
            .set("n", at as i64)
            .timeout(Duration::from_secs(10))
            .await
            .unwrap();
        let Some(WatchEvent::Changes(changes)) = soon(watch.next()).await else {
            panic!()
        };
        assert_eq!(changes.revision, written.revision);
        assert_eq!(
            store
                .get_into::<i64>("n")
                .timeout(Duration::from_secs(10))
                .await
                .unwrap(),
            Some(at as i64)
        );
        lab.heal();
        wait_ms(5_000).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_trigger_runs_on_each_member_and_its_reaction_is_written_once() {
    let (lab, calls) = (Lab::of_three().await, Arc::new(AtomicU32::new(0)));
    for at in 0..3 {
        let calls = calls.clone();
        let react = move |_: &dhlrs_trigger::Event<'_>,
                          reactions: &mut dhlrs_trigger::Reactions| {
            calls.fetch_add(1, Ordering::Relaxed);
            reactions.emit(
                dhlrs_trigger::Destination::Here,
                Edit::set(format!("reacted.{at}").parse().unwrap(), true),
            );
            Flow::Continue
        };
        lab[at].store().on("order", react).await.unwrap();
    }
    let [leader, follower, _] = lab.by_role();
    lab[follower].store().set("order", 1).await.unwrap();
    wait_ms(1_000).await;
    assert_eq!(
        (
            calls.load(Ordering::Relaxed),
            lab.labels(follower, "reacted")
        ),
        (3, vec![leader.to_string()])
    );
}

#[tokio::test(start_paused = true)]
async fn a_derived_value_follows_a_ticket_that_is_taken_back() {
    let count = |inputs: &dhlrs_node::Inputs<'_>| Ok(inputs.values().count() as i64);
    let lab = Lab::with(move |config| {
        config.store(move |store| store.derived("count", ["items.*"], count))
    })
    .await;
    let [leader, other, _] = lab.by_role();
    lab[leader].store().set("items.a", 1).await.unwrap();
    lab.lines(leader).for_each(|line| line.cut());
    let lost = lab[leader]
        .store()
        .set("items.b", 1)
        .if_missing()
        .timeout(Duration::from_secs(2))
        .await;
    assert!(lost.unwrap_err().outcome_unknown());
    assert_eq!(
        lab[leader].store().snapshot().await.unwrap().get("count"),
        Some(&Value::Int(1))
    );
    soon(lab[other].store().set("items.b", 2)).await.unwrap();
    lab[other].store().set("items.c", 3).await.unwrap();
    lab.heal();
    assert_eq!(
        soon(lab[leader].store().get_as::<i64>("count"))
            .await
            .unwrap(),
        Some(3)
    );
}

#[tokio::test(start_paused = true)]
async fn a_member_far_behind_gets_a_snapshot_and_its_watch_says_what_it_missed() {
    let lab = Lab::with(|config| config.checkpoint_bytes_min(1_000)).await;
    let [leader, behind, _] = lab.by_role();
    let mut watch = lab[behind].store().watch("big").await.unwrap();
    lab.lines(behind).for_each(|line| line.cut());
    for round in 0..8 {
        // Larger than a part of a message, and than a chunk.
        let set = |part| {
            Edit::set(
                format!("big.{part}").parse().unwrap(),
                round.to_string().repeat(250_000),
            )
            .into()
        };
        lab[leader]
            .store()
            .transaction((0..3).map(set).collect())
            .await
            .unwrap();
        wait_ms(200).await;
    }
    lab.heal();
    assert!(matches!(
        soon(watch.next()).await,
        Some(WatchEvent::Lagged { .. })
    ));
    lab[leader].store().set("big", "last").await.unwrap();
    loop {
        let Some(WatchEvent::Changes(changes)) = soon(watch.next()).await else {
            panic!()
        };
        if changes.changes[0].new == dhlrs_bag::Shown::Scalar("last".into()) {
            break;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn another_store_forwards_to_the_strong_one() {
    let mut lab = Lab::of_three().await;
    let [_, follower, _] = lab.by_role();
    let till = || StoreOptions::owned("till").forward("sales.**", "shop/any/shop/sales");
    lab.crash(follower, Survival::SyncedOnly).await;
    let endpoint = lab.endpoint(follower);
    lab.configure(move |config| {
        let endpoint = endpoint.clone();
        config.node(move |node| node.transport("memory", endpoint).store(till()))
    });
    lab.start(follower).await;
    let address = format!("{}/till", lab[follower].node_name())
        .parse()
        .unwrap();
    lab[follower]
        .handle(&address)
        .unwrap()
        .set("sales.s1", 5)
        .await
        .unwrap();
    until("the sale has arrived", || {
        lab.labels((follower + 1) % 3, "sales") == ["s1"]
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn operations_limited_to_one_process_are_refused() {
    let lab = Lab::of_three().await;
    for at in 0..3 {
        let store = lab[at].store();
        store.set("x", 1).await.unwrap();
        assert_eq!(
            store.materialise("x").await.unwrap_err().refusal(),
            Some(RefusalKind::Invalid)
        );
        assert_eq!(
            store.checkpoint().await.unwrap_err().refusal(),
            Some(RefusalKind::Invalid)
        );
        assert_eq!(
            store.prune_attachments().await.unwrap_err().refusal(),
            Some(RefusalKind::Invalid)
        );
    }
    let alone = || ClusterConfig::new("shop").in_memory().peers([""; 0]);
    let root = dhlrs_node::Identity::from_seed([1; 32]).key();
    for (config, reason) in [
        (alone().election_timeout(Duration::ZERO), "from 300 ms"),
        (alone().drain_timeout(Duration::MAX), "from 3 s"),
        (
            alone().node(move |node| node.store(StoreOptions::replicated("r").root(root))),
            "share one key",
        ),
        (alone().size(8), "from 1 to 7"),
        (alone().secret("short"), "export DHLRS_SECRET="),
        (alone().peers(["a b"]), "is not a peer"),
        (ClusterConfig::new(".."), "not a valid cluster name"),
    ] {
        let error = soon(Cluster::new(config)).await.unwrap_err();
        assert!(
            error.kind() == ClusterErrorKind::Config && error.to_string().contains(reason),
            "{error}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn shards_spread_keys_and_leaders_and_keep_their_number() {
    let mut lab = Lab::with(|config| config.shards(3)).await;
    let map = lab[0].sharded_map::<u32, u32>("m").await.unwrap();
    for key in 0..60 {
        map.insert(key, key * 2).await.unwrap();
    }
    assert_eq!(
        (map.len().await.unwrap(), map.get(7).await.unwrap()),
        (60, Some(14))
    );
    assert!((5..40).contains(&lab.labels(0, "maps.m").len()));
    wait_ms(15_000).await;
    let (client, _) = lab.client(&[0]).await;
    let via = client.connected(Duration::from_secs(5)).await.unwrap();
    let stores = client.status_of(Some(&via)).await.unwrap().stores;
    let leaders: std::collections::BTreeSet<_> = stores
        .iter()
        .map(|own| own.state.split_once(", leader ").unwrap().1)
        .collect();
    assert_eq!(leaders.len(), 3, "{stores:?}");

    lab.configure(|config| config.shards(2));
    lab.start(3).await;
    wait_ms(5_000).await;
    assert!(
        lab[3].state().contains("because it has 3 shards"),
        "{}",
        lab[3].state()
    );
}

#[tokio::test(start_paused = true)]
async fn a_process_that_wants_more_voters_than_the_leader_gets_ready() {
    let mut lab = Lab::of_three().await;
    lab.configure(|config| config.size(5));
    lab.start(3).await;
    lab.ready().await;
    assert_eq!(lab[3].state(), "shop: ready, 3 of 3, not voting");
}

#[tokio::test(start_paused = true)]
async fn three_voters_shrink_to_one_whichever_leave() {
    for leaders_leave in [true, false] {
        let mut lab = Lab::of_three().await;
        lab.configure(|config| config.size(1));
        for at in 0..3 {
            lab.crash(at, Survival::SyncedOnly).await;
            lab.start(at).await;
            lab.ready().await;
        }
        for _ in 0..2 {
            let leader = lab.leader();
            let leaving = *lab
                .members
                .keys()
                .find(|at| (**at == leader) == leaders_leave)
                .unwrap();
            lab.members.remove(&leaving).unwrap().close().await;
            lab.ready().await;
        }
        let last = lab.members.values().next().unwrap();
        last.store().set("after", 1).await.unwrap();
        assert_eq!(last.state(), "shop: ready, 1 of 1");
    }
}

#[tokio::test(start_paused = true)]
async fn each_session_ends_by_its_own_timeout_and_other_data_there_stays() {
    let mut lab = Lab::with(|config| config.session_timeout(Duration::from_millis(500))).await;
    lab.configure(|config| config.session_timeout(Duration::from_secs(10)));
    lab.start(3).await;
    lab.ready().await;
    lab[0].store().set("sessions.alice.cart", 3).await.unwrap();
    let guard = lab[3].dlock("l").await.unwrap().lock().await.unwrap();
    assert!(
        tokio::time::timeout(Duration::from_secs(30), guard.lost())
            .await
            .is_err()
    );
    assert_eq!(lab.labels(0, "sessions.alice"), ["cart"]);
}
