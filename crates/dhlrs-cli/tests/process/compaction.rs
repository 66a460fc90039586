//! Continuously overwrites and clears a store with a root key. Measures its resource use, and the transfer to a new replica.
//!
//! The full size is `DHLRS_EVENTS=3000000`.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use dhlrs_process_testkit::{Relay, until};
use serde_json::Value as Json;

use crate::asked;
use crate::mesh::until_equal;
use crate::served::{Home, Served};

/// Events in all among other tests. Figures are taken after a thirtieth, a third, and all of them.
const EVENTS: usize = 30_000;
/// Sets in a row; then all that was set in the row before is removed.
const ROW: usize = 5_000;
/// Paths that they are spread over.
const PATHS: usize = 500;
/// The allowed growth of a process or its directory between the last measurements, on top of 10 %. Log segments are 16 MiB.
const GROWTH_KIB_MAX: u64 = 32 * 1024;
/// The allowed transfer to a new replica: the remaining paths, the latest events and the handshake.
const NEWCOMER_BYTES_MAX: u64 = 1024 * 1024;

struct Root {
    home: tempfile::TempDir,
    key: String,
}

impl Root {
    fn new() -> Self {
        let home = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
        let file = home.path().join("root.key");
        let made = Command::new(env!("CARGO_BIN_EXE_dhlrs"))
            .args(["key", "--identity"])
            .arg(&file)
            .output()
            .unwrap();
        let key = String::from_utf8(made.stdout).unwrap().trim().to_owned();
        Self { home, key }
    }

    fn keeper(&self) -> Served {
        let file = self.home.path().join("root.key");
        let file = file.to_str().unwrap();
        let words = ["--store", "field=replicated", "--gossip-interval", "500ms"];
        Home::new("root/main", &[&words[..], &["--root-key", file]].concat()).serve()
    }

    fn member(&self, name: &str, calls: &str) -> Arc<Home> {
        let store = format!("field=replicated,root={}", self.key);
        let words = [
            "--store",
            &store,
            "--gossip-interval",
            "500ms",
            "--connect",
            calls,
        ];
        Home::new(name, &words)
    }
}

fn json(node: &Served, words: &[&str]) -> Json {
    serde_json::from_str(&node.run(&[&["--json"], words].concat())).unwrap()
}

/// Has the root let this node write, and waits until it knows.
fn grant(root: &Served, node: &Served) -> String {
    let key = json(node, &["status"])["key"].as_str().unwrap().to_owned();
    root.run(&["grant", "//field", &key]);
    until("it may write", || {
        json(node, &["control", "show", "//field"])["standing"] == "granted"
    });
    key
}

/// Writes one round of values, and removes the values of the previous round.
fn write_row(node: &Served, row: usize) {
    let lines: String = (0..ROW)
        .map(|n| format!("//field/row{}.n{}\t{n}\n", row % 2, n % PATHS))
        .collect();
    let words = ["set", "--stdin", "--timeout", "120s"];
    assert_eq!(node.run_with(&words, &lines).lines().count(), ROW);
    if row > 0 {
        node.run(&["rm", &format!("//field/row{}", (row + 1) % 2)]);
    }
}

fn kib_of(dir: &Path) -> u64 {
    let entries = fs::read_dir(dir).unwrap().flatten();
    let kib = entries.map(|entry| match entry.metadata() {
        Ok(data) if data.is_dir() => kib_of(&entry.path()),
        // It may be gone by now.
        data => data.map_or(0, |data| data.len() / 1024),
    });
    kib.sum()
}

/// The most that was taken since the last figure: by the root, by a member, by the member's directory.
type Figure = [u64; 3];

#[test]
fn a_store_that_is_written_over_for_ever_stays_as_large_as_it_is() {
    let events = asked("DHLRS_EVENTS", EVENTS);
    let root = Root::new();
    let keeper = root.keeper();
    let home = root.member("team/main", keeper.url());
    let team = home.serve();
    let absent = root.member("away/main", keeper.url()).serve();
    grant(&keeper, &team);
    let author = grant(&keeper, &absent);
    absent.run(&["set", "//field/away", "1"]);
    until_equal(&[&keeper, &absent]);
    absent.stop();

    let mut figures: Vec<Figure> = Vec::new();
    let (mut written, mut row) = (0, 0);
    for upto in [events / 30, events / 3, events] {
        let mut most = Figure::default();
        while written < upto {
            write_row([&keeper, &team, &team][row % 3], row);
            written += ROW;
            row += 1;
            if row == 1 {
                // Until then nothing can be compacted.
                keeper.run(&["evict", "//field", &author]);
            }
            let now = [keeper.memory_kib(), team.memory_kib(), kib_of(&home.data())];
            most = std::array::from_fn(|of| most[of].max(now[of]));
        }
        let [at_root, at_member, on_disk] = most;
        println!(
            "{written} events: the root took {at_root} KiB, a member {at_member} KiB and {on_disk} KiB on disk"
        );
        figures.push(most);
    }

    let wire = Relay::new().unwrap();
    wire.open(team.address());
    let newcomer = root.member("new/main", &wire.url()).serve();
    until_equal(&[&keeper, &team, &newcomer]);
    println!("a newcomer needed {} bytes", wire.bytes());
    assert!(wire.bytes() < NEWCOMER_BYTES_MAX);
    let tree = |node: &Served| node.run(&["export", "//field", "--typed"]);
    assert_eq!(tree(&newcomer), tree(&team));
    for (first, last) in figures[1].into_iter().zip(figures[2]) {
        assert!(last <= first + first / 10 + GROWTH_KIB_MAX, "{figures:?}");
    }
}
