//! `serve --check`, by each way into a store.

use dhlrs_process_testkit::until;

use crate::backups::Host;
use crate::cluster::member::Site;
use crate::desk::says;
use crate::world::World;

fn host(options: &str) -> Host {
    let host = Host::with(options);
    host.run("dhlrs wait").ok();
    host
}

#[test]
fn commands_imports_and_restores_are_checked() {
    for kind in ["", "STRONG"] {
        let host = host(&format!(
            "{kind} --keep-history 1d --check main/stock.*:count>=0 --check main/prices.*:($old==null)or($value>$old)"
        ));
        host.run("dhlrs set //main/stock.tea.count 1; dhlrs set //main/prices.tea 3; dhlrs backup data saved; dhlrs set //main/prices.tea 4").ok();
        for line in [
            "add //main/stock.tea.count -2",
            "set //main/stock.tea.count many",
            "rm //main/stock.tea.count",
            "mv //main/stock.tea.count //main/count",
            "set //main/prices.tea 3 --reason restored",
        ] {
            says(
                &host.run(&format!("dhlrs {line}")),
                3,
                &[".tea fails the check `", "--check"],
            );
        }
        let restore = "dhlrs restore //main/prices --from saved >&2; dhlrs get //main/prices.tea";
        assert_eq!(host.run(restore).ok(), "3\n");

        // The file needs several batches, and the checked field is the last of each record.
        let record = |n: i32| {
            format!(
                r#""p{n}":{{"text":"{}","tags":{{"a":1}},"count":{}}}"#,
                "x".repeat(n as usize % 200),
                n % 1_000 - 1
            )
        };
        host.world.file(
            "stock.json",
            format!(
                r#"{{"stock":{{{}}}}}"#,
                Vec::from_iter((0..6_000).map(record)).join(",")
            ),
        );
        assert!(
            host.run("dhlrs import //main stock.json --timeout 1m")
                .err
                .contains("stock.p0 fails the check")
        );
        assert_eq!(
            host.run("dhlrs query '//main/stock.*' --where 'text != null' --count")
                .ok(),
            "5994\n"
        );
    }
}

#[test]
fn the_status_shows_the_refused_changes_of_forwards_and_rules() {
    let world = World::new();
    let rules = r#"
        fact Sale(id, n) at "till/sales.{id}"
        fact Stock(item, count) at "main/stock.{item}"
        rule "sell" when s: Sale() k: Stock(item == "oat", count > 0) then set k.count = s.n
    "#;
    world.file("sell.rules", rules);
    let node = world.serve(&[
        "--name=shop/main",
        "--store=main",
        "--store=till",
        "--store=selling=rules:sell.rules",
        "--forward=till/stock.**=shop/main/main/stock",
        "--check=main/stock.*: count >= 0",
    ]);
    let run = |line: &str| node.dhlrs(&world, &Vec::from_iter(line.split(' ')));
    run(r#"set //till/stock {"tea":{"name":"Tea","count":-1},"oat":{"name":"Oat","count":1}} --type json"#).ok();
    until("the forward is reported", || {
        run("status")
            .out
            .contains("has refused at `stock.tea`: stock.tea fails")
    });
    assert_eq!(
        run("get //main/stock").ok().replace('\n', ""),
        r#"{"oat":{"name":"Oat","count":1}}"#
    );
    run("set //till/sales.s1.n -5").ok();
    until("the rule is reported", || {
        run("status")
            .out
            .contains("failed a check: 1. The last: stock.oat fails")
    });
}

#[test]
fn members_with_different_checks_are_a_problem() {
    let site = Site::new();
    let start = |words: &[&str]| site.spawn(site.serve(words));
    let checked = ["--check", "shop/stock.*: count >= 0"];
    let members = [start(&checked), start(&checked), start(&[])];
    until("the difference is reported", || {
        site.dhlrs_at(&members[0], &["status"])
            .out
            .contains("has different checks")
    });
}

#[test]
fn at_each_member_no_key_can_expire_a_required_field() {
    let site = Site::new();
    let line = |name: &str, scope: &str| {
        let key = site.world.dhlrs(&["key", "--identity", name]).ok();
        format!("{} write {scope}\n", key.trim())
    };
    let lines = line("guest", "shop/stock") + &line("owner", "shop");
    let members = ["a", "b", "c"].map(|file| {
        site.world.file(file, &lines);
        site.spawn(site.serve(&["--access", file, "--check", "shop/stock.*: count >= 0"]))
    });
    for member in &members {
        let set = |key| {
            site.dhlrs_at(
                member,
                &[
                    "set",
                    "//shop/stock.tea.count",
                    "1",
                    "--ttl",
                    "1h",
                    "--identity",
                    key,
                ],
            )
        };
        site.dhlrs_at(
            member,
            &["set", "//shop/stock.tea.count", "2", "--identity", "guest"],
        )
        .ok();
        for key in ["guest", "owner"] {
            says(&set(key), 3, &["cannot have this TTL"]);
        }
    }
}

#[test]
fn each_member_passes_the_caller_and_the_marker_of_the_time_to_the_leader() {
    let site = Site::new();
    let key = site.world.dhlrs(&["key", "--identity", "ana"]).ok();
    let lines = format!("{}=ana write shop\n", key.trim());
    let check = "shop/posts.{id}: by == $user and at == now";
    let members = ["a", "b", "c"].map(|file| {
        site.world.file(file, &lines);
        site.spawn(site.serve(&["--access", file, "--check", check]))
    });
    for member in &members {
        let post = |by: &str| {
            let post = format!(r#"{{"by":"{by}","at":{{"$dt":"now"}}}}"#);
            site.dhlrs_at(
                member,
                &[
                    "set",
                    "//shop/posts.p",
                    &post,
                    "--type=json",
                    "--identity=ana",
                ],
            )
        };
        post("key:ana/main").ok();
        says(&post("ana"), 3, &["fails the check `posts.{id}: "]);
    }
}

#[test]
fn a_wrong_check_is_refused_with_its_remedy() {
    let world = World::new();
    world
        .serve(&["--data", "old", "--store", "main=replicated"])
        .terminate();
    for (options, check, words) in [
        ("", "stock.*: count > 0", "store name is missing"),
        ("", "main/stock.* count > 0", "STORE/PATTERN: FORMULA"),
        ("", "main/stock.**: count > 0", "without `**`"),
        ("", "main/stock.*: count = 0", "`==`, which compares"),
        ("", "shed/stock.*: count > 0", "add --store shed"),
        (
            "--store main=replicated",
            "main/stock.*: count > 0",
            "replicas write offline",
        ),
        (
            "--data old",
            "main/stock.*: count > 0",
            "replicas write offline",
        ),
        (
            "--cluster shop --size 1",
            "shop/*.*: count > 0",
            "the sessions of the members",
        ),
    ] {
        let mut line = vec!["serve", "--listen", "ws://127.0.0.1:0", "--check", check];
        line.extend(options.split_whitespace());
        let done = world.dhlrs(&line);
        assert!(
            done.code != 0 && done.err.contains(words),
            "{check}: {done:?}"
        );
    }
}
