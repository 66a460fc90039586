//! Three processes in a line whose ends write while the middle one is down.

use std::path::Path;
use std::sync::Arc;

use dhlrs_clock::Time;
use dhlrs_identity::{KeyedHashSigner, KeyedHashVerifier, PublicKey};
use dhlrs_process_testkit::Relay;
use dhlrs_resolver::{Registry, Resolvers};
use dhlrs_sim::mesh::full_run_bytes;
use dhlrs_storage::{DataDir, LogOptions, OsVfs, RecoverFrom, Recovered as Piece};
use dhlrs_store::{Authority, Config, Input, Keys, Recovered, Replication, Store};

use super::{feeds, replica, until_equal};
use crate::asked;
use crate::served::Served;

/// Sets at each end among other tests.
const SETS: usize = 1_000;
/// The allowed traffic on a link, as a percentage of the size of the event runs that must cross it.
const WIRE_PERCENT_MAX: u64 = 130;
/// The traffic limit for the short test. A busy machine produces shorter runs, but duplicate transfers still exceed this limit.
const WIRE_PERCENT_MAX_OF_FEW: u64 = 180;

/// Distinct values at distinct paths, many at once.
fn write(node: &Served, name: &str, sets: usize) {
    let lines: String = (0..sets)
        .map(|n| format!("//field/{name}.v{n}\t\"{name} {n}\"\n"))
        .collect();
    let acknowledged = node.run_with(&["set", "--stdin", "--timeout", "120s"], &lines);
    assert_eq!(acknowledged.lines().count(), sets);
}

/// Opens the replica of a process that has exited.
fn opened(dir: &Path) -> Store {
    let key = PublicKey::from_bytes([1; 32]);
    let keys = Keys {
        signer: Arc::new(KeyedHashSigner::new([0; 32], key)),
        verifier: Arc::new(KeyedHashVerifier::new([0; 32])),
    };
    let mut config = Config::new("b/main".parse().unwrap(), "field".parse().unwrap(), [1; 32]);
    config.authority = Some(Authority::Replicated);
    config.replication = Some(Replication::new(keys));
    config.logged = true;
    let resolvers = Resolvers::new(Registry::new(), dhlrs_resolver::Limits::default());
    let mut store = Store::new(config, resolvers).unwrap();
    let mut recovered = |chunk, last| {
        let input = Input::Recovered { chunk, last };
        store.step(
            Time::default(),
            input,
            dhlrs_store::Turn::Ends,
            &mut Vec::new(),
        );
    };
    let dir = DataDir::open_existing(OsVfs::new(), dir).unwrap();
    let log = dir
        .open_log("field", [0; 16], LogOptions::default())
        .unwrap();
    let mut recovery = log.recover(RecoverFrom::Newest).unwrap();
    while let Some(piece) = recovery.next_piece().unwrap() {
        let chunk = match piece {
            Piece::Chunk(chunk) => Recovered::Image(chunk.to_vec()),
            Piece::Batch { records, .. } => {
                Recovered::Records(records.map(<[u8]>::to_vec).collect())
            }
        };
        recovered(chunk, false);
    }
    recovered(Recovered::Records(Vec::new()), true);
    assert!(store.is_open());
    store
}

#[test]
fn two_ends_that_never_meet_are_equal_for_the_bytes_of_their_runs() {
    let sets = asked("DHLRS_LINE_SETS", SETS);
    let wires = [Relay::new().unwrap(), Relay::new().unwrap()];
    let [a, c] = ["a", "c"].map(|end| {
        let wire = &wires[usize::from(end == "c")];
        let node = replica(&format!("{end}/main"), Some(&wire.url())).serve();
        write(&node, end, sets);
        node
    });

    let middle = replica("b/main", None);
    let b = middle.serve();
    wires.iter().for_each(|wire| wire.open(b.address()));
    let all = [&a, &b, &c];
    until_equal(&all);
    let bytes = wires.each_ref().map(Relay::bytes);

    let tree = a.run(&["export", "//field", "--typed"]);
    assert_eq!(tree.matches("\"v").count(), 2 * sets);
    for node in all {
        let told = feeds(node);
        assert_eq!(told["refused"], 0, "{}", node.name());
        let rows = told["feeds"].as_array().unwrap();
        assert_eq!(rows.len(), 2);
        for row in rows {
            assert_eq!((&row["lag"], &row["held"]), (&0.into(), &row["reduced"]));
        }
        let same = node.run(&["export", "//field", "--typed"]) == tree;
        assert!(same, "the tree of {}", node.name());
    }

    b.stop();
    let middle = opened(&middle.data());
    let (runs, full) = (
        middle.replica().run_bytes(),
        full_run_bytes(&middle).unwrap(),
    );
    for (end, bytes) in ["a", "c"].into_iter().zip(bytes) {
        let ratio = bytes as f64 / runs as f64;
        println!(
            "{sets} sets at each end: {bytes} bytes between {end} and b, their runs have {runs}: {ratio:.3} (runs of 64: {full})"
        );
    }
    let percent_max = match sets > SETS {
        true => WIRE_PERCENT_MAX,
        false => WIRE_PERCENT_MAX_OF_FEW,
    };
    let most = runs * percent_max / 100;
    assert!(bytes.iter().all(|bytes| *bytes <= most), "over {most}");
}
