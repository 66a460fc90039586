//! Access files, and the commands that change a running node.

mod attributions;
mod callers;
mod defaults;
mod grants;
mod invitations;
mod life;
mod members;
mod names;
mod principals;
mod proxy;
mod reloading;
mod removals;
mod returns;
mod sockets;
mod table;
mod tunnel;

use std::fs;

use dhlrs::{Identity, Node, RefusalKind};
use dhlrs_process_testkit::until;

use crate::cluster::member::Site;
use crate::desk::says;
use crate::world::{Done, Running, Server, World};

fn words(line: &str) -> Vec<&str> {
    line.split_whitespace().collect()
}

/// A node with an access file and a root. It keeps its port over a restart.
pub(crate) struct Office {
    pub(crate) node: Server,
    pub(crate) world: World,
}

impl Office {
    pub(crate) fn new() -> Self {
        let (world, [port]) = (World::new(), dhlrs_broker_testkit::free_ports().unwrap());
        world.dhlrs(&["key", "--identity", "root"]).ok();
        Self::start(world, &format!("ws://127.0.0.1:{port}"))
    }

    fn start(world: World, url: &str) -> Self {
        let line = format!(
            "--name office/main --data office --access keys --root-key root --store main --store prices=replicated --listen {url}"
        );
        Self {
            node: world.serve(&words(&line)),
            world,
        }
    }

    fn crashed(self) -> Self {
        let url = self.node.url.clone();
        self.node.kill();
        Self::start(self.world, &url)
    }

    pub(crate) fn run(&self, line: &str) -> Done {
        self.at(&self.node, line)
    }

    pub(crate) fn at(&self, node: &Server, line: &str) -> Done {
        self.world
            .dhlrs(&words(&format!("{line} --via {}", node.url)))
    }

    pub(crate) fn key(&self, file: &str) -> String {
        self.world
            .dhlrs(&["key", "--identity", file])
            .ok()
            .trim()
            .to_owned()
    }

    fn file(&self) -> String {
        fs::read_to_string(self.world.path("keys")).unwrap()
    }
}

#[test]
fn removing_never_widens_and_keeps_the_other_lines() {
    let office = Office::new();
    let key = office.key("anna");
    office
        .world
        .file("keys", format!("# staff\n\n{key}=anna   read prices\n"));
    office.run("access add anna write main/a main/b.c").ok();
    says(
        &office.run("access add anna write main read prices"),
        2,
        &["one right"],
    );
    says(
        &office.run("access add anna admin main"),
        2,
        &["cannot have scopes"],
    );
    says(
        &office.run("access add ana read main"),
        1,
        &["neither a key"],
    );
    says(
        &office.run("access rm anna main/a.x"),
        3,
        &["nothing was removed"],
    );
    says(&office.run("access list --identity anna"), 3, &["admin"]);
    office.run("access rm anna main/b").ok();
    office.run("set //main/a.x 1 --identity anna").ok();
    says(
        &office.run("set //main/b.c 1 --identity anna"),
        3,
        &["may not write main/b.c"],
    );
    office.run("access rm anna main/a").ok();
    assert_eq!(
        office.file(),
        format!("# staff\n\n{key}=anna   read prices\n")
    );
    assert_eq!(
        office.run("access list").ok(),
        format!("{key}=anna/main read prices\n")
    );
    says(
        &office.run("access rm anna main"),
        1,
        &["nothing to remove"],
    );
}

#[test]
fn a_watch_outlasts_a_new_right_and_ends_with_its_own() {
    let office = Office::new();
    office
        .run(&format!("access add {}=anna read main", office.key("anna")))
        .ok();
    let mut watch = Running::of(
        office
            .world
            .command(&office.node.words(&words("watch //main --identity anna")))
            .spawn()
            .unwrap(),
    );
    watch.note();
    office.run("access add anna read prices").ok();
    office.run("set //main/a 1").ok();
    assert!(watch.line().contains("insert a"));
    office.run("access rm anna main").ok();
    says(&watch.end(), 3, &["may not read main"]);
}

#[tokio::test]
async fn a_denied_write_fails_alone() {
    let (office, identity) = (Office::new(), Identity::from_seed([3; 32]));
    office
        .run(&format!("access add {} write main/mine", identity.key()))
        .ok();
    let node = Node::client(&office.node.url)
        .unwrap()
        .identity(identity)
        .start()
        .await
        .unwrap();
    let patience = std::time::Duration::from_secs(60);
    node.connected(patience).await.unwrap();
    let store = node.store("office/main/main").await.unwrap();
    let writes = (0..30).map(|n| {
        store
            .set(if n % 3 == 1 { "other" } else { "mine" }, n)
            .timeout(patience)
            .into_future()
    });
    for (n, answer) in futures_util::future::join_all(writes)
        .await
        .into_iter()
        .enumerate()
    {
        assert_eq!(
            answer
                .err()
                .map(|error| (error.refusal(), error.outcome_unknown())),
            (n % 3 == 1).then_some((Some(RefusalKind::Denied), false))
        );
    }
}

#[test]
fn an_added_store_opens_again_after_a_crash() {
    let office = Office::new();
    for line in [
        "store add sales=replicated",
        "store add notes",
        "store add notes",
    ] {
        office.run(line).ok();
    }
    says(
        &office.run("store add notes=replicated"),
        3,
        &["of the kind `owned`"],
    );
    says(
        &office.run("store add x=owned,sync=5s"),
        2,
        &["serve --store"],
    );
    office.world.file("photo", "pixels");
    office.run("attach //notes/a photo").ok();
    let office = office.crashed();
    office.run("control show //sales").ok();
    assert_eq!(office.run("fetch //notes/a -").ok(), "pixels");
}

