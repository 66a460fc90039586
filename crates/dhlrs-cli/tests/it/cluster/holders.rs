//! Holders in four languages, and a `dlock`, count under one lock, while members freeze, die and have clocks two hours apart.
//!
//! Files in the working directory steer them. Each takes turns until `stop` exists, and adds `NAME COUNT TOKEN` to `turns`.
//! While `NAME.stay` exists, it keeps the lock and makes `NAME.stays`.

use std::fs::{self, File};
use std::io::Write;
use std::path::Path;
use std::process::Command;
use std::time::Duration;
use std::{env, thread};

use dhlrs::Node;
use dhlrs::bag::{Edit, Value};
use dhlrs::cluster::{Cluster, ClusterConfig};
use dhlrs_process_testkit::{ChildProcess, PATIENCE, poll, repetitions};

use super::member::{Member, Site};

/// Long enough for an election on a busy machine. Above 37, the link timeout of 30 s would hide a broken failover.
const TTL_S: u64 = 24;
const NAMES: [&str; 5] = ["dlock", "shell", "rust", "python", "js"];
const CLIENTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../clients");
/// Makes a run of the test the holder with this name.
const IS_HOLDER: &str = "DHLRS_TEST_HOLDER";
const SHELL_TURN: &str = r#"set -e
count=$(dhlrs get shop/any/shop/count --timeout 60s)
while [ -e shell.stay ]; do touch shell.stays; sleep 0.1; done
dhlrs set shop/any/shop/count $((count + 1)) --if-locked "$DHLRS_LOCK" --timeout 60s >/dev/null
echo "shell $((count + 1)) $DHLRS_LOCK_TOKEN" >>turns"#;

#[test]
#[ignore = "`cargo xtask test --only holders` gives it Python and libfaketime"]
fn the_count_is_exact_and_no_holder_loses_the_lock() {
    match env::var(IS_HOLDER).as_deref() {
        Ok("rust") => return hold_in_rust(),
        Ok(_) => return hold_a_dlock(),
        Err(_) => {}
    }
    let shop = Shop {
        site: Site::new(),
        http_ports: dhlrs_broker_testkit::free_ports().unwrap(),
    };
    let world = &shop.site.world;
    let mut members = [0, 1, 2].map(|at| shop.start(at));
    members.iter().for_each(|member| drop(member.ready()));
    shop.site.dhlrs(&["set", "shop/any/shop/count", "0"]).ok();
    world.file("turns", "");
    let mut holders = shop.holders();
    for round in 0..repetitions(4, 24) {
        shop.await_a_turn_of_each(&mut holders);
        // In two rounds out of three, one holder keeps the lock for longer than its TTL.
        let name = NAMES[round % NAMES.len()];
        let stay = (round % 3 != 1).then(|| world.file(&format!("{name}.stay"), ""));
        let stays = world.path(&format!("{name}.stays"));
        poll(PATIENCE, || {
            (stay.is_none() || stays.exists()).then_some(())
        })
        .unwrap();
        let victim = (shop.leader(&members) + (round + round / 8) % 2) % 3;
        let freezes = (round / 2 + round / 4).is_multiple_of(2);
        println!("round {round}: member {victim}, freezes: {freezes}, {stay:?}");
        members[victim].signal(if freezes { "STOP" } else { "KILL" });
        if let Some(stay) = stay {
            thread::sleep(Duration::from_secs(TTL_S + 1));
            fs::remove_file(stay).unwrap();
        }
        shop.await_a_turn_of_each(&mut holders[..NAMES.len()]);
        let _ = fs::remove_file(stays);
        match freezes {
            true => members[victim].signal("CONT"),
            false => members[victim] = shop.start(victim),
        }
        let read = ["get", "shop/any/shop/count"];
        shop.site.dhlrs_at(&members[victim], &read).ok();
    }
    assert!(
        shop.site
            .dhlrs(&["status", "--json"])
            .out
            .contains("clock_skew")
    );
    world.file("stop", "");
    for (name, holder) in holders {
        let output = holder.finish().unwrap();
        assert!(output.status.success(), "{name}: {}", shop.read(name));
    }
    shop.check_count();
}

struct Shop {
    site: Site,
    http_ports: [u16; 3],
}

impl Shop {
    fn start(&self, at: usize) -> Member {
        let data = format!("--data=member{at}");
        let listen = format!("--listen={}", self.site.url(at));
        let http = format!("--http=127.0.0.1:{}", self.http_ports[at]);
        let mut serve = self.site.serve(&[&data, &listen, &http]);
        serve
            .env("LD_PRELOAD", env::var_os("DHLRS_FAKETIME").unwrap())
            .env("FAKETIME", ["-2h", "+0", "+2h"][at])
            .env("FAKETIME_DONT_FAKE_MONOTONIC", "1");
        self.site.spawn(serve)
    }

