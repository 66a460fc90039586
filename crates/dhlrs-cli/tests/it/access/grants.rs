//! Grants by name and for one path, shutting out, and the log of these changes.

use dhlrs_process_testkit::until;

use super::{Office, words};
use crate::desk::says;
use crate::status::problems;
use crate::world::{Server, World};

#[test]
fn a_copy_writes_the_one_path_of_its_invitation() {
    let office = Office::new();
    let shop = office.join(
        "shop",
        &office.invite("shop --read prices --write prices/local.quay"),
    );
    until("the grant is there", || {
        office.at(&shop, "set //prices/local.quay.tea 3").code == 0
    });
    office
        .run("wait //prices/local.quay.tea 3 --timeout 60s")
        .ok();
    says(
        &office.at(&shop, "set //prices/tea 1"),
        3,
        &["below local.quay"],
    );
    office.world.file("photo", "pixels");
    office
        .at(&shop, "attach office/main/prices/local.quay.sign photo")
        .ok();
    assert!(problems(&office.world, &office.node).is_empty());
    assert!(
        office
            .run("access add shop write prices/pier")
            .err
            .contains("covers less")
    );

    // A wider grant does not widen the lines.
    office.run("grant //prices shop").ok();
    until("the shop has the wider grant", || {
        let done = office.at(&shop, "set //prices/tea 1");
        done.code == 0 || done.err.contains("may only read")
    });
    office
        .at(&shop, "attach office/main/prices/local.quay.sign photo")
        .fails(3);
    office.run("get //prices/tea").fails(1);
}

#[test]
fn the_events_of_a_copy_are_dropped_while_its_grant_exceeds_its_paths() {
    let office = Office::new();
    let key = office
        .world
        .serve(&["--name", "van/main", "--data", "van"])
        .key
        .clone();
    office
        .run(&format!("access add {key}=van read prices"))
        .ok();
    office.run("access add van write prices/van").ok();
    office.run("grant //prices van").ok();
    let van = office.world.serve(&words(&format!(
        "--name van/main --data van --store prices=replicated,root={} --connect {}",
        office.key("root"),
        office.node.url
    )));
    until("the grant is there", || {
        office.at(&van, "set //prices/tea 1").code == 0
    });
    until("the office refuses", || {
        let mut kinds = problems(&office.world, &office.node);
        kinds.sort();
        kinds == ["events_refused", "grant_unlisted"]
    });
    office.run("grant //prices van van").ok();
    until("the van writes", || {
        office.at(&van, "set //prices/van.tea 2").code == 0
    });
    office.run("wait //prices/van.tea 2 --timeout 60s").ok();
    office.run("get //prices/tea").fails(1);
}

#[test]
fn invite_says_when_a_copy_is_read_only() {
    let office = Office::new();
    let plain = office
        .world
        .serve(&words("--access other-keys --store prices=replicated"));
    let hub = office.world.serve(&words(&format!(
        "--data hub --access hub-keys --store prices=replicated,root={}",
        office.key("root")
    )));
    for (node, places, is_read_only) in [
        (&office.node, "prices/a", false),
        (&office.node, "prices/a.b --write prices/a", false),
        (&office.node, "prices/a --write prices/b", true),
        (&plain, "prices", false),
        (&plain, "prices/a", true),
        (&hub, "prices/a", true),
    ] {
        let done = office.at(node, &format!("invite shop --read prices --write {places}"));
        assert_eq!(
            (done.code, done.err.contains("read-only")),
            (0, is_read_only),
            "{done:?}"
        );
    }
}

#[test]
fn one_command_shuts_a_node_out_and_the_log_names_its_admin() {
    let office = Office::new();
    office.run("store add offers=replicated").ok();
    office
        .run(&format!("access add {}=boss admin", office.key("identity")))
        .ok();
    let [lost, sold, idle] = ["lost", "sold", "idle"].map(|name| {
        let key = office.key(name);
        office
            .run(&format!("access add {key}={name} write prices offers"))
            .ok();
        office
            .run(&format!("grant //prices {name} --bytes 900"))
            .ok();
        office.run(&format!("grant //offers {name}")).ok();
        key
    });
    let revoked = || {
        ["prices", "offers"].map(|store| {
            office
                .run(&format!("control show //{store}"))
                .ok()
                .matches("revoked")
                .count()
        })
    };
    assert_eq!(office.run("access rm lost --revoke").ok(), "");
    assert_eq!(revoked(), [1, 1]);
    office.run("get //prices --identity lost").fails(3);

    office.run("access rm sold offers").ok();
    assert_eq!(revoked(), [1, 1]);
    office.run("access rm sold prices").ok();
    assert_eq!(revoked(), [2, 2]);
    says(&office.run("grant //prices sold"), 1, &["no key"]);
    assert_eq!(office.run("revoke //prices sold").err, "");

    office.run("evict //prices idle").ok();
    assert!(
        office
            .run("revoke //prices idle")
            .err
            .contains("can still read prices")
    );
    office.run("grant //prices idle refused").fails(3);
    office
        .run(&format!("revoke //offers {}", &idle[1..]))
        .fails(2);
    office.world.file(
        "keys",
        office.file().replace("write prices offers", "read offers"),
    );
    until("the edit is taken", || {
        office.run("access list").ok().contains("read offers")
    });

    let log = office.node.terminate().err;
    for line in [
        format!("key boss/main has added: {lost}=lost/main write prices offers"),
        format!("key boss/main has removed: {lost}=lost/main write prices offers"),
        format!("store prices: key boss/main has granted {sold}=sold/main --bytes 900"),
        format!("store offers: this node has revoked {sold}"),
        format!("store prices: key boss/main has evicted {idle}=idle/main"),
        format!("an edit of the access file has added: {idle}=idle/main read offers"),
    ] {
        assert_eq!(log.matches(&line).count(), 1, "{line} in {log}");
    }
    assert!(!log.contains("idle/main refused"), "{log}");
}

