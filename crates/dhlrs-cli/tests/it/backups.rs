//! `backup`, `restore` and `--keep-history`.

mod content;
mod older_copies;
mod reactions;
mod remote;
mod under_load;

use std::{
    fs, thread,
    time::{Duration, UNIX_EPOCH},
};

use dhlrs_bag::Timestamp;
use dhlrs_process_testkit::until;

use crate::desk::says;
use crate::world::{Done, Running, Server, World};

/// A node with the data directory `data`, and a shell beside it.
pub(crate) struct Host {
    pub(crate) node: Server,
    pub(crate) world: World,
}

impl Host {
    pub(crate) fn with(options: &str) -> Self {
        Self::on(World::new(), "data", options)
    }

    pub(crate) fn on(world: World, data: &str, options: &str) -> Self {
        let [port] = dhlrs_broker_testkit::free_ports().unwrap();
        let options = options.replace(
            "STRONG",
            &format!("--cluster main --size 1 --peer 127.0.0.1:{port}"),
        );
        let node = world.serve(&Vec::from_iter(
            format!("--data {data} --listen ws://127.0.0.1:{port} {options}").split_whitespace(),
        ));
        Self { node, world }
    }

    pub(crate) fn start(&self, script: &str) -> Running {
        Running::of(
            self.world
                .shell(&format!("set -e; {script}"))
                .env("DHLRS_URL", &self.node.url)
                .spawn()
                .unwrap(),
        )
    }

    pub(crate) fn run(&self, script: &str) -> Done {
        Done::of(
            self.world
                .shell(&format!("set -e; {script}"))
                .env("DHLRS_URL", &self.node.url)
                .spawn()
                .unwrap(),
        )
    }
}

const ORDERS: &str = "dhlrs set //main/shop.first 1; dhlrs set //main/shop.orders.z.total 12.50 --type decimal; dhlrs set '//main/shop.orders.z?by' anna
    dhlrs set //main/shop.orders.a '[{},{}]' --type json; dhlrs set //main/shop.last 1";
const PHOTO: &str = "seq 99999 > photo; dhlrs attach //main/shop.orders.z.photo photo";
const EXPORT: &str = "dhlrs export //main/shop --typed";

pub(crate) fn now() -> Timestamp {
    thread::sleep(Duration::from_millis(2));
    Timestamp::from_ns(UNIX_EPOCH.elapsed().unwrap().as_nanos().try_into().unwrap())
}

/// Removes a branch, and brings it back after `later` has pushed that out of the log.
fn undoes(options: &str, later: &str) {
    let (host, has_files) = (
        Host::with(&format!("--keep-history 1d {options}")),
        options != "STRONG",
    );
    host.run(ORDERS).ok();
    if has_files {
        host.run(PHOTO).ok();
    }
    let before = host.run(EXPORT).ok();
    host.run("dhlrs rm //main/shop.orders").ok();
    if has_files {
        host.run("dhlrs attachments prune //main").ok();
    }
    host.run(later).ok();
    until("the first log file is pruned", || {
        host.run("dhlrs add //main/n 1 >&2; find data -path '*/history/*01.log'")
            .ok()
            .contains("history")
    });
    until("the status has the size", || {
        host.run("dhlrs status | grep '^history  *[1-9]'").code == 0
    });
    host.run("dhlrs restore //main/shop.orders --from data --timeout 60s")
        .ok();
    assert_eq!(host.run(EXPORT).ok(), before);
    if has_files {
        host.run("dhlrs fetch //main/shop.orders.z.photo - | cmp - photo")
            .ok();
    }
}

#[test]
fn a_removed_branch_comes_back_from_the_history() {
    let large = r#"for n in $(seq 700); do printf '//main/filler\tx%0200000d\n' $n; done | dhlrs set --stdin --in-flight 4 --timeout 60s"#;
    for options in ["", "STRONG"] {
        undoes(options, large);
    }
}

#[test]
#[ignore = "takes minutes"]
fn a_removed_branch_comes_back_after_200_000_writes() {
    for options in ["", "--store main=replicated"] {
        undoes(
            options,
            "seq 210000 | sed 's|^|//main/filler\t|' | dhlrs set --stdin --timeout 60s",
        );
    }
}

