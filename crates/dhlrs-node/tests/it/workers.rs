//! Workers fetch the calls of a function that the node does not define. The clock is paused.

use std::time::Duration;

use dhlrs_node::{
    FunctionOptions, Node, NodeHandle, StoreOptions, WorkRequest, WorkerAttempt, WorkerPoll,
};
use dhlrs_rules::Outcome;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, timeout};

use crate::mesh::{Mesh, start};

const RULES: &str = r#"
fact Job(n) at "main/jobs.{id}"
rule "run" per j when j: Job() then call run(id: j.id)
"#;

struct Worker {
    node: NodeHandle,
    id: &'static str,
}

impl Worker {
    fn new(node: &Node, id: &'static str) -> Self {
        Self {
            node: node.into(),
            id,
        }
    }

    async fn poll(&self, running: &[&WorkerAttempt]) -> Option<WorkerAttempt> {
        let running = running.iter().map(|attempt| attempt.id.clone()).collect();
        let poll = WorkerPoll {
            worker: self.id.to_owned(),
            at_once: 1,
            running,
        };
        self.ask(|reply| WorkRequest::Poll(poll, reply))
            .await
            .unwrap()
            .pop()
    }

    /// Polls for up to a minute.
    async fn fetch(&self) -> Option<WorkerAttempt> {
        for _ in 0..30 {
            if let Some(attempt) = self.poll(&[]).await {
                return Some(attempt);
            }
        }
        None
    }

    async fn finish(&self, attempt: &WorkerAttempt) -> bool {
        let outcome = Outcome::Answered {
            answer: "null".into(),
        };
        self.ask(|reply| WorkRequest::Settle(attempt.id.clone(), outcome, reply))
            .await
    }

    async fn ask<T>(&self, request: impl FnOnce(oneshot::Sender<T>) -> WorkRequest) -> T {
        let name = ("jobs".parse().unwrap(), "run".to_owned());
        self.node.ask_for_worker(name, request).await.unwrap()
    }
}

async fn with_job(mesh: &Mesh, options: FunctionOptions) -> Node {
    let node = mesh.node("office").store(StoreOptions::owned("main"));
    let node = node.store(StoreOptions::rules("jobs", RULES));
    let node = start(node.worker_function("run", options)).await;
    node.store("main")
        .await
        .unwrap()
        .set("jobs.a.n", 1)
        .await
        .unwrap();
    node
}

#[tokio::test(start_paused = true)]
async fn a_call_waits_for_an_hour_and_runs_for_an_hour_in_one_attempt() {
    let mesh = Mesh::default();
    let node = with_job(&mesh, FunctionOptions::new().tries(1)).await;
    sleep(Duration::from_hours(1)).await;
    let worker = Worker::new(&node, "a");
    let attempt = worker.fetch().await.unwrap();
    let began = Instant::now();
    while began.elapsed() < Duration::from_hours(1) {
        assert!(worker.poll(&[&attempt]).await.is_none());
    }
    assert!(worker.finish(&attempt).await);
    assert!(worker.fetch().await.is_none());
}

#[tokio::test(start_paused = true)]
async fn a_silent_worker_loses_its_call_and_cannot_end_the_next_attempt() {
    let mesh = Mesh::default();
    let node = with_job(&mesh, FunctionOptions::new()).await;
    let (silent, other) = (Worker::new(&node, "a"), Worker::new(&node, "b"));
    let first = silent.fetch().await.unwrap();
    let began = Instant::now();
    let second = other.fetch().await.unwrap();
    assert!(
        (30..35).contains(&began.elapsed().as_secs()),
        "{:?}",
        began.elapsed()
    );
    assert_eq!(first.call, second.call);
    assert!(!silent.finish(&first).await);
    assert!(other.finish(&second).await);
}

#[tokio::test(start_paused = true)]
async fn a_broken_poll_and_a_lost_answer_fail_the_attempt_at_once() {
    let mesh = Mesh::default();
    let node = with_job(&mesh, FunctionOptions::new()).await;
    let (killed, other) = (Worker::new(&node, "a"), Worker::new(&node, "b"));
    let first = killed.fetch().await.unwrap();
    let began = Instant::now();
    timeout(Duration::from_secs(1), killed.poll(&[&first]))
        .await
        .unwrap_err();
    let (lost, third) = (other.fetch().await.unwrap(), other.fetch().await.unwrap());
    assert!(
        began.elapsed() < Duration::from_secs(10),
        "{:?}",
        began.elapsed()
    );
    assert_eq!([&lost.call, &third.call], [&first.call; 2]);
}

#[tokio::test(start_paused = true)]
async fn a_call_that_was_offered_to_a_silent_worker_uses_no_attempt() {
    let mesh = Mesh::default();
    let node = with_job(&mesh, FunctionOptions::new().tries(1)).await;
    let worker = Worker::new(&node, "a");
    assert!(worker.finish(&worker.fetch().await.unwrap()).await);
    node.store("main")
        .await
        .unwrap()
        .set("jobs.b.n", 2)
        .await
        .unwrap();
    sleep(Duration::from_mins(2)).await;
    assert!(worker.fetch().await.unwrap().call.contains(r#""id":"b""#));
}

#[tokio::test(start_paused = true)]
async fn a_cancelled_call_reaches_no_worker() {
    let mesh = Mesh::default();
    let node = with_job(&mesh, FunctionOptions::new()).await;
    sleep(Duration::from_secs(1)).await;
    node.store("jobs")
        .await
        .unwrap()
        .remove("pending.run")
        .await
        .unwrap();
    assert!(Worker::new(&node, "a").fetch().await.is_none());
}

#[tokio::test(start_paused = true)]
async fn a_timeout_passes_the_call_to_a_worker_that_is_not_hung() {
    let mesh = Mesh::default();
    let node = with_job(&mesh, FunctionOptions::new().timeout_ms(5_000)).await;
    let hung = Worker::new(&node, "a");
    let first = hung.fetch().await.unwrap();
    for _ in 0..10 {
        assert!(hung.poll(&[&first]).await.is_none());
    }
    assert_eq!(
        Worker::new(&node, "b").poll(&[]).await.unwrap().call,
        first.call
    );
    assert!(!hung.finish(&first).await);
}
