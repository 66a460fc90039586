//! Grants end with the rights of their key.

use std::fs;

use dhlrs_process_testkit::until;

use super::{Office, words};
use crate::desk::says;
use crate::status::problems;
use crate::world::Server;

impl Office {
    /// Waits until a write of `node` to this path of `prices` arrives at the office.
    fn gets_write(&self, node: &Server, path: &str) {
        until("the write arrives", || {
            self.at(node, &format!("set //prices/{path} 1"));
            self.run(&format!("get //prices/{path}")).code == 0
        });
    }

    /// Starts a node with an access file and a replica of `prices`, but without the root key.
    fn hub(&self) -> Server {
        let invitation = self.invite("hub --write prices");
        let hub = self.world.serve(&words(&format!(
            "--data hub --access hub-keys --join {invitation}"
        )));
        self.at(&hub, &format!("access add {} write nodes", self.node.key))
            .ok();
        self.gets_write(&hub, "hub");
        hub
    }

    /// Starts a node that has joined the office with these rights, and may also write at `hub`.
    fn kiosk_behind(&self, hub: &Server, rights: &str) -> Server {
        let invitation = self.invite(&format!("kiosk {rights}"));
        let key = self.join("kiosk", &invitation).key.clone();
        self.at(hub, &format!("access add {key}=kiosk write prices"))
            .ok();
        self.world
            .serve(&["--data", "kiosk", "--connect", &hub.url])
    }

    fn grants(&self) -> String {
        self.run("control show //prices").ok()
    }
}

#[test]
fn a_removed_key_cannot_write_through_another_replica() {
    let office = Office::new();
    let hub = office.hub();
    let kiosk = office.kiosk_behind(&hub, "--write prices");
    office.gets_write(&kiosk, "figs");
    says(
        &office.run("access rm kiosk prices"),
        0,
        &["revoked permanently"],
    );
    until("the kiosk has lost its grant", || {
        office.at(&kiosk, "status").out.contains("has revoked")
    });
    office.at(&kiosk, "set //prices/figs 2").fails(3);
    office.at(&kiosk, "set hub/main/prices/figs 2").fails(3);
    assert!(problems(&office.world, &office.node).is_empty());
}

#[test]
fn a_node_without_the_root_key_removes_the_key_and_fails() {
    let office = Office::new();
    let hub = office.hub();
    let kiosk = office.kiosk_behind(&hub, "--write prices");
    office.gets_write(&kiosk, "figs");
    office.at(&hub, "wait //prices/figs --timeout 60s").ok();
    let done = office.at(&hub, "access rm kiosk");
    assert!(
        done.code == 1 && done.err.contains("still accept"),
        "{done:?}"
    );
    assert_eq!(done.out, format!("dhlrs revoke '//prices' {}\n", kiosk.key));
    assert!(!office.at(&hub, "access list").ok().contains("kiosk"));
}

#[test]
fn a_narrowed_line_narrows_the_grant_and_keeps_its_limits() {
    let office = Office::new();
    let key = office.key("clerk");
    office
        .run(&format!(
            "access add {key}=clerk write prices/nuts prices/oil prices/rice"
        ))
        .ok();
    office.run("access add clerk read main").ok();
    office.run("grant //prices clerk --ops create,write").ok();
    let write = |words: &str| office.run(&format!("{words} --identity clerk"));

    // A grant cannot have two paths.
    says(&office.run("access rm clerk prices/rice"), 0, &["narrowed"]);
    says(&write("set //prices/nuts.a 1"), 3, &["no grant"]);

    office.run("grant //prices clerk --ops create,write").ok();
    office.run("access rm clerk prices/oil").ok();
    assert!(problems(&office.world, &office.node).is_empty());
    office.run("access add clerk write prices").ok();
    write("set //prices/nuts.a 1").ok();
    says(&write("rm //prices/nuts.a"), 3, &["no right to remove"]);
    says(&write("set //prices/oil.a 1"), 3, &["below nuts"]);
    assert!(!office.grants().contains("revoked"));
}

#[test]
fn a_replica_with_an_empty_grant_reads_on_and_can_get_its_grant_back() {
    let office = Office::new();
    let kiosk = office.join("kiosk", &office.invite("kiosk --read main --write prices"));
    office.gets_write(&kiosk, "stand.figs");
    office.run("access rm kiosk prices").ok();
    office.run("access add kiosk read prices").ok();
    until("the kiosk has its new feed", || {
        office
            .at(&kiosk, "control show //prices")
            .out
            .contains("may write nothing")
    });
    office.at(&kiosk, "set //prices/stand.figs 2").fails(3);
    office.run("set //prices/salt 1").ok();
    office.at(&kiosk, "wait //prices/salt --timeout 60s").ok();
    assert!(problems(&office.world, &office.node).is_empty());

    office.run("access add kiosk write prices/cart").ok();
    office.gets_write(&kiosk, "cart.figs");
}

