//! The history that a key, an access token and a JWT with the scope `users.ida` see.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use dhlrs::{Identity, RefusalKind};
use dhlrs_broker_testkit::skip_without;
use serde_json::Value;

use super::super::callers::{TOKEN, jwt, jwt_file, private_file};
use super::super::words;
use super::{client, user};
use crate::world::{Done, Server, World};

struct Tenants {
    node: Server,
    /// The commands that print the JSON of `?history` or `?at=…`, for a path in `$1` and a point in `$2`.
    callers: [(String, String); 3],
    world: World,
}

impl Tenants {
    fn new(store: &str) -> Self {
        let world = World::new();
        let key = |file| world.dhlrs(&["key", "--identity", file]).ok();
        let (ida, boss) = (key("ida"), key("identity"));
        let (ida, boss, other) = (ida.trim(), boss.trim(), user().key());
        world.file(
            "keys",
            format!(
                "{boss}=boss admin\n{ida}=ida write main/users.ida\n{other} read main/users.ida\n"
            ),
        );
        private_file(&world, "tokens", &format!("{TOKEN} write main/users.ida\n"));
        jwt_file(&world, "write main/users.{sub}\n");
        let mut node = world.serve(&words(&format!(
            "--name a/b --data data --store {store} --access keys --http 127.0.0.1:0 --http-tokens tokens --http-jwt jwt"
        )));
        let url = format!("http://{}/v2/stores/main", node.http_address());
        let http = |token: &str| {
            let curl = format!("curl -s -H 'Authorization: Bearer {token}' {url}/$1");
            (format!("{curl}?history"), format!("{curl}?at=$2"))
        };
        let of_key = (
            "dhlrs log //main/$1 --identity ida --json | paste -sd, | sed 's/.*/[&]/'".to_owned(),
            "dhlrs get //main/$1 --identity ida --at $2".to_owned(),
        );
        Self {
            callers: [of_key, http(TOKEN), http(&jwt(&world))],
            node,
            world,
        }
    }

    fn run(&self, script: &str) -> Done {
        let mut shell = self.world.shell(&format!("set -e; {script}"));
        Done::of(shell.env("DHLRS_URL", &self.node.url).spawn().unwrap())
    }

    fn ask(&self, command: &str, arguments: &str) -> String {
        self.run(&format!("set -- {arguments}; {command}")).out
    }
}

#[test]
fn a_scope_shows_what_was_written_in_it_and_nothing_from_outside() {
    if skip_without(&["openssl", "curl"]) {
        return;
    }
    for store in ["main", "main=replicated"] {
        let tenants = Tenants::new(store);
        let revisions = tenants.run(
            r#"dhlrs set //main/users secret-ancestor; dhlrs rm //main/users
            dhlrs set //main/users.ida.own first --identity ida --reason mine
            dhlrs set //main/users.ida.own second --reason secret-reason
            dhlrs set //main/users.secret.given secret-before; dhlrs set '//main/users.secret.given?a' secret-attribute
            dhlrs rm '//main/users.secret.given?a'; dhlrs set //main/users.secret.given gift
            dhlrs mv //main/users.secret.given //main/users.ida.given
            dhlrs set //main/users.ida.taken loan; dhlrs mv //main/users.ida.taken //main/users.secret.taken
            dhlrs set //main/users.secret.taken secret-after
            dhlrs mv //main/users.secret.taken //main/users.secret.further; dhlrs set //main/users.secret.further back
            dhlrs mv //main/users.secret.further //main/users.ida.taken"#,
        );
        let last = revisions
            .ok()
            .lines()
            .filter_map(|line| line.parse::<u64>().ok())
            .max()
            .unwrap()
            + 1;
        let stamps = tenants.run("dhlrs log //main | cut -f1").ok();
        for (number, (history, past)) in tenants.callers.iter().enumerate() {
            let log = tenants.ask(history, "users.ida");
            let entries: Vec<Value> = serde_json::from_str(&log).unwrap();
            let has = |value: &str| entries.iter().any(|entry| entry["value"] == value);
            assert!(has("first") && has("second") && has("loan"), "{log}");
            let is_own = store == "main" && number == 0;
            assert_eq!(log.contains("mine"), is_own, "{log}");
            assert_eq!(log.contains("key:ida"), is_own, "{log}");
            let mut seen = log;
            for path in ["users.ida.given", "users.ida.taken"] {
                seen += &tenants.ask(history, path);
                let points = (1..last).map(|revision| revision.to_string());
                let points = Vec::from_iter(points.chain(stamps.lines().map(str::to_owned)));
                let each = format!(
                    "for at in {}; do set -- {path} $at; {past} || :; done",
                    points.join(" ")
                );
                seen += &tenants.run(&each).out;
            }
            assert!(seen.contains("gift"), "{seen}");
            assert!(
                !seen.contains("secret") && !seen.contains("boss"),
                "{store}: {seen}"
            );
        }
        tenants
            .run("dhlrs restore //main/users.ida --identity ida")
            .fails(3);
    }
}

