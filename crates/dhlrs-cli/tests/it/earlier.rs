//! Nodes of earlier releases, which lack subtree preconditions, shares or delayed jobs. `cargo xtask compat` runs these tests.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::{env, process::Command, time::Duration};

use dhlrs::cluster::{Cluster, ClusterConfig, DQueue, QueueOptions};
use dhlrs::{Node, RefusalKind, StoreHandle};
use dhlrs_process_testkit::{PATIENCE, until, until_async};

use crate::cluster::member::{Member, Site};
use crate::replicas::{field, until_equal};
use crate::world::{Server, World};

/// The path of the release's program.
const PROGRAM: &str = "DHLRS_EARLIER_PROGRAM";

fn serve_earlier(world: &World, words: &[&str]) -> Server {
    let mut command = Command::new(env::var_os(PROGRAM).unwrap());
    command.env("DHLRS_IDENTITY", world.path("identity"));
    command.args(["serve", "--name", "old/p", "--listen", "ws://127.0.0.1:0"]);
    world.serve_by(command.args(words))
}

async fn store(via: &Server, address: &str) -> (Node, StoreHandle) {
    let node = Node::client(&via.url).unwrap().start().await.unwrap();
    node.connected(PATIENCE).await.unwrap();
    let store = node.remote(&address.parse().unwrap());
    until_async("the store is reached", async || store.get("").await.is_ok()).await;
    (node, store)
}

#[tokio::test]
#[ignore = "needs the program of a release"]
async fn passes_guarded_writes_on() {
    let world = World::new();
    let new = world.serve(&["--name", "new/p"]);
    let old = serve_earlier(&world, &["--connect", &new.url]);
    let (_node, store) = store(&old, "new/p/main").await;
    let read = store.set("o1.n", 1).await.unwrap().revision;
    store.set("o1.n", 2).if_unchanged_since(read).await.unwrap();
    let refused = store.remove("o1").if_unchanged_since(read).await;
    assert_eq!(
        refused.unwrap_err().refusal(),
        Some(RefusalKind::PreconditionFailed)
    );
    assert_eq!(store.get_as("o1.n").await.unwrap(), Some(2_i64));
}

#[tokio::test]
#[ignore = "needs the program of a release"]
async fn passes_requests_for_backlogs_on_and_refuses_its_own() {
    let world = World::new();
    let new = world.serve(&["--name", "new/p", "--forward", "main/**=far/p/main/in"]);
    let old = serve_earlier(&world, &["--connect", &new.url]);
    let (_node, behind) = store(&old, "new/p/main").await;
    assert_eq!(behind.backlogs().await.unwrap()[0].target, "far/p/main/in");
    let (_node, near) = store(&old, "old/p/main").await;
    assert_eq!(
        near.backlogs().await.unwrap_err().refusal(),
        Some(RefusalKind::Unsupported)
    );
}

#[test]
#[ignore = "needs the program of a release"]
fn refuses_a_jwt_line_with_a_condition() {
    let world = World::new();
    let lines = "issuer a\naudience b\nsecret a-secret-of-the-tests-0123456789abcdef\nif staff: write main\n";
    fs::set_permissions(world.file("jwt", lines), Permissions::from_mode(0o600)).unwrap();
    let mut command = world.program(&env::var(PROGRAM).unwrap());
    command.args("serve --listen ws://127.0.0.1:0 --http 127.0.0.1:0 --http-jwt jwt".split(' '));
    let done = crate::world::Done::of(command.spawn().unwrap());
    assert!(done.fails(2).contains("line 4"));
}

#[test]
#[ignore = "needs the program of a release"]
fn passes_histories_on_and_lists_its_own_events() {
    let world = World::new();
    let new = world.serve(&[
        "--name",
        "new/p",
        "--data",
        "new",
        "--store",
        "main",
        "--store",
        "field=replicated,principals=shared",
    ]);
    let old = serve_earlier(
        &world,
        &[
            "--connect",
            &new.url,
            "--store",
            "main",
            "--store",
            "field=replicated",
        ],
    );
    let run = |line: &str| old.dhlrs(&world, &Vec::from_iter(line.split(' ')));
    until("the store is reached", || {
        run("set new/p/main/level 3").code == 0
    });
    assert!(run("log new/p/main/level").ok().contains("- -> 3"));
    assert!(run("log //main").fails(3).contains("not replicated"));
    run("set //field/level 4").ok();
    run("wait new/p/field/level 4 --timeout 60s").ok();
    for address in ["//field/level", "new/p/field/level"] {
        assert!(
            run(&format!("log {address} --since 1h --names"))
                .ok()
                .contains("\tset\t")
        );
    }
}

