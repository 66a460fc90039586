//! The life of a cluster under `--require-auth`, by the commands of the cluster guide.

use std::fs;

use super::words;
use crate::cluster::member::{Member, Site};
use crate::desk::says;
use crate::world::Done;

const OLD: &str = "the secret with which the cluster began";
const NEW: &str = "the secret that the cluster has later on";
const HISTORY: &str = "log shop/any/shop/sales.first --json";
/// The values of `$DHLRS_SECRET` and `$DHLRS_OTHER_SECRET`.
type Secrets = [&'static str; 2];

/// Three members, each with its access file on its own disk.
struct Life {
    members: [Option<Member>; 3],
    site: Site,
}

#[test]
fn the_rights_and_the_history_outlive_every_disk_the_secret_and_the_cluster() {
    let mut life = Life {
        members: [None, None, None],
        site: Site::new(),
    };
    life.start(&[0, 1, 2], [OLD, ""]);
    for (name, right) in [("till", "write"), ("audit", "read"), ("temp", "write")] {
        let key = life.site.world.dhlrs(&["key", "--identity", name]).ok();
        life.run(
            0,
            &format!("access add {}={name} {right} shop/sales", key.trim()),
        )
        .ok();
    }
    life.run(
        1,
        "set shop/any/shop/sales.first 7 --identity temp --reason opening",
    )
    .ok();
    life.run(2, "access rm temp").ok();
    let list = life.run(0, "access list").ok();
    assert_eq!(list.matches(" admin").count(), 1, "{list}");
    life.check(&list);
    let history = life.run(0, HISTORY).ok();
    assert!(
        history.contains("key:temp/main") && history.contains("opening"),
        "{history}"
    );

    // More than the log of one checkpoint, so that a new member gets a snapshot.
    let filler = format!(
        "printf 'shop/any/shop/filler\\tx%0400000d\\n' $(seq 180) | dhlrs set --stdin --timeout 3m --via {}",
        life.site.url(0)
    );
    Done::of(life.site.world.shell(&filler).spawn().unwrap()).ok();
    life.run(0, "rm shop/any/shop/filler").ok();
    for at in 0..3 {
        life.stop(at);
        fs::remove_dir_all(life.site.world.path(&disk(at))).unwrap();
        life.start(&[at], [OLD, ""]);
        life.check(&list);
    }
    assert_eq!(life.run(2, HISTORY).ok(), history);

    for secrets in [[OLD, NEW], [NEW, OLD], [NEW, ""]] {
        for at in 0..3 {
            life.stop(at);
            // While the second member is away, the quorum consists of two members with different settings.
            life.run(
                (at + 1) % 3,
                "add shop/any/shop/sales.count 1 --identity till",
            )
            .ok();
            life.start(&[at], secrets);
        }
        life.check(&list);
        life.status_with(NEW).ok();
        assert_eq!(life.status_with(OLD).code == 0, secrets.contains(&OLD));
    }

    life.run(1, "backup backup").ok();
    life.members = [None, None, None];
    let restore = "rm -r disk-? && mkdir -p disk-0/shop && cp -r backup disk-0/shop/1 && dhlrs cluster recover disk-0/shop/1";
    Done::of(life.site.world.shell(restore).spawn().unwrap()).ok();
    life.start(&[0], [NEW, ""]);
    life.start(&[1, 2], [NEW, ""]);
    life.check(&list);
    assert_eq!(life.run(2, "get shop/any/shop/sales.count").ok(), "9\n");
    assert_eq!(life.run(1, HISTORY).ok(), history);
}

fn disk(at: usize) -> String {
    format!("disk-{at}")
}

impl Life {
    /// Starts these members, and waits until they are ready.
    fn start(&mut self, members: &[usize], [secret, other]: Secrets) {
        for &at in members {
            let (disk, url) = (disk(at), self.site.url(at));
            fs::create_dir_all(self.site.world.path(&disk)).unwrap();
            let line = format!("--require-auth --data {disk} --access {disk}/keys --listen {url}");
            let mut command = self.site.serve(&words(&line));
            command
                .env("DHLRS_SECRET", secret)
                .env("DHLRS_OTHER_SECRET", other);
            self.members[at] = Some(self.site.spawn(command));
        }
        for member in self.members.iter().flatten() {
            member.ready();
        }
    }

    fn stop(&mut self, at: usize) {
        let member = self.members[at].take().unwrap();
        member.signal("-TERM");
        assert_eq!(member.exit_code(), Some(0));
    }

    /// Runs a command at one member, by default with the key of the first admin.
    fn run(&self, at: usize, line: &str) -> Done {
        self.site
            .dhlrs_at(self.members[at].as_ref().unwrap(), &words(line))
    }

    fn status_with(&self, secret: &str) -> Done {
        let via = self.site.via();
        let mut command = self
            .site
            .world
            .command(&["status", "--timeout", "60s", "--via", &via]);
        command
            .env_remove("DHLRS_IDENTITY")
            .env("DHLRS_SECRET", secret);
        Done::of(command.spawn().unwrap())
    }

    /// Checks that each member has this list, and enforces it. A member that is ready needs no further time.
    #[track_caller]
    fn check(&self, list: &str) {
        let sorted =
            |list: &str| std::collections::BTreeSet::from_iter(list.lines().map(str::to_owned));
        for at in 0..3 {
            assert_eq!(sorted(&self.run(at, "access list").ok()), sorted(list));
            self.run(at, "set shop/any/shop/sales.last 1 --identity till")
                .ok();
            assert_eq!(
                self.run(at, "get shop/any/shop/sales.first --identity audit")
                    .ok(),
                "7\n"
            );
            let refused = self.run(at, "get shop/any/shop/sales.first --identity temp");
            assert!(
                refused.code != 0 && refused.err.contains("not listed"),
                "{refused:?}"
            );
            let file =
                fs::read_to_string(self.site.world.path(&format!("{}/keys", disk(at)))).unwrap();
            assert!(file.contains("=temp/main 1"), "{file}");
        }
    }
}

#[test]
fn the_other_secret_needs_a_secret_and_its_length() {
    let site = Site::new();
    for (secret, other, said) in [
        ("", NEW, "needs $DHLRS_SECRET"),
        (OLD, "short", "needs at least 32"),
    ] {
        let mut command = site.serve(&["--peer", &site.peers()[0]]);
        command
            .env("DHLRS_SECRET", secret)
            .env("DHLRS_OTHER_SECRET", other);
        says(&Done::of(command.spawn().unwrap()), 2, &[said]);
    }
}