#[test]
fn without_an_access_file_a_name_is_that_of_a_neighbour() {
    let world = World::new();
    let root = world.dhlrs(&words("key --identity root")).ok();
    let base = world.serve(&words(
        "--name base/main --data base --root-key root --store log=replicated",
    ));
    let boat = world.serve(&words(&format!(
        "--name boat/main --data boat --store log=replicated,root={} --connect {}",
        root.trim(),
        base.url
    )));
    let run = |line: &str| base.dhlrs(&world, &words(line));
    until("the boat is known", || run("grant //log boat").code == 0);
    until("the boat writes", || {
        boat.dhlrs(&world, &words("set //log/wind 4")).code == 0
    });
    let key = boat.key.clone();
    boat.terminate();
    let revoked = run("revoke //log boat --json");
    assert!(
        revoked.out.contains(&key) && revoked.err.contains("still_reads"),
        "{revoked:?}"
    );
}

#[test]
fn a_linked_copy_learns_that_it_is_shut_out() {
    let office = Office::new();
    let van = office.join("van", &office.invite("van --write prices"));
    until("the grant is there", || {
        office.at(&van, "set //prices/tea 3").code == 0
    });
    // The office sends no control record while it waits for the van's first state.
    office.run("wait //prices/tea 3 --timeout 60s").ok();
    office.run("sync //prices --timeout 60s").ok();
    let done = office.run("access rm van");
    assert_eq!(
        done.err.matches("revoked permanently").count(),
        1,
        "{done:?}"
    );
    done.ok();
    until("the copy has both problems", || {
        let status = office.at(&van, "status").out;
        status.contains("has revoked") && status.contains("no longer arrive")
    });
    says(&office.at(&van, "set //prices/tea 4"), 3, &["revoked"]);
}

/// Lists the node `NAME` at `node` with these rights, and starts it with a link to `node`.
fn linked(office: &Office, node: &Server, name: &str, rights: &str, options: &str) -> Server {
    let key = office
        .world
        .serve(&words(&format!("--name {name}/main --data {name}")))
        .key
        .clone();
    office
        .at(node, &format!("access add {key}={name} {rights}"))
        .ok();
    let line = format!(
        "--name {name}/main --data {name} --connect {} {options}",
        node.url
    );
    let started = office.world.serve(&words(&line));
    if options.contains("--access") {
        office
            .at(&started, &format!("access add {} write nodes", node.key))
            .ok();
    }
    started
}

#[test]
fn a_listed_key_writes_only_with_a_grant() {
    let office = Office::new();
    let key = office.key("clerk");
    office
        .run(&format!("access add {key}=clerk write prices main"))
        .ok();
    office.world.file("photo", "pixels");
    for write in [
        "set //prices/jam 2",
        "attach //prices/jam photo",
        "drafts apply //prices",
    ] {
        says(
            &office.run(&format!("{write} --identity clerk")),
            3,
            &["dhlrs grant", &key],
        );
    }
    office.run("set //main/jam 2 --identity clerk").ok();
    office.run("get //prices --identity clerk").ok();

    office.run("grant //prices clerk").ok();
    office.run("evict //prices clerk").ok();
    office.run("set //prices/jam 2 --identity clerk").ok();
}

#[test]
fn a_relay_lends_its_grant_only_to_its_admins() {
    let office = Office::new();
    let hub = linked(
        &office,
        &office.node,
        "hub",
        "write nodes",
        "--access hub-keys",
    );
    let edge = linked(&office, &hub, "edge", "write nodes", "--access edge-keys");
    let clerk = office.key("clerk");
    office
        .at(&edge, &format!("access add {clerk} write nodes"))
        .ok();
    until("the office is reached", || {
        office.at(&edge, "get office/main/prices").code == 0
    });
    let write =
        |options: &str| office.at(&edge, &format!("set office/main/prices/oil.a 7 {options}"));

    says(&write(""), 3, &["no grant", &edge.key]);
    office.run(&format!("grant //prices {}", edge.key)).ok();
    says(&write(""), 3, &["no grant", &hub.key]);
    office.run("grant //prices hub").ok();
    write("").ok();

    says(&write("--identity clerk"), 3, &["no grant", &clerk]);
    office.run(&format!("grant //prices {clerk} salt")).ok();
    says(&write("--identity clerk"), 3, &["restricted"]);
    office.run(&format!("grant //prices {clerk}")).ok();
    write("--identity clerk").ok();
    office.run(&format!("revoke //prices {clerk}")).ok();
    write("--identity clerk").fails(3);
}

#[test]
fn a_forward_keeps_its_changes_until_it_has_a_grant() {
    let office = Office::new();
    let forward = "--store main --forward main/offers.**=office/main/prices";
    let till = linked(&office, &office.node, "till", "write prices", forward);
    office.at(&till, "set //main/offers.rye 5").ok();
    until("the forward is refused", || {
        office.at(&till, "status").out.contains("no grant")
    });
    assert!(!office.run("get //prices").ok().contains("rye"));
    office.run("grant //prices till").ok();
    until("the change arrives", || {
        office.run("get //prices").out.contains("rye")
    });
}
