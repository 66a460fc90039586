//! Reads the cases, and compares the outcomes of their steps with the expected ones.

use std::collections::BTreeMap;
use std::time::Duration;
use std::{fs, slice};

use dhlrs::NoteKind;
use dhlrs_process_testkit::{PATIENCE, poll};
use serde::Deserialize;
use serde_json::Value as Json;

use crate::server::{Server, Servers};
use crate::step::{Failure, Op, Outcome, Step, text};

const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../conformance");

/// Executes a step at the store with this name.
type Way<'a> = &'a dyn Fn(&str, &Step) -> Outcome;

#[derive(Deserialize)]
pub(crate) struct Setup {
    pub(crate) serve: Vec<String>,
    stores: Vec<Store>,
    /// For a need that only some APIs can meet, their names.
    apis: BTreeMap<String, Vec<String>>,
    mirrored: Vec<Op>,
}

#[derive(Deserialize)]
struct Store {
    name: String,
    has: Vec<String>,
    mirror: Option<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Case {
    name: String,
    #[serde(default)]
    needs: Vec<String>,
    steps: Vec<Json>,
}

impl Setup {
    pub(crate) fn read() -> Self {
        serde_json::from_slice(&fs::read(format!("{FOLDER}/node.json")).unwrap()).unwrap()
    }
}

/// Runs the cases on the stores whose names are chosen.
pub(crate) fn passes(
    api: &str,
    is_chosen: fn(&str) -> bool,
    servers: &Servers,
    execute: impl Fn(&Server, &str, &Step) -> Outcome,
) {
    let way: Way<'_> = &|store, step| match (step.op, step.option("on").as_deref()) {
        (Op::Part, _) => {
            servers.part();
            Ok(Json::Null)
        }
        (Op::Meet, _) => {
            servers.meet();
            Ok(Json::Null)
        }
        (_, Some("peer")) => execute(&servers.peer, store, step),
        (_, other) => execute(&servers.main, other.unwrap_or(store), step),
    };
    let setup = Setup::read();
    let mut failures = Vec::new();
    for (number, case) in cases().iter().enumerate() {
        let mut limits = case.needs.iter().filter_map(|need| setup.apis.get(need));
        if !limits.all(|apis| apis.iter().any(|own| own == api)) {
            continue;
        }
        let suits = |store: &&Store| case.needs.iter().all(|need| store.has.contains(need));
        let stores = Vec::from_iter(setup.stores.iter().filter(suits));
        assert!(!stores.is_empty(), "no store suits: {}", case.name);
        for store in stores.into_iter().filter(|store| is_chosen(&store.name)) {
            if let Err(why) = run(way, &setup, store, case, number) {
                failures.push(format!("{}: {why}", case.name));
            }
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

/// The kinds that need a rig of their own: a store with a derived value, or a radio.
const TESTED_ELSEWHERE: [NoteKind; 2] = [NoteKind::DerivedLeftOut, NoteKind::FilesOnlyHere];

#[test]
fn each_kind_of_note_has_a_case_and_a_row_in_the_manual() {
    let manual = fs::read_to_string(format!("{FOLDER}/../docs/reference/notes.md")).unwrap();
    let steps = Vec::from_iter(cases().into_iter().flat_map(|case| case.steps));
    for kind in NoteKind::ALL {
        let expects = |step: &Json| step["gives"] == "notes" && step["expect"][0] == kind.name();
        assert!(
            steps.iter().any(expects) || TESTED_ELSEWHERE.contains(kind),
            "{kind:?}"
        );
        assert!(
            manual.contains(&format!("| `{}` |", kind.name())),
            "{kind:?}"
        );
    }
}

fn cases() -> Vec<Case> {
    let entries = fs::read_dir(format!("{FOLDER}/cases")).unwrap();
    let mut files = Vec::from_iter(entries.map(|entry| entry.unwrap().path()));
    files.sort();
    let read = |file| serde_json::from_slice::<Vec<Case>>(&fs::read(file).unwrap()).unwrap();
    files.iter().flat_map(read).collect()
}

fn run(
    way: Way<'_>,
    setup: &Setup,
    store: &Store,
    case: &Case,
    number: usize,
) -> Result<(), String> {
    let mut names = vec![("$.".to_owned(), format!("suite.c{number}."))];
    for written in &case.steps {
        let json = names
            .iter()
            .fold(written.to_string(), |json, (name, value)| {
                json.replace(name, value)
            });
        let step: Step = serde_json::from_str(&json).unwrap();
        let at = |store: &str, waits| {
            check(way, store, &step, waits)
                .map_err(|found| format!("{store}: {written} gives {found}"))
        };
        let result = at(&store.name, step.options["wait"] == true)?;
        if let Some(mirror) = &store.mirror
            && setup.mirrored.contains(&step.op)
        {
            at(mirror, true)?;
        }
        if let Some(new) = step.options.get("as") {
            names.extend(
                each(new)
                    .iter()
                    .map(text)
                    .zip(each(&result).iter().map(text)),
            );
        }
    }
    Ok(())
}

/// Returns the result of the step, or the text of an outcome that is not expected.
fn check(way: Way<'_>, store: &str, step: &Step, waits: bool) -> Result<Json, String> {
    let timeout = if waits { PATIENCE } else { Duration::ZERO };
    let mut found = String::new();
    let probe = || attempt(way, store, step).map_err(|text| found = text).ok();
    poll(timeout, probe).ok_or(found)
}

fn attempt(way: Way<'_>, store: &str, step: &Step) -> Result<Json, String> {
    let wanted = step.options.get("expect");
    match (way(store, step), step.options.get("error")) {
        (Ok(result), None) if wanted.is_none_or(|wanted| *wanted == result) => Ok(result),
        (Err(failure), Some(kinds)) if each(kinds).iter().any(|kind| *kind == failure.kind) => {
            Ok(Json::Null)
        }
        (Ok(result), _) => Err(result.to_string()),
        (Err(Failure { kind, message }), _) => Err(format!("{kind}: {message}")),
    }
}

/// The items of a list, or a single value.
fn each(value: &Json) -> &[Json] {
    value
        .as_array()
        .map_or(slice::from_ref(value), Vec::as_slice)
}
