//! Two versions of a program in one cluster.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use dhlrs_cluster::{Cluster, ClusterErrorKind};
use serde_json::{Value as Json, json};
use tokio::task::JoinHandle;

use crate::lab::{Lab, wait_ms};

mod old {
    #[derive(Default, serde::Serialize, serde::Deserialize)]
    pub(super) struct Till {
        pub(super) sold: u64,
    }

    #[dhlrs_cluster::actor(crate = dhlrs_cluster)]
    impl Till {
        pub(super) fn sell(&mut self) {
            self.sold += 1;
        }
    }
}

mod new {
    #[derive(Default, serde::Serialize, serde::Deserialize)]
    #[serde(default)]
    pub(super) struct Register {
        pub(super) sold: u64,
        pub(super) tips: u64,
    }

    #[dhlrs_cluster::actor(name = "Till", crate = dhlrs_cluster)]
    impl Register {
        pub(super) fn sell(&mut self, tip: Option<u64>) {
            self.sold += 1;
            self.tips += tip.unwrap_or(0);
        }

        pub(super) fn tip(&mut self) {
            self.tips += 1;
        }
    }
}

const TILLS: u64 = 3;

/// Calls actors and changes a key until it is stopped. Returns the sales and the tips of the actors, and those of the key.
fn work(cluster: &Cluster, is_new: bool) -> (Arc<AtomicBool>, JoinHandle<[u64; 4]>) {
    let (cluster, stop) = (cluster.clone(), Arc::new(AtomicBool::new(false)));
    let stopped = Arc::clone(&stop);
    let task = tokio::spawn(async move {
        let mut rounds = 0;
        while !stopped.load(Ordering::Relaxed) {
            let name = (rounds % TILLS).to_string();
            if is_new {
                let till = cluster.actor::<new::Register>(&name);
                till.sell(None).await.unwrap();
                if rounds % 2 == 0 {
                    till.sell(Some(1)).await.unwrap();
                    till.tip().await.unwrap();
                } else {
                    till.tip().await.unwrap();
                    till.sell(Some(1)).await.unwrap();
                }
                let map = cluster.dhashmap::<u8, new::Register>("days").await.unwrap();
                let count = |day: Option<new::Register>| {
                    day.map(|day| new::Register {
                        sold: day.sold + 1,
                        tips: day.tips + 1,
                    })
                };
                map.update(1, count).await.unwrap();
            } else {
                cluster.actor::<old::Till>(&name).sell().await.unwrap();
                let map = cluster.dhashmap::<u8, old::Till>("days").await.unwrap();
                map.compute(1, |day| {
                    Some(old::Till {
                        sold: day.unwrap_or_default().sold + 1,
                    })
                })
                .await
                .unwrap();
            }
            rounds += 1;
            wait_ms(30).await;
        }
        if is_new {
            [2 * rounds, 2 * rounds, rounds, rounds]
        } else {
            [rounds, 0, rounds, 0]
        }
    });
    (stop, task)
}

#[tokio::test(start_paused = true)]
async fn an_upgrade_under_load_with_a_new_field_argument_and_method_fails_no_call() {
    let mut lab = Lab::of_three().await;
    let mut workers = Vec::new();
    for at in 0..3 {
        lab[at].host::<old::Till>().await.unwrap();
        workers.push(work(&lab[at], false));
    }
    let mut done = [0; 4];
    for turn in 0..6 {
        wait_ms(1_000).await;
        let (stop, task) = workers.remove(0);
        stop.store(true, Ordering::Relaxed);
        for (sum, count) in done.iter_mut().zip(task.await.unwrap()) {
            assert!(count > 0 || turn < 3);
            *sum += count;
        }
        if turn < 3 {
            lab.restart(turn).await;
            lab[turn].host::<new::Register>().await.unwrap();
            workers.push(work(&lab[turn], true));
        }
    }
    let mut stored = [0; 4];
    for (path, at) in (0..TILLS)
        .map(|name| (format!("actors.Till.{name}"), 0))
        .chain([("maps.days.1".to_owned(), 2)])
    {
        let state: new::Register = lab[0].store().get_into(path).await.unwrap().unwrap();
        stored[at] += state.sold;
        stored[at + 1] += state.tips;
    }
    assert_eq!(stored, done);
    assert_eq!(lab.reports("overwritten"), 0);
}

#[tokio::test(start_paused = true)]
async fn a_call_that_no_host_can_run_fails_at_once() {
    let lab = Lab::of_three().await;
    for at in 0..2 {
        lab[at].host::<old::Till>().await.unwrap();
    }
    let (till, began) = (
        lab[2].actor::<new::Register>("a"),
        tokio::time::Instant::now(),
    );
    till.sell(None).await.unwrap();
    for (error, words) in [
        (till.sell(Some(1)).await, "arguments do not match"),
        (till.tip().await, "does not exist"),
    ] {
        let error = error.unwrap_err();
        assert_eq!(error.kind(), ClusterErrorKind::BadValue);
        assert!(error.to_string().contains(words), "{error}");
    }
    assert!(began.elapsed().as_secs() < 5);
}

#[tokio::test(start_paused = true)]
async fn stored_actors_without_a_host_are_a_problem_until_their_name_is_fixed() {
    let lab = Lab::of_three().await;
    lab[0].store().set("actors.Till.a.sold", 7).await.unwrap();
    lab[0].store().set("actors.ada.born", 1815).await.unwrap();
    wait_ms(12_000).await;
    let problems = lab.report(1).await.problems.listed().to_vec();
    assert_eq!(
        Vec::from_iter(problems.iter().map(|problem| &problem.message)),
        ["no member hosts the actors in actors.Till: 1"]
    );
    lab[2].host::<new::Register>().await.unwrap();
    wait_ms(2_000).await;
    assert_eq!(lab.problems(1).await, [""; 0]);
}

#[tokio::test(start_paused = true)]
async fn compute_keeps_unknown_fields_and_refuses_to_guess_their_item() {
    #[derive(serde::Serialize, serde::Deserialize)]
    struct Order {
        #[serde(default)]
        count: u8,
        lines: Vec<old::Till>,
    }
    let lab = Lab::of_three().await;
    let new = lab[0].dhashmap::<u8, Json>("orders").await.unwrap();
    let old = lab[0].dhashmap::<u8, Order>("orders").await.unwrap();
    let line = |sold: u8| json!({ "sold": sold, "tips": sold });
    new.insert(1, json!({ "mail": "a", "lines": [line(1), line(2)] }))
        .await
        .unwrap();
    let change = async |change: fn(&mut Vec<old::Till>)| {
        old.compute(1, |order| {
            order.map(|mut order| {
                change(&mut order.lines);
                order
            })
        })
        .await
        .map(drop)
    };
    let reversed = json!({ "mail": "a", "lines": [line(2), line(1)] });
    change(|lines| lines.reverse()).await.unwrap();
    let guess = change(|lines| lines[0] = old::Till { sold: 9 }).await;
    assert_eq!(guess.unwrap_err().kind(), ClusterErrorKind::BadValue);
    assert_eq!(new.get(1).await.unwrap().unwrap(), reversed);
    assert!(old.update(1, |_| None).await.unwrap().is_none());
    assert!(new.contains_key(1).await.unwrap());
}
