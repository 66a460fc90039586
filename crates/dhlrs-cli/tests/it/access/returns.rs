//! A new invitation brings back a node that was cut off.

use std::fs;

use dhlrs_process_testkit::until;

use super::{Office, words};
use crate::desk::says;
use crate::status::problems;
use crate::world::Server;

impl Office {
    fn kiosk(&self) -> Server {
        let kiosk = self.join("kiosk", &self.invite("kiosk --write prices"));
        until("the grant is there", || {
            self.at(&kiosk, "set //prices/open yes").code == 0
        });
        kiosk
    }

    fn gets(&self, entry: &str) {
        self.run(&format!("wait //prices/{entry} --timeout 60s"))
            .ok();
    }

    fn rename(&self, from: &str, to: &str) {
        fs::rename(self.world.path(from), self.world.path(to)).unwrap();
    }

    /// Starts again on a backup, or without one on an empty disk.
    fn replaced_by(self, backup: Option<&str>) -> Self {
        let Self { node, world } = self;
        let url = node.url.clone();
        node.kill();
        fs::remove_dir_all(world.path("office")).unwrap();
        match backup {
            Some(backup) => fs::rename(world.path(backup), world.path("office")).unwrap(),
            None => fs::remove_file(world.path("keys")).unwrap(),
        }
        Self::start(world, &url)
    }
}

#[test]
fn a_node_on_the_other_side_of_a_fork_returns_under_its_name() {
    let office = Office::new();
    let kiosk = office.kiosk();
    let old_key = kiosk.key.clone();
    office.world.dhlrs(&words("backup office saved")).ok();
    office
        .run(&format!("grant //prices {}", "ab".repeat(32)))
        .ok();
    office.run("set //prices/jam 3").ok();
    office.at(&kiosk, "wait //prices/jam --timeout 60s").ok();
    office.world.file("label", "pixels");
    office.at(&kiosk, "attach //prices/figs label").ok();
    kiosk.kill();
    let office = office.replaced_by(Some("saved"));
    office.run("control adopt --alone //prices").ok();
    let kiosk = office.world.serve(&["--data", "kiosk"]);
    until("the fork is proven", || {
        office.run("control show //prices").out.contains("FORKED")
    });

    let invited = office.run("invite kiosk --write prices");
    says(&invited, 0, &["lets that replica rejoin"]);
    office.refuses("other", invited.out.trim(), "has the name");
    kiosk.kill();
    let kiosk = office.join("kiosk", invited.out.trim());
    until("the file arrives", || {
        office.run("fetch //prices/figs -").out == "pixels"
    });
    assert!(
        office
            .at(&kiosk, "drafts list //prices")
            .out
            .contains("jam")
    );
    office.at(&kiosk, "drafts apply //prices").ok();
    office.gets("jam 3");
    assert!(!office.run("access list").ok().contains(&old_key));
    assert!(office.run("control show //prices").ok().contains("evicted"));

    let marker = office.world.path("kiosk/old/1/stores/prices/uncompared");
    until("the comparison is noted", || !marker.exists());
    let old = office.world.serve(&["--data", "kiosk/old/1"]);
    assert_eq!(old.key, old_key);
    assert_eq!(office.at(&old, "get //prices/jam").ok(), "3\n");
}

#[test]
fn the_old_key_loses_its_grant() {
    let office = Office::new();
    let kiosk = office.kiosk();
    let old_key = kiosk.key.clone();
    kiosk.kill();
    let invitation = office.invite("kiosk --read prices");
    office.join("kiosk", &invitation).kill();
    // In a mesh, any node that still lists the key would pass its events on.
    office
        .run(&format!("access add {old_key} write prices"))
        .ok();
    let line = format!(
        "--name old/main --data kiosk/old/1 --connect {}",
        office.node.url
    );
    let old = office.world.serve(&words(&line));
    until("it has a feed", || {
        office
            .at(&old, "control show //prices")
            .out
            .contains("may write nothing")
    });
    office.at(&old, "set //prices/tea 0").fails(3);
}

