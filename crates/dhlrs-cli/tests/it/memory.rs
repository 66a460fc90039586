//! Processes whose address space is limited, and a process with many stores.

use std::fs;
use std::ops::Range;

use dhlrs::{Node, RefusalKind};
use dhlrs_process_testkit::{PATIENCE, until};

use crate::cluster::member::{Member, Site};
use crate::world::{Done, World};

const DOCUMENT_BYTES: usize = 250_000;

/// Starts `serve` with 256 MiB of address space beside its own file.
fn capped(site: &Site, options: &str) -> Member {
    let kib = (256 << 10) + fs::metadata(env!("CARGO_BIN_EXE_dhlrs")).unwrap().len() / 1024;
    let mut shell = site.world.shell(&format!(
        "ulimit -c 0; ulimit -v {kib}; exec dhlrs serve {options}"
    ));
    shell.env("TOKIO_WORKER_THREADS", "2");
    site.spawn(shell)
}

/// Writes documents that do not compress, in groups of ten, until the store is full. Returns the number of acknowledged writes.
fn fill(url: &str, store: &str) -> usize {
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        let client = Node::builder("test/filler".parse().unwrap())
            .connect(url)
            .start()
            .await
            .unwrap();
        client.connected(PATIENCE).await.unwrap();
        let store = client.store(store).await.unwrap();
        let mut bytes = vec![0; DOCUMENT_BYTES];
        for number in 0..2_000 {
            getrandom::fill(&mut bytes).unwrap();
            if let Err(error) = store
                .set(
                    format!("docs.g{}.d{number}", number / 10),
                    dhlrs::Value::from(bytes.as_slice()),
                )
                .timeout(PATIENCE)
                .await
            {
                assert_eq!(error.refusal(), Some(RefusalKind::StoreFull), "{error}");
                return number;
            }
        }
        panic!("the store took more than its address space");
    })
}

/// Fills a store by writes, an import and a forward. `start` returns its nodes when they are ready.
fn survives(site: &Site, store: &str, start: impl Fn() -> Vec<Member>) {
    let nodes = start();
    let url = nodes[0].ready().1;
    let run = |words: &[&str]| site.dhlrs_at(&nodes[0], words);
    let count = |node: &Member, bag: &str| {
        site.dhlrs_at(node, &["query", &format!("{store}/{bag}.*"), "--count"])
            .out
            .trim()
            .parse::<usize>()
            .ok()
    };
    let remove = |numbers: Range<usize>| {
        numbers.for_each(|number| drop(run(&["rm", &format!("{store}/docs.g{number}")]).ok()))
    };
    let written = fill(&url, store);
    assert!(written * DOCUMENT_BYTES > 20 << 20, "{written}");

    let rows = (0..30).map(|number| format!(r#""r{number}":"{}""#, "x".repeat(DOCUMENT_BYTES)));
    site.world.file(
        "rows.json",
        format!("{{{}}}", Vec::from_iter(rows).join(",")),
    );
    remove(0..1);
    let imported = run(&["import", &format!("{store}/rows"), "rows.json"]);
    assert!(
        imported.code != 0 && imported.err.contains("is full"),
        "{imported:?}"
    );

    let forward = format!("main/**={store}/sales");
    let till = site.world.serve(&[
        "--name",
        "till/main",
        "--connect",
        &url,
        "--forward",
        &forward,
    ]);
    till.dhlrs(&site.world, &["import", "//main", "rows.json"])
        .ok();
    until("the forward waits", || {
        till.dhlrs(&site.world, &["status"]).out.contains("is full")
    });
    run(&["rm", &format!("{store}/rows")]);
    remove(1..6);
    until("the forward is complete", || {
        count(&nodes[0], "sales") == Some(30)
    });

    for node in &nodes {
        assert_eq!(
            count(node, "docs.*"),
            Some(written - 60),
            "{}",
            node.printed()
        );
    }
    drop(nodes);
    let nodes = start();
    assert_eq!(count(&nodes[0], "docs.*"), Some(written - 60));
}

#[test]
fn a_node_under_ulimit_refuses_instead_of_aborting() {
    let site = Site::new();
    let options = format!(
        "--name one/main --store shop --data data --listen {}",
        site.url(0)
    );
    survives(&site, "one/main/shop", || vec![capped(&site, &options)]);
}

#[test]
fn a_cluster_under_ulimit_refuses_instead_of_aborting() {
    let site = Site::new();
    survives(&site, "shop/any/shop", || {
        let members = Vec::from_iter((0..3).map(|_| capped(&site, "--cluster shop")));
        members.iter().for_each(|member| drop(member.ready()));
        members
    });
}

#[test]
fn large_documents_at_once_do_not_abort_a_node_under_ulimit() {
    let site = Site::new();
    let address = &site.peers()[1];
    let node = capped(&site, &format!("--listen {} --http {address}", site.url(0)));
    node.ready();
    let fields = Vec::from_iter((0..30_000).map(|number| format!(r#""f{number}":1"#))).join(",");
    site.world.file("large.json", format!("{{{fields}}}"));
    let put = format!(
        "curl -sSf --noproxy '*' -X PUT --data-binary @large.json http://{address}/v2/stores/main/large"
    );
    let callers = Vec::from_iter((0..16).map(|_| site.world.shell(&put).spawn().unwrap()));
    for caller in callers {
        Done::of(caller).ok();
    }
}

#[test]
fn idle_stores_hold_no_threads() {
    let world = World::new();
    let threads = |pid| fs::read_dir(format!("/proc/{pid}/task")).unwrap().count();
    let alone = world.serve(&["--data=one"]);
    let stores = (0..200).map(|number| format!("--store=s{number}"));
    let node = world.serve(&Vec::from_iter(stores.chain(["--data=many".to_owned()])));
    node.dhlrs(&world, &["set", "//s199/a", "1"]).ok();
    until("the threads have ended", || {
        threads(node.pid()) <= threads(alone.pid()) + 10
    });
    fs::remove_dir_all(world.path("many/stores/s99")).unwrap();
    until("the last idle log is missed", || {
        node.dhlrs(&world, &["status"]).out.contains("fenced")
    });
}
