//! The options of functions, and the traces and metrics of their calls.

use std::fs::read_to_string;
use std::time::Duration;

use dhlrs_broker_testkit::skip_without;
use dhlrs_process_testkit::until;

use crate::hook::{Hook, response};
use crate::mirrors::{serve, until_shown};
use crate::world::{Server, World};

const RULES: &str = r#"fact Job(n) at "main/jobs.{id}" fact Done(id, value) key id
    rule "run" when j: Job() then call f(n: j.n) into Done(id: j.id, value: answer.value)"#;

/// A node with one job. `options` are separated by `|`.
fn with_job(world: &World, options: &str) -> Server {
    world.file("jobs.rules", RULES);
    let words = format!(
        "serve|--listen|ws://127.0.0.1:0|--store|main|--store|r=rules:jobs.rules|{options}"
    );
    let node = traced(world, &words);
    node.dhlrs(world, &["set", "//main/jobs.j.n", "21"]).ok();
    node
}

fn traced(world: &World, words: &str) -> Server {
    world.serve_by(
        world
            .command(&Vec::from_iter(words.split('|')))
            .env("RUST_LOG", "warn,dhlrs::rules=debug"),
    )
}

/// The trace id in the first line of the log with this span.
fn trace_of(span: &str, node: Server) -> String {
    let log = node.terminate().err;
    let line = log
        .lines()
        .find(|line| line.contains(&format!("{span}{{")))
        .unwrap();
    line.split_once("trace_id=").unwrap().1[..32].to_owned()
}

fn metric(world: &World, address: &str, name: &str) -> Option<f64> {
    let metrics = world
        .shell(&format!("curl -fs --noproxy '*' {address}/metrics"))
        .output()
        .unwrap()
        .stdout;
    let metrics = String::from_utf8(metrics).unwrap();
    metrics
        .lines()
        .find(|line| line.starts_with(name))?
        .rsplit(' ')
        .next()?
        .parse()
        .ok()
}

#[test]
fn a_slow_service_is_called_once() {
    if skip_without(&["curl"]) {
        return;
    }
    let hook = Hook::new(|_| {
        std::thread::sleep(Duration::from_secs(6));
        response(200, "")
    });
    let world = World::new();
    let mut node = with_job(
        &world,
        &format!(
            "--function|f={}|--function-options|f:kill-group|--http|127.0.0.1:0",
            hook.url
        ),
    );
    until_shown(&world, &node, "//r/Done.j.id", "j");
    assert!(
        metric(
            &world,
            &node.http_address(),
            "dhlrs_function_call_seconds_total"
        ) > Some(5.9)
    );
    let [post] = hook.posts().try_into().unwrap();
    let header = format!("traceparent: 00-{}-", trace_of("reaction", node));
    assert!(
        post.head.iter().any(|line| line
            .strip_prefix(&header)
            .is_some_and(|rest| rest.len() == 19)),
        "{post:?}"
    );
}

#[test]
fn a_program_gets_its_arguments_as_they_are_and_its_trace() {
    let world = World::new();
    world.file("f.sh", r#"printf '<%s>' "$@" "${#TRACEPARENT}""#);
    let node = with_job(
        &world,
        "--function|f=sh|--function-arg|f:f.sh|--function-arg|f:a b,c:$HOME|--function-arg|f:",
    );
    until_shown(&world, &node, "//r/Done.j.value", "<a b,c:$HOME><><55>");
}

#[cfg(target_os = "linux")]
#[test]
fn the_timeout_ends_the_process_group_and_the_last_try() {
    let world = World::new();
    world.file("f.sh", "sleep 600 &\necho $! >> children\nwait");
    let node = with_job(
        &world,
        "--function|f=sh|--function-arg|f:f.sh|--function-options|f:timeout=3s,tries=2",
    );
    until("the call is given up", || {
        node.dhlrs(&world, &["get", "//r/failed.run.#0"])
            .out
            .contains("within 3000 ms")
    });
    let children = read_to_string(world.path("children")).unwrap();
    assert_eq!(children.lines().count(), 2);
    let runs = |id| {
        read_to_string(format!("/proc/{id}/cmdline")).is_ok_and(|line| line.starts_with("sleep"))
    };
    until("the children have ended", || !children.lines().any(runs));
}

#[test]
fn wrong_options_are_refused() {
    let world = World::new();
    for (options, words) in [
        ("--function-options f:tries=0", "must be a number from 1"),
        ("--function-options f:at-once=257", "to 256"),
        ("--function-options f:ordered,at-once=2", "one by one"),
        (
            "--function-options f:ordered=false",
            "not a function option",
        ),
        (
            "--function-options f:tries=1 --function-options f:ordered",
            "twice",
        ),
        ("--function-options g:ordered", "no function `g`"),
        ("--function-arg f:x", "is a URL"),
    ] {
        let line =
            format!("serve --listen ws://127.0.0.1:0 --function f=http://127.0.0.1:9 {options}");
        let done = world.dhlrs(&Vec::from_iter(line.split(' ')));
        assert!(done.code == 2 && done.err.contains(words), "{done:?}");
    }
}

#[test]
fn an_engine_evaluates_for_another_in_one_trace() {
    let world = World::new();
    let text = r#"fact In(n) at "main/in.*" fact Out(value) rule "double" when i: In() then emit Out(value: i.n * 2)"#;
    world.file("far.rules", text);
    let mut far = traced(
        &world,
        "serve|--memory|--listen|ws://127.0.0.1:0|--http|127.0.0.1:0|--store|main|--store|r=rules:far.rules",
    );
    let near = with_job(
        &world,
        &format!(
            "--function|f=http://{}/rules/r/evaluate?fact=In&conclusion=Out",
            far.http_address()
        ),
    );
    until_shown(&world, &near, "//r/Done.j.value", "42");
    assert_eq!(trace_of("reaction", near), trace_of("evaluation", far));
}

#[test]
fn the_metrics_count_present_conflicts() {
    if skip_without(&["curl"]) {
        return;
    }
    let world = World::new();
    let mut a = serve(&world, "a", "--store f=replicated --http 127.0.0.1:0");
    let b = serve(&world, "b", "--store f=replicated");
    a.dhlrs(&world, &["set", "//f/x", "1"]).ok();
    b.dhlrs(&world, &["set", "//f/x", "2"]).ok();
    b.terminate();
    let (_b, address) = (
        serve(
            &world,
            "b",
            &format!("--store f=replicated --connect {}", a.url),
        ),
        a.http_address(),
    );
    until("a conflict", || {
        metric(&world, &address, "dhlrs_replica_conflicts") == Some(1.0)
    });
    a.dhlrs(&world, &["set", "//f/x", "3"]).ok();
    assert_eq!(
        metric(&world, &address, "dhlrs_replica_conflicts"),
        Some(0.0)
    );
}
