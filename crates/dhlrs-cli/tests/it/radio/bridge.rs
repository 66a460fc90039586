//! `dhlrs meshlog` and a stock meshlogd.

use std::{collections::BTreeSet, fs, path::Path, process::Command};

use dhlrs_process_testkit::{ChildProcess, until};

use super::rnsd::{Rnsd, configuration, environment};
use crate::world::{Running, World, text};

/// The values of the peer's first fields, as `get --json` prints them.
const SHOWN: [&str; 10] = [
    "1e16",
    "1e-7",
    "-0.0",
    r#""1208925819614629174706176""#,
    r#""NaN""#,
    r#""-Infinity""#,
    r#""\"\\ud800\"""#,
    r#""\u007f\u2028/\"\\\n""#,
    r#""{\"\\n\":4,\"A\":[],\"b\":1,\"\\ufb01\":3,\"\\ud83d\\ude00\":2}""#,
    "[1,2.0,null]",
];

/// The values of the bridge's first fields. Python takes their events only if it spells them alike.
const OWN: [&str; 8] = [
    "1.0",
    "1e16",
    "1e-7",
    "5e-324",
    "0.1",
    "true",
    r#""\u007f\u00e9\ud83d\ude00\n\t\"\\/""#,
    r#""""#,
];

fn ids(file: &Path) -> BTreeSet<String> {
    let text = fs::read_to_string(file)
        .unwrap_or_default()
        .replace(r#""i": "#, r#""i":"#);
    let ids = text
        .lines()
        .filter_map(|line| line.split_once(r#""i":""#)?.1.get(..32));
    ids.map(str::to_owned).collect()
}

fn exchanges_200_events(version: &str) {
    let Some(bin) = environment(version) else {
        return;
    };
    let (world, rnsd) = (World::new(), Rnsd::start(&bin, true, ""));
    let node = world.serve(&[
        "--listen",
        "ws://127.0.0.1:0",
        "--store",
        "field=replicated",
    ]);
    let values = OWN
        .map(str::to_owned)
        .into_iter()
        .chain((OWN.len()..200).map(|at| at.to_string()));
    let fields: Vec<_> = values
        .enumerate()
        .map(|(at, value)| format!(r#""f{at}":{value}"#))
        .collect();
    let file = world.file("own.json", format!("{{{}}}", fields.join(",")));
    node.dhlrs(
        &world,
        &["import", "//field/mesh.records.ours.fields", text(&file)],
    )
    .ok();

    let (own, theirs) = (world.path("bridge/events.jsonl"), world.path("peer.jsonl"));
    let directory = configuration(&rnsd.client_interface());
    let mut peer = Command::new(bin.join("python"));
    peer.arg(concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/tests/it/radio/meshlogd_peer.py"
    ));
    let _peer = ChildProcess::spawn(peer.arg(directory.path()).arg(&theirs)).unwrap();
    until("the peer has started", || ids(&theirs).len() == 200);
    let start = || {
        let words = [
            "meshlog",
            "//field/mesh",
            "--rns",
            &rnsd.server(),
            "--data",
            "bridge",
        ];
        Running::of(world.command(&node.words(&words)).spawn().unwrap())
    };
    let mut bridge = start();
    let ready = bridge.line();
    assert!(ready.ends_with(" 0 events"), "{ready}");

    until("400 events on both sides", || {
        ids(&own).len() == 400 && ids(&own) == ids(&theirs)
    });
    let shown = |record: &str| {
        let marked = format!("//field/mesh.records.{record}.fields.*?meshlog");
        until(record, || {
            node.dhlrs(&world, &["query", &marked]).out.lines().count() == 200
        });
        let fields = node.dhlrs(
            &world,
            &["export", &format!("//field/mesh.records.{record}.fields")],
        );
        serde_json::from_str::<serde_json::Value>(&fields.ok()).unwrap()
    };
    let fields = shown("theirs");
    for (at, value) in SHOWN.iter().enumerate() {
        assert_eq!(
            fields[format!("f{at}")],
            value.parse::<serde_json::Value>().unwrap(),
            "f{at}"
        );
    }
    assert_eq!(fields["f199"], 199);
    assert_eq!(shown("ours")["f199"], 199);

    bridge.signal("-KILL");
    assert_eq!(bridge.end().err, "");
    let mut bridge = start();
    assert_eq!(bridge.line(), ready.replace(" 0 events", " 400 events"));
    // This field is examined after all others.
    node.dhlrs(&world, &["set", "//field/mesh.records.zz.fields.last", "1"])
        .ok();
    let last = ["get", "//field/mesh.records.zz.fields.last?meshlog"];
    until("the last field has its event", || {
        node.dhlrs(&world, &last).out.len() > 32
    });
    assert_eq!(ids(&own).len(), 401);
}

#[test]
fn meshlogd_0_5_0_exchanges_200_events() {
    exchanges_200_events("0.5.0");
}

#[test]
#[ignore = "repeats the exchange with a second version"]
fn meshlogd_0_1_0_exchanges_200_events() {
    exchanges_200_events("0.1.0");
}