#[test]
fn each_kind_of_store_returns_to_a_time_a_revision_and_a_backup() {
    for options in ["", "--store main=replicated", "STRONG"] {
        let host = Host::with(options);
        let revision = host.run(ORDERS).ok().lines().last().unwrap().to_owned();
        let (before, time) = (host.run(EXPORT).ok(), now());
        host.run("dhlrs backup data copy; dhlrs verify copy").ok();
        for from in [
            format!("--from data --at {time}"),
            format!("--from data --at {revision}"),
            "--from copy".to_owned(),
            format!("--at {time}"),
            format!("--at {revision}"),
        ] {
            host.run("dhlrs add //main/shop.orders.z.total 1; dhlrs rm //main/shop.first; dhlrs set //main/shop.new 1; dhlrs rm '//main/shop.orders.z?by'").ok();
            assert_eq!(
                host.run(&format!("dhlrs restore //main/shop --dry-run {from}"))
                    .ok()
                    .lines()
                    .count(),
                4,
                "{options} {from}"
            );
            assert_ne!(host.run(EXPORT).ok(), before);
            host.run(&format!("dhlrs restore //main {from}")).ok();
            assert_eq!(host.run(EXPORT).ok(), before, "{options} {from}");
        }
        says(
            &host.run("dhlrs restore //main --from data --at 2001-01-01T00:00:00Z"),
            1,
            &["oldest state is revision 0"],
        );
        says(
            &host.run("dhlrs restore //main --from data --at 99999"),
            1,
            &["nearest"],
        );
    }
}

#[test]
fn a_restore_leaves_locks_alone_and_renews_past_deadlines() {
    let host = Host::with("");
    let revision = host.run("dhlrs set //main/long 1 --ttl 1h >&2; dhlrs lock //main/then.l -- dhlrs set //main/short 1 --ttl 1ms").ok();
    host.run("dhlrs wait //main/short --missing --timeout 60s; dhlrs rm //main/long")
        .ok();
    let restored = host.run(&format!(
        "dhlrs lock //main/now.l -- dhlrs restore //main --from data --at {revision}"
    ));
    says(
        &restored,
        0,
        &["now.l, then.l", "restarted the TTL for 1 past deadline"],
    );
    assert!(!restored.err.contains("not held"));
    host.run("dhlrs get //main/then.l").fails(1);
    host.run("dhlrs wait //main/short --missing --timeout 60s")
        .ok();
    assert_ne!(host.run("dhlrs expire //main/long").ok(), "never\n");
}

#[test]
fn a_backup_begins_one_incarnation_and_has_the_key_the_rules_and_the_files() {
    let world = World::new();
    world.file("none.rules", "");
    let options = "--store main --store alarms=rules:none.rules";
    let host = Host::on(world, "data", options);
    // Restarts keep the first 8 digits.
    let incarnation = |host: &Host| {
        host.run("dhlrs add //main/n 1 --json")
            .ok()
            .split_once("incarnation")
            .unwrap()
            .1[3..11]
            .to_owned()
    };
    let (key, first) = (host.node.key.clone(), incarnation(&host));
    host.run(&format!("{PHOTO}; dhlrs backup data copy")).ok();
    says(&host.run("dhlrs backup data copy"), 2, &["not an empty"]);
    says(
        &host.run("ulimit -f 100; dhlrs backup data full"),
        3,
        &["disk full", "no backup"],
    );
    says(
        &host.run("dhlrs restore //main --from full"),
        2,
        &["incomplete"],
    );
    says(
        &host.run("dhlrs restore //alarms --from copy"),
        2,
        &["is derived from other stores"],
    );
    host.run("dhlrs serve --data full --listen ws://127.0.0.1:0")
        .fails(3);

    let host = Host::on(host.world, "copy", options);
    let second = incarnation(&host);
    assert!(host.node.key == key && second != first);
    host.run("dhlrs fetch //main/shop.orders.z.photo - | cmp - photo")
        .ok();
    host.node.kill();
    assert_eq!(incarnation(&Host::on(host.world, "copy", options)), second);
}

