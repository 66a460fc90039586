//! Calls of rules at a web server: they arrive, or the node says that they do not.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::File,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering::SeqCst},
    },
    thread,
    time::{Duration, Instant},
};

use dhlrs_process_testkit::{PATIENCE, poll, until};
use dhlrs_transport_testkit::TlsMaterial;

use crate::{
    hook::{Hook, Post, response},
    world::{Done, Running, Server, World},
};

const RULES: &str = r#"
fact Door(opening: int) at "house/doors.{door}"
rule "open" per d, d.opening when d: Door(opening > 0) then call ring(door: d.door, opening: d.opening)
"#;

fn house(world: &World, url: &str, more: &[&str]) -> Server {
    world.file("bell.rules", RULES);
    let function = format!("ring={url}/ring");
    let stores = [
        "--store",
        "house",
        "--store",
        "bell=rules:bell.rules,brake=100000",
    ];
    world.serve(&[&["--data", "d", "--function", &function], &stores[..], more].concat())
}

fn turn(world: &World, node: &Server, door: &str, opening: &str) {
    let address = format!("//house/doors.{door}.opening");
    node.dhlrs(world, &["set", &address, opening]).ok();
}

fn status(world: &World, node: &Server) -> Done {
    world.dhlrs(&["rules", "status", "//bell", "--via", &node.url])
}

/// Waits until so many calls of matches that hold have succeeded.
#[track_caller]
fn until_fired(world: &World, node: &Server, count: usize) {
    until("the calls have succeeded", || {
        let fired = node.dhlrs(world, &["ls", "//bell/fired.open"]);
        fired.out.lines().count() == count
    });
}

#[test]
fn a_success_is_final_whatever_its_body_is() {
    let hook = Hook::new(|post| {
        let (length, body) = match post.body["door"].as_str().unwrap() {
            "large" => (900_000, "x".repeat(900_000)),
            _ => (100, "the rest never comes".to_owned()),
        };
        format!("HTTP/1.1 202 X\r\nContent-Length: {length}\r\n\r\n{body}")
    });
    let world = World::new();
    let node = house(
        &world,
        &hook.url,
        &["--function-options", "ring:timeout=5s"],
    );
    turn(&world, &node, "large", "1");
    turn(&world, &node, "slow", "1");
    until_fired(&world, &node, 2);
    assert_eq!(hook.posts().len(), 2);
    let log = node.terminate().err;
    for bytes in [262_144, 20] {
        let warning = format!("its answer was truncated after {bytes} bytes");
        assert_eq!(log.matches(&warning).count(), 1, "{log}");
    }
}

#[test]
fn a_load_that_skips_keeps_the_pending_calls() {
    let is_up = Arc::new(AtomicBool::new(false));
    let up = is_up.clone();
    let hook = Hook::new(move |_| response(if up.load(SeqCst) { 200 } else { 503 }, ""));
    let world = World::new();
    let node = house(&world, &hook.url, &[]);
    turn(&world, &node, "gate", "1");
    until("a failure", || status(&world, &node).code == 1);
    let more = "rule \"wide\" when d: Door(opening > 0) then call ring(door: \"skipped\")";
    world.file("more.rules", format!("{RULES}{more}"));
    let load = ["rules", "load", "//bell", "more.rules", "--skip"];
    world.dhlrs(&[&load[..], &["--via", &node.url]].concat());
    let count = |path: &str| node.dhlrs(&world, &["ls", path]).out.lines().count();
    until("the match is skipped", || count("//bell/fired.wide") == 1);
    assert_eq!(count("//bell/pending.open"), 1);
    is_up.store(true, SeqCst);
    until_fired(&world, &node, 1);
    assert_eq!(hook.paths_of("skipped").len(), 0);
}