    fn leader(&self, members: &[Member]) -> usize {
        let leads = |member: &Member| {
            let status = self.site.dhlrs_at(member, &["status", "--json"]).out;
            status.contains(&format!(r#""leader":"{}""#, member.ready().0))
        };
        poll(PATIENCE, || members.iter().position(leads)).unwrap()
    }

    /// The lock holders in [`NAMES`].
    fn holders(&self) -> Vec<(&'static str, ChildProcess)> {
        let world = &self.site.world;
        world.file("turn.sh", SHELL_TURN);
        let shell = world.shell(&format!(
            "until [ -e stop ]; do dhlrs lock shop/any/shop/locks.till --ttl {TTL_S}s --timeout 60s -- sh turn.sh || exit; done"
        ));
        let [dlock, rust] = ["dlock", "rust"].map(|name| {
            let mut test = world.program(env::current_exe().unwrap().to_str().unwrap());
            test.args(["cluster::holders::", "--ignored", "--nocapture"])
                .env(IS_HOLDER, name)
                .env("DHLRS_PEERS", self.site.peers().join(","));
            test
        });
        let urls = self
            .http_ports
            .map(|port| format!("http://127.0.0.1:{port}"));
        let ttl_s = TTL_S.to_string();
        let mut python = world.program(&env::var("DHLRS_PYTHON").unwrap());
        python
            .env("PYTHONPATH", format!("{CLIENTS}/python/src"))
            .args([
                "-B",
                &format!("{CLIENTS}/tests/holders/holder.py"),
                "python",
                &ttl_s,
            ])
            .args(&urls);
        let mut js = world.program("node");
        js.arg(format!("{CLIENTS}/tests/holders/holder.mjs"))
            .args([&format!("{CLIENTS}/js/src/index.js"), "js", &ttl_s])
            .args(&urls);
        let spawn = |(name, mut command): (&'static str, Command)| {
            command
                .env("DHLRS_URL", self.site.via())
                .stderr(File::create(world.path(name)).unwrap());
            (name, ChildProcess::spawn_group(&mut command).unwrap())
        };
        let holders = NAMES.into_iter().zip([dlock, shell, rust, python, js]);
        holders.map(spawn).collect()
    }

    fn await_a_turn_of_each(&self, holders: &mut [(&str, ChildProcess)]) {
        let before = self.read("turns").len();
        for (name, holder) in holders {
            let turn = poll(PATIENCE, || {
                assert!(
                    holder.try_wait().unwrap().is_none(),
                    "{name}: {}",
                    self.read(name)
                );
                self.read("turns")[before..].contains(*name).then_some(())
            });
            assert!(turn.is_some(), "{name} gets no turn: {}", self.read(name));
        }
    }

    #[expect(clippy::print_stdout, reason = "the figure of the proof")]
    fn check_count(&self) {
        let mut turns = Vec::from_iter(self.read("turns").lines().map(|line| {
            let mut numbers = line
                .split(' ')
                .skip(1)
                .map(|word| word.parse::<u64>().unwrap());
            (numbers.next().unwrap(), numbers.next().unwrap())
        }));
        turns.sort_unstable();
        assert!(
            turns.is_sorted_by(|a, b| a.0 < b.0 && a.1 < b.1),
            "counts and tokens rise: {turns:?}"
        );
        let count = self.site.dhlrs(&["get", "shop/any/shop/count"]).ok();
        let count: u64 = count.trim().parse().unwrap();
        assert!(turns.last().unwrap().0 <= count);
        for number in 1..=count {
            let has_turn = turns.binary_search_by_key(&number, |turn| turn.0).is_ok();
            assert!(has_turn, "{number}");
        }
        println!(
            "{} acknowledged turns, and the count is {count}",
            turns.len()
        );
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.site.world.path(name)).unwrap()
    }
}

/// Joins the cluster as a fourth member.
#[tokio::main(flavor = "current_thread")]
async fn hold_a_dlock() {
    let config = ClusterConfig::new("shop")
        .never_vote()
        .data("own")
        .session_timeout(Duration::from_secs(TTL_S));
    let cluster = Cluster::new(config).await.unwrap();
    let (shop, till) = (cluster.store(), cluster.dlock("till").await.unwrap());
    let mut turns = File::options().append(true).open("turns").unwrap();
    while !Path::new("stop").exists() {
        let guard = till.lock().await.unwrap();
        let read = shop.get("count").timeout(PATIENCE).await.unwrap().unwrap();
        let Some(Value::Int(count)) = read.row.value else {
            panic!("{read:?}");
        };
        while Path::new("dlock.stay").exists() {
            fs::write("dlock.stays", "").unwrap();
            let lost = tokio::time::timeout(Duration::from_millis(100), guard.lost()).await;
            assert!(lost.is_err());
        }
        let set = Edit::set("count".parse().unwrap(), count + 1);
        let write = shop.transaction(vec![guard.fence(), set.into()]);
        write.timeout(PATIENCE).await.unwrap();
        let line = format!("dlock {} {}\n", count + 1, guard.token());
        turns.write_all(line.as_bytes()).unwrap();
    }
    cluster.close().await;
}

#[tokio::main(flavor = "current_thread")]
async fn hold_in_rust() {
    let via = env::var("DHLRS_URL").unwrap();
    let mut urls = via.split(',');
    let client = Node::client(urls.next().unwrap()).unwrap();
    let node = urls
        .fold(client, |client, url| client.connect(url))
        .start()
        .await
        .unwrap();
    node.connected(PATIENCE).await.unwrap();
    let shop = node.remote(&"shop/any/shop".parse().unwrap());
    let mut turns = File::options().append(true).open("turns").unwrap();
    while !Path::new("stop").exists() {
        let lock = shop
            .lock("locks.till")
            .ttl(Duration::from_secs(TTL_S))
            .timeout(PATIENCE)
            .await
            .unwrap();
        let read = shop.get("count").timeout(PATIENCE).await.unwrap().unwrap();
        let Some(Value::Int(count)) = read.row.value else {
            panic!("{read:?}");
        };
        while Path::new("rust.stay").exists() {
            fs::write("rust.stays", "").unwrap();
            let lost = tokio::time::timeout(Duration::from_millis(100), lock.lost()).await;
            assert!(lost.is_err(), "{lost:?}");
        }
        shop.set("count", count + 1)
            .if_locked(lock.holder())
            .timeout(PATIENCE)
            .await
            .unwrap();
        let line = format!("rust {} {}\n", count + 1, lock.token());
        turns.write_all(line.as_bytes()).unwrap();
        lock.release().await.unwrap();
    }
}
