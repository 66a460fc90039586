//! The page of guarantees cites tests that exist.

#![expect(clippy::unwrap_used, reason = "a helper of a test")]

use std::{fs, path::Path};

/// Whether a file `MODULE.rs` below `dir` defines the function.
fn defines(dir: &Path, module: &str, function: &str) -> bool {
    fs::read_dir(dir).unwrap().any(|entry| {
        let path = entry.unwrap().path();
        if path.is_dir() {
            return defines(&path, module, function);
        }
        let signature = format!("fn {function}(");
        path.ends_with(format!("{module}.rs"))
            && fs::read_to_string(path).unwrap().contains(&signature)
    })
}

#[test]
fn each_guarantee_cites_an_existing_test() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let page = fs::read_to_string(root.join("docs/reference/guarantees.md")).unwrap();
    let tables = page.split("| guarantee | test |\n|---|---|\n").skip(1);
    let rows = tables.flat_map(|table| table.lines().take_while(|line| !line.is_empty()));
    let rows = Vec::from_iter(rows);
    assert!(!rows.is_empty());
    for row in rows {
        let mut spans = row.rsplit('`').skip(1).step_by(2);
        let (module, function) = spans.next().unwrap().split_once("::").unwrap();
        let package = root.join("crates").join(spans.next().unwrap());
        assert!(defines(&package, module, function), "{row}");
    }
}
