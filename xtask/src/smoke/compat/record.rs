//! This version saves a whole record, while a replica of an earlier version changes other fields of it.

use std::path::Path;

use crate::XtaskError;
use crate::smoke::{
    checks::Checks,
    node::{Node, Program, STORE},
    process::until,
};

/// The fields of the record. The last one is a counter.
const FIELDS: usize = 200;

/// Checks that the save is one event, and that both replicas end with the changes of both.
pub(super) fn save(
    old: &Path,
    new: &Path,
    folder: &Path,
    checks: &mut Checks,
) -> Result<(), XtaskError> {
    let old = Program::new(old, folder.join("old"))?;
    let new = Program::new(new, folder.join("new"))?;
    if !old.knows("add")? {
        return Ok(());
    }
    let store = format!("{STORE}=replicated");
    let at = |path: &str| format!("//{STORE}/{path}");
    let mut new = Node::new(&new, "new", &["--store", &store])?;
    let mut old = Node::new(&old, "old", &["--store", &store, "--connect", new.url()])?;
    old.set_many("item.f", FIELDS - 1)?;
    old.ask(&["add", &at("item.sold"), "100"])?;
    meet(&old, &new)?;

    new.terminate()?;
    old.ask(&["set", &at("item.f150"), "-150"])?;
    old.ask(&["add", &at("item.sold"), "1"])?;
    old.terminate()?;

    new.start()?;
    let (before, saved) = (new.events()?, record(&[7], 100));
    new.transaction(&format!(r#"{{"op":"set","path":"item","value":{saved}}}"#))?;
    let about = format!("a change of one of {FIELDS} fields is one event");
    checks.equal(&about, new.events()?, before + 1, &[&new]);

    old.start()?;
    meet(&old, &new)?;
    for node in [&old, &new] {
        let found = node.ask(&["get", &at("item")])?.replace('\n', "");
        let about = format!("the {} replica has the changes of both", node.name());
        checks.equal(&about, found, record(&[7, 150], 101), &[node]);
    }
    let export = ["export", "--typed", &format!("//{STORE}")];
    let is_same = old.ask(&export)? == new.ask(&export)?;
    checks.equal("both export the same", is_same, true, &[&old, &new]);
    Ok(())
}

/// The record as JSON. The field `fN` holds N, or -N if N is among `changed`.
fn record(changed: &[usize], sold: u32) -> String {
    let fields = (1..FIELDS).map(|number| match changed.contains(&number) {
        true => format!(r#""f{number}":-{number}"#),
        false => format!(r#""f{number}":{number}"#),
    });
    format!(
        r#"{{{},"sold":{sold}}}"#,
        fields.collect::<Vec<_>>().join(",")
    )
}

pub(super) fn meet(old: &Node, new: &Node) -> Result<(), XtaskError> {
    let equal = until(|| Ok((old.state_hash()? == new.state_hash()?).then_some(())))?;
    equal.ok_or_else(|| XtaskError::new("the state hashes of the replicas stay different"))
}
