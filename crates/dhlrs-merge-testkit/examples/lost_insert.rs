//! A set of scalars is one value, so it loses a concurrent insert. A map has a bag node for each key, and loses none.
//!
//! `cargo run -p dhlrs-merge-testkit --example lost_insert`

#![expect(clippy::print_stdout, reason = "an example shows its results")]

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_merge_testkit::MergeTest;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let as_set = MergeTest::new("tags", &BTreeSet::from(["food".to_owned()])).check(
        "[a-c]",
        |tags, tag| _ = tags.insert(tag.clone()),
        |tags, inserted| inserted.iter().all(|tag| tags.contains(*tag)),
    );
    let lost = as_set.err().ok_or("a set should lose an insert")?;
    assert_eq!(lost.history().edits().count(), 2);
    println!("as a set: {lost}");

    MergeTest::new("tags", &BTreeMap::from([("food".to_owned(), true)])).check(
        "[a-c]",
        |tags, tag| _ = tags.insert(tag.clone(), true),
        |tags, inserted| inserted.iter().all(|tag| tags.contains_key(*tag)),
    )?;
    println!("as a map: no insert is lost");
    Ok(())
}
