//! The order of the modules in the large crates. A module may use only itself and those before it.

#![expect(
    clippy::unwrap_used,
    reason = "a test that cannot read the sources fails"
)]

use std::fs;
use std::path::{Path, PathBuf};

/// Old formats concern every part of a crate, so this module stands outside the order.
const MIGRATE: &str = "migrate";

#[test]
fn no_import_of_the_store_points_up() {
    check(
        "dhlrs-store-core",
        "planted error request config edits durable port state serving write kinds",
    );
    check("dhlrs-store", "serving kinds past machine store");
}

#[test]
fn no_import_of_the_engine_points_up() {
    check(
        "dhlrs-engine",
        "access config port peers stores cluster requests client blobs replication  engine",
    );
}

#[test]
fn no_import_of_the_node_points_up() {
    check(
        "dhlrs-node-core",
        "examples error supervisor clock entropy config disk setup mailbox plan net runtime api admin wiring internal",
    );
    check(
        "dhlrs-node-topics",
        "event structured command batch_builder task leader publishing reconciliation consuming replicating \
         messages runner checks plan",
    );
    check(
        "dhlrs-node-access",
        "file_watch removals access_text access_source access_copy access_file cluster_rights rights grants \
         notes principals sign_in requests",
    );
    check("dhlrs-node", "features admin node");
}

#[test]
fn no_import_of_http_points_up() {
    check(
        "dhlrs-http",
        "mutex response request access state read write stream monitoring assets server",
    );
}

#[test]
fn no_import_of_raft_points_up() {
    check(
        "dhlrs-raft",
        "error mutex timers options protocol disk policy state machine network report tasks member",
    );
}

#[test]
fn no_import_of_the_cluster_points_up() {
    check(
        "dhlrs-cluster",
        "examples error mutex clock arguments json layout config process tasks discovery member lock actor map queue topic cluster",
    );
}

#[test]
fn no_import_of_the_program_points_up() {
    check(
        "dhlrs-cli",
        "error output render process values command arguments client directory \
         read write resolved replicated node_admin rules maintenance begin program main",
    );
}

/// Checks that each top-level module uses only itself and those before it in `order`.
fn check(package: &str, order: &str) {
    let src = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../crates/{package}/src"));
    let place = |module: &str| order.split(' ').position(|known| known == module);
    let (mut checked, mut upward) = (0, Vec::new());
    for file in sources(&src) {
        let name = file.strip_prefix(&src).unwrap();
        let top = Path::new(name.iter().next().unwrap()).file_stem().unwrap();
        if top == "lib" || top == MIGRATE {
            continue;
        }
        let rank = place(top.to_str().unwrap());
        assert!(rank.is_some(), "{top:?} needs a place in the order");
        let text = fs::read_to_string(&file).unwrap();
        // Documentation may link to anything.
        let code = text
            .lines()
            .map(str::trim)
            .filter(|line| !line.starts_with("//"));
        for path in code.flat_map(|line| line.split("crate::").skip(1)) {
            checked += 1;
            let module = path.split([':', ';']).next().unwrap();
            if module != MIGRATE && place(module).is_none_or(|used| Some(used) > rank) {
                upward.push(format!("{}: crate::{path}", name.display()));
            }
        }
    }
    assert!(checked > 10, "only {checked} paths were found");
    assert!(upward.is_empty(), "{upward:#?}");
}

fn sources(folder: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().path());
    let nested = paths.flat_map(|path| match path.is_dir() {
        true => sources(&path),
        false => vec![path],
    });
    nested
        .filter(|path| path.extension().is_some_and(|end| end == "rs"))
        .collect()
}