#[tokio::test]
#[ignore = "needs the program of a release"]
async fn passes_live_queries_on_and_serves_its_own() {
    let world = World::new();
    let new = world.serve(&["--name", "new/p"]);
    let old = serve_earlier(&world, &["--connect", &new.url]);
    for address in ["new/p/main", "old/p/main"] {
        let (_node, store) = store(&old, address).await;
        let mut results = store
            .search("pots.*")
            .filter("litres > 2")
            .follow()
            .await
            .unwrap();
        for count in 0..3 {
            let hits = tokio::time::timeout(PATIENCE, results.next())
                .await
                .unwrap();
            assert_eq!(hits.unwrap().unwrap().records.len(), count);
            store.set(format!("pots.p{count}.litres"), 5).await.unwrap();
        }
    }
}

#[tokio::test]
#[ignore = "needs the program of a release"]
async fn passes_locks_on_and_refuses_a_deadline() {
    let world = World::new();
    let new = world.serve(&["--name", "new/p"]);
    let old = serve_earlier(&world, &["--connect", &new.url]);
    let (_node, behind) = store(&old, "new/p/main").await;
    let lock = behind.lock("l").await.unwrap();
    assert!(behind.time_to_live("l").await.unwrap().is_some());
    lock.release().await.unwrap();

    let (_node, near) = store(&old, "old/p/main").await;
    assert_eq!(
        near.set("a", 1).ttl(PATIENCE).await.unwrap_err().refusal(),
        Some(RefusalKind::Unsupported)
    );
    near.set("a", 2).if_missing().await.unwrap();
}

#[tokio::test]
#[ignore = "needs the program of a release"]
async fn refuses_a_guarded_write_and_takes_the_plain_ones_behind_it() {
    let world = World::new();
    let old = serve_earlier(&world, &["--data", "data"]);
    let (_node, store) = store(&old, "old/p/main").await;
    let read = store.set("kept", 1).await.unwrap().revision;
    // All are sent before the first is answered.
    let writes = (0..60).map(|n| match n % 3 {
        0 => store
            .remove("kept")
            .if_unchanged_since(read)
            .timeout(PATIENCE)
            .into_future(),
        _ => store.set("n", n).timeout(PATIENCE).into_future(),
    });
    let mut revision = read.number;
    let answers = futures_util::future::join_all(writes).await;
    for (n, answer) in answers.into_iter().enumerate() {
        if n % 3 == 0 {
            let error = answer.unwrap_err();
            assert!(!error.outcome_unknown());
            let said = "the write has a precondition, and old/p cannot decode the request: upgrade dhlrs there";
            assert_eq!(error.message(), said);
        } else {
            revision += 1;
            assert_eq!(answer.unwrap().revision.number, revision);
        }
    }
    assert_eq!(store.get_as("kept").await.unwrap(), Some(1_i64));
    let refused = old.dhlrs(&world, &["rm", "//main/kept", "--if-unchanged-since", "1"]);
    assert!(refused.fails(3).contains("older version of dhlrs"));
    for words in [
        ["set", "//main/kept", "1", "--confirm"],
        ["attachments", "prune", "//main", "--dry-run"],
    ] {
        assert!(
            old.dhlrs(&world, &words)
                .fails(3)
                .contains("upgrade dhlrs there")
        );
    }
}

