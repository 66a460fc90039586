//! Tags in one string are one value, so they lose a concurrent insert. The items of a set merge, and none is lost.
//!
//! `cargo run -p dhlrs-merge-testkit --example lost_insert`

#![expect(clippy::print_stdout, reason = "an example shows its results")]

use std::collections::BTreeSet;

use dhlrs_merge_testkit::MergeTest;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let as_string = MergeTest::new("tags", &"food".to_owned()).check(
        "[a-c]",
        |tags, tag| *tags = format!("{tags},{tag}"),
        |tags, inserted| {
            let has = |tag: &str| tags.split(',').any(|part| part == tag);
            inserted.iter().all(|tag| has(tag))
        },
    );
    let lost = as_string.err().ok_or("a string should lose an insert")?;
    assert_eq!(lost.history().edits().count(), 2);
    println!("as a string: {lost}");

    MergeTest::new("tags", &BTreeSet::from(["food".to_owned()])).check(
        "[a-c]",
        |tags, tag| _ = tags.insert(tag.clone()),
        |tags, inserted| inserted.iter().all(|tag| tags.contains(*tag)),
    )?;
    println!("as a set: no insert is lost");
    Ok(())
}
