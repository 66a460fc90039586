//! `get --at` and `restore`, from the history of a running node.

use dhlrs_process_testkit::until;

use crate::backups::{Host, now};
use crate::desk::says;
use crate::world::World;

#[test]
fn each_kind_of_store_is_read_at_a_time_a_revision_and_a_stamp() {
    for options in ["", "STRONG", "--store main=replicated"] {
        let host = Host::with(options);
        let first = host.run("dhlrs wait >&2; dhlrs set //main/db.pool 5").ok();
        let (first, time) = (first.trim(), now());
        now();
        host.run("dhlrs set //main/db.pool 9; dhlrs set //main/db.host a")
            .ok();
        let log = host.run("dhlrs log //main/db.pool --limit 1").ok();
        let stamp = log.split('\t').next().unwrap();
        host.run("dhlrs rm //main/db").ok();
        let get = |at: &str| host.run(&format!("dhlrs get //main/db.pool --at {at}"));
        assert_eq!(get(first).ok(), "5\n", "{options}");
        assert_eq!(get(&time.to_string()).ok(), "5\n", "{options}");
        assert_eq!(get(stamp).ok(), "9\n", "{options}");
        says(&get("1d"), 1, &["there is nothing"]);
        says(&get("2200-01-01T00:00:00Z"), 1, &["there is nothing"]);
        says(&get("99999"), 3, &["no revision 99999"]);
        let foreign = get(&format!("0123456789abcdef/{first} --json"));
        says(&foreign, 3, &["compacted"]);
        let export = host.run(&format!("dhlrs export //main/db --at {first}"));
        assert!(export.ok().contains('5'));
    }
}

#[test]
fn a_rule_store_and_a_mirror_are_read_at_a_time() {
    let world = World::new();
    let rules = "fact Item(n) at \"main/items.{id}\"\nfact Seen(id, n) key id\n\nrule \"see\"\nwhen i: Item()\nthen emit Seen(id: i.id, n: i.n)\n";
    world.file("seen.rules", rules);
    let stores =
        "--name a/b --store main --store copy=mirror:a/b/main --store ruled=rules:seen.rules";
    let host = Host::on(world, "data", stores);
    let addresses = ["//copy/items.a.n", "//ruled/Seen.a.n"];
    let await_copy = |value| {
        until("the stores follow", || {
            addresses
                .iter()
                .all(|own| host.run(&format!("dhlrs get {own}")).out == value)
        })
    };
    host.run("dhlrs set //main/items.a.n 1").ok();
    await_copy("1\n");
    let time = now();
    now();
    host.run("dhlrs set //main/items.a.n 2").ok();
    await_copy("2\n");
    for address in addresses {
        let past = host.run(&format!("dhlrs get {address} --at {time}"));
        assert_eq!(past.ok(), "1\n");
    }
    says(
        &host.run("dhlrs restore //copy/items"),
        2,
        &["source store"],
    );
}

#[test]
fn a_state_before_the_history_is_compacted() {
    let host = Host::with("");
    host.run("dhlrs set //main/limit 1").ok();
    let time = now();
    until("the first log file has left the log", || {
        let fill = r"printf '//main/filler\t%0100000dx\n' $(seq 100) | dhlrs set --stdin --timeout 60s >&2";
        let files = host.run(&format!("{fill}; ls data/stores/main")).ok();
        !files.contains("00000000000000000001.log")
    });
    host.run("rm -rf data/stores/main/recent").ok();
    for at in ["1".to_owned(), time.to_string()] {
        for command in ["get", "restore"] {
            let done = host.run(&format!("dhlrs {command} //main/limit --at {at} --json"));
            says(&done, 3, &["compacted", "oldest state"]);
        }
    }
    let present = host.run(&format!(
        "dhlrs get //main/limit --at {} --timeout 1m",
        now()
    ));
    assert_eq!(present.ok(), "1\n");
}

#[test]
fn an_undo_through_the_node_restores_order_types_deadlines_and_pruned_files() {
    for options in ["", "STRONG", "--store main=replicated"] {
        let host = Host::with(&format!("--keep-history 1d {options}"));
        let (has_files, has_deadlines) = (options != "STRONG", !options.contains("replicated"));
        host.run(
            "dhlrs wait; dhlrs set //main/shop.first 1; dhlrs set //main/shop.orders.z.total 12.50 --type decimal
            dhlrs set '//main/shop.orders.z?by' anna; dhlrs set //main/shop.orders.a '[{},{}]' --type json; dhlrs set //main/shop.last 1",
        )
        .ok();
        if has_files {
            host.run("seq 99999 > photo; dhlrs attach //main/shop.orders.z.photo photo")
                .ok();
        }
        let before = host.run("dhlrs export //main/shop --typed").ok();
        if has_deadlines {
            host.run("dhlrs expire //main/shop.orders.a 1h").ok();
        }
        host.run("dhlrs rm //main/shop.orders").ok();
        if has_files {
            host.run("dhlrs attachments prune //main").ok();
        }
        host.run("dhlrs restore //main/shop.orders").ok();
        if has_deadlines {
            let left = host.run("dhlrs expire //main/shop.orders.a").ok();
            assert_ne!(left, "never\n", "{options}");
            host.run("dhlrs expire //main/shop.orders.a never").ok();
        }
        assert_eq!(host.run("dhlrs export //main/shop --typed").ok(), before);
        if has_files {
            host.run("dhlrs fetch //main/shop.orders.z.photo - | cmp - photo")
                .ok();
        }
        let same = host.run("dhlrs restore //main/shop");
        says(&same, 0, &["remove shop.orders", "is the state before"]);
        says(&host.run("dhlrs restore //main/typo"), 1, &["no state"]);
        says(
            &host.run("dhlrs restore //main --at 3d"),
            1,
            &["oldest state"],
        );
    }
}

#[test]
fn an_undo_to_a_time_takes_back_a_deadline() {
    for options in ["", "STRONG"] {
        let host = Host::with(options);
        host.run("dhlrs wait; dhlrs set //main/a 1").ok();
        let time = now();
        now();
        let undo = format!("dhlrs expire //main/a 1h >&2; dhlrs restore //main/a --at {time} >&2");
        let left = host.run(&format!("{undo}; dhlrs expire //main/a"));
        assert_eq!(left.ok(), "never\n", "{options}");
    }
}

#[test]
fn a_large_branch_comes_back_through_the_node() {
    let host = Host::with("");
    let fill = r"for n in $(seq 9); do printf '//main/big.k%d\t%0100000dx\n' $n $n; done | dhlrs set --stdin --timeout 60s";
    host.run(fill).ok();
    let before = host.run("dhlrs get //main/big").ok();
    host.run("dhlrs rm //main/big; dhlrs restore //main/big --timeout 60s")
        .ok();
    assert!(host.run("dhlrs get //main/big").ok() == before);
}