#[test]
fn a_changed_ancestor_shows_only_its_effect_on_the_scope() {
    if skip_without(&["openssl", "curl"]) {
        return;
    }
    let tenants = Tenants::new("main");
    let many = String::from_iter((0..20_000).map(|n| format!(r#""k{n}":1,"#)));
    tenants.world.file(
        "large.json",
        format!(r#"{{"ida":{{{many}"n":2}},"secret":1}}"#),
    );
    tenants
        .run(
            r#"dhlrs set //main/secret '{"ida":{"n":1},"secret":1}' --type json; dhlrs mv //main/secret //main/users
            dhlrs import //main/users large.json --timeout 1m; dhlrs rm //main/users --timeout 1m"#,
        )
        .ok();
    let log = tenants.run("dhlrs log //main/users.ida --identity ida --json --timeout 1m");
    let log = log.ok();
    assert!(!log.contains("secret"));
    let entries = Vec::from_iter(log.lines().map(|line| line.parse::<Value>().unwrap()));
    let summary = |entry: &Value| format!("{} {}", entry["kind"], entry["path"]);
    assert_eq!(summary(&entries[0]), r#""remove" "users.ida""#);
    assert_eq!(entries[0].get("old_nodes"), None);
    assert_eq!(summary(entries.last().unwrap()), r#""insert" "users.ida""#);
    let is_inside = |entry: &Value| entry["path"].as_str().unwrap().starts_with("users.ida");
    assert!(entries.iter().all(is_inside));
}

#[tokio::test]
async fn an_admin_does_not_wait_for_the_queued_reads_of_a_scope() {
    if skip_without(&["openssl"]) {
        return;
    }
    let tenants = Tenants::new("main");
    tenants
        .run(r"seq 5000 | sed 's|^|//main/users.ida.n\t|' | dhlrs set --stdin --timeout 1m")
        .ok();
    let (address, patience) = ("a/b/main".parse().unwrap(), Duration::from_secs(300));
    let admin = Identity::load_or_create(tenants.world.path("identity")).unwrap();
    let admin = client(&tenants.node.url, admin).await;
    let user = client(&tenants.node.url, user()).await;
    let read_as_admin = || admin.remote(&address).change_log("users").limit(1);
    // Each queue has its own cache. Without this read, the admin's first replay would race that of the scope.
    read_as_admin().timeout(patience).await.unwrap();
    let answered = Arc::new(AtomicUsize::new(0));
    let mut reads = tokio::task::JoinSet::new();
    for _ in 0..100 {
        let read = user.remote(&address).change_log("users.ida").limit(1);
        let answered = answered.clone();
        reads.spawn(async move {
            let result = read.timeout(patience).await;
            answered.fetch_add(result.is_ok().into(), Ordering::Relaxed);
            result.err().and_then(|error| error.refusal())
        });
    }
    while reads.join_next().await.unwrap().unwrap() != Some(RefusalKind::Overloaded) {}
    let before = answered.load(Ordering::Relaxed);
    let page = read_as_admin().timeout(patience).await.unwrap();
    assert_eq!(page.changes.len(), 1);
    // In the order of arrival, 64 would be ahead.
    assert!(answered.load(Ordering::Relaxed) - before < 32);
}
