//! `serve --http` and `demo --http`. `dhlrs-http` tests the API itself.

use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::time::Duration;

use dhlrs_broker_testkit::skip_without;
use dhlrs_process_testkit::until;

use crate::world::{Done, Running, World};

pub(crate) fn curl(world: &World, arguments: &str) -> Done {
    Done::of(
        world
            .shell(&format!("curl --noproxy '*' -fsS {arguments}"))
            .spawn()
            .unwrap(),
    )
}

/// No port is opened for these: each is refused before that.
#[test]
fn unsafe_and_mistaken_options_say_what_to_do() {
    let world = World::new();
    world.file("open", "0123456789abcdef write\n");
    world.file("tokens", "0123456789abcdef write\n");
    Done::of(
        world
            .shell("chmod 644 open; chmod 600 tokens")
            .spawn()
            .unwrap(),
    )
    .ok();
    for (options, words) in [
        ("--http 192.0.2.1:7480", "--http-tokens FILE"),
        ("--http 192.0.2.1:7480 --http-plain", "--http-tokens FILE"),
        ("--http 192.0.2.1:7480 --http-tokens tokens", "--http-plain"),
        ("--http 127.0.0.1:0 --http-tokens open", "chmod 600"),
        ("--http 127.0.0.1:0 --http-tokens .", "is a directory"),
        ("--http 127.0.0.1:0 --http-tokens none", "cannot be read"),
        ("--http example.org", "127.0.0.1:7480"),
        ("--http 127.0.0.1:0 --http-origin *", "SCHEME://HOST"),
        ("--http-tokens tokens", "--http"),
        ("--http 0 --http-files none", "is not a directory"),
        (
            "--http 0 --http-files . --data new/../new/data",
            "contains --data",
        ),
        ("--http 0 --http-files . --access keys", "contains --access"),
        (
            "--http 0 --http-files . --http-tokens tokens",
            "contains --http-tokens",
        ),
    ] {
        let all: Vec<&str> = ["serve"].into_iter().chain(options.split(' ')).collect();
        let done = world.dhlrs(&all);
        assert!(done.fails(2).contains(words), "{options}: {done:?}");
    }
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let done = world.dhlrs(&["serve", "--http", &taken.local_addr().unwrap().to_string()]);
    assert!(done.fails(3).contains("free port"), "{done:?}");
}

#[test]
fn with_a_certificate_the_port_speaks_https() {
    if skip_without(&["curl", "openssl"]) {
        return;
    }
    let world = World::new();
    let make = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -subj /CN=test \
        -addext subjectAltName=IP:127.0.0.1 -keyout key.pem -out cert.pem";
    assert_eq!(Done::of(world.shell(make).spawn().unwrap()).code, 0);
    let mut server = world.serve(&[
        "--http",
        "0",
        "--tls-cert",
        "cert.pem",
        "--tls-key",
        "key.pem",
    ]);
    let address = server.http_address();
    assert_eq!(
        curl(
            &world,
            &format!("--cacert cert.pem https://{address}/v2/stores/main")
        )
        .ok(),
        "{}\n"
    );
    assert_ne!(
        curl(&world, &format!("http://{address}/v2/stores/main")).code,
        0
    );
}

#[test]
fn a_member_of_a_cluster_shows_its_leader() {
    if skip_without(&["curl"]) {
        return;
    }
    let world = World::new();
    let mut server = world.serve(&[
        "--cluster",
        "shop",
        "--size",
        "1",
        "--data",
        "d",
        "--http",
        "0",
    ]);
    let address = server.http_address();
    curl(
        &world,
        &format!("--retry 30 --retry-delay 1 {address}/readyz"),
    );
    curl(
        &world,
        &format!("-X PUT -d 1 {address}/v2/nodes/shop/any/stores/shop/a"),
    )
    .ok();
    let status: serde_json::Value =
        serde_json::from_str(&curl(&world, &format!("{address}/status")).ok()).unwrap();
    let cluster = serde_json::json!({ "leader": server.name, "members": [server.name], "running": 1, "size": 1 });
    for (field, value) in cluster.as_object().unwrap() {
        assert_eq!(status["stores"][0]["cluster"][field], *value);
    }
}

