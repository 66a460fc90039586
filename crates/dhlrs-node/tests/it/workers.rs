//! Workers fetch the calls of a function that the node does not define. The clock is paused.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use dhlrs_expr::Outcome;
use dhlrs_node::{
    FunctionError, FunctionOptions, Node, NodeHandle, StoreOptions, WorkRequest, WorkerAttempt,
    WorkerPoll,
};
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
        self.settle(
            attempt,
            Outcome::Answered {
                answer: "null".into(),
            },
        )
        .await
    }

    async fn fail(&self, attempt: &WorkerAttempt) {
        assert!(
            self.settle(attempt, Outcome::NoAnswer { why: "bad".into() })
                .await
        );
    }

    async fn settle(&self, attempt: &WorkerAttempt, outcome: Outcome) -> bool {
        self.ask(|reply| WorkRequest::Settle(attempt.id.clone(), outcome, reply))
            .await
            .unwrap()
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

#[tokio::test(start_paused = true)]
async fn a_late_success_prevents_a_further_attempt() {
    let mesh = Mesh::default();
    let node = with_job(&mesh, FunctionOptions::new()).await;
    let blocked = Worker::new(&node, "a");
    let attempt = blocked.fetch().await.unwrap();
    sleep(Duration::from_secs(40)).await;
    assert!(!blocked.finish(&attempt).await);
    assert!(blocked.fetch().await.is_none());
    let jobs = node.store("jobs").await.unwrap();
    assert!(jobs.get("fired.run.#0").await.unwrap().is_some());
}

#[tokio::test(start_paused = true)]
async fn days_without_a_worker_use_up_no_retry() {
    let mesh = Mesh::default();
    let node = with_job(&mesh, FunctionOptions::new()).await;
    let worker = Worker::new(&node, "a");
    worker.fail(&worker.fetch().await.unwrap()).await;
    sleep(Duration::from_hours(25)).await;
    worker.fail(&worker.fetch().await.unwrap()).await;
    assert!(worker.fetch().await.is_some());
}

#[tokio::test(start_paused = true)]
async fn failing_jobs_do_not_pause_the_others() {
    let mesh = Mesh::default();
    let node = with_job(&mesh, FunctionOptions::new()).await;
    let (main, worker) = (node.store("main").await.unwrap(), Worker::new(&node, "a"));
    for n in 0..20 {
        main.set(format!("jobs.j{n}.n"), n).await.unwrap();
    }
    let began = Instant::now();
    for _ in 0..20 {
        worker.fail(&worker.fetch().await.unwrap()).await;
    }
    assert!(
        began.elapsed() < Duration::from_secs(1),
        "{:?}",
        began.elapsed()
    );
}

#[tokio::test(start_paused = true)]
async fn rules_that_begin_anew_wait_for_their_attempts_in_flight() {
    // While a mirror has no tree, each new text lets the rules begin anew.
    let text = format!(
        r#"{RULES} fact Far(n) at "far/x.{{id}}"
        rule "far" when f: Far() then log "far"
        rule "slow" per j when j: Job() then call slow(id: j.id)"#
    );
    let (mesh, calls) = (Mesh::default(), Arc::new(AtomicUsize::new(0)));
    let counted = Arc::clone(&calls);
    let node = mesh.node("office").store(StoreOptions::owned("main"));
    let node = node.store(StoreOptions::mirror("far", "far/main/main"));
    let node = node.store(StoreOptions::rules("jobs", text.as_str()));
    let node = start(node.function("slow", move |_| {
        counted.fetch_add(1, Ordering::Relaxed);
        async {
            sleep(Duration::from_secs(20)).await;
            Ok::<_, FunctionError>(String::new())
        }
    }))
    .await;
    let (main, jobs) = (
        node.store("main").await.unwrap(),
        node.store("jobs").await.unwrap(),
    );
    main.set("jobs.a.n", 1).await.unwrap();
    let (busy, idle) = (Worker::new(&node, "a"), Worker::new(&node, "b"));
    let attempt = busy.fetch().await.unwrap();
    jobs.set("rules", format!("{text}\n").as_str())
        .await
        .unwrap();
    assert!(idle.poll(&[]).await.is_none());
    assert!(busy.finish(&attempt).await);
    assert!(idle.fetch().await.is_none());
    assert_eq!(calls.load(Ordering::Relaxed), 1);
    assert!(jobs.get("fired.slow.#0").await.unwrap().is_some());
}

#[tokio::test(start_paused = true)]
async fn the_status_names_a_function_that_no_rule_calls() {
    let mesh = Mesh::default();
    let node = with_job(&mesh, FunctionOptions::new()).await;
    let jobs = node.store("jobs").await.unwrap();
    let status = async || {
        format!(
            "{:?}",
            NodeHandle::from(&node).report_of(None, true).await.unwrap()
        )
    };
    sleep(Duration::from_secs(1)).await;
    jobs.set("rules", RULES.replace("call run", "call walk").as_str())
        .await
        .unwrap();
    sleep(Duration::from_secs(1)).await;
    assert!(
        status()
            .await
            .contains("no rule calls function run any more")
    );
    let worker = Worker::new(&node, "a");
    assert!(worker.finish(&worker.fetch().await.unwrap()).await);
    node.store("main")
        .await
        .unwrap()
        .set("jobs.b.n", 1)
        .await
        .unwrap();
    assert!(worker.poll(&[]).await.is_none());
    assert!(
        status()
            .await
            .contains("workers wait for run, which no rule calls")
    );
}
