//! A cluster keeps its rights in its log, and each member's access file is a copy that an operator may edit.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::Write;

use dhlrs_process_testkit::{Random, repetitions, until};

use super::words;
use crate::cluster::member::{Member, Site};
use crate::desk::says;
use crate::world::Done;

const FILES: [&str; 3] = ["a", "b", "c"];

/// Three members with fixed addresses, and the access files [`FILES`].
struct Shop {
    members: [Option<Member>; 3],
    files: [&'static str; 3],
    /// The line of the user's key.
    admin: String,
    site: Site,
}

#[test]
fn members_that_were_away_admit_no_removed_key_and_refuse_no_added_one() {
    let mut shop = Shop::new();
    shop.start_with(["", "", ""]);
    let mut random = Random::new(130);
    shop.run(
        0,
        &format!("access add {}", shop.line("key-0", "write shop")),
    )
    .ok();
    for round in 0..repetitions(4, 40) {
        let (old, new) = (format!("key-{round}"), format!("key-{}", round + 1));
        let away = random.below(3);
        let [first, second] = [(away + 1) % 3, (away + 2) % 3];
        let is_frozen = round % 2 == 1;
        if is_frozen {
            shop.member(away).signal("-STOP");
        } else {
            shop.members[away] = None;
        }
        until("the others have a leader", || {
            shop.run(first, "set shop/any/shop/round 1").code == 0
        });
        shop.run(first, &format!("access rm {old}")).ok();
        shop.write(second, &old).fails(3);
        shop.run(
            second,
            &format!("access add {}", shop.line(&new, "write shop")),
        )
        .ok();
        shop.write(first, &new).ok();

        // Both commands are at the door when the member returns.
        if !is_frozen {
            shop.spawn(away);
        }
        let commands = [
            format!("set shop/any/shop/intruder {old} --identity {old}"),
            format!("get shop/any/shop/round --identity {old}"),
        ];
        let intruders = commands.map(|line| shop.command(away, &line).spawn().unwrap());
        if is_frozen {
            shop.member(away).signal("-CONT");
        } else {
            shop.write(away, &new).ok();
        }
        for intruder in intruders {
            let done = Done::of(intruder);
            assert_ne!(done.code, 0, "{done:?}");
        }
        until("the member has caught up", || {
            shop.run(away, "get shop/any/shop/round").code == 0
        });
        shop.write(away, &new).ok();
        shop.write(away, &old).fails(3);
        shop.run(first, "get shop/any/shop/intruder").fails(1);
    }
}

#[test]
fn an_edit_of_one_file_reaches_every_member_and_every_file() {
    let mut shop = Shop::new();
    let [kim, lee] = ["kim", "lee"].map(|name| shop.line(name, "write shop"));
    shop.start_with([&kim, &kim, &kim]);
    shop.set_file(1, &lee);
    shop.until_rights_are(&[&lee]);
    for at in 0..3 {
        until("the file is a copy", || {
            shop.file_lines(at) == shop.with_admin(&[&lee])
        });
        shop.write(at, "lee").ok();
        shop.write(at, "kim").fails(3);
    }

    // An edit while the member is down counts too.
    shop.members[2] = None;
    let max = shop.line("max", "read");
    shop.set_file(2, &max);
    shop.spawn(2);
    shop.until_rights_are(&[&max]);
}

#[test]
fn an_older_copy_of_a_file_undoes_no_change() {
    let mut shop = Shop::new();
    let [kim, lee] = ["kim", "lee"].map(|name| shop.line(name, "write shop"));
    shop.start_with(["", "", ""]);
    shop.run(0, &format!("access add {kim}")).ok();
    until("the file is a copy", || {
        shop.file_lines(1) == shop.with_admin(&[&kim])
    });
    let older = fs::read(shop.site.world.path("b")).unwrap();
    shop.run(0, "access rm kim").ok();
    shop.run(0, &format!("access add {lee}")).ok();
    until("the file is a copy", || {
        shop.file_lines(1) == shop.with_admin(&[&lee])
    });
    shop.site.world.file("b", older);
    shop.member(1).says("an older copy");
    shop.until_rights_are(&[&lee]);

    // A template has no version.
    shop.set_file(1, &format!("{kim}{lee}"));
    until("the status lists the line", || {
        shop.unadopted(0).contains(kim.trim())
    });
    shop.until_rights_are(&[&lee]);
}

#[test]
fn two_concurrent_edits_give_a_key_no_scope_that_either_has_taken() {
    let mut shop = Shop::new();
    let [both, left, right] = ["shop/l shop/r", "shop/l", "shop/r"]
        .map(|scopes| shop.line("kim", &format!("write {scopes}")));
    shop.start_with([&both, &both, &both]);
    shop.set_file(0, &left);
    shop.set_file(1, &right);
    until("the status lists both lines", || {
        let problem = shop.unadopted(2);
        problem.contains(left.trim()) && problem.contains(right.trim())
    });
    shop.until_rights_are(&[]);
}

#[test]
fn an_edit_that_waited_at_a_stopped_member_does_not_undo_a_removal() {
    let mut shop = Shop::new();
    let kim = shop.line("kim", "write shop");
    shop.start_with(["", "", ""]);
    shop.members[2] = None;
    for at in [0, 2] {
        shop.set_file(at, &kim);
    }
    until("the key is added", || shop.write(1, "kim").code == 0);
    shop.run(1, "access rm kim").ok();
    shop.spawn(2);
    shop.member(2).ready();
    shop.until_rights_are(&[]);
    until("the status lists the line", || {
        shop.unadopted(0).contains(kim.trim())
    });
}

#[test]
fn the_first_rights_are_the_lines_of_every_file_and_the_status_lists_the_rest() {
    let mut shop = Shop::new();
    let [kim, lee, max] = ["kim", "lee", "max"].map(|name| shop.line(name, "write shop"));
    shop.start_with([
        &format!("{kim}{lee}"),
        &format!("{max}{kim}"),
        &format!("{lee}{kim}"),
    ]);
    shop.until_rights_are(&[&kim]);
    for at in 0..3 {
        until("the status lists the rest", || {
            let problem = shop.unadopted(at);
            problem.contains(lee.trim()) && problem.contains(max.trim())
        });
    }
    shop.write(0, "lee").fails(3);
    shop.run(0, &format!("access add {lee}")).ok();
    shop.run(1, "access rm max").ok();
    until("the problem is gone", || shop.unadopted(2).is_empty());
    shop.until_rights_are(&[&kim, &lee]);
}

#[test]
fn without_a_quorum_only_the_admins_of_the_file_read_the_status() {
    let mut shop = Shop::new();
    let [kim, boss] = [shop.line("kim", "write"), shop.line("boss", "admin")];
    let lines = format!("{kim}{boss}");
    shop.start_with([&lines, &lines, &lines]);
    shop.members = [None, None, None];
    shop.spawn(0);
    let status = || shop.run(0, "status --json --identity boss");
    until("the admin reads the status", || {
        status().out.contains(r#""kind":"no_leader""#)
    });
    says(
        &shop.run(0, "access rm kim --identity boss"),
        4,
        &["has not caught up"],
    );
    let via = shop.site.url(0);
    let refused = shop.site.world.dhlrs(&[
        "status",
        "--identity",
        "kim",
        "--via",
        &via,
        "--timeout",
        "1s",
    ]);
    says(&refused, 4, &["has not caught up"]);
    shop.spawn(1);
    shop.write(0, "kim").ok();
}

#[test]
fn a_recovery_readmits_no_key_that_the_present_file_lacks() {
    let mut shop = Shop::new();
    let [kim, lee, max] = ["kim", "lee", "max"].map(|name| shop.line(name, "write shop"));
    let lines = format!("{kim}{lee}");
    shop.start_with([&lines, &lines, &lines]);
    shop.site
        .world
        .dhlrs(&words("backup data-0/shop/1 backup"))
        .ok();
    shop.run(1, "access rm kim").ok();
    shop.run(1, &format!("access add {max}")).ok();
    shop.members = [None, None, None];
    let restore = "rm -r data-? && mkdir -p data-0/shop && cp -r backup data-0/shop/1 && dhlrs cluster recover data-0/shop/1";
    Done::of(shop.site.world.shell(restore).spawn().unwrap()).ok();
    shop.spawn(0);
    shop.member(0).ready();
    shop.write(0, "kim").fails(3);
    shop.spawn(1);
    shop.spawn(2);
    shop.until_rights_are(&[&lee, &max]);
    assert_eq!(shop.unadopted(1), "");
}

#[test]
fn members_may_share_one_file() {
    let mut shop = Shop::new();
    shop.files = ["a"; 3];
    let [kim, lee] = ["kim", "lee"].map(|name| shop.line(name, "write shop"));
    shop.start_with(["", "", ""]);
    for at in [0, 1, 2, 0] {
        shop.run(at, &format!("access add {kim}")).ok();
        shop.run((at + 1) % 3, "access rm kim").ok();
    }
    let mut file = File::options()
        .append(true)
        .open(shop.site.world.path("a"))
        .unwrap();
    file.write_all(lee.as_bytes()).unwrap();
    shop.until_rights_are(&[&lee]);
    assert_eq!(shop.file_lines(0), shop.with_admin(&[&lee]));
}

#[test]
fn a_slow_writer_of_one_file_costs_no_key_its_rights() {
    let mut shop = Shop::new();
    let [kim, lee] = ["kim", "lee"].map(|name| shop.line(name, "write shop"));
    shop.start_with([&kim, &kim, &kim]);
    let mut writer = File::create(shop.site.world.path("a")).unwrap();
    shop.member(0).says("it lists no key");
    shop.members[0] = None;
    shop.spawn(0);
    shop.write(0, "kim").ok();
    writer
        .write_all(format!("{}{kim}{lee}", shop.admin).as_bytes())
        .unwrap();
    shop.until_rights_are(&[&kim, &lee]);
}

#[test]
fn a_removal_holds_at_a_member_that_cannot_write_its_file() {
    let mut shop = Shop::new();
    let [kim, lee] = ["kim", "lee"].map(|name| shop.line(name, "write shop"));
    shop.start_with([&kim, &kim, &kim]);
    // Unlike a file mode, a directory at the temporary file's path blocks root too.
    fs::create_dir(shop.site.world.path("c.dhlrs-draft")).unwrap();
    let removal = shop.run(0, "access rm kim").ok();
    assert_eq!(removal.matches(" the change").count(), 3, "{removal}");
    shop.members[2] = None;
    shop.set_file(2, &format!("{kim}{lee}"));
    shop.spawn(2);
    shop.until_rights_are(&[&lee]);
    shop.write(2, "kim").fails(3);
}

#[test]
fn a_key_with_a_scope_sees_its_own_principal_and_reason_and_no_other() {
    let mut shop = Shop::new();
    let lines = ["kim", "lee"]
        .map(|name| shop.line(name, "write shop/team"))
        .concat();
    shop.start_with([&lines, &lines, &lines]);
    for (at, name) in ["kim", "lee"].into_iter().enumerate() {
        shop.run(
            at,
            &format!("set shop/any/shop/team.size {at} --identity {name} --reason why-{name}"),
        )
        .ok();
    }
    let log = shop
        .run(2, "log shop/any/shop/team.size --json --identity kim")
        .ok();
    assert_eq!(log.lines().count(), 2, "{log}");
    assert!(
        log.contains("key:kim/main") && log.contains("why-kim") && !log.contains("lee"),
        "{log}"
    );
}

#[test]
fn an_admin_that_removes_its_own_key_gets_the_answer() {
    let mut shop = Shop::new();
    let boss = shop.line("boss", "admin");
    shop.start_with([&boss, &boss, &boss]);
    says(
        &shop.run(0, "access rm boss --identity boss"),
        0,
        &["no longer an admin"],
    );
    shop.run(0, "status --identity boss").fails(3);
}

#[test]
fn all_members_get_the_new_key_of_a_returning_copy() {
    let mut shop = Shop::new();
    shop.start_with(["", "", ""]);
    let world = &shop.site.world;
    let root = world.dhlrs(&words("key --identity root")).ok();
    let line = format!("--name van/main --data van --store log=replicated,root={root}");
    let old = world.serve(&words(&line));
    let old_key = old.key.clone();
    old.terminate();
    shop.run(0, &format!("access add {old_key}=van read shop"))
        .ok();
    let invitation = shop.run(0, "invite van --read shop").ok();
    let van = world.serve(&["--data", "van", "--join", invitation.trim()]);
    until("the key is replaced", || {
        let listed = shop.run(1, "access list").ok();
        listed.contains(&van.key) && !listed.contains(&old_key)
    });
}

#[test]
fn the_rights_outlive_all_files() {
    let mut shop = Shop::new();
    let kim = shop.line("kim", "write shop");
    shop.start_with([&kim, &kim, &kim]);
    shop.members = [None, None, None];
    for (at, file) in FILES.into_iter().enumerate().take(2) {
        fs::remove_file(shop.site.world.path(file)).unwrap();
        shop.spawn(at);
    }
    shop.member(1).ready();
    shop.write(1, "kim").ok();
    assert_eq!(shop.file_lines(1), shop.with_admin(&[&kim]));
}

#[test]
fn a_rolling_restart_adds_the_access_option() {
    let site = Site::new();
    let plain = |name: &str| site.spawn(site.serve(&["--data", &format!("{name}-data")]));
    let mut members = Vec::from(["a", "b", "c"].map(plain));
    members.iter().for_each(|member| drop(member.ready()));
    for file in ["a", "b", "c"] {
        drop(members.remove(0));
        let data = format!("{file}-data");
        members.push(site.spawn(site.serve(&["--access", file, "--data", &data])));
        members[2].ready();
        assert!(site.world.path(file).exists());
    }
}

impl Shop {
    fn new() -> Self {
        let site = Site::new();
        let admin = format!("{} admin\n", site.world.dhlrs(&["key"]).ok().trim());
        Self {
            members: [None, None, None],
            files: FILES,
            admin,
            site,
        }
    }

    /// Returns a line for the key in the file `name`.
    fn line(&self, name: &str, permit: &str) -> String {
        let key = self.site.world.dhlrs(&["key", "--identity", name]).ok();
        format!("{}={name}/main {permit}\n", key.trim())
    }

    /// Writes the admin and these lines to a member's file.
    fn set_file(&self, at: usize, lines: &str) {
        self.site
            .world
            .file(self.files[at], format!("{}{lines}", self.admin));
    }

    fn start_with(&mut self, lines: [&str; 3]) {
        (0..3).for_each(|at| self.set_file(at, lines[at]));
        (0..3).for_each(|at| self.spawn(at));
        (0..3).for_each(|at| drop(self.member(at).ready()));
    }

    fn spawn(&mut self, at: usize) {
        let line = format!(
            "--access {} --data data-{at} --listen {}",
            self.files[at],
            self.site.url(at)
        );
        self.members[at] = Some(self.site.spawn(self.site.serve(&words(&line))));
        until("the member listens", || {
            std::net::TcpStream::connect(&self.site.peers()[at]).is_ok()
        });
    }

    fn member(&self, at: usize) -> &Member {
        self.members[at].as_ref().unwrap()
    }

    fn command(&self, at: usize, line: &str) -> std::process::Command {
        let line = format!("{line} --timeout 60s --via {}", self.site.url(at));
        self.site.world.command(&words(&line))
    }

    fn run(&self, at: usize, line: &str) -> Done {
        Done::of(self.command(at, line).spawn().unwrap())
    }

    /// Writes with the key in the file `name`.
    fn write(&self, at: usize, name: &str) -> Done {
        self.run(
            at,
            &format!("set shop/any/shop/by {name} --identity {name}"),
        )
    }

    fn with_admin(&self, lines: &[&str]) -> BTreeSet<String> {
        key_lines(&format!("{}{}", self.admin, lines.concat()))
    }

    fn file_lines(&self, at: usize) -> BTreeSet<String> {
        key_lines(&fs::read_to_string(self.site.world.path(self.files[at])).unwrap())
    }

    #[track_caller]
    fn until_rights_are(&self, lines: &[&str]) {
        for at in 0..3 {
            until("the member has the rights", || {
                key_lines(&self.run(at, "access list").out) == self.with_admin(lines)
            });
        }
    }

    /// Returns the message of the problem `rights_not_adopted`, or an empty text.
    fn unadopted(&self, at: usize) -> String {
        let status = self.run(at, "status --json").out;
        let status: serde_json::Value = serde_json::from_str(&status).unwrap();
        let mut problems = status["problems"].as_array().unwrap().iter();
        let problem = problems.find(|problem| problem["kind"] == "rights_not_adopted");
        problem.map_or_else(String::new, |problem| problem["message"].to_string())
    }
}

fn key_lines(text: &str) -> BTreeSet<String> {
    let lines = text.lines().filter(|line| !line.starts_with('#'));
    lines.map(str::to_owned).collect()
}