#[test]
fn a_key_from_after_the_backup_is_named_as_a_writer_and_cannot_continue_a_fork() {
    let office = Office::new();
    // The first control records may reach the log after the line `ready`.
    office.run("set //prices/tea 4").ok();
    office.world.dhlrs(&words("backup office saved")).ok();
    office.kiosk().kill();
    office
        .join("van", &office.invite("van --write prices"))
        .kill();
    let office = office.replaced_by(Some("saved"));
    let adopted = office.run("control adopt --alone //prices");
    let (_, writers) = adopted.err.split_once("revocations after").unwrap();
    assert!(writers.contains("van/main"), "{writers}");

    let has = |node, kind| problems(&office.world, node).iter().any(|own| own == kind);
    let _kiosk = office.world.serve(&["--data", "kiosk"]);
    until("the fork is proven", || has(&office.node, "control_forked"));
    let van = office.world.serve(&["--data", "van"]);
    until("the van has asked for its grant", || {
        office
            .at(&van, "status")
            .out
            .contains("cannot write a grant yet")
    });
    assert!(has(&office.node, "control_forked"));
}

#[test]
fn adopt_names_no_replaced_key_as_a_writer() {
    let office = Office::new();
    let keys = [(); 2].map(|()| {
        let kiosk = office.kiosk();
        let key = kiosk.key.clone();
        kiosk.kill();
        key
    });
    office.world.dhlrs(&words("backup office saved")).ok();
    let office = office.replaced_by(Some("saved"));
    let adopted = office.run("control adopt --alone //prices");
    let (_, writers) = adopted.err.split_once("revocations after").unwrap();
    assert_eq!(keys.map(|key| writers.contains(&key)), [false, true]);
}

#[test]
fn a_node_fills_a_new_base_and_keeps_its_other_stores() {
    let office = Office::new();
    let kiosk = office.kiosk();
    for line in [
        "store add notes=replicated",
        "store add till",
        "set //notes/door blue",
        "set //till/cash 20",
    ] {
        office.at(&kiosk, line).ok();
    }
    kiosk.kill();
    let office = office.replaced_by(None);
    let kiosk = office.join("kiosk", &office.invite("kiosk --write prices"));
    office.gets("open yes");
    office.at(&kiosk, "set //notes/roof red").ok();
    assert_eq!(office.at(&kiosk, "get //notes/door").ok(), "blue\n");
    assert_eq!(office.at(&kiosk, "get //till/cash").ok(), "20\n");
}

#[test]
fn a_start_finishes_a_replacement_from_each_of_its_steps() {
    let steps = [
        ("kiosk/stores/prices", "kiosk/old/next/stores/prices"),
        ("kiosk/identity.next", "kiosk/identity"),
        ("kiosk/old/next/joined", "kiosk/joined"),
        ("kiosk/old/next", "kiosk/old/1"),
    ];
    // After the last one of these, the base has enrolled the key, and its answer is lost.
    for undone in 1..=steps.len() + 1 {
        let office = Office::new();
        office.kiosk().kill();
        let path = office.world.path("kiosk");
        let before =
            ["identity", "joined"].map(|name| (path.join(name), path.with_extension(name)));
        before
            .iter()
            .for_each(|(file, saved)| _ = fs::copy(file, saved).unwrap());
        let office = office.replaced_by(None);
        let invitation = office.invite("kiosk --write prices");
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build();
        runtime
            .unwrap()
            .block_on(dhlrs::join(&path, &invitation))
            .unwrap();
        steps
            .iter()
            .rev()
            .take(undone)
            .for_each(|(from, to)| office.rename(to, from));
        for (file, saved) in before.iter().filter(|(file, _)| !file.exists()) {
            fs::copy(saved, file).unwrap();
        }
        let _kiosk = if undone > steps.len() {
            fs::remove_file(path.join("old/next/joined")).unwrap();
            office.join("kiosk", &invitation)
        } else {
            office.world.serve(&["--data", "kiosk"])
        };
        office.gets("open yes");
        assert!(path.join("old/1/stores/prices").exists());
    }
}