#[test]
#[ignore = "needs the program of a release"]
fn passes_shares_on_and_merges_them_after_an_upgrade() {
    for has_checkpoint in [false, true] {
        let world = World::new();
        let ends = ["hill", "coast"]
            .map(|name| field(&world, &format!("{name}/main"), &world.path(name), &[]));
        for (node, value) in ends.iter().zip(["30", "4"]) {
            node.dhlrs(&world, &["policy", "set", "//field/w.peak", "max"])
                .ok();
            node.dhlrs(&world, &["set", "//field/w.peak", value]).ok();
            node.dhlrs(&world, &["add", "//field/w.visits", value]).ok();
        }
        let [hill, coast] = ends;
        let words = [
            "--connect",
            &hill.url,
            "--connect",
            &coast.url,
            "--store",
            "copy",
            "--forward",
            "field/w.**=old/p/copy/w",
        ];
        let data = world.path("old");
        let own = [
            "--data",
            data.to_str().unwrap(),
            "--store",
            "field=replicated",
        ];
        let old = serve_earlier(&world, &[&own, words.as_slice()].concat());
        until_equal(&world, &[&hill, &old, &coast]);
        let merged = "{\n\"peak\":30,\n\"visits\":34\n}\n";
        assert_eq!(coast.dhlrs(&world, &["get", "//field/w"]).ok(), merged);
        assert_eq!(
            old.dhlrs(&world, &["ls", "//field/w.visits"])
                .ok()
                .lines()
                .count(),
            2
        );
        assert!(
            old.dhlrs(&world, &["add", "//field/n", "1"])
                .fails(3)
                .contains("upgrade dhlrs there")
        );
        assert!(
            old.dhlrs(&world, &["token", "//field"])
                .fails(3)
                .contains("upgrade it")
        );
        if has_checkpoint {
            old.dhlrs(&world, &["checkpoint", "//field"]).ok();
        }
        assert_eq!(old.terminate().code, 0);

        for _ in 0..2 {
            let upgraded = field(&world, "old/p", &data, &words);
            assert_eq!(upgraded.dhlrs(&world, &["get", "//field/w"]).ok(), merged);
            until("the forward", || {
                // The target of a forward keeps its own order of children.
                let copy = |path| upgraded.dhlrs(&world, &["get", path]).out;
                ["//copy/w.peak", "//copy/w.visits"].map(copy) == ["30\n", "34\n"]
            });
            until_equal(&world, &[&hill, &upgraded]);
            upgraded.dhlrs(&world, &["checkpoint", "//field"]).ok();
        }
        assert_eq!(
            hill.terminate()
                .err
                .matches("runs an earlier version")
                .count(),
            1
        );
    }
}

#[test]
#[ignore = "needs the program of a release"]
fn is_followed_by_a_mirror() {
    use crate::mirrors::{serve, status, until_shown};

    let world = World::new();
    let old = serve_earlier(&world, &["--data", "data"]);
    old.dhlrs(&world, &["set", "//main/a.gone", "1"]).ok();
    let edge = serve(
        &world,
        "edge",
        &format!("--store copy=mirror:old/p/main/a --connect {}", old.url),
    );
    until_shown(&world, &edge, "//copy/a.gone", "1");
    old.dhlrs(&world, &["mv", "//main/a.gone", "//main/b"]).ok();
    old.dhlrs(&world, &["set", "//main/a.n?unit", "m"]).ok();
    until_shown(&world, &edge, "//copy/a.n?unit", "m");
    edge.dhlrs(&world, &["get", "//copy/a.gone"]).fails(1);
    edge.dhlrs(&world, &["get", "//copy/b"]).fails(1);
    assert_eq!(status(&world, &edge, "//copy")["health"], "healthy");
}

#[tokio::test]
#[ignore = "needs the program of a release"]
async fn exchanges_forwards_without_echoes() {
    let world = World::new();
    let (new, old) = forwarding_pair(&world, &[]);
    let ends = [(&new, "new/p/main", "ours"), (&old, "old/p/main", "theirs")];
    for [(here, address, own), (there, _, other)] in [ends, [ends[1], ends[0]]] {
        let (_node, store) = store(here, address).await;
        let mut revision = 0;
        there.pause();
        for n in 1..=5 {
            revision = store
                .set(format!("{own}.n"), format!("{own}{n}"))
                .await
                .unwrap()
                .revision
                .number;
        }
        there.resume();
        there
            .dhlrs(
                &world,
                &["wait", &format!("//main/{other}.n"), &format!("{own}5")],
            )
            .ok();
        there
            .dhlrs(&world, &["set", &format!("//main/{other}.last"), own])
            .ok();
        here.dhlrs(&world, &["wait", &format!("//main/{own}.last"), own])
            .ok();
        assert_eq!(
            store.set("apart", 1).await.unwrap().revision.number,
            revision + 2,
            "{address}"
        );
    }
}

#[test]
#[ignore = "needs the program of a release"]
fn forwards_the_write_of_a_rule_back() {
    let world = World::new();
    let rules = r#"fact Job(size: number) at "main/theirs.{id}"
        rule "cap" when j: Job(size > 10) then set j.size = 10"#;
    let desk = format!("desk=rules:{}", world.file("desk.rules", rules).display());
    let (new, _old) = forwarding_pair(&world, &["--store", "main", "--store", &desk]);
    new.dhlrs(&world, &["set", "//main/ours.j1.size", "70"])
        .ok();
    new.dhlrs(&world, &["wait", "//main/ours.j1.size", "10"])
        .ok();
}

