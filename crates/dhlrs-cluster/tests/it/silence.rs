//! A client leaves a member that falls silent. Each request has the default timeout of 5 s.

use std::time::Duration;

use dhlrs_node::{Node, StoreHandle, WatchEvent};
use tokio::time::timeout;

use crate::lab::{Lab, PLACES, soon, wait_ms};

/// A client that is linked with all members, and sends its requests to `first`.
async fn client_at(lab: &Lab, first: usize) -> (Node, StoreHandle) {
    for other in (0..3).filter(|other| *other != first) {
        lab.line(other, PLACES).stall();
    }
    let (client, store) = lab.client(&[0, 1, 2]).await;
    store.set("visits", 0).await.unwrap();
    lab.heal();
    wait_ms(3_000).await;
    (client, store)
}

async fn member_of(client: &Node) -> String {
    let mut routes = client.status_of(None).await.unwrap().routes.into_iter();
    routes
        .find(|route| route.node.process() == "any")
        .unwrap()
        .via
        .to_string()
}

#[tokio::test(start_paused = true)]
async fn a_write_acts_once_although_the_silent_member_gets_it_later() {
    // The roles of the client's member and of the silent one; 0 leads.
    for (first, silent) in [(0, 0), (1, 1), (1, 0)] {
        let lab = Lab::of_three().await;
        let (_client, store) = client_at(&lab, lab.by_role()[first]).await;
        lab.stall(lab.by_role()[silent]);
        let (written, read) = tokio::join!(store.add("visits", 1), store.get("visits"));
        written.unwrap();
        read.unwrap();
        lab.heal();
        wait_ms(3_000).await;
        assert_eq!(store.get_into("visits").await.unwrap(), Some(1));
    }
}

#[tokio::test(start_paused = true)]
async fn a_watch_stays_with_a_quiet_member_and_leaves_a_silent_one() {
    let lab = Lab::of_three().await;
    let [leader, follower, _] = lab.by_role();
    let (client, store) = client_at(&lab, follower).await;
    let mut watch = store.watch("visits").await.unwrap();
    let member = member_of(&client).await;
    wait_ms(10_000).await;
    // An outage of the client's own network is no reason either.
    lab.stall(PLACES);
    wait_ms(5_000).await;
    lab.heal();
    wait_ms(1_000).await;
    assert_eq!(member_of(&client).await, member);

    lab.stall(follower);
    let written = lab[leader].store().set("visits", 4).await.unwrap();
    let event = timeout(Duration::from_secs(4), watch.next()).await.unwrap();
    assert!(
        matches!(event, Some(WatchEvent::Changes(changes)) if changes.revision == written.revision)
    );
    assert_ne!(member_of(&client).await, member);
}

#[tokio::test(start_paused = true)]
async fn a_read_leaves_a_member_that_answers_pings_and_reaches_no_leader() {
    let lab = Lab::of_three().await;
    let [leader, follower, third] = lab.by_role();
    let (_client, store) = client_at(&lab, follower).await;
    lab.line(follower, leader).stall();
    lab.line(follower, third).stall();
    assert_eq!(store.get_into("visits").await.unwrap(), Some(0));
}

#[tokio::test(start_paused = true)]
async fn a_waiter_gets_a_lock_although_its_member_is_silent() {
    let lab = Lab::of_three().await;
    let [leader, follower, _] = lab.by_role();
    let (_client, store) = client_at(&lab, follower).await;
    let holder = soon(lab[leader].store().lock("crane")).await.unwrap();
    let release = async {
        wait_ms(5_000).await;
        lab.stall(follower);
        holder.release().await.unwrap();
    };
    let waiter = timeout(Duration::from_secs(10), store.lock("crane"));
    let (lock, ()) = tokio::join!(waiter, release);
    lock.unwrap().unwrap().release().await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_member_that_falls_silent_right_after_a_failover_gets_twice_the_time() {
    let lab = Lab::of_three().await;
    let (client, store) = client_at(&lab, 0).await;
    let _watch = store.watch("visits").await.unwrap();
    let first = member_of(&client).await;
    lab.line(0, PLACES).stall();
    lab.line(2, PLACES).stall();
    soon(async {
        while member_of(&client).await == first {
            wait_ms(20).await;
        }
    })
    .await;
    lab.line(1, PLACES).stall();
    lab.line(0, PLACES).heal();
    wait_ms(3_000).await;
    assert_ne!(member_of(&client).await, first);
    wait_ms(1_500).await;
    assert_eq!(member_of(&client).await, first);

    // A later silence gets the usual time.
    lab.heal();
    wait_ms(3_000).await;
    lab.line(0, PLACES).stall();
    wait_ms(3_000).await;
    assert_ne!(member_of(&client).await, first);
}
