//! This version saves a whole record, while a replica of an earlier version changes other fields of it.

use crate::node::{Node, STORE, at, meet};
use crate::program::{Program, Version};

/// The fields of the record. The last one is a counter.
const FIELDS: usize = 200;

#[test]
#[ignore = "needs the program of a release"]
fn a_save_is_one_event_and_both_replicas_get_both_changes() {
    let [old, new] = [Version::Earlier, Version::Present].map(Program::new);
    if !old.has_command("add") {
        return;
    }
    let store = format!("{STORE}=replicated");
    let mut new = Node::new(&new, "new", &["--store", &store]);
    let mut old = Node::new(&old, "old", &["--store", &store, "--connect", new.url()]);
    old.set_many("item.f", FIELDS - 1);
    old.ask(&["add", &at("item.sold"), "100"]);
    meet(&[&old, &new]);

    new.terminate();
    old.set("item.f150", "-150");
    old.ask(&["add", &at("item.sold"), "1"]);
    old.terminate();

    new.start();
    let before = new.events();
    let step = format!(
        r#"{{"op":"set","path":"item","value":{}}}"#,
        record(&[7], 100)
    );
    new.ask_on(&["transaction"], &step);
    assert_eq!(new.events(), before + 1);

    old.start();
    meet(&[&old, &new]);
    for node in [&old, &new] {
        let found = node.ask(&["get", &at("item")]).replace('\n', "");
        assert_eq!(found, record(&[7, 150], 101), "at {}", node.name());
    }
    let export = ["export", "--typed", &at("")];
    assert_eq!(old.ask(&export), new.ask(&export));
}

/// The record as JSON. The field `fN` holds N, or -N if N is among `changed`.
fn record(changed: &[usize], sold: u32) -> String {
    let field = |number| {
        let sign = if changed.contains(&number) { "-" } else { "" };
        format!(r#""f{number}":{sign}{number},"#)
    };
    let fields: String = (1..FIELDS).map(field).collect();
    format!(r#"{{{fields}"sold":{sold}}}"#)
}