#[test]
fn history_is_kept_without_the_option_and_goes_only_after_its_time() {
    let host = Host::with("--keep-history 1d");
    host.node.kill();
    let host = Host::on(host.world, "data", "");
    host.run(&format!(
        "{PHOTO}; dhlrs rm //main/shop; dhlrs attachments prune //main; dhlrs setup drop keep-history --data data"
    ))
    .ok();
    host.node.kill();
    let host = Host::on(host.world, "data", "");
    until("the status has the history that is left", || {
        host.run("dhlrs status").ok().contains("history_stuck")
    });
    host.node.kill();
    let host = Host::on(host.world, "data", "--keep-history 1ms");
    until("the file is gone", || {
        fs::read_dir(host.world.path("data/stores/main/history"))
            .unwrap()
            .count()
            == 0
    });
    says(
        &host.run("dhlrs restore //main/shop --from data"),
        0,
        &["content of 1 attachment"],
    );
}

#[test]
fn a_restore_undoes_deadlines() {
    let host = Host::with("");
    host.run("dhlrs set //main/a 1; dhlrs set //main/b 1 --ttl 1h; dhlrs backup data copy; dhlrs expire //main/a 1h; dhlrs expire //main/b never; dhlrs restore //main --from copy").ok();
    assert_eq!(
        ["a", "b"].map(|label| host.run(&format!("dhlrs expire //main/{label}")).ok() == "never\n"),
        [true, false]
    );
    says(
        &host.run("dhlrs backup data data/stores/copy"),
        2,
        &["is inside"],
    );
}

#[test]
fn an_expired_key_of_a_map_gets_its_time_to_live_anew() {
    let host = Host::with("STRONG");
    let key = "//main/maps.codes.k";
    let expires = Timestamp::from_ns(now().as_ns() + 3_000_000_000);
    host.run(&format!(
        "dhlrs set {key} 7; dhlrs set '{key}?expires' {expires} --type timestamp"
    ))
    .ok();
    let was_ahead = now() < expires;
    let gone = format!("dhlrs wait {key} --missing --timeout 60s");
    let restored = host.run(&format!("{gone}; dhlrs restore {key} --from data"));
    if was_ahead {
        says(&restored, 0, &["restarted the TTL for 1 past deadline"]);
        host.run(&gone).ok();
    }
}

#[test]
fn no_difference_names_the_last_changes_and_a_state_can_go_to_another_path() {
    for options in ["", "--store main=replicated"] {
        let host = Host::with(options);
        host.run("dhlrs set //main/stock.tea 4; dhlrs set '//main/stock?unit' kg; dhlrs set //main/stock.tea 0 --reason typo; dhlrs set //main/other 1").ok();
        let restore =
            |more: &str| host.run(&format!("dhlrs restore //main/stock --from data {more}"));
        let same = restore("--at 1ms");
        says(&same, 0, &["branch: revision 3 at 2", "typo", "--at 2 is"]);
        says(&restore("--at 10d"), 1, &["oldest state"]);
        restore("--at 2 --to old.stock").ok();
        let read = "dhlrs get //main/stock.tea; dhlrs get //main/old.stock.tea; dhlrs get '//main/old.stock?unit'";
        assert_eq!(host.run(read).ok(), "0\n4\nkg\n");
        says(&restore("--to //second/stock"), 2, &["another store"]);
        says(&restore("--to //main"), 2, &["that contains the branch"]);
    }
}

#[test]
fn a_restore_names_the_removal_the_time_and_replaced_content() {
    let host = Host::with("");
    host.run("dhlrs set //main/pens.red 4; dhlrs rm //main/pens; for n in 1 2 3 4 5; do dhlrs set //main/pens.p$n 1; done; dhlrs set //main/box 1").ok();
    let restore = |more: &str| host.run(&format!("dhlrs restore --from data //main/{more}"));
    says(
        &restore("pens"),
        0,
        &["insert pens.p5;", "remove pens", "--at 1 is"],
    );
    let fresh = restore("pens --at 1 --to drawer");
    says(&fresh, 0, &["rules will react"]);
    assert!(!fresh.err.contains("former content"));
    assert!(fresh.ok().contains("from revision 1 of 2"));
    says(&restore("pens --to box"), 0, &["former content of box"]);
    for mistake in ["pans", "pens --at 3d"] {
        says(&restore(mistake), 1, &["store's whole history"]);
    }
}
