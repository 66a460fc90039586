//! Data that released versions have written opens whole.

mod forwards;
mod primitives;
mod times;

use std::{
    fs,
    os::unix::fs::PermissionsExt,
    path::PathBuf,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use dhlrs_process_testkit::until;
use serde_json::Value as Json;

use crate::cluster::member::Site;
use crate::replicas::{copy, feeds, until_equal};
use crate::world::{Server, World, emulated_program, text};

const RELEASED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/released");
const COMMITS: [&str; 6] = [
    "24864c5", "0707850", "a7a8b6a", "47a1107", "9e6b590", "af13269",
];
/// The releases whose data has a rule store and a state hash.
const LATER_COMMITS: &[&str] = COMMITS.split_at(1).1;
/// The releases whose data has a counter, a mirror and a cluster.
const CLUSTER_COMMITS: &[&str] = COMMITS.split_at(2).1;
/// The releases whose data has a gateway with a backlog.
const GATEWAY_COMMITS: &[&str] = COMMITS.split_at(4).1;
/// The releases whose data has a hub and its backup. Each has the deadline of `lease` in the hub's store `main`, since the
/// Unix epoch.
const HUB_COMMITS: [(&str, Duration); 3] = [
    ("47a1107", Duration::from_secs(1_830_219_027)),
    ("9e6b590", Duration::from_secs(1_830_352_019)),
    ("af13269", Duration::from_secs(1_830_627_783)),
];
const FIELD: &str = "field=replicated";
const NOTES: &str = "notes=replicated";
const TODO: &str = "todo=replicated,principals=shared";
/// Covers the time between a look at the clock and a node's answer.
const LEASE_MARGIN: Duration = Duration::from_secs(120);

/// The data of one release, and a world for copies of it.
struct Release {
    commit: &'static str,
    world: World,
}

impl Release {
    fn new(commit: &'static str) -> Self {
        let world = World::new();
        Self { commit, world }
    }

    fn path(&self, name: &str) -> PathBuf {
        [RELEASED, self.commit, name].iter().collect()
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap()
    }

    /// Copies a file, and makes the copy private: Git keeps no permissions.
    fn file(&self, name: &str) -> PathBuf {
        let file = self.world.file(name, self.read(name));
        fs::set_permissions(&file, fs::Permissions::from_mode(0o600)).unwrap();
        file
    }

    /// Copies a released data directory.
    fn directory(&self, node: &str) -> PathBuf {
        let dir = self.world.path(node);
        copy(&self.path(node), &dir);
        self.file(&format!("{node}/identity"));
        dir
    }

    /// Starts the node of a released data directory, on a copy of the directory.
    fn open(&self, node: &str, store: &str, more: &[&str]) -> Server {
        let dir = self.directory(node);
        let name = format!("{node}/main");
        let words = ["--name", &name, "--data", text(&dir), "--store", store];
        self.world.serve(&[&words, more].concat())
    }

    #[track_caller]
    fn ask(&self, server: &Server, words: &[&str]) -> String {
        server.dhlrs(&self.world, words).ok()
    }

    #[track_caller]
    fn exports_the_same(&self, server: &Server, node: &str, store: &str) {
        let shown = self.ask(server, &["export", &format!("//{store}"), "--typed"]);
        // A rule store adds the names of its rules as a root attribute.
        let shown = match shown.rsplit_once(r#","names":""#) {
            Some((before, rest)) => before.to_owned() + rest.split_once('"').unwrap().1,
            None => shown,
        };
        let expected = self.read(&format!("{node}.{store}.json"));
        assert_eq!(shown, expected, "{}: {node}: {store}", self.commit);
    }

    /// Starts the site with its stores `main`, `todo` and `peaks`.
    fn open_site(&self) -> Server {
        self.file("peaks.rules");
        let stores = [
            "--store",
            TODO,
            "--store",
            "peaks=rules:peaks.rules,pace=1000",
        ];
        self.open("site", "main", &stores)
    }

    /// Compares the hub's store `main`. Its `lease` is compared only before the deadline.
    #[track_caller]
    fn has_main_of_the_hub(&self, server: &Server, node: &str, lease_end: Duration) {
        match (UNIX_EPOCH + lease_end).duration_since(SystemTime::now()) {
            Ok(left) if left > LEASE_MARGIN => {
                // The exports of the releases lack the expiry time.
                let shown = self.ask(server, &["export", "//main", "--typed"]);
                let (before, rest) = shown.split_once(r#""_ttl_ends":{"$dt":"#).unwrap();
                let lasting = before.to_owned() + rest.split_once('}').unwrap().1;
                assert_eq!(lasting, self.read(&format!("{node}.main.json")));
                let lease = json(&self.ask(server, &["expire", "//main/lease", "--json"]));
                let shown = Duration::from_millis(lease["ttl_ms"].as_u64().unwrap());
                assert!(shown.abs_diff(left) < LEASE_MARGIN, "{lease}, not {left:?}");
            }
            _ => {
                let lasting = |export: String| export.replace("[\"lease\",1,{}],\n", "");
                let shown = self.ask(server, &["export", "//main", "--typed"]);
                let expected = self.read(&format!("{node}.main.json"));
                assert_eq!(lasting(shown), lasting(expected));
            }
        }
    }
}

fn json(text: &str) -> Json {
    serde_json::from_str(text).unwrap()
}

fn json_lines(text: &str) -> Vec<Json> {
    text.lines().map(json).collect()
}

#[test]
fn owned_stores_export_the_same() {
    for release in COMMITS.map(Release::new) {
        let server = release.open("owned", "main=owned", &["--store", "second=owned"]);
        release.exports_the_same(&server, "owned", "main");
        release.exports_the_same(&server, "owned", "second");
        let fetch = ["fetch", "//main/orders.o1.note", "-"];
        assert_eq!(release.ask(&server, &fetch), "an attachment\n");
    }
}

#[test]
fn replicas_export_the_same_and_end_equal() {
    for release in COMMITS.map(Release::new) {
        let left = release.open("left", FIELD, &[]);
        release.exports_the_same(&left, "left", "field");
        let right = release.open("right", FIELD, &[]);
        release.exports_the_same(&right, "right", "field");
        drop(right);
        let right = release.open("right", FIELD, &["--connect", &left.url]);
        until_equal(&release.world, &[&left, &right]);
        release.ask(&left, &["set", "//field/one", "1"]);
        until_equal(&release.world, &[&left, &right]);
    }
}

#[test]
fn a_released_replica_starts_the_same_from_a_new_checkpoint() {
    for release in COMMITS.map(Release::new) {
        let node = release.open("left", FIELD, &[]);
        let hash = feeds(&release.world, &node)["state_hash"].clone();
        release.ask(&node, &["checkpoint", "//field"]);
        assert_eq!(node.terminate().code, 0);
        let dir = release.world.path("left");
        let words = [
            "--name",
            "left/main",
            "--data",
            text(&dir),
            "--store",
            FIELD,
        ];
        let node = release.world.serve(&words);
        release.exports_the_same(&node, "left", "field");
        assert_eq!(feeds(&release.world, &node)["state_hash"], hash);
    }
}

#[test]
fn replicas_of_all_releases_sync_with_each_other_and_share_new_records() {
    let releases = COMMITS.map(Release::new);
    let mut nodes: Vec<Server> = Vec::new();
    for release in &releases {
        let (dir, name) = (
            release.directory("left"),
            format!("of{}/main", release.commit),
        );
        let mut words = vec!["--name", &name, "--data", text(&dir), "--store", FIELD];
        words.extend(
            nodes
                .last()
                .iter()
                .flat_map(|last| ["--connect", last.url.as_str()]),
        );
        let node = release.world.serve(&words);
        let record = format!("//field/new.of{}", release.commit);
        release.ask(
            &node,
            &["set", &record, "--type", "json", r#"{"a":1,"b":{"c":2}}"#],
        );
        nodes.push(node);
    }
    let first = &releases[0];
    until_equal(&first.world, &Vec::from_iter(&nodes));
    for node in &nodes {
        for commit in COMMITS {
            let record = first.ask(node, &["get", &format!("//field/new.of{commit}")]);
            assert_eq!(json(&record), json(r#"{"a":1,"b":{"c":2}}"#));
        }
        assert_eq!(first.ask(node, &["get", "//field/a.b.c.d.e.f.g"]), "deep\n");
    }
}

#[test]
fn a_store_that_was_refused_opens_and_gives_all_to_a_newcomer() {
    let release = Release::new("24864c5");
    let server = release.open("refused", FIELD, &[]);
    release.exports_the_same(&server, "refused", "field");
    let words = [
        "--name",
        "new/main",
        "--store",
        FIELD,
        "--connect",
        &server.url,
    ];
    let newcomer = release.world.serve(&words);
    until_equal(&release.world, &[&server, &newcomer]);
    release.exports_the_same(&newcomer, "refused", "field");
}

#[test]
fn members_of_a_store_with_a_root_export_the_same_and_write_on() {
    for release in COMMITS.map(Release::new) {
        let key_file = release.file("root.key");
        let key = release
            .world
            .dhlrs(&["key", "--identity", text(&key_file)])
            .ok();
        let store = format!("ruled=replicated,root={}", key.trim());
        let base = release.open("base", &store, &["--root-key", text(&key_file)]);
        release.exports_the_same(&base, "base", "ruled");
        let member = release.open("member", &store, &["--connect", &base.url]);
        release.exports_the_same(&member, "member", "ruled");
        release.ask(&member, &["set", "//ruled/one", "1"]);
        until("the write arrives", || {
            base.dhlrs(&release.world, &["get", "//ruled/one"]).code == 0
        });
    }
}

#[test]
fn a_replica_keeps_its_state_hash() {
    for release in LATER_COMMITS.iter().copied().map(Release::new) {
        let left = release.open("left", FIELD, &[]);
        let now = json(&release.ask(&left, &["feeds", "//field", "--json"]));
        let then = json(&release.read("left.feeds.json"));
        let hash = then["state_hash"].as_str().unwrap();
        assert_eq!(now["state_hash"], hash);
    }
}

#[test]
fn a_counter_a_policy_and_their_mirror_go_on() {
    for release in CLUSTER_COMMITS.iter().copied().map(Release::new) {
        let mirror = "copy=mirror:till/main/stock";
        let edge = release.open("edge", mirror, &[]);
        release.exports_the_same(&edge, "edge", "copy");
        let till = release.open("till", "stock=replicated", &["--connect", &edge.url]);
        release.exports_the_same(&till, "till", "stock");
        release.ask(&till, &["set", "//stock/tea.peak", "3"]);
        release.ask(&till, &["add", "//stock/tea.sold", "4"]);
        let tea = || json(&release.ask(&edge, &["get", "//copy/tea"]));
        until("the mirror follows", || tea()["sold"] != 16);
        assert_eq!(tea(), json(r#"{"sold":20,"peak":9}"#));
        // The copy of a release may lack the order of its source.
        let status = crate::mirrors::status(&release.world, &edge, "//copy");
        assert_eq!(status["full_copies"], 1);
    }
}

#[test]
fn a_mirror_of_a_release_holds_its_copy_if_its_source_comes_back_empty() {
    let release = Release::new("af13269");
    let edge = release.open("edge", "copy=mirror:till/main/stock", &[]);
    let empty = ["--name", "till/main", "--data", "empty", "--store", "stock"];
    let _till = (release.world).serve(&[&empty[..], &["--connect", &edge.url]].concat());
    until("the mirror holds", || {
        release.ask(&edge, &["status"]).contains("--accept")
    });
    release.exports_the_same(&edge, "edge", "copy");
}

#[test]
fn the_members_of_a_release_export_the_same_and_write_on() {
    for release in CLUSTER_COMMITS.iter().copied().map(Release::new) {
        // The members had no secret. They need one where the owner of a socket cannot be read.
        members_go_on(&release, &Site::with_secret());
        if emulated_program().is_none() {
            members_go_on(&release, &Site::new());
        }
    }
}

fn members_go_on(release: &Release, site: &Site) {
    copy(&release.path("cluster"), &site.world.path(".dhlrs"));
    let members = site.three();
    site.dhlrs(&["set", "shop/any/shop/later", "1"]).ok();
    let expected = release.read("cluster.kept.json");
    for member in &members {
        let export = ["export", "--typed", "shop/any/shop/kept"];
        assert_eq!(site.dhlrs_at(member, &export).ok(), expected);
    }
}

#[test]
fn a_hub_and_its_guest_export_the_same_and_keep_their_rights() {
    for (commit, lease_end) in HUB_COMMITS {
        let release = Release::new(commit);
        release.file("hub.access");
        let hub = release.open("hub", "main", &["--store", NOTES, "--access", "hub.access"]);
        release.has_main_of_the_hub(&hub, "hub", lease_end);
        release.exports_the_same(&hub, "hub", "notes");

        // The guest remembers the hub's URL, and the hub has another port now.
        release.directory("guest");
        let known = release.read("guest/known-keys");
        let old_url = known.split_whitespace().last().unwrap();
        for file in ["guest/joined", "guest/known-keys"] {
            let moved = release.read(file).replace(old_url, &hub.url);
            release.world.file(file, moved);
        }
        // A paused hub cannot make up for data that the guest fails to read.
        hub.pause();
        let guest = release.world.serve(&["--data", "guest"]);
        assert_eq!(guest.name, "guest/main");
        release.exports_the_same(&guest, "guest", "notes");
        hub.resume();

        release.ask(&guest, &["set", "//notes/later", "1"]);
        release.ask(&hub, &["wait", "//notes/later", "1"]);
        let refused = guest.dhlrs(&release.world, &["get", "hub/main/main/n"]);
        assert!(refused.fails(3).contains("may not"), "{refused:?}");
    }
}

#[test]
fn a_backup_is_in_order_and_exports_the_same() {
    for (commit, lease_end) in HUB_COMMITS {
        let release = Release::new(commit);
        release.directory("saved");
        release.world.dhlrs(&["verify", "saved"]).ok();
        let restored = release.open("saved", "main", &["--store", NOTES]);
        release.has_main_of_the_hub(&restored, "saved", lease_end);
        release.exports_the_same(&restored, "hub", "notes");
    }
}

#[test]
fn kept_history_and_a_backup_restore_past_states() {
    for (commit, _) in HUB_COMMITS {
        let release = Release::new(commit);
        let server = release.world.serve(&["--store", "main"]);
        for source in ["hub", "saved"] {
            release.directory(source);
            for (revision, cards) in [("1", 2), ("4", 3)] {
                let restore = ["restore", "//main/doc", "--from", source, "--at", revision];
                release.ask(&server, &restore);
                let listed = release.ask(&server, &["ls", "//main/doc.cards"]);
                assert_eq!(listed.lines().count(), cards, "{source} at {revision}");
            }
        }
    }
}

#[test]
fn a_gateway_exports_the_same_and_delivers_its_backlog_once() {
    for release in GATEWAY_COMMITS.iter().copied().map(Release::new) {
        delivers_its_backlog_once(&release);
    }
}

fn delivers_its_backlog_once(release: &Release) {
    let centre = ["--name", "centre/main", "--store", "archive"];
    let centre = release.world.serve(&centre);
    let links = [
        "--forward",
        "keep,readings/log.**=centre/main/archive",
        "--connect",
        &centre.url,
    ];
    let gateway = release.open("gateway", "readings=owned,sync=5s", &links);
    release.exports_the_same(&gateway, "gateway", "readings");

    // A duplicate of the backlog would arrive before this write.
    release.ask(&gateway, &["set", "//readings/log.later", "1"]);
    // The archive delivers its backlog, and then collects until its records are named.
    release.ask(&centre, &["wait", "//archive/last"]);
    let status = release.ask(&gateway, &["status"]);
    assert!(status.contains("`keep=log.*,readings/log.**="), "{status}");
    gateway.terminate();
    centre
        .dhlrs(&release.world, &["get", "//archive/later"])
        .fails(1);
    let dir = release.world.path("gateway");
    let own = ["--data", text(&dir), "--store", "readings=owned,sync=5s"];
    let named = "keep=log.*,readings/log.**=centre/main/archive";
    let links = ["--forward", named, "--connect", &centre.url];
    let _gateway = release.world.serve(&[own, links].concat());
    let watch = ["watch", "//archive/**", "--from", "1", "--count", "20002"];
    let arrived = release.ask(&centre, &watch);
    let readings = (1..=20_000).map(|number| match number {
        ..=20 => format!("{number} insert k{} - -> {number}", number % 20),
        _ => format!(
            "{number} value k{} {} -> {number}",
            number % 20,
            number - 20
        ),
    });
    let last = ["20001 insert last - -> 1", "20002 insert later - -> 1"];
    let mut lines = arrived.lines();
    for expected in readings.chain(last.map(str::to_owned)) {
        assert_eq!(lines.next(), Some(expected.as_str()));
    }
}

#[test]
fn a_call_that_a_rule_has_made_is_not_made_again() {
    for release in LATER_COMMITS.iter().copied().map(Release::new) {
        release.file("wells.rules");
        let script = "#!/bin/sh\ncat >> noted\necho >> noted\n";
        let script = release.world.file("note.sh", script);
        fs::set_permissions(script, fs::Permissions::from_mode(0o755)).unwrap();
        let words = [
            "--store",
            "alarms=rules:wells.rules,reacts=here",
            "--function",
            "note=./note.sh",
        ];
        let office = release.open("office", "wells=replicated", &words);
        release.exports_the_same(&office, "office", "wells");
        release.exports_the_same(&office, "office", "alarms");

        // The call for a second well shows that the rule runs. A duplicate call for the first well would have come before it.
        release.ask(&office, &["set", "//wells/wells.w2.level", "0"]);
        let noted = || fs::read_to_string(release.world.path("noted")).unwrap_or_default();
        until("the call for the second well is done", || {
            noted().contains("valley 2")
                && json(&release.ask(&office, &["get", "//alarms/waiting"])) == json("{}")
        });
        assert!(!noted().contains("valley 1"), "{}", noted());
    }
}

#[test]
fn records_of_calls_count_as_before_and_an_unknown_zone_stops_no_rule() {
    let release = Release::new("0707850");
    release.file("desk.rules");
    let script = "#!/bin/sh\nprintf '%s\\n' \"$(cat)\" >> booked\n";
    let script = release.world.file("book.sh", script);
    fs::set_permissions(script, fs::Permissions::from_mode(0o755)).unwrap();
    let words = [
        "--store",
        "jobs=rules:desk.rules",
        "--function",
        "book=./book.sh",
    ];
    let desk = release.open("desk", "shop", &words);
    release.ask(&desk, &["set", "//shop/orders.new.state", "paid"]);
    let records = |state: &str| {
        let records = release.ask(&desk, &["ls", &format!("//jobs/{state}.book")]);
        records.lines().count()
    };
    until("the calls are done", || records("fired") == 3);
    assert_eq!(records("failed"), 1);

    // Only the unanswered call is retried, and it keeps its original key.
    let booked = fs::read_to_string(release.world.path("booked")).unwrap();
    assert_eq!(booked.lines().count(), 2, "{booked}");
    assert!(
        booked.contains(&release.read("desk.unanswered.json")),
        "{booked}"
    );
    let log = desk.terminate().err;
    let mut warnings = log.lines().filter(|line| line.contains("WARN"));
    assert!(
        warnings.any(|line| line.contains("no time zone \"Rome\"")),
        "{log}"
    );
}

#[test]
fn a_saved_rule_without_per_keeps_running_and_mending_it_repeats_no_call() {
    let words = [
        "--store",
        "alarms=rules:tanks.rules",
        "--function",
        "note=./note.sh",
    ];
    for is_edited_first in [false, true] {
        let release = Release::new("af13269");
        let script = release.world.file("note.sh", "#!/bin/sh\ncat >> noted\n");
        fs::set_permissions(script, fs::Permissions::from_mode(0o755)).unwrap();
        let saved = release.read("tanks.rules");
        let mended = saved.replace("\"low\"", "\"dry\" per t, t.level");
        release.world.file(
            "tanks.rules",
            if is_edited_first { &mended } else { &saved },
        );
        let plant = release.open("plant", "main", &words);
        let status = || plant.dhlrs(&release.world, &["rules", "status", "//alarms"]);
        release.ask(&plant, &["set", "//main/tanks.t2.level", "5"]);
        if !is_edited_first {
            release.ask(&plant, &["wait", "//alarms/fired.low.#1"]);
            assert!(status().out.contains("`per t, t.level`"), "{:?}", status());
            release.ask(&plant, &["rules", "load", "//alarms", "tanks.rules"]);
            release.world.file("tanks.rules", &mended);
            release.ask(&plant, &["rules", "load", "//alarms", "tanks.rules"]);
        }
        release.ask(&plant, &["wait", "//alarms/fired.dry.#1"]);
        status().ok();
        let noted = fs::read_to_string(release.world.path("noted")).unwrap();
        assert_eq!(
            (
                noted.matches("\"t1\"").count(),
                noted.matches("\"t2\"").count()
            ),
            (0, 1)
        );
    }
}

#[test]
fn a_store_with_a_root_keeps_its_grants() {
    let release = Release::new("af13269");
    let key_file = release.file("root.key");
    let then = json(&release.read("base.control.json"));
    let store = format!("ruled=replicated,root={}", then["root"].as_str().unwrap());
    let base = release.open("base", &store, &["--root-key", text(&key_file)]);
    let now = json(&release.ask(&base, &["control", "show", "//ruled", "--json"]));
    // The node may have added a compaction point since it started.
    assert!(now["mark"].as_u64() >= then["mark"].as_u64(), "{now}");
    let grants = |control: &Json| -> Vec<[Json; 5]> {
        let fields = ["author", "epoch", "prefix", "operations", "ended"];
        let feeds = control["feeds"].as_array().unwrap().iter();
        feeds
            .map(|feed| fields.map(|name| feed[name].clone()))
            .collect()
    };
    assert_eq!(grants(&now), grants(&then));
}

#[test]
fn the_history_of_an_owned_store_keeps_its_principals_and_reasons() {
    let release = Release::new("af13269");
    let site = release.open_site();
    release.exports_the_same(&site, "site", "main");
    let log = release.ask(&site, &["log", "//main/wells", "--json"]);
    let old = json_lines(&release.read("site.log.json"));
    assert_eq!(json_lines(&log), old);
    release.ask(&site, &["set", "//main/wells.w1.level", "6"]);
    let log = json_lines(&release.ask(&site, &["log", "//main/wells", "--json"]));
    assert_eq!(log[1..], old);
    assert!(log[0]["principal"].is_string() && log[0]["principal"] != old[0]["principal"]);
}

#[test]
fn the_history_of_a_cluster_keeps_its_principals_and_times() {
    let release = Release::new("af13269");
    copy(&release.path("cluster"), &release.world.path("cluster"));
    let words = "log //shop/kept --from cluster/shop/1 --json --limit 30";
    let log = release.world.dhlrs(&Vec::from_iter(words.split(' '))).ok();
    assert_eq!(
        json_lines(&log),
        json_lines(&release.read("cluster.log.json"))
    );
}

#[test]
fn an_own_fact_of_rules_is_kept_and_goes_on() {
    let release = Release::new("af13269");
    let site = release.open_site();
    // The peak is 9, and the level is 4. Rules that had lost the fact would conclude a peak of 4.
    release.exports_the_same(&site, "site", "peaks");
    release.ask(&site, &["set", "//main/wells.w1.level", "6"]);
    release.ask(&site, &["set", "//main/wells.w2.level", "1"]);
    release.ask(&site, &["wait", "//peaks/Peak.w2.level", "1"]);
    assert_eq!(release.ask(&site, &["get", "//peaks/Peak.w1.level"]), "9\n");
    release.ask(&site, &["set", "//main/wells.w1.level", "12"]);
    release.ask(&site, &["wait", "//peaks/Peak.w1.level", "12"]);
}

#[test]
fn each_replica_keeps_the_principals_of_the_other() {
    let release = Release::new("af13269");
    let principal = &json_lines(&release.read("site.log.json"))[0]["principal"];
    for replica in [release.open_site(), release.open("van", TODO, &[])] {
        let events = json_lines(&release.ask(&replica, &["log", "//todo", "--json"]));
        for node in ["site/main", "van/main"] {
            assert!(events.iter().any(|event| event["node"] == node), "{node}");
        }
        for event in &events {
            assert_eq!(&event["principal"], principal, "{}: {event}", replica.name);
        }
    }
}

#[test]
fn the_conflict_of_a_removed_record_is_kept_and_restores_the_record() {
    let release = Release::new("af13269");
    let conflict = json(&release.read("site.conflicts.json"));
    let conflicts =
        |replica: &Server| json_lines(&release.ask(replica, &["conflicts", "//todo", "--json"]));
    let site = release.open_site();
    let van = release.open("van", TODO, &[]);
    for (replica, node) in [(&site, "site"), (&van, "van")] {
        release.exports_the_same(replica, node, "todo");
        assert_eq!(
            conflicts(replica),
            std::slice::from_ref(&conflict),
            "{node}"
        );
    }

    drop(van);
    let van = release.open("van", TODO, &["--connect", &site.url]);
    let record = format!("//todo/{}", conflict["path"].as_str().unwrap());
    release.ask(&site, &["conflicts", &record, "--restore"]);
    release.ask(&van, &["wait", &format!("{record}.done"), "true"]);
    assert_eq!(
        json(&release.ask(&van, &["get", &record])),
        conflict["record"]
    );
    until("the conflict is settled", || conflicts(&van).is_empty());
}
