//! A backup has all that its node needs, or names the gap.

use dhlrs::Identity;
use dhlrs_process_testkit::until;

use super::{Host, PHOTO};
use crate::desk::says;

#[test]
fn backup_and_verify_both_read_the_further_stores_of_a_member() {
    let host = Host::with("STRONG --store scans");
    let made = host.run("echo ink > page; dhlrs attach //scans/p1 page; dhlrs backup data copy");
    assert!(made.ok().contains("2 stores"));
    assert!(
        host.run("dhlrs verify copy")
            .ok()
            .contains("scans\tin order")
    );
    host.run("for blob in copy/node/stores/scans/blobs/*; do echo mud > $blob; done")
        .ok();
    says(&host.run("dhlrs verify copy"), 1, &["1 blob"]);
    says(
        &host.run("dhlrs backup copy second"),
        1,
        &["1 damaged attachment"],
    );
    host.run("dhlrs verify data").fails(3);
}

#[test]
fn the_access_file_of_a_backup_comes_back_once_and_replaces_none() {
    let key = Identity::from_seed([9; 32]).key().to_string();
    let mut host = Host::with("--access keys");
    let made = host.run(&format!(
        "dhlrs access add {key} read main; dhlrs backup data a; dhlrs backup a b"
    ));
    assert!(!made.err.contains("lacks"), "{}", made.err);
    made.ok();
    host.world.file("newer", "# nobody\n");
    for (data, file, has_key) in [
        ("a", "lost", true),
        ("a", "reset", false),
        ("b", "newer", false),
    ] {
        host.node.kill();
        host = Host::on(host.world, data, &format!("--access {file}"));
        assert_eq!(
            host.run("dhlrs access list").ok().contains(&key),
            has_key,
            "{file}"
        );
    }
    assert_eq!(host.run("cat newer").ok(), "# nobody\n");
    assert!(host.run("cat b/access-unused").ok().contains(&key));
}

#[test]
fn a_backup_names_missing_attachments_and_keeps_the_option_that_fetches_them() {
    let branch = Host::with("--name branch/main --store main=replicated");
    let options = format!(
        "--name hub/main --store notes --connect {}",
        branch.node.url
    );
    let hub = Host::with(&options);
    branch.run(PHOTO).ok();
    let photo = "//main/shop.orders.z.photo";
    let first = hub.run(&format!(
        "dhlrs store add main=replicated; dhlrs wait {photo} --timeout 60s; dhlrs backup data copy"
    ));
    says(&first, 0, &["lack 1 attachment", photo]);
    let await_whole_backup = |hub: &Host, data: &str| {
        until("the backup has all files", || {
            let made = hub.run(&format!("rm -rf whole; dhlrs backup {data} whole --json"));
            made.ok().contains(r#""missing_attachments":[]"#)
        });
    };
    hub.run("dhlrs store add main=replicated,attachments=all")
        .ok();
    await_whole_backup(&hub, "data");
    says(
        &hub.run("dhlrs store add main=replicated,retain=all"),
        3,
        &["open without"],
    );

    hub.run("mv whole restored").ok();
    hub.node.kill();
    let hub = Host::on(hub.world, "restored", &options);
    branch
        .run("echo ink > page; dhlrs attach //main/page page")
        .ok();
    hub.run("dhlrs wait //main/page --timeout 60s").ok();
    await_whole_backup(&hub, "restored");

    hub.node.kill();
    let hub = Host::on(hub.world, "restored", "--store main=replicated");
    let saved = hub.run("dhlrs setup list --data restored").ok();
    assert!(saved.contains("attachments\tmain\n"), "{saved}");
}

#[test]
fn a_backup_builds_the_tree_only_of_a_store_that_may_lack_attachments() {
    let host = Host::with("--store main --store field=replicated");
    host.run("echo ink > page; dhlrs attach //main/p page; dhlrs attach //field/p page")
        .ok();
    for step in ["true", "dhlrs checkpoint //main; dhlrs checkpoint //field"] {
        host.run(&format!(
            "{step}; rm -rf a b c d; dhlrs backup data a; dhlrs backup data b"
        ))
        .ok();
        // The tree of a replica cannot be built without its key.
        let whole = host.run("rm a/identity; dhlrs backup a c");
        assert!(!whole.err.contains("may lack"), "{}", whole.err);
        whole.ok();
        let lacking = host.run("rm b/stores/*/blobs/*; dhlrs backup b d");
        says(
            &lacking,
            0,
            &["lack 2 attachments", "//field/p", "//main/p"],
        );
    }
}

#[test]
fn a_backup_must_have_all_its_files_until_a_node_starts_from_it() {
    let host = Host::with("--store main --store side");
    host.run("dhlrs set //main/depth 7; dhlrs backup data saved; dhlrs verify saved")
        .ok();
    for loss in [
        "truncate -s -3 stores/main/*.log",
        "truncate -s 9 backup-manifest",
        "rm -r stores/side",
        "rm identity",
    ] {
        host.run(&format!("rm -rf bad; cp -r saved bad; cd bad; {loss}"))
            .ok();
        for more in ["--cut", ""] {
            let done = host.run(&format!("dhlrs verify bad {more}"));
            says(&done, 1, &["backup is incomplete"]);
            assert!(!done.out.contains("acknowledged"), "{loss}");
        }
    }
    let started = host.world.serve(&["--data", "saved"]);
    // A log stops being a backup at its first sync, which may come after the line `ready`.
    let write = ["set", "//main/depth", "8"];
    started.dhlrs(&host.world, &write).ok();
    started.kill();
    host.run("rm -r saved/stores/side; dhlrs verify saved; rm saved/LOCK; dhlrs verify saved")
        .ok();
}