#[test]
fn only_redirects_that_keep_the_post_and_the_server_are_followed() {
    let other = Hook::new(|_| response(200, ""));
    let elsewhere = format!("{}/there", other.url);
    let target = elsewhere.clone();
    let hook = Hook::new(move |post| {
        let (status, to) = match (post.body["door"].as_str().unwrap(), post.path.as_str()) {
            ("moved", "/ring") => (308, "v2/ring"),
            ("moved", "/v2/ring") => (307, "/v3"),
            ("moved", _) => return response(204, ""),
            ("away", _) => (307, target.as_str()),
            ("circle", _) => (307, "/again"),
            _ => (302, "/login"),
        };
        response(status, &format!("Location: {to}\r\n"))
    });
    let world = World::new();
    let node = house(&world, &hook.url, &[]);
    for door in ["moved", "away", "circle", "found"] {
        turn(&world, &node, door, "1");
    }
    until_fired(&world, &node, 1);
    until("three fail", || {
        status(&world, &node).out.contains("3 of its calls")
    });
    let log = node.terminate().err;
    assert_eq!(hook.paths_of("moved"), ["/ring", "/v2/ring", "/v3"]);
    let circle = hook.paths_of("circle");
    let again = circle[1..].iter().take_while(|path| *path == "/again");
    assert_eq!(again.count(), 5);
    assert_eq!(other.posts().len(), 0);
    for named in [
        &format!("307 to {elsewhere}"),
        "302 to /login",
        "5 redirects",
    ] {
        assert_eq!(log.matches(named).count(), 1, "{named}: {log}");
    }
}

#[test]
fn failing_and_failed_calls_degrade_the_status_until_they_are_gone() {
    let is_up = Arc::new(AtomicBool::new(false));
    let up = is_up.clone();
    let hook = Hook::new(move |post| match post.body["door"].as_str().unwrap() {
        "bad" => response(422, ""),
        _ if up.load(SeqCst) => response(200, ""),
        _ => response(429, "Retry-After: 2\r\n"),
    });
    let world = World::new();
    let node = house(&world, &hook.url, &[]);
    turn(&world, &node, "attic", "4");
    turn(&world, &node, "attic", "0");
    until("a failure", || status(&world, &node).code == 1);
    let shown = status(&world, &node).out;
    assert!(shown.starts_with("degraded"), "{shown}");
    assert!(shown.contains("function ring fails"), "{shown}");
    is_up.store(true, SeqCst);
    until("it has arrived", || status(&world, &node).code == 0);
    let posts = hook.posts();
    assert!(posts[1].at - posts[0].at >= Duration::from_millis(1_900));

    turn(&world, &node, "bad", "5");
    turn(&world, &node, "bad", "0");
    let failed = || node.dhlrs(&world, &["query", "//bell/failed.open.*"]).out;
    until("a record", || {
        failed().contains("opening: 5): the server answered 422")
    });
    let log = node.terminate().err;
    assert_eq!(
        log.matches("has failed, and is retried").count(),
        1,
        "{log}"
    );
    assert_eq!(log.matches("is given up").count(), 1, "{log}");
    let node = house(&world, &hook.url, &[]);
    assert_eq!(status(&world, &node).code, 1);
    node.dhlrs(&world, &["rm", "//bell/failed.open"]).ok();
    assert_eq!(status(&world, &node).code, 0);
}

#[test]
fn a_node_without_the_function_says_so_and_keeps_the_calls() {
    let hook = Hook::new(|_| response(200, ""));
    let world = World::new();
    house(&world, &hook.url, &[]).terminate();
    let node = world.serve(&["--data", "d"]);
    turn(&world, &node, "shed", "1");
    turn(&world, &node, "shed", "0");
    let shown = status(&world, &node);
    assert_eq!(shown.code, 1, "{shown:?}");
    assert!(shown.out.contains("--function ring="), "{shown:?}");
    let log = node.terminate().err;
    assert!(log.contains("function ring has no worker"), "{log}");
    let _node = house(&world, &hook.url, &[]);
    until("the call", || hook.paths_of("shed").len() == 1);
}

#[test]
fn functions_trust_the_authority_of_tls_ca() {
    let world = World::new();
    let tls = TlsMaterial::new();
    world.file("ca.pem", &tls.ca);
    world.file("cert.pem", &tls.cert);
    world.file("key.pem", &tls.key);
    let script = "
import http.server, ssl
class Hook(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers['content-length']))
        self.send_response(204)
        self.end_headers()
