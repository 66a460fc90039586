//! The order of the crate's modules, as ARCHITECTURE.md states it.

#![expect(clippy::disallowed_methods, reason = "the test reads the sources")]

use std::fs;
use std::path::{Path, PathBuf};

/// Each top-level module may use only itself and those before it.
const ORDER: [&str; 11] = [
    "planted", "error", "request", "config", "durable", "port", "state", "serving", "write",
    "kinds", "machine",
];

#[test]
fn each_module_uses_only_those_before_it() {
    let src = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let place = |module: &str| ORDER.iter().position(|known| *known == module);
    let (mut checked, mut upward) = (0, Vec::new());
    for file in sources(&src) {
        let name = file.strip_prefix(&src).unwrap();
        let top = Path::new(name.iter().next().unwrap()).file_stem().unwrap();
        if top == "lib" {
            continue;
        }
        let own = place(top.to_str().unwrap()).expect("a new module needs a place in ORDER");
        let text = fs::read_to_string(&file).unwrap();
        // Documentation may link to anything.
        let code = text
            .lines()
            .map(str::trim)
            .filter(|line| !line.starts_with("//"));
        for path in code.flat_map(|line| line.split("crate::").skip(1)) {
            checked += 1;
            let module = path.split([':', ';']).next().unwrap();
            if place(module).is_none_or(|used| used > own) {
                upward.push(format!("{}: crate::{path}", name.display()));
            }
        }
    }
    assert!(checked > 100, "only {checked} paths were found");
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
