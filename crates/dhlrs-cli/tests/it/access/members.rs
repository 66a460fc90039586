//! The members of a cluster compare their access files.

use std::fs::{self, File};
use std::io::Write;

use dhlrs_process_testkit::until;

use super::{Office, words};
use crate::cluster::member::{Member, Site};
use crate::desk::says;

#[test]
fn a_returning_member_takes_removals_and_a_push_ends_other_differences() {
    let site = Site::new();
    let run = |member: &Member, line: &str| site.dhlrs_at(member, &words(line));
    let [gone, back, less, new] = ["gone", "back", "less", "new"].map(|name| {
        let key = site.world.dhlrs(&["key", "--identity", name]).ok();
        format!("{}={name}/main", key.trim())
    });
    let admin = format!("{} admin", site.world.dhlrs(&["key"]).ok().trim());
    let start = |file: &str| {
        site.world.file(
            file,
            format!("{admin}\n{gone} write shop\n{back} admin\n{less} write shop/x shop/y\n"),
        );
        start(&site, file)
    };
    let [a, b, c] = ["a", "b", "c"].map(start);
    until("all are members", || {
        run(&a, "cluster members").out.matches("voter").count() == 2
    });
    drop(c);
    until("the member is away", || {
        run(&a, "access push").out.contains("it is unreachable")
    });
    for edit in [
        "rm gone",
        "rm back",
        &format!("add {back} read shop"),
        "rm less shop/y",
        &format!("add {new} read shop"),
    ] {
        says(
            &run(&a, &format!("access {edit}")),
            1,
            &["some members have not received"],
        );
    }

    let c = start("c");
    let lines = |member: &Member| {
        let mut lines = Vec::from_iter(run(member, "access list").ok().lines().map(str::to_owned));
        lines.sort();
        lines
    };
    let differs = |member: &&Member| {
        run(member, "status --json")
            .out
            .contains(r#""kind":"rights_differ""#)
    };
    c.says("rights of new/main");
    until("all report it", || [&a, &b, &c].iter().all(differs));
    let mut kept = [
        admin.clone(),
        format!("{back} read shop"),
        format!("{less} write shop/x"),
    ];
    kept.sort();
    assert_eq!(lines(&c), kept);
    run(&c, "set shop/any/shop/x 1 --identity gone").fails(3);

    run(&a, "access push").ok();
    assert_eq!(lines(&c), lines(&a));
    until("none reports it", || ![&a, &b, &c].iter().any(differs));

    let text = fs::read_to_string(site.world.path("b")).unwrap();
    site.world
        .file("b", text.replace(&format!("{new} read shop\n"), ""));
    run(&b, "access push").ok();
    assert_eq!([lines(&a), lines(&c)], [kept.clone(), kept]);
}

#[test]
fn all_members_get_the_new_key_of_a_returning_copy() {
    let site = Site::new();
    let ([a, b, _c], _) = members_that_list_kim(&site);
    let run = |member: &Member, line: &str| site.dhlrs_at(member, &words(line)).ok();
    let root = site.world.dhlrs(&words("key --identity root")).ok();
    let line = format!("--name van/main --data van --store log=replicated,root={root}");
    let old = site.world.serve(&words(&line));
    let old_key = old.key.clone();
    old.terminate();
    run(&a, &format!("access add {old_key}=van read shop"));
    let invitation = run(&a, "invite van --read shop");
    let van = site
        .world
        .serve(&["--data", "van", "--join", invitation.trim()]);
    until("the key is replaced", || {
        let listed = run(&b, "access list");
        listed.contains(&van.key) && !listed.contains(&old_key)
    });
}

/// Members with the files `a`, `b` and `c`, and the line that all of them have.
fn members_that_list_kim(site: &Site) -> ([Member; 3], String) {
    let key = site.world.dhlrs(&words("key --identity kim")).ok();
    let line = format!("{}=kim/main read shop\n", key.trim());
    let members = ["a", "b", "c"].map(|file| {
        site.world.file(file, &line);
        start(site, file)
    });
    until("all are members", || {
        let pushed = site.dhlrs_at(&members[0], &words("access push"));
        pushed.out.matches("has the change").count() == 3
    });
    (members, line)
}

fn start(site: &Site, file: &str) -> Member {
    site.spawn(site.serve(&["--access", file, "--data", &format!("{file}-data")]))
}

fn admits_kim(site: &Site, member: &Member) -> bool {
    site.dhlrs_at(member, &words("status --identity kim")).code == 0
}

#[test]
fn a_slow_writer_of_one_file_costs_no_key_its_rights() {
    let site = Site::new();
    let ([a, b, c], line) = members_that_list_kim(&site);
    let mut writer = File::create(site.world.path("a")).unwrap();
    b.says("rights of kim/main");
    says(
        &site.dhlrs_at(&a, &words("access push")),
        3,
        &["lists no key"],
    );
    assert_eq!(
        [&a, &b, &c].map(|member| admits_kim(&site, member)),
        [false, true, true]
    );
    drop(a);
    let a = start(&site, "a");
    assert!(!admits_kim(&site, &a));

    writer.write_all(line.as_bytes()).unwrap();
    until("the key is back", || admits_kim(&site, &a));
    for file in ["a", "b", "c"] {
        assert_eq!(fs::read_to_string(site.world.path(file)).unwrap(), line);
    }
}

#[test]
fn a_removal_holds_at_a_member_that_cannot_write_its_file() {
    let site = Site::new();
    let ([a, _b, c], line) = members_that_list_kim(&site);
    let run = |member: &Member, line: &str| site.dhlrs_at(member, &words(line));
    // Unlike a file mode, a directory at the temporary file's path blocks root too.
    fs::create_dir(site.world.path("c.dhlrs-draft")).unwrap();
    says(
        &run(&a, "access rm kim"),
        1,
        &["some members have not received"],
    );
    c.says("its key removals are in effect here");
    assert!(!admits_kim(&site, &c));

    site.world.file("c", line.replace("read", "write"));
    until("the file is read again", || {
        run(&c, "access list").ok().contains("write")
    });
    assert!(!admits_kim(&site, &c));

    site.world.file("c", &line);
    run(&a, &format!("access add {line}"));
    until("the key is back", || admits_kim(&site, &c));
}

#[test]
fn a_push_needs_one_source_shows_its_removals_and_asks_at_a_terminal() {
    let site = Site::new();
    let ([a, b, c], line) = members_that_list_kim(&site);
    let (source, url) = a.ready();
    says(
        &site.dhlrs(&words("access push")),
        0,
        &["copies the access list of"],
    );

    site.world.file("a", line.replace("shop", "shop/open"));
    says(
        &site.dhlrs(&words("access push")),
        3,
        &["whose access lists differ"],
    );
    let push = ["access", "push", "--timeout", "60s", "--via", &url];
    let shown = site.world.answering(&push, "n");
    assert!(
        shown.contains(&format!("copies the access list of {source}")),
        "{shown}"
    );
    for member in [&b, &c] {
        let loss = format!("{} loses: {}", member.ready().0, line.trim());
        assert!(
            shown.contains(&loss) && shown.contains("nothing was pushed"),
            "{shown}"
        );
        assert_eq!(site.dhlrs_at(member, &words("access list")).ok(), line);
    }

    assert_eq!(
        site.world
            .answering(&push, "y")
            .matches("has the change")
            .count(),
        3
    );
    assert!(
        site.dhlrs_at(&c, &words("access list"))
            .ok()
            .contains("shop/open")
    );

    // The removal of the first push must not undo the rights of a push that follows at once.
    let other = line.replace("shop", "shop/other");
    site.world.file("a", &other);
    let shown = site.world.answering(&[&push[..], &["--yes"]].concat(), "n");
    assert_eq!(shown.matches("has the change").count(), 3, "{shown}");
    for member in [&a, &b, &c] {
        assert_eq!(site.dhlrs_at(member, &words("access list")).ok(), other);
    }
}

#[test]
fn a_member_waits_while_an_absent_voter_may_have_the_only_file() {
    let site = Site::new();
    let ([a, b, c], line) = members_that_list_kim(&site);
    drop((a, b, c));
    let [a, b] = ["a", "b"].map(|file| {
        fs::remove_file(site.world.path(file)).unwrap();
        start(&site, file)
    });
    for member in [&a, &b] {
        member.says("may have an access file, but does not answer");
        member.says("shop: waiting for the access file");
    }
    let status = site.dhlrs(&words("status --json")).out;
    assert!(
        status.contains(r#""kind":"rights_differ""#) && status.contains(r#""phase":"starting""#),
        "{status}"
    );
    says(&site.dhlrs(&words("access rm kim")), 1, &["has not copied"]);

    let _c = start(&site, "c");
    for member in [&a, &b] {
        assert_eq!(site.dhlrs_at(member, &words("access list")).ok(), line);
    }
    until("the problem is gone", || {
        !site
            .dhlrs(&words("status --json"))
            .ok()
            .contains(r#""kind":"rights_differ""#)
    });
}

#[test]
fn a_rolling_restart_adds_the_access_option() {
    let site = Site::new();
    let plain = |name: &str| site.spawn(site.serve(&["--data", &format!("{name}-data")]));
    let mut members = Vec::from(["a", "b", "c"].map(plain));
    members.iter().for_each(|member| drop(member.ready()));
    for file in ["a", "b", "c"] {
        drop(members.remove(0));
        members.push(start(&site, file));
        members[2].ready();
        assert!(site.world.path(file).exists());
    }
}

#[test]
fn only_a_member_pushes() {
    says(
        &Office::new().run("access push"),
        3,
        &["not a member of a cluster"],
    );
}
