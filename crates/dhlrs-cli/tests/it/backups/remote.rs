//! A backup over the network has every acknowledged write and no private key, and restores without one.

use std::fs;
use std::path::Path;

use dhlrs_process_testkit::until;

use super::Host;
use crate::cluster::member::Site;
use crate::desk::says;
use crate::world::World;

fn contains(dir: &Path, text: &str) -> bool {
    fs::read_dir(dir).unwrap().any(|entry| {
        let path = entry.unwrap().path();
        if path.is_dir() {
            return contains(&path, text);
        }
        String::from_utf8_lossy(&fs::read(path).unwrap()).contains(text)
    })
}

/// Takes a backup, stops the node, and starts another one from the backup.
fn replace(host: Host, data: &str, backup: &str, options: &str) -> Host {
    let script = format!("dhlrs backup --via $DHLRS_URL {backup}; dhlrs verify {backup}");
    let made = host.run(&script);
    assert_eq!(made.err, "");
    made.ok();
    let secret = fs::read_to_string(host.world.path(data).join("identity")).unwrap();
    assert!(!contains(&host.world.path(backup), secret.trim()));
    host.node.kill();
    fs::remove_dir_all(host.world.path(data)).unwrap();
    Host::on(host.world, backup, options)
}

#[test]
fn a_node_comes_back_with_its_stores_its_history_and_its_attachments() {
    let host = Host::with("--store main --store scans");
    host.run(
        r"dhlrs set //main/limit 1 --reason first; dhlrs set //main/limit 2
        printf '//main/filler\t%0100000dx\n' $(seq 12) | dhlrs set --stdin --timeout 60s
        seq 200000 > page; dhlrs attach //scans/p1 page; echo private > data/notes",
    )
    .ok();
    let log = host.run("dhlrs log //main/limit --timeout 1m").ok();
    let host = replace(host, "data", "copy", "--restored");
    assert!(!host.world.path("copy/notes").exists());
    assert_eq!(host.run("dhlrs get //main/limit").ok(), "2\n");
    assert_eq!(host.run("dhlrs log //main/limit --timeout 1m").ok(), log);
    host.run("dhlrs fetch //scans/p1 again; cmp page again")
        .ok();
}

#[test]
fn a_replica_keeps_the_events_of_its_former_keys() {
    let options = "--store field=replicated";
    let mut host = Host::with(options);
    let mut data = "data";
    for (round, backup) in ["first", "second", "third"].into_iter().enumerate() {
        host.run(&format!(
            "dhlrs set //field/w{round} {round} --reason r{round}; dhlrs add //field/count 1"
        ))
        .ok();
        if round == 1 {
            host.run("dhlrs checkpoint //field; dhlrs set //field/w1 1")
                .ok();
        }
        host = replace(host, data, backup, options);
        data = backup;
    }
    host.run("dhlrs add //field/count 1").ok();
    host.node.kill();
    let host = Host::on(host.world, data, options);
    host.run("dhlrs backup --via $DHLRS_URL last").ok();
    for round in 0..3 {
        let value = host.run(&format!("dhlrs get //field/w{round}"));
        assert_eq!(value.ok(), format!("{round}\n"));
        for source in ["", "--from last"] {
            let log = host
                .run(&format!("dhlrs log //field/w{round} --names {source}"))
                .ok();
            assert!(log.contains(&format!("r{round}")), "{source}: {log}");
        }
    }
    assert_eq!(host.run("dhlrs get //field/count").ok(), "4\n");

    let other = format!("{options} --name other/main --connect {}", host.node.url);
    let other = Host::on(host.world, "other", &other);
    let synced = other.run("dhlrs sync //field >&2; dhlrs get //field/count");
    assert_eq!(synced.ok(), "4\n");
}

#[test]
fn the_root_key_node_writes_again_after_a_restore() {
    let options = "--store field=replicated --root-key root";
    let world = World::new();
    world.dhlrs(&["key", "--identity", "root"]).ok();
    let host = Host::on(world, "data", options);
    host.run("dhlrs set //field/before 1").ok();
    let host = replace(host, "data", "copy", &format!("{options} --restored"));
    let script = "dhlrs control adopt //field --alone >&2; dhlrs set //field/after 2 >&2; dhlrs get //field/before";
    assert_eq!(host.run(script).ok(), "1\n");
}

#[test]
fn only_an_admin_takes_a_backup() {
    let host = Host::with("--access keys");
    host.run("dhlrs access add $(dhlrs key --identity writer) write main")
        .ok();
    let refused = host.run("dhlrs backup --via $DHLRS_URL copy --identity writer");
    assert!(
        refused.code != 0 && refused.err.contains("admin"),
        "{}",
        refused.err
    );
    assert!(!host.world.path("copy").exists());
    host.run("dhlrs backup --via $DHLRS_URL copy").ok();
    says(
        &host.run("dhlrs backup --via $DHLRS_URL copy"),
        2,
        &["not an empty directory"],
    );
    says(
        &host.run("dhlrs backup --via $DHLRS_URL data other"),
        2,
        &["--via"],
    );
}

#[test]
fn a_member_is_recovered_from_its_backup() {
    let host = Host::with("STRONG");
    host.run("dhlrs wait; dhlrs set //main/limit 1 --reason first; dhlrs backup --via $DHLRS_URL new/main/1")
        .ok();
    host.run("dhlrs cluster recover new/main/1").ok();
    host.node.kill();
    let host = Host::on(host.world, "new", "STRONG");
    assert!(
        host.run("dhlrs wait; dhlrs log //main/limit")
            .ok()
            .contains("first")
    );
}

#[test]
fn a_follower_sends_every_acknowledged_write_or_refuses() {
    let site = Site::new();
    let members = site.three();
    for (at, member) in members.iter().enumerate() {
        let (value, copy) = (format!("value-{at}"), format!("copy-{at}"));
        let other = &members[(at + 1) % 3];
        member.signal("-STOP");
        until("two members accept a write", || {
            let set = ["set", "shop/any/shop/last", &value];
            site.dhlrs_at(other, &set).code == 0
        });
        member.signal("-CONT");
        until("the member has a leader again", || {
            let _ = fs::remove_dir_all(site.world.path(&copy));
            site.dhlrs_at(member, &["backup", &copy]).code == 0
        });
        let log = site.world.dhlrs(&["log", "//shop/last", "--from", &copy]);
        assert!(log.ok().contains(&value));
    }
    let [alone, others @ ..] = members;
    drop(others);
    let refused = site.dhlrs_at(&alone, &["backup", "stale"]);
    assert!(refused.code != 0, "{refused:?}");
    assert!(!site.world.path("stale/FORMAT").exists());
}
