//! The status and error messages of a cluster member.

use std::process::Command;

use super::member::{Member, Site};
use crate::world::{Done, text};

#[test]
fn a_member_warns_of_its_own_store_and_of_a_listener_that_no_peer_dials() {
    let site = Site::new();
    let astray = crate::world::free_url();
    let member = site.spawn(site.serve(&["--store", "prices", "--listen", &astray]));
    member.says("the store prices belongs to this member alone");
    member.says("which is not in its list of peer addresses");
    let status = || {
        site.world
            .dhlrs(&["status", "--timeout", "60s", "--via", &astray])
            .out
    };
    dhlrs_process_testkit::until("the status has it", || {
        status().contains("not in its list of peer addresses")
    });

    let listed = site.spawn(site.serve(&["--listen", &site.url(1)]));
    listed.says("2 of 3");
    assert!(!listed.printed().contains("not in its list") && !listed.printed().contains("alone"));
    dhlrs_process_testkit::until("a link clears it", || {
        !status().contains("not in its list of peer addresses")
    });
}

#[test]
fn each_number_of_processes_has_its_message() {
    let site = Site::new();
    let first = site.start();
    first.says(&format!(
        "shop: 1 of 3 at {}, start 2 more",
        site.peers()[0]
    ));
    let second = site.start();
    second.says(&format!(
        "shop: 2 of 3 at {}, start 1 more",
        site.peers()[1]
    ));
    let third = site.start();
    for member in [&first, &second, &third] {
        member.says("shop: ready, 3 of 3");
    }
    let fourth = site.start();
    fourth.says("shop: ready, 3 of 3, not voting");
    assert!(
        site.dhlrs(&["status"])
            .ok()
            .contains("shop strong shop: ready, 3 of 3, leader ")
    );
    fourth.signal("-TERM");
    assert_eq!(fourth.exit_code(), Some(0));
    drop(third);
    first.says("shop: ready, 2 of 3");
    drop(second);
    first.says("shop: 1 of 3, needs 1 more; if they are lost, see dhlrs cluster recover");
}

#[test]
fn a_second_problem_hides_neither_the_first_nor_the_counts() {
    let site = Site::new();
    let first = site.spawn(site.serve(&["--size", "5"]));
    first.says("start 4 more");
    let _other = site.spawn(site.serve(&["--shards", "3"]));
    first.says("it has 3 shards");
    let status: serde_json::Value = serde_json::from_str(
        &site
            .world
            .dhlrs(&["status", "--json", "--via", &site.url(0)])
            .ok(),
    )
    .unwrap();
    for kind in ["member_missing", "member_mismatch"] {
        assert_eq!(status["problem_counts"][kind], 1, "{status}");
    }
    assert_eq!(status["stores"][0]["cluster"]["size"], 5);
}

#[test]
fn a_copied_directory_stops_its_process() {
    // Under the same number, the copy has the same node name too.
    for (copy, words) in [
        (".dhlrs/shop/2", &[][..]),
        ("other/shop/1", &["--data", "other"]),
    ] {
        let site = Site::new();
        site.start().says("start 2 more");
        let copied = site
            .world
            .shell(&format!(
                "mkdir -p other/shop && cp -r .dhlrs/shop/1 {copy}"
            ))
            .spawn();
        Done::of(copied.unwrap()).ok();
        let original = site.start();
        original.says("start 2 more");
        let copy = site.spawn(site.serve(words));
        for member in [&original, &copy] {
            member.says("one of their directories is a copy");
        }
        assert_eq!(copy.exit_code(), Some(3));
    }
}

#[test]
fn a_wrong_secret_is_reported_once_and_does_not_join() {
    let site = Site::new();
    let with_secret = |letter: &str| {
        let mut command = site.serve(&["--size", "2"]);
        command.env("DHLRS_SECRET", letter.repeat(32));
        site.spawn(command)
    };
    let (right, wrong) = (with_secret("a"), with_secret("b"));
    wrong.says("has a different secret");
    let other = with_secret("a");
    right.ready();
    other.ready();
    let printed = wrong.printed();
    let reports: Vec<&str> = printed
        .lines()
        .filter(|line| line.contains("has a different secret"))
        .collect();
    assert!(
        !printed.contains("ready")
            && reports.iter().filter(|line| **line == reports[0]).count() == 1,
        "{printed}"
    );
}

#[test]
fn another_group_of_the_same_name_is_reported_and_never_merged() {
    let site = Site::new();
    for data in ["one", "other"] {
        site.spawn(site.serve(&["--size", "1", "--data", data]))
            .ready();
    }
    let groups =
        ["one", "other"].map(|data| site.spawn(site.serve(&["--size", "1", "--data", data])));
    groups[0].says("belongs to another group of this name, which has data");
    site.dhlrs_at(&groups[0], &["set", "shop/any/shop/x", "1"])
        .ok();
    assert_ne!(
        site.dhlrs_at(&groups[1], &["get", "shop/any/shop/x"]).code,
        0
    );
}

#[test]
fn a_node_without_a_cluster_does_not_open_the_directory_of_a_member() {
    let site = Site::new();
    site.start().says("start 2 more");
    let done = site.world.dhlrs(&[
        "serve",
        "--listen",
        "ws://127.0.0.1:0",
        "--data",
        ".dhlrs/shop/1",
    ]);
    assert!(
        done.err.contains("dhlrs serve --cluster") && done.code != 0,
        "{done:?}"
    );
    site.world.dhlrs(&["verify", ".dhlrs/shop/1"]).ok();
}

#[test]
fn a_full_disk_is_reported_and_the_member_goes_on_when_there_is_room() {
    let site = Site::new();
    let disk = site.world.path("disk");
    std::fs::create_dir(&disk).unwrap();
    // The disk exists only in this member's namespace, and ends with it.
    let mount = format!("mount -t tmpfs -o size=1m none {}", text(&disk));
    if !Command::new("unshare")
        .args(["-m", "sh", "-c", &mount])
        .output()
        .is_ok_and(|done| done.status.success())
    {
        return dhlrs_transport_testkit::skip("this user cannot mount a tmpfs");
    }
    let serve =
        format!("exec unshare -m sh -c '{mount} && exec dhlrs serve --cluster shop --data disk'");
    let members: [Member; 3] = [
        site.spawn(site.world.shell(&serve)),
        site.start(),
        site.start(),
    ];
    members.iter().for_each(|member| drop(member.ready()));
    let filler = format!("/proc/{}/root{}/filler", members[0].id(), text(&disk));
    assert!(std::fs::write(&filler, vec![1; 2 << 20]).is_err());
    site.dhlrs_at(
        &members[1],
        &["set", "shop/any/shop/large", &"x".repeat(20_000)],
    )
    .ok();
    assert!(
        members[0]
            .says("takes no part while its log cannot be written")
            .contains("disk full")
    );
    site.dhlrs_at(&members[1], &["set", "shop/any/shop/meanwhile", "1"])
        .ok();
    std::fs::remove_file(filler).unwrap();
    assert_eq!(
        site.dhlrs_at(&members[0], &["get", "shop/any/shop/meanwhile"])
            .ok(),
        "1\n"
    );
}
