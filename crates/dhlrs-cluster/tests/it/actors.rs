//! Actors: their calls, their state, and their hosts.

use dhlrs_cluster::{ACTOR_CALLS_MAX, ClusterErrorKind, actor};
use dhlrs_storage::Survival;
use futures_util::future::join_all;
use serde::{Deserialize, Serialize};

use crate::lab::{Lab, soon, until, wait_ms};

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Counter {
    count: i64,
}

#[actor(crate = dhlrs_cluster)]
impl Counter {
    /// Adds to the count, and returns it.
    pub(crate) async fn add(&mut self, amount: i64, wait: u64) -> i64 {
        let before = self.count;
        wait_ms(wait).await;
        self.count = before + amount;
        self.count
    }

    fn copy(&self) -> Self {
        self.clone()
    }

    fn measure(&self, json: String, (method, _): (u8, u8)) -> usize {
        json.len() + usize::from(method)
    }

    fn fail(&mut self) {
        self.count = -1;
        panic!("as the test has asked");
    }
}

#[tokio::test(start_paused = true)]
async fn calls_from_all_members_run_one_at_a_time() {
    let lab = Lab::of_three().await;
    for at in 0..2 {
        lab[at].host::<Counter>().await.unwrap();
    }
    let counters = [0, 1, 2].map(|at| lab[at].actor::<Counter>("c"));
    let counts = join_all(
        counters
            .iter()
            .cycle()
            .take(30)
            .map(|counter| counter.add(1, 5)),
    )
    .await;
    let mut counts: Vec<i64> = counts.into_iter().map(Result::unwrap).collect();
    counts.sort_unstable();
    assert_eq!(counts, Vec::from_iter(1..=30));
    assert_eq!(
        counters[2].call(|counter| counter.copy()).await.unwrap(),
        Counter { count: 30 }
    );
    assert_eq!(
        lab[2]
            .store()
            .get_as::<i64>("actors.Counter.c.count")
            .await
            .unwrap(),
        Some(30)
    );
    until("the idle actor has released its lock", || {
        lab.labels(0, "locks").is_empty()
    })
    .await;
    assert_eq!(counters[2].add(1, 0).await.unwrap(), 31);
}

#[tokio::test(start_paused = true)]
async fn a_call_that_is_cut_off_is_not_repeated_and_the_actor_moves() {
    let mut lab = Lab::of_three().await;
    lab[0].host::<Counter>().await.unwrap();
    let counter = lab[2].actor::<Counter>("c");
    assert_eq!(counter.add(1, 0).await.unwrap(), 1);
    lab[1].host::<Counter>().await.unwrap();
    let crash = async {
        wait_ms(100).await;
        lab.crash(0, Survival::SyncedOnly).await;
    };
    let (cut_off, ()) = tokio::join!(counter.add(10, 1_000), crash);
    assert_eq!(
        cut_off.unwrap_err().kind(),
        ClusterErrorKind::OutcomeUnknown
    );
    assert_eq!(soon(counter.add(1, 0)).await.unwrap(), 2);
}

#[tokio::test(start_paused = true)]
async fn each_failure_has_its_kind_and_leaves_the_state() {
    let lab = Lab::of_three().await;
    let counter = lab[0].actor::<Counter>("c");
    assert_eq!(
        counter.add(1, 0).await.unwrap_err().kind(),
        ClusterErrorKind::NoHost
    );
    lab[0].host::<Counter>().await.unwrap();
    counter.add(1, 0).await.unwrap();
    assert!(
        counter
            .fail()
            .await
            .unwrap_err()
            .to_string()
            .contains("has panicked")
    );
    assert_eq!(
        counter
            .measure("x".repeat(300_000), (0, 0))
            .await
            .unwrap_err()
            .kind(),
        ClusterErrorKind::TooLarge
    );
    assert_eq!(
        (
            counter.measure("ab".into(), (1, 0)).await.unwrap(),
            counter.copy().await.unwrap().count
        ),
        (3, 1)
    );

    let calls = join_all((0..ACTOR_CALLS_MAX + 50).map(|_| counter.add(1, 1))).await;
    let refused = calls.iter().filter_map(|call| call.as_ref().err());
    assert!(
        refused.clone().count() > 0
            && refused
                .clone()
                .all(|error| error.kind() == ClusterErrorKind::Overloaded)
    );
    assert_eq!(
        counter.copy().await.unwrap().count as usize,
        1 + calls.len() - refused.count()
    );

    lab[0]
        .store()
        .set("actors.Counter.broken.count", "a text")
        .await
        .unwrap();
    let error = lab[1].actor::<Counter>("broken").copy().await.unwrap_err();
    assert!(
        error.to_string().contains("actors.Counter.broken.count"),
        "{error}"
    );
}

#[tokio::test(start_paused = true)]
async fn a_write_to_the_state_of_a_running_actor_is_not_lost() {
    let lab = Lab::of_three().await;
    lab[0].host::<Counter>().await.unwrap();
    let counter = lab[1].actor::<Counter>("c");
    counter.add(1, 0).await.unwrap();
    lab[2]
        .store()
        .set("actors.Counter.c.count", 50)
        .await
        .unwrap();
    assert_eq!(
        counter.add(1, 0).await.unwrap_err().kind(),
        ClusterErrorKind::Conflict
    );
    assert_eq!(counter.add(1, 0).await.unwrap(), 51);
}