#[test]
fn allow_cannot_widen_the_file() {
    let (world, key) = (World::new(), Identity::from_seed([3; 32]).key());
    world.file("keys", format!("{key} read main\n"));
    for (allowed, said) in [
        ("any".to_owned(), "cannot be combined with"),
        (key.to_string(), "cannot be listed"),
    ] {
        says(
            &world.dhlrs(&words(&format!(
                "serve --listen ws://127.0.0.1:0 --access keys --allow {allowed}"
            ))),
            2,
            &[said],
        );
    }
}

#[test]
fn a_pinned_key_gives_a_dialled_peer_no_right() {
    let world = World::new();
    let hub = world.serve(&["--name", "hub/main"]);
    let pump = world.serve(&[
        "--access",
        "keys",
        "--connect",
        &format!("{}?key={}", hub.url, hub.key),
    ]);
    until("the link is refused", || {
        pump.dhlrs(&world, &["status"])
            .ok()
            .contains("the key is not listed here")
    });
    assert_eq!(hub.dhlrs(&world, &["ls"]).ok().lines().count(), 1);
}

#[test]
fn a_change_of_the_rights_reaches_all_members_and_names_the_absent_one() {
    let site = Site::new();
    let members = ["a", "b", "c"].map(|file| site.spawn(site.serve(&["--access", file])));
    until("all are members", || {
        site.dhlrs_at(&members[0], &["cluster", "members"])
            .out
            .matches("voter")
            .count()
            == 2
    });
    let key = site.world.dhlrs(&["key", "--identity", "anna"]).ok();
    let added = site
        .dhlrs_at(
            &members[0],
            &["access", "add", key.trim(), "write", "shop/mine"],
        )
        .ok();
    assert_eq!(added.matches(" the change").count(), 3, "{added}");
    for member in &members {
        site.dhlrs_at(member, &words("add shop/any/shop/mine 1 --identity anna"))
            .ok();
        site.dhlrs_at(member, &words("get shop/any/shop --identity anna"))
            .fails(3);
    }
    let admin = format!("{} admin\n", site.world.dhlrs(&["key"]).ok().trim());
    members[2].signal("-KILL");
    let removed = site.dhlrs_at(&members[0], &["access", "rm", key.trim()]);
    says(&removed, 0, &["some members have not confirmed"]);
    assert!(
        removed.out.contains(&format!(
            "{} has not confirmed the change",
            members[2].ready().0
        )),
        "{removed:?}"
    );
    let read = |file| {
        let text = fs::read_to_string(site.world.path(file)).unwrap();
        let (stamp, lines) = text.split_once('\n').unwrap();
        assert!(stamp.starts_with("# cluster rights "), "{text}");
        lines.replace(&admin, "").replace(key.trim(), "KEY")
    };
    until("the running members have written their files", || {
        ["a", "b"].map(read) == ["# removals KEY 1\n"; 2]
    });
    assert!(!read("c").contains("removals"));
}

#[test]
fn a_key_with_a_path_writes_searches_and_removes_documents() {
    let office = Office::new();
    office
        .run(&format!(
            "access add {} write main/a prices/a",
            office.key("anna")
        ))
        .ok();
    office
        .run(&format!("grant //prices {} a", office.key("anna")))
        .ok();
    for store in ["main", "prices"] {
        let run = |command: &str, rest: &str| {
            office.run(&format!("{command} //{store}/a{rest} --identity anna"))
        };
        run("set", r#" --type json [{"n":2},{"n":1}]"#).ok();
        run("query", ".* --fields #parent.#parent").fails(3);
        says(
            &run("rm", ".* --where n>0 --sort m --limit 1"),
            3,
            &["nothing was removed"],
        );
        run("rm", ".* --where n>0 --sort n --limit 1").ok();
        assert_eq!(run("export", "").ok().replace('\n', ""), r#"[{"n":2}]"#);
    }
}

#[test]
fn a_slip_in_an_edit_is_refused_or_noted() {
    let office = Office::new();
    let add = |rest: &str| office.run(&format!("access add {}=anna {rest}", office.key("anna")));
    says(&add("write main/"), 2, &["slash"]);
    says(&office.run("invite shop --write main/"), 2, &["slash"]);
    says(&add("read main/a, main/b"), 2, &["commas"]);
    assert!(add("read pricse").err.contains("has no store pricse"));
    office.run("--require-encryption access rm anna").ok();
    office.run("access list --identity anna").fails(3);
    office
        .run(&format!("access add {} admin", office.key("boss")))
        .ok();
    let removed = office.run(&format!("access rm {}", office.key("identity")));
    assert!(removed.err.contains("no longer an admin"), "{removed:?}");
}

#[test]
fn a_key_that_is_deleted_by_hand_stays_out_until_it_has_a_line() {
    let office = Office::new();
    let key = office.key("kim");
    office.run(&format!("access add {key}=kim read main")).ok();
    office.world.file("keys", "# nobody\n");
    until("the key is out", || {
        office.run("get //main --identity kim").code == 3
    });
    assert_eq!(office.file(), "# nobody\n");
    let office = office.crashed();
    office.run("get //main --identity kim").fails(3);
    office.run("access add kim read main").fails(1);
    office.run(&format!("access add {key} read main")).ok();
    office.run("get //main --identity kim").ok();

    let url = office.node.url.clone();
    office.node.kill();
    office.world.file("keys", "");
    let office = Office::start(office.world, &url);
    office.run("get //main --identity kim").fails(3);
    office.run("grant //prices kim").fails(1);
}
