//! A cluster of 0.1.3 keeps its rights, locks, expiring keys, jobs and actors through the upgrade.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use dhlrs::cluster::{Cluster, ClusterConfig, actor};
use dhlrs_process_testkit::{PATIENCE, until};
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use tokio::runtime::Runtime;
use tokio::time::timeout;

use super::Release;
use crate::cluster::member::{Member, Site};
use crate::replicas::copy;
use crate::world::{Done, text};

/// The expiry time of `maps.codes.far`: the start of the year 2100.
const FAR: Duration = Duration::from_secs(4_102_444_800);
/// Covers the time that the test has run.
const MARGIN: Duration = Duration::from_secs(600);

#[derive(Default, Serialize, Deserialize)]
struct Till {
    sales: u32,
}

#[actor]
impl Till {
    fn sell(&mut self) -> u32 {
        self.sales += 1;
        self.sales
    }
}

#[test]
fn a_cluster_keeps_its_rights_locks_deadlines_jobs_and_actors() {
    let upgraded = Upgraded::new();
    let members = upgraded.start();
    upgraded.has_its_rights(&members);
    upgraded.has_its_held_entries();
    upgraded.with_program(async |cluster| {
        keeps_its_claims(cluster).await;
        frees_the_claims_of_a_dead_program(cluster).await;
        expires_its_keys(cluster).await;
        delivers_its_jobs(cluster).await;
        let till = cluster.spawn_actor::<Till>("front").await.unwrap();
        assert_eq!(till.sell().await.unwrap(), 42);
        let state = cluster.store().get_into::<Json>("actors.Till.front").await;
        let expected = json!({ "sales": 42, "note": "of another version" });
        assert_eq!(state.unwrap(), Some(expected));
    });

    // This start reads what the upgrade has written.
    drop(members);
    let members = upgraded.start();
    upgraded.has_its_rights(&members);
    upgraded.has_its_held_entries();
    upgraded.with_program(keeps_its_claims);
    upgraded.passes_its_lock_on();
}

struct Upgraded {
    release: Release,
    site: Site,
}

impl Upgraded {
    fn new() -> Self {
        let (release, site) = (Release::new("af13269"), Site::with_secret());
        copy(
            &release.path("primitives"),
            &release.world.path("primitives"),
        );
        for user in ["admin", "clerk", "auditor", "stray"] {
            release.file(&format!("primitives/{user}.key"));
        }
        Self { release, site }
    }

    fn path(&self, name: &str) -> String {
        text(&self.release.world.path("primitives").join(name)).to_owned()
    }

    /// Starts the members in the order of their directories, each with its own access file.
    fn start(&self) -> [Member; 3] {
        let members = ["1.access", "2.access", "3.access"].map(|file| {
            let words = ["--data", &self.path("data"), "--access", &self.path(file)];
            let member = self.site.spawn(self.site.serve(&words));
            member.says("shop: ");
            member
        });
        members.iter().for_each(|member| drop(member.ready()));
        members
    }

    fn at(&self, member: &Member, user: &str, words: &[&str]) -> Done {
        let key = self.path(&format!("{user}.key"));
        self.site
            .dhlrs_at(member, &[words, &["--identity", &key]].concat())
    }

    fn admin(&self, words: &[&str]) -> Done {
        let (key, via) = (self.path("admin.key"), self.site.via());
        let options = ["--identity", &key, "--via", &via, "--timeout", "60s"];
        self.site
            .world
            .dhlrs(&[&words[..1], &options, &words[1..]].concat())
    }

    fn has_its_rights(&self, members: &[Member; 3]) {
        let (order, other) = ("shop/any/shop/orders.o1", "shop/any/shop/other");
        for member in members {
            assert_eq!(self.at(member, "auditor", &["get", order]).ok(), "paid\n");
            self.at(member, "clerk", &["set", "shop/any/shop/orders.o2", "new"])
                .ok();
            for (user, address) in [("auditor", order), ("clerk", other)] {
                let refused = self.at(member, user, &["set", address, "1"]);
                assert!(refused.fails(3).contains("may not"), "{refused:?}");
            }
            // Only one of the three files had this key.
            self.at(member, "stray", &["get", order]).fails(3);
            until("the status lists the line that is no right", || {
                let status = super::json(&self.at(member, "admin", &["status", "--json"]).out);
                status["problems"]
                    .as_array()
                    .unwrap()
                    .iter()
                    .any(|problem| {
                        problem["kind"] == "rights_not_adopted"
                            && problem["message"].as_str().unwrap().contains("=stray")
                    })
            });
        }
    }