server = http.server.HTTPServer(('127.0.0.1', 0), Hook)
tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain('cert.pem', 'key.pem')
server.socket = tls.wrap_socket(server.socket, server_side=True)
print(server.server_port, flush=True)
server.serve_forever()
";
    world.file("hook.py", script);
    let mut hook = Running::of(world.shell("exec python3 hook.py").spawn().unwrap());
    let Ok(port) = hook.line().parse::<u16>() else {
        return dhlrs_transport_testkit::skip("python3 with ssl is not installed");
    };
    let url = format!("https://127.0.0.1:{port}");
    let node = house(&world, &url, &[]);
    turn(&world, &node, "front", "1");
    until("a failure", || status(&world, &node).code == 1);
    node.terminate();
    let node = house(&world, &url, &["--tls-ca", "ca.pem"]);
    until_fired(&world, &node, 1);
}

/// Opens and closes each door twice in pipelined writes, and kills the node five times on the way. The receiver is down
/// during all of that, and for at least `down`.
fn no_opening_is_lost(doors: usize, down: Duration) {
    const KILLS: usize = 5;
    let is_up = Arc::new(AtomicBool::new(false));
    let delivered: Arc<Mutex<BTreeSet<u64>>> = Arc::default();
    let (up, arrived) = (is_up.clone(), delivered.clone());
    let hook = Hook::new(move |post| {
        if !up.load(SeqCst) {
            return response(503, "");
        }
        let opening = post.body["opening"].as_u64().unwrap();
        arrived.lock().unwrap().insert(opening);
        response(200, "")
    });
    let (world, begun) = (World::new(), Instant::now());
    let mut node = house(&world, &hook.url, &[]);
    // Each opening has a number of its own, also if its door is written again after a kill.
    let (mut number, mut done, mut acknowledged) = (0, 0, BTreeSet::new());
    for round in 0..=KILLS {
        let (first, mut lines) = (number + 1, String::new());
        for turn in done..2 * doors {
            number += 1;
            let address = format!("//house/doors.d{}.opening", turn / 2);
            lines += &format!("{address}\t{number}\n{address}\t0\n");
        }
        let mut writer = world.command(&node.words(&["set", "--stdin"]));
        writer.stdin(File::open(world.file("lines", lines)).unwrap());
        let mut writer = Running::of(writer.spawn().unwrap());
        let turns = 2 * doors * (round + 1) / (KILLS + 1) - done;
        // Writes are applied in order, so these are the first ones.
        for _ in 0..2 * turns {
            assert_ne!(writer.line(), "");
        }
        acknowledged.extend((first..).take(turns));
        done += turns;
        if round < KILLS {
            node.kill();
            drop(writer);
            node = house(&world, &hook.url, &[]);
        }
    }
    thread::sleep(down.saturating_sub(begun.elapsed()));
    is_up.store(true, SeqCst);
    let lacking = || acknowledged.difference(&delivered.lock().unwrap()).count();
    // The function rests for up to a minute.
    poll(PATIENCE, || (lacking() == 0).then_some(()));
    assert_eq!((acknowledged.len(), lacking()), (2 * doors, 0));
    until("all is well", || status(&world, &node).code == 0);

    let mut keys: BTreeMap<u64, BTreeSet<String>> = BTreeMap::new();
    for Post { body, .. } in hook.posts() {
        let own = keys.entry(body["opening"].as_u64().unwrap()).or_default();
        own.insert(body["key"].to_string());
    }
    assert!(keys.values().all(|own| own.len() == 1));
    let all: BTreeSet<&String> = keys.values().flatten().collect();
    assert_eq!(all.len(), keys.len());
}

#[test]
fn no_opening_of_150_doors_is_lost() {
    no_opening_is_lost(150, Duration::ZERO);
}

#[test]
#[ignore = "the receiver is down for a minute"]
fn no_opening_of_2000_doors_is_lost() {
    no_opening_is_lost(2_000, Duration::from_secs(60));
}
