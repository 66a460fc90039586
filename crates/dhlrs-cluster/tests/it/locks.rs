//! Locks, their fences, and their release.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use dhlrs_cluster::ClusterErrorKind;
use dhlrs_storage::Survival;
use dhlrs_wire::RefusalKind;
use futures_util::FutureExt;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

use crate::lab::{Lab, soon, until, wait_ms};

#[tokio::test(start_paused = true)]
async fn callers_get_a_lock_in_turn_with_rising_tokens() {
    let lab = Lab::of_three().await;
    let first = lab[0].dlock("l").await.unwrap().lock().await.unwrap();
    let (one, two) = (
        lab[1].dlock("l").await.unwrap(),
        lab[2].dlock("l").await.unwrap(),
    );
    assert!(one.try_lock().await.unwrap().is_none());
    let (mut second, mut third) = (one.lock().boxed(), two.lock().boxed());
    assert!(timeout(Duration::from_secs(30), &mut second).await.is_err());
    assert!(timeout(Duration::from_secs(1), &mut third).await.is_err());
    let (token, began) = (first.token(), Instant::now());
    drop(first);
    let second = second.await.unwrap();
    assert!(second.token() > token && began.elapsed().as_millis() < 100);
    let token = second.token();
    second.unlock().await.unwrap();
    assert!(third.await.unwrap().token() > token);
    until("the empty lock is removed", || {
        lab.labels(0, "locks").is_empty()
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_holder_that_was_paused_past_its_session_is_fenced() {
    let lab = Lab::of_three().await;
    for paused in lab.by_role() {
        let map = lab[paused].dhashmap::<String, u8>("m").await.unwrap();
        let old = soon(lab[paused].dlock("l").await.unwrap().lock())
            .await
            .unwrap();
        map.insert("k", 1).fenced(&old).await.unwrap();
        let refused = map
            .insert("k", 2)
            .fenced(&old)
            .if_missing()
            .await
            .unwrap_err();
        assert_eq!(refused.kind(), ClusterErrorKind::Conflict);
        lab.stall(paused);
        let new = soon(lab[(paused + 1) % 3].dlock("l").await.unwrap().lock())
            .await
            .unwrap();
        assert!(old.lost().now_or_never().is_some() && new.token() > old.token());
        lab.heal();
        lab.ready().await;
        assert_eq!(
            map.insert("k", 3).fenced(&old).await.unwrap_err().kind(),
            ClusterErrorKind::FenceLost
        );
        assert_eq!(
            map.remove("k").fenced(&old).await.unwrap_err().kind(),
            ClusterErrorKind::FenceLost
        );
        assert_eq!(map.get("k").await.unwrap(), Some(1));
    }
}

#[tokio::test(start_paused = true)]
async fn a_lock_outlasts_a_change_of_the_leader() {
    let mut lab = Lab::of_three().await;
    let [leader, holder, _] = lab.by_role();
    let guard = lab[holder].dlock("l").await.unwrap().lock().await.unwrap();
    lab.crash(leader, Survival::SyncedOnly).await;
    assert!(
        timeout(Duration::from_secs(60), guard.lost())
            .await
            .is_err()
    );
}

#[tokio::test(start_paused = true)]
async fn a_call_that_is_dropped_while_its_write_is_in_flight_leaves_no_claim() {
    let lab = Lab::of_three().await;
    let [leader, caller, _] = lab.by_role();
    let (lock, queue) = (
        lab[caller].dlock("l").await.unwrap(),
        lab[caller].dqueue::<u8>("q").await.unwrap(),
    );
    queue.push(7).await.unwrap();
    wait_ms(100).await;
    let mut watch = lab[leader].store().watch("**").await.unwrap();
    lab.line(leader, caller).stall();
    assert!(
        timeout(Duration::from_millis(100), async {
            tokio::join!(lock.lock(), queue.take())
        })
        .await
        .is_err()
    );
    lab.heal();
    wait_ms(2_000).await;
    let mut paths = String::new();
    while let Some(Some(event)) = watch.next().now_or_never() {
        paths += &format!("{event:?}");
    }
    assert!(
        paths.contains("locks.l.") && paths.contains("queues.q.taken."),
        "the writes were not applied: {paths}"
    );
    assert!(
        lab.labels(leader, "locks.l").is_empty() && lab.labels(leader, "queues.q.taken").is_empty()
    );
    assert_eq!(queue.pop().await.unwrap(), 7);
}

#[tokio::test(start_paused = true)]
async fn a_closed_process_gives_up_its_lock_at_once() {
    let lab = Lab::of_three().await;
    let guard = lab[0].dlock("l").await.unwrap().lock().await.unwrap();
    let (waiting, began) = (lab[0].dlock("l").await.unwrap(), Instant::now());
    let (waited, ()) = tokio::join!(waiting.lock(), lab[0].close());
    assert_eq!(waited.unwrap_err().kind(), ClusterErrorKind::Closed);
    guard.lost().await;
    drop(lab[1].dlock("l").await.unwrap().lock().await.unwrap());
    assert!(began.elapsed().as_secs() < 3);
}

#[tokio::test(start_paused = true)]
async fn a_dropped_guard_is_out_of_the_way_at_once_and_each_fence_counts() {
    let lab = Lab::of_three().await;
    let (one, other) = (
        lab[0].dlock("one").await.unwrap(),
        lab[0].dlock("other").await.unwrap(),
    );
    drop(one.lock().await.unwrap());
    let guards = [
        one.try_lock().await.unwrap().unwrap(),
        other.lock().await.unwrap(),
    ];
    assert!(one.try_lock().await.unwrap().is_none());
    lab[1].store().remove("locks.one").await.unwrap();
    let map = lab[0].dhashmap::<u8, u8>("m").await.unwrap();
    for [first, second] in [[0, 1], [1, 0]] {
        let refused = map
            .insert(1, 1)
            .fenced(&guards[first])
            .fenced(&guards[second])
            .await;
        assert_eq!(refused.unwrap_err().kind(), ClusterErrorKind::FenceLost);
    }
}

#[tokio::test(start_paused = true)]
async fn a_lock_of_the_store_and_a_dlock_exclude_each_other() {
    let lab = Lab::of_three().await;
    let store = lab[0].store();
    let dlock = lab[1].dlock("oven").await.unwrap();
    let lock = store.lock("locks.oven").await.unwrap();
    assert!(dlock.try_lock().await.unwrap().is_none());
    let mut waiting = dlock.lock().boxed();
    assert!(
        timeout(Duration::from_secs(60), &mut waiting)
            .await
            .is_err()
    );
    let token = lock.token();
    lock.release().await.unwrap();

    let guard = soon(waiting).await.unwrap();
    assert!(guard.token() > token);
    let refused = store.lock("locks.oven").no_wait().await.unwrap_err();
    assert_eq!(refused.refusal(), Some(RefusalKind::PreconditionFailed));
    guard.unlock().await.unwrap();
    let lock = store.lock("locks.oven").no_wait().await.unwrap();
    lock.release().await.unwrap();
    assert!(store.get("locks.oven").await.unwrap().is_none());
}

#[tokio::test(start_paused = true)]
async fn waiters_of_both_kinds_keep_their_order_through_an_election() {
    let mut lab = Lab::of_three().await;
    let [leader, one, other] = lab.by_role();
    let held = lab[one].store().lock("locks.l").await.unwrap();
    let turns = Arc::new(Mutex::new(Vec::new()));
    let mut waiters = JoinSet::new();
    for number in 0..12 {
        let (member, turns) = (lab[[one, other][number % 2]].clone(), turns.clone());
        waiters.spawn(async move {
            let note = |token| turns.lock().unwrap().push((number, token));
            if number % 3 == 1 {
                note(
                    member
                        .dlock("l")
                        .await
                        .unwrap()
                        .lock()
                        .await
                        .unwrap()
                        .token(),
                );
            } else {
                note(member.store().lock("locks.l").await.unwrap().token());
            }
        });
        until("the waiter is queued", || {
            lab.labels(leader, "locks.l").len() == number + 2
        })
        .await;
    }
    lab.crash(leader, Survival::SyncedOnly).await;
    wait_ms(60_000).await;
    assert!(turns.lock().unwrap().is_empty());
    held.release().await.unwrap();
    soon(waiters.join_all()).await;
    let turns = turns.lock().unwrap();
    assert!(
        turns.iter().map(|(number, _)| *number).eq(0..12),
        "{turns:?}"
    );
    assert!(turns.is_sorted_by(|a, b| a.1 < b.1), "{turns:?}");
}

#[tokio::test(start_paused = true)]
async fn the_bag_sessions_belongs_to_users() {
    let lab = Lab::of_three().await;
    let (store, dlock) = (lab[0].store(), lab[1].dlock("l").await.unwrap());
    let guard = dlock.lock().await.unwrap();
    store.set("sessions.u1", "Ana").await.unwrap();
    assert_eq!(lab.labels(lab.leader(), "sessions"), ["u1"]);
    let revision = store.set("sessions", 3).await.unwrap().revision;
    assert!(
        timeout(Duration::from_secs(60), guard.lost())
            .await
            .is_err()
    );
    // Renewals make no revisions either.
    assert_eq!(store.published().unwrap().1, revision);
}

#[tokio::test(start_paused = true)]
async fn the_holder_and_the_waiters_of_a_store_lock_outlast_an_election() {
    let lab = Lab::of_three().await;
    let [leader, one, other] = lab.by_role();
    let held = lab[one].store().lock("press").await.unwrap();
    let gone = tokio::spawn(lab[one].store().lock("press").into_future());
    wait_ms(100).await;
    let waiter = tokio::spawn(lab[other].store().lock("press").into_future());
    wait_ms(100).await;
    lab.stall(leader);
    wait_ms(30_000).await;
    assert!(held.lost().now_or_never().is_none() && !waiter.is_finished());

    gone.abort();
    let token = held.token();
    let began = Instant::now();
    held.release().await.unwrap();
    assert!(waiter.await.unwrap().unwrap().token() > token);
    assert!(began.elapsed().as_millis() < 100);
}