    fn holder(&self) -> String {
        self.release
            .read("primitives/report.holder")
            .trim()
            .to_owned()
    }

    /// A command holds the lock `report` for an hour, and another one keeps `online.till` alive for two.
    fn has_its_held_entries(&self) {
        let attempt = [
            "lock",
            "shop/any/shop/locks.report",
            "--no-wait",
            "--",
            "true",
        ];
        self.admin(&attempt).fails(3);
        let fenced = [
            "set",
            "shop/any/shop/report",
            "1",
            "--if-locked",
            &self.holder(),
        ];
        self.admin(&fenced).ok();
        let left = self.admin(&["expire", "shop/any/shop/online.till", "--json"]);
        let left = Duration::from_millis(super::json(&left.ok())["ttl_ms"].as_u64().unwrap());
        assert!(left.abs_diff(Duration::from_hours(2)) < MARGIN, "{left:?}");
    }

    fn passes_its_lock_on(&self) {
        let lock = "shop/any/shop/locks.report";
        self.admin(&["rm", lock, "--if-locked", &self.holder()])
            .ok();
        let next = self.admin(&["lock", lock, "--", "sh", "-c", "echo $DHLRS_LOCK_TOKEN"]);
        let token = |text: String| text.trim().parse::<u64>().unwrap();
        assert!(token(next.ok()) > token(self.release.read("primitives/report.token")));
    }

    /// Runs a Rust program as a further member.
    fn with_program(&self, program: impl AsyncFnOnce(&Cluster)) {
        let config = ClusterConfig::new("shop")
            .secret("s".repeat(32))
            .peers(self.site.peers())
            .never_vote()
            .in_memory()
            .report(|_| {});
        let run = async {
            let cluster = Cluster::new(config).await.unwrap();
            program(&cluster).await;
            cluster.close().await;
        };
        let runtime = Runtime::new().unwrap();
        runtime
            .block_on(async { timeout(PATIENCE * 2, run).await })
            .unwrap();
    }
}

/// A program whose session lasts a day holds the lock `mail`, and works on a job.
async fn keeps_its_claims(cluster: &Cluster) {
    for name in ["mail", "report"] {
        let lock = cluster.dlock(name).await.unwrap();
        assert!(lock.try_lock().await.unwrap().is_none(), "{name}");
    }
    let mails = cluster.dqueue::<String>("mails").await.unwrap();
    let counts = mails.counts().await.unwrap();
    assert_eq!((counts.taken, counts.delayed, counts.dead), (1, 1, 1));
}

/// The session of this program lasted 10 s.
async fn frees_the_claims_of_a_dead_program(cluster: &Cluster) {
    let guard = cluster.dlock("print").await.unwrap().lock().await.unwrap();
    guard.unlock().await.unwrap();
    let prints = cluster.dqueue::<String>("prints").await.unwrap();
    let job = prints.take().await.unwrap();
    assert_eq!((job.as_str(), job.tries()), ("abandoned", 1));
    job.ack().await.unwrap();
}

async fn expires_its_keys(cluster: &Cluster) {
    let store = cluster.store();
    let near = "maps.codes.near".parse().unwrap();
    until("the overdue key is gone", || {
        store.published().unwrap().0.node(&near).is_none()
    });
    let codes = cluster.dhashmap::<String, String>("codes").await.unwrap();
    assert_eq!(codes.keys().await.unwrap(), ["lasting", "far"]);
    assert_eq!(
        store.time_to_live("maps.codes.lasting").await.unwrap(),
        None
    );
    let left = store.time_to_live("maps.codes.far").await.unwrap().unwrap();
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    assert!((now + left).abs_diff(FAR) < MARGIN, "{left:?}");
}

async fn delivers_its_jobs(cluster: &Cluster) {
    let mails = cluster.dqueue::<String>("mails").await.unwrap();
    assert!(!mails.push_with_id("invoice-17", "again").await.unwrap());
    for expected in [("first", 2, Some("no route")), ("second", 0, None)] {
        let job = mails.take().await.unwrap();
        assert_eq!((job.as_str(), job.tries(), job.last_error()), expected);
        job.ack().await.unwrap();
    }
    assert!(mails.is_empty().await.unwrap());
}
