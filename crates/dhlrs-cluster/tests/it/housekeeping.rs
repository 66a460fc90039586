//! Housekeeping cleans up after the primitives, and leaves other data alone.

use dhlrs_cluster::ClusterErrorKind;
use futures_util::FutureExt;
use serde_json::{Value as Json, json};

use crate::lab::{Lab, soon, until, wait_ms};

/// A claim of a session that has ended.
const CLAIM: &str = "00c0ffee00c0ffee-12";

async fn read(lab: &Lab, path: &str) -> Json {
    lab[0].store().get_into(path).await.unwrap().unwrap()
}

/// Waits until housekeeping has seen all earlier writes: it releases a claim without a session, and then removes its lock.
async fn two_rounds(lab: &Lab) {
    let leader = lab.leader();
    let claim = format!("locks.probe.{CLAIM}");
    lab[leader].store().touch(&claim).await.unwrap();
    let is_gone = || !lab.labels(leader, "locks").contains(&"probe".to_owned());
    until("the lock is removed", is_gone).await;
}

#[tokio::test(start_paused = true)]
async fn other_data_below_locks_and_queues_stays() {
    let lab = Lab::of_three().await;
    let locks = json!({
        "gate": {"keeper": "ida", "open": null},
        "empty": {},
        "count": 3,
        "similar": {"door-1": null, "00c0ffee00c0ffee": null, "00c0ffee00c0ffee-01": null, CLAIM: "text"},
    });
    let queues = json!({"bakery": {"taken": {"ticket-4": {"by": "jon"}, "last": 4}}});
    lab[1].store().set_from("locks", &locks).await.unwrap();
    lab[1].store().set_from("queues", &queues).await.unwrap();
    two_rounds(&lab).await;
    assert_eq!(read(&lab, "locks").await, locks);
    assert_eq!(read(&lab, "queues").await, queues);
}

#[tokio::test(start_paused = true)]
async fn claims_as_a_release_wrote_them_are_released_beside_other_data() {
    let lab = Lab::of_three().await;
    let locks = json!({"plain": {CLAIM: null}, "mixed": {CLAIM: null, "note": 1}});
    let queues = json!({"jobs": {"taken": {CLAIM: 7, "note": 1}}});
    lab[1].store().set_from("locks", &locks).await.unwrap();
    lab[1].store().set_from("queues", &queues).await.unwrap();
    two_rounds(&lab).await;
    assert_eq!(read(&lab, "locks").await, json!({"mixed": {"note": 1}}));
    assert_eq!(read(&lab, "queues.jobs.taken").await, json!({"note": 1}));
    let jobs = lab[2].dqueue::<u8>("jobs").await.unwrap();
    assert_eq!(soon(jobs.pop()).await.unwrap(), 7);
}

#[tokio::test(start_paused = true)]
async fn a_lock_is_refused_while_other_data_is_in_its_place() {
    let lab = Lab::of_three().await;
    let lock = lab[0].dlock("gate").await.unwrap();
    for data in [json!({"keeper": "ida"}), json!(3)] {
        lab[0].store().set_from("locks.gate", &data).await.unwrap();
        assert_eq!(read(&lab, "locks.gate").await, data);
        for error in [soon(lock.lock()).await.err(), lock.try_lock().await.err()] {
            assert_eq!(error.unwrap().kind(), ClusterErrorKind::BadValue);
        }
        two_rounds(&lab).await;
        assert_eq!(read(&lab, "locks.gate").await, data);
    }
    lab[1].store().remove("locks.gate").await.unwrap();
    assert!(lock.try_lock().await.unwrap().is_some());
}

#[tokio::test(start_paused = true)]
async fn a_caller_that_waits_behind_other_data_is_refused() {
    let lab = Lab::of_three().await;
    let lock = lab[0].dlock("gate").await.unwrap();
    let guard = lock.lock().await.unwrap();
    lab[0].store().set("locks.gate.note", 1).await.unwrap();
    let release = until("the caller waits", || {
        lab.labels(0, "locks.gate").len() == 3
    });
    let (waited, ()) = tokio::join!(soon(lock.lock()), release.map(|()| drop(guard)));
    assert_eq!(waited.unwrap_err().kind(), ClusterErrorKind::BadValue);
    two_rounds(&lab).await;
    assert_eq!(read(&lab, "locks.gate").await, json!({"note": 1}));
}

#[tokio::test(start_paused = true)]
async fn after_an_election_no_member_shows_an_expired_entry_unless_it_is_held() {
    let lab = Lab::of_three().await;
    let (store, ttl) = (lab[0].store(), std::time::Duration::from_secs(30));
    for hundred in 0..20 {
        let paths = Vec::from_iter((0..100).map(|n| format!("codes.c{hundred}x{n}")));
        let edits = paths
            .iter()
            .map(|at| dhlrs_bag::Edit::set(at.parse().unwrap(), 1).into());
        let write = store.transaction(Vec::from_iter(edits));
        let write = paths
            .iter()
            .fold(write, |write, at| write.expire(at.as_str(), ttl));
        write.await.unwrap();
    }
    store.set("presence", 1).hold(ttl).await.unwrap();
    (0..3).for_each(|at| lab.stall(at));
    wait_ms(40_000).await;
    let reads = (0..3).map(|at| {
        let store = lab[at].store();
        async move {
            let code = store.get("codes.c19x99").timeout(ttl).await.unwrap();
            let presence = store.get("presence").await.unwrap();
            (code.is_some(), presence.is_some())
        }
    });
    lab.heal();
    assert_eq!(
        futures_util::future::join_all(reads).await,
        [(false, true); 3]
    );
}