#[test]
fn a_cluster_without_a_majority_is_not_ready_whatever_its_name() {
    if skip_without(&["curl"]) {
        return;
    }
    let world = World::new();
    let ports: [u16; 2] = dhlrs_broker_testkit::free_ports().unwrap();
    let peers = ports.map(|port| format!("127.0.0.1:{port}")).join(",");
    let member = |data| {
        let mut command = world.command(&["serve", "--cluster", "openshop", "--size", "2"]);
        command
            .args(["--data", data, "--http", "0"])
            .env("DHLRS_PEERS", &peers);
        command
    };
    let other = Running::of(member("a").spawn().unwrap());
    let mut server = world.serve_by(&mut member("b"));
    let address = server.http_address();
    let metrics = || curl(&world, &format!("{address}/metrics")).ok();
    until("the member is ready", || {
        metrics().contains(r#"dhlrs_store_ready{store="openshop"} 1"#)
    });
    other.signal("-KILL");
    until("the leader is lost", || {
        let metrics = metrics();
        metrics.contains(r#"dhlrs_problems{kind="no_leader"} 1"#)
            && metrics.contains(r#"dhlrs_problems{kind="member_missing"} 1"#)
    });
    assert!(
        curl(&world, &format!("{address}/readyz"))
            .err
            .contains("503")
    );
    let metrics = metrics();
    for line in [
        r#"dhlrs_problems{kind="store_fenced"} 0"#,
        r#"dhlrs_store_ready{store="openshop"} 0"#,
        r#"dhlrs_cluster_members{store="openshop"} 2"#,
    ] {
        assert!(metrics.contains(line), "{line}\n{metrics}");
    }
}

#[test]
fn the_demo_stays_and_its_teams_keep_writing() {
    if skip_without(&["curl"]) {
        return;
    }
    let world = World::new();
    let mut demo = Running::of(
        world
            .command(&["demo", "--json", "--http", "0"])
            .spawn()
            .unwrap(),
    );
    demo.line();
    let line: serde_json::Value = serde_json::from_str(&demo.line()).unwrap();
    let readings = format!(
        "{}/v2/stores/field/live/readings",
        line["http"].as_str().unwrap()
    );
    until("three readings arrive", || {
        curl(&world, &readings).out.trim().parse().unwrap_or(0) >= 3
    });
    assert_eq!(demo.stop().code, 0);
}

/// Without a bound, the unread streams would queue 100 × 12 MB.
#[cfg(target_os = "linux")]
#[test]
fn unread_streams_cost_no_memory_and_the_others_miss_nothing() {
    const WRITES: usize = 1_500;
    let world = World::new();
    let mut server = world.serve(&["--http", "0"]);
    let address = server.http_address();
    let open = |path: &str| {
        let mut socket = TcpStream::connect(&address).unwrap();
        socket
            .set_read_timeout(Some(Duration::from_secs(60)))
            .unwrap();
        write!(socket, "GET /v2/stores/main/{path} HTTP/1.0\r\nHost: localhost\r\nAccept: text/event-stream\r\n\r\n").unwrap();
        let mut lines = BufReader::new(socket).lines().map(Result::unwrap);
        assert!(lines.any(|line| line == "data: null"));
        lines
    };
    let unread: Vec<_> = (0..100).map(|_| open("a")).collect();
    let read: Vec<_> = (0..100).map(|_| open("a/n")).collect();
    let write = |numbers: std::ops::Range<usize>| {
        let text = "x".repeat(8_000);
        let lines: String = numbers
            .map(|n| format!("//main/a.text\t{text}{n}\n//main/a.n\t{n}\n"))
            .collect();
        world
            .dhlrs_with(&server.words(&["set", "--stdin"]), lines.as_bytes())
            .ok();
        dhlrs_process_testkit::anonymous_bytes(server.pid()).unwrap() >> 20
    };
    let (early_mib, late_mib) = (write(0..WRITES / 2), write(WRITES / 2..WRITES));
    assert!(
        late_mib < early_mib + 100,
        "{early_mib} MiB, then {late_mib} MiB"
    );
    for lines in read {
        let data = lines.filter(|line| line.starts_with("data: ")).take(WRITES);
        let expected =
            (0..WRITES).map(|n| format!(r#"data: [{{"path":"a.n","value":{n},"reason":null}}]"#));
        assert!(data.eq(expected));
    }
    drop(unread);
}

#[test]
fn an_application_needs_no_token_and_shows_nothing_beside_its_folder() {
    if skip_without(&["curl"]) {
        return;
    }
    let world = World::new();
    let make = "mkdir app; echo page > app/index.html; echo packed | gzip > app/index.html.gz; echo secret > app/.env; \
        echo 0123456789abcdef read > tokens; chmod 600 tokens; ln -s ../tokens app/link; mkfifo app/pipe";
    Done::of(world.shell(make).spawn().unwrap()).ok();
    let mut server = world.serve(&[
        "--http",
        "0",
        "--http-files",
        "app",
        "--http-tokens",
        "tokens",
    ]);
    let url = format!("http://{}", server.http_address());
    assert_eq!(
        curl(&world, &format!("-L --etag-save tag {url}/app")).ok(),
        "page\n"
    );
    assert_eq!(
        curl(
            &world,
            &format!("--etag-compare tag -w %{{http_code}} {url}/app/")
        )
        .ok(),
        "304"
    );
    assert_eq!(
        curl(&world, &format!("--compressed {url}/app/")).ok(),
        "packed\n"
    );
    let absolute = format!("app/{}", world.path("tokens").display());
    for path in [
        "app/../tokens",
        "app/%2e%2e%2ftokens",
        "app/link",
        "app/.env",
        "app/pipe",
        &absolute,
        "link",
    ] {
        let done = curl(&world, &format!("--path-as-is {url}/{path}"));
        assert!(
            done.code == 22 && format!("{done:?}").contains("404"),
            "{path}: {done:?}"
        );
    }
}

#[test]
fn the_link_on_the_http_port_admits_only_the_keys_of_the_access_file() {
    let world = World::new();
    let [listed, allowed, _] = ["listed", "allowed", "stranger"].map(|name| {
        world
            .dhlrs(&["key", "--identity", name])
            .ok()
            .trim()
            .to_owned()
    });
    let mut server = world.serve(&[
        "--http", "0", "--data", "data", "--access", "keys", "--allow", &allowed,
    ]);
    world
        .dhlrs(&["access", "add", &listed, "write", "--via", &server.url])
        .ok();
    let url = format!("ws://{}/link", server.http_address());
    let set = |identity| {
        world.dhlrs(&[
            "set",
            "//main/a",
            "1",
            "--via",
            &url,
            "--identity",
            identity,
        ])
    };
    set("listed").ok();
    for identity in ["allowed", "stranger", "data/identity"] {
        let done = set(identity);
        assert!(
            done.code != 0 && format!("{done:?}").contains("not listed"),
            "{identity}: {done:?}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn one_key_leaves_links_to_others_and_a_full_node_is_ready() {
    if skip_without(&["curl"]) {
        return;
    }
    let world = World::new();
    let mut server = world.serve(&["--http", "0", "--links-max", "10", "--streams-max", "7"]);
    let (url, mut clients) = (format!("http://{}", server.http_address()), Vec::new());
    for (name, links) in [("greedy", 9), ("modest", 1)] {
        let identity = dhlrs::Identity::load_or_create(world.path(name)).unwrap();
        for _ in 0..links {
            let client = dhlrs::Node::client(&server.url)
                .unwrap()
                .identity(identity.clone())
                .start()
                .await
                .unwrap();
            client.connected(Duration::from_secs(60)).await.unwrap();
            clients.push(client);
        }
        let done = world.dhlrs(&["status", "--via", &server.url, "--identity", name]);
        assert!(
            done.code != 0
                && done.err.contains("too many links")
                && done.err.contains("raise --links-max"),
            "{done:?}"
        );
    }
    curl(&world, &format!("{url}/readyz")).ok();
    assert!(
        curl(&world, &format!("{url}/status"))
            .ok()
            .contains(r#""limits":{"links":10,"streams":7}"#)
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "starts 5,000 clients"]
async fn each_of_5000_links_gets_each_change() {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

    let (limit, patience) = (getrlimit(Resource::Nofile), Duration::from_secs(120));
    if limit.maximum.is_some_and(|files| files < 20_000) {
        return dhlrs_transport_testkit::skip("the hard limit of open files is below 20,000");
    }
    setrlimit(
        Resource::Nofile,
        Rlimit {
            current: Some(20_000),
            ..limit
        },
    )
    .unwrap();
    let world = World::new();
    let (server, mut clients) = (world.serve(&["--name=hub/main"]), Vec::new());
    for _ in 0..5_000 {
        let client = dhlrs::Node::client(&server.url)
            .unwrap()
            .start()
            .await
            .unwrap();
        client.connected(patience).await.unwrap();
        let watch = client
            .store("hub/main/main")
            .await
            .unwrap()
            .watch("*")
            .await
            .unwrap();
        clients.push((client, watch));
    }
    for label in ["a", "b", "c"] {
        server
            .dhlrs(
                &world,
                &["set", &format!("//main/{label}"), "1", "--timeout=2m"],
            )
            .ok();
        for (_, watch) in &mut clients {
            match tokio::time::timeout(patience, watch.next()).await.unwrap() {
                Some(dhlrs::WatchEvent::Changes(update)) => {
                    assert_eq!(update.changes[0].path.as_str(), label)
                }
                other => panic!("{other:?}"),
            }
        }
    }
    let status = server
        .dhlrs(&world, &["status", "--json", "--timeout=2m"])
        .ok();
    let status: serde_json::Value = serde_json::from_str(&status).unwrap();
    assert!(status["peers"].as_array().unwrap().len() > clients.len());
}