/// A node of this version, and one of the release with these further options. `ours` at the first is `theirs` at the second.
fn forwarding_pair(world: &World, more: &[&str]) -> (Server, Server) {
    let new = world.serve(&[
        "--name",
        "new/p",
        "--forward",
        "main/ours.**=old/p/main/theirs",
    ]);
    let back = "main/theirs.**=new/p/main/ours";
    let old = serve_earlier(
        world,
        &[more, &["--forward", back, "--connect", &new.url]].concat(),
    );
    (new, old)
}

/// Fails each job at its first try, and the job 0 always. Returns the acknowledged ones when the member has closed.
async fn work(jobs: DQueue<u32>) -> Vec<u32> {
    let mut acknowledged = Vec::new();
    while let Ok(job) = jobs.take().await {
        match (*job, job.tries()) {
            (0, _) | (_, 0) => drop(job.retry("the database is away").await),
            (number, _) => acknowledged.extend(job.ack().await.map(|()| number)),
        }
    }
    acknowledged
}

#[tokio::test]
#[ignore = "needs the program of a release"]
async fn leads_workers_whose_jobs_are_delayed() {
    let (world, mut command) = (World::new(), Command::new(env::var_os(PROGRAM).unwrap()));
    let [address] = dhlrs_broker_testkit::free_ports()
        .unwrap()
        .map(|port| format!("127.0.0.1:{port}"));
    let _old = world.serve_by(
        command
            .args([
                "serve",
                "--cluster",
                "shop",
                "--size",
                "1",
                "--peer",
                &address,
                "--data",
            ])
            .arg(world.path("data")),
    );
    let join = async || {
        let config = ClusterConfig::new("shop")
            .peers([&address])
            .listen("ws://127.0.0.1:0")
            .in_memory();
        let member = Cluster::new(config).await.unwrap();
        (
            member
                .dqueue_with::<u32>("q", QueueOptions::new().tries(4))
                .await
                .unwrap(),
            member,
        )
    };
    let (jobs, _producer) = join().await;
    for number in 0..1_000 {
        jobs.push(number).await.unwrap();
    }
    let (mut members, mut workers) = (Vec::new(), tokio::task::JoinSet::new());
    for _ in 0..6 {
        let (jobs, member) = join().await;
        workers.spawn(work(jobs));
        members.push(member);
        if members.len() > 3 {
            members.remove(0).close().await;
        }
    }
    let emptied = async {
        while !jobs
            .counts()
            .await
            .is_ok_and(|counts| counts.ready + counts.delayed + counts.taken == 0)
        {
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    };
    tokio::time::timeout(PATIENCE, emptied).await.unwrap();
    futures_util::future::join_all(members.iter().map(Cluster::close)).await;
    let mut acknowledged = workers.join_all().await.concat();
    acknowledged.sort_unstable();
    assert_eq!(acknowledged, Vec::from_iter(1..1_000));
    assert_eq!(jobs.dead(0..1).await.unwrap()[0].job, Some(0));
}

#[test]
#[ignore = "needs the program of a release"]
fn works_as_a_limited_neighbour() {
    let office = crate::access::Office::new();
    std::fs::create_dir(office.world.path("old")).unwrap();
    let (key, root) = (office.key("old/identity"), office.key("root"));
    for line in [
        &format!("access add {key}=old/p read prices"),
        "access add old/p write sales main/old",
        "store add sales=replicated",
        &format!("grant //sales {key}"),
        "set //prices/tea 4",
        "set //sales/open true",
        "set //main/pin 7",
    ] {
        office.run(line).ok();
    }
    let options = format!(
        "--data old --connect {} --store prices=replicated,root={root} --store sales=replicated,root={root} --store main --forward main/a.**=office/main/main/old --store copy=mirror:office/main/main/old",
        office.node.url
    );
    let old = serve_earlier(&office.world, &Vec::from_iter(options.split(' ')));
    for line in [
        "wait //prices/tea 4",
        "wait //sales/open",
        "set //sales/tea 2",
        "set //main/a.b 1",
        "wait //copy/old.b 1",
        "wait office/main/sales/tea 2",
        "ls",
    ] {
        office.at(&old, &format!("{line} --timeout 60s")).ok();
    }
    for line in [
        "get office/main/main/pin",
        "set office/main/prices/tea 1",
        "query office/main/main/* --count",
    ] {
        assert!(office.at(&old, line).fails(3).contains("may not"));
    }
    assert_eq!(office.run("get old/p/main/a.b").ok(), "1\n");
}

#[test]
#[ignore = "needs the program of a release"]
fn has_a_link_in_clear_that_is_shown_or_refused() {
    use crate::cluster::{hosts::Network, member::Member};

    let Some(network) = Network::new() else {
        return;
    };
    let key = network
        .run(1, "mkdir new && dhlrs key --identity new/identity")
        .ok();
    let old = Member::of(&mut network.command(
        0,
        &format!(
            "exec ${PROGRAM} serve --name old/p --listen ws://10.77.0.1:7411 --allow {}",
            key.trim()
        ),
    ));
    let url = old.ready().1;
    for (option, code, said) in [
        ("", 0, "is not encrypted"),
        ("--require-encryption", 4, "requires encryption"),
    ] {
        crate::desk::says(
            &network.run(
                1,
                &format!("dhlrs ls --identity new/identity --via {url} {option}"),
            ),
            code,
            &[said],
        );
        let _new = Member::of(&mut network.command(
            1,
            &format!("exec dhlrs serve --data new --connect {url} {option}"),
        ));
        until(said, || network.run(1, "dhlrs status").out.contains(said));
    }
}

#[test]
#[ignore = "needs the program of a release"]
fn shares_rights_as_a_member() {
    let site = Site::new();
    let run = |member: &Member, line: &str| site.dhlrs_at(member, &Vec::from_iter(line.split(' ')));
    let [gone, less] = ["gone", "less"].map(|name| {
        let key = site.world.dhlrs(&["key", "--identity", name]).ok();
        format!("{}={name}/main", key.trim())
    });
    for file in ["a", "b", "old"] {
        site.world
            .file(file, format!("{gone} admin\n{less} read shop/x shop/y\n"));
    }
    let serve = |file: &str| site.serve(&["--access", file, "--data", &format!("{file}-data")]);
    let start_earlier = |file: &str| {
        let mut command = site.world.program(&env::var(PROGRAM).unwrap());
        command.args(serve(file).get_args());
        site.spawn(command)
    };
    let old = start_earlier("old");
    let [a, b] = ["a", "b"].map(|file| site.spawn(serve(file)));
    until("all are members", || {
        run(&a, "access push").out.matches("has the change").count() == 3
    });
    old.ready();
    drop(old);
    for edit in ["access rm gone", "access rm less shop/y"] {
        assert_eq!(run(&a, edit).code, 1);
    }

    let old = start_earlier("old");
    let lines = |member: &Member| run(member, "access list").ok();
    until("the removed key goes", || !lines(&old).contains(&gone));
    until("the rest is reported", || {
        run(&a, "status").out.contains("less/main")
    });
    run(&a, "access push").ok();
    let kept = format!("{less} read shop/x\n");
    assert_eq!(lines(&old), kept);

    // The member has a note for `less`, and now no line. Its report of a later key shows that a further round has passed.
    site.world.file("b", "");
    let (name, _) = a.ready();
    b.says(&format!("less/main differ between this member and {name}"));
    site.world
        .file("b", format!("{}=later read shop\n", &gone[..64]));
    until("a round has passed", || {
        run(&b, "status").out.contains("later/main")
    });
    assert_eq!([lines(&a), lines(&old)], [kept.as_str(); 2]);

    // The release reads a file with notes.
    drop(a);
    let a = start_earlier("a");
    assert_eq!(lines(&a), kept);

    // A new member copies the file of a leader of the release.
    drop(b);
    assert_eq!(lines(&site.spawn(serve("new"))), kept);
}

#[test]
#[ignore = "needs the program of a release"]
fn passes_gaps_on_and_takes_a_repair() {
    let world = World::new();
    let centre = world.serve(&["--name", "new/p"]);
    let old = serve_earlier(&world, &["--connect", &centre.url]);
    let options = ["--name", "gate/p", "--data", "gate", "--connect", &old.url];
    let gate = world.serve(&options);
    gate.dhlrs(&world, &["set", "//main/a", "1"]).ok();
    gate.terminate();
    let gate = world.serve(
        &[
            &options[..],
            &[
                "--forward",
                "main/**=new/p/main",
                "--forward",
                "main/**=old/p/main",
            ],
        ]
        .concat(),
    );
    dhlrs_process_testkit::until("the mark", || {
        centre.dhlrs(&world, &["forward", "repair", "//main"]).code == 0
    });
    gate.dhlrs(
        &world,
        &["forward", "repair", "//main", "--to", "old/p/main"],
    )
    .ok();
    for target in [&centre, &old] {
        target
            .dhlrs(&world, &["wait", "//main/a", "1", "--timeout", "60s"])
            .ok();
    }
}