#[test]
fn an_invitation_that_replaces_the_rights_of_a_key_narrows_its_grant() {
    let office = Office::new();
    let kiosk = office.join("kiosk", &office.invite("kiosk --write prices"));
    office.gets_write(&kiosk, "figs");
    let key = kiosk.key.clone();
    kiosk.kill();
    // With its replica, the node would generate a new key.
    fs::remove_dir_all(office.world.path("kiosk/stores/prices")).unwrap();
    let kiosk = office.join(
        "kiosk",
        &office.invite("kiosk --read prices --write prices/stand"),
    );
    assert_eq!(kiosk.key, key);
    office.gets_write(&kiosk, "stand.figs");
    assert!(problems(&office.world, &office.node).is_empty());
}

#[test]
fn an_edit_by_hand_leaves_the_grant_as_a_problem() {
    let office = Office::new();
    let key = office.key("clerk");
    office
        .run(&format!("access add {key}=clerk write prices"))
        .ok();
    office.run("grant //prices clerk").ok();
    let listed = office.file();
    let has_problem = |office: &Office| problems(&office.world, &office.node) == ["grant_unlisted"];

    office
        .world
        .file("keys", listed.replace("write prices", "write prices/oil"));
    until("the narrowed line is reported", || has_problem(&office));
    office.world.file("keys", &listed);
    until("the problem is gone", || !has_problem(&office));

    let others = listed.lines().filter(|line| !line.contains(&key));
    office.world.file(
        "keys",
        String::from_iter(others.map(|line| format!("{line}\n"))),
    );
    let office = office.crashed();
    assert!(has_problem(&office) && !office.grants().contains("revoked"));
    says(
        &office.run(&format!("access rm {key}")),
        0,
        &["revoked permanently"],
    );
    assert!(!has_problem(&office));
}

#[test]
fn a_new_grant_of_a_key_without_a_replica_holds_at_every_replica() {
    let office = Office::new();
    let (hub, clerk) = (office.hub(), office.key("clerk"));
    office
        .at(&hub, &format!("access add {clerk} write prices"))
        .ok();
    // A write of an equal value is no change, and passes.
    let mut values = 0..;
    let mut writes = |path: &str| {
        let value = values.next().unwrap();
        office
            .at(
                &hub,
                &format!("set //prices/{path} {value} --identity clerk"),
            )
            .code
            == 0
    };
    for line in [
        "access add KEY write prices/fruit prices/nuts",
        "grant //prices KEY fruit",
        "grant //prices KEY",
        "evict //prices KEY",
    ] {
        office.run(&line.replace("KEY", &clerk)).ok();
    }
    until("the wider grant is there", || writes("nuts.pecan"));
    office.run(&format!("access rm {clerk} prices/nuts")).ok();
    until("the grant is narrowed", || {
        !writes("nuts.pecan") && writes("fruit.fig")
    });
}

#[test]
fn the_key_from_before_a_rejoin_writes_nowhere() {
    let office = Office::new();
    let hub = office.hub();
    let kiosk = office.kiosk_behind(&hub, "--write prices");
    office.gets_write(&kiosk, "figs");
    kiosk.kill();
    std::fs::copy(
        office.world.path("kiosk/identity"),
        office.world.path("former"),
    )
    .unwrap();
    let write = || office.at(&hub, "set //prices/figs 9 --identity former");
    until("the hub knows the grant", || write().code == 0);
    let _kiosk = office.join("kiosk", &office.invite("kiosk --write prices"));
    until("the hub refuses the key", || {
        write().err.contains("knows no grant")
    });
}

#[test]
fn a_removal_that_looks_like_a_narrowing_revokes_nothing() {
    let office = Office::new();
    let kiosk = office.join("kiosk", &office.invite("kiosk --write prices"));
    office.gets_write(&kiosk, "figs");
    office.run("access add kiosk write prices/fruit").ok();
    let before = office.file();
    says(
        &office.run("access rm kiosk prices"),
        3,
        &["nothing was removed", "prices/fruit", "dhlrs grant"],
    );
    assert_eq!(office.file(), before);
    says(
        &office.run("access rm kiosk prices prices/fruit"),
        0,
        &["revoked permanently"],
    );
}
