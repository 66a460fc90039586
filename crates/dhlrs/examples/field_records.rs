//! Records that many users fill in, stored as custom events alongside the tree.
//!
//! The tree of a replicated store is one view of its events. A program can emit events of other kinds, and build its own view
//! with a reducer. Here the view contains field records, which converge on all replicas.
//!
//! `cargo run -p dhlrs --example field_records`
#![expect(clippy::print_stdout, reason = "an example shows what it did")]

use dhlrs::{
    NodeBuilder,
    prelude::*,
    reducer::{FieldRecord, FieldRecords},
    transport::MemoryBus,
};

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let bus = MemoryBus::new();
    let line = bus.link("clinic", "tent");
    let clinic = node(&bus, "clinic")?.start().await?;
    let tent = node(&bus, "tent")?
        .connect("memory://clinic")
        .start()
        .await?;
    let (at_clinic, in_tent) = (clinic.store("field").await?, tent.store("field").await?);
    at_clinic
        .emit("record.create", r#"{"record_id":"p1","form":"patient"}"#)
        .await?;
    until(&in_tent, |p1| p1.form.as_str() == "patient").await?;

    // Both edit the same record while disconnected. Notes accumulate, and for each field the last writer wins.
    line.cut();
    for (field, at) in [(&at_clinic, "clinic"), (&in_tent, "tent")] {
        let note = format!(r#"{{"record_id":"p1","text":"seen at the {at}"}}"#);
        let set = format!(r#"{{"record_id":"p1","field":"last_seen","value":"{at}"}}"#);
        field.emit("note.add", note).and("field.set", set).await?;
        // Last-writer-wins compares timestamps in milliseconds, so let the clock advance.
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    line.heal();

    let here = until(&at_clinic, |p1| p1.notes.len() == 2).await?;
    let there = until(&in_tent, |p1| p1.notes.len() == 2).await?;
    assert_eq!(here, there);
    assert_eq!(here.fields.get("last_seen"), Some(&Value::from("tent")));
    assert_eq!(here.created_by, Some(clinic.key()));
    // Custom events do not affect the tree.
    assert!(at_clinic.get("p1").await?.is_none());

    println!("p1: {:?}", here.notes);
    tent.shutdown().await;
    clinic.shutdown().await;
    Ok(())
}

fn node(bus: &MemoryBus, name: &str) -> Result<NodeBuilder, Box<dyn std::error::Error>> {
    Ok(Node::builder(NodeName::new(name, "main")?)
        .transport("memory", bus.endpoint(name)?)
        .listen(format!("memory://{name}"))
        .store(StoreOptions::replicated("field")))
}

/// Reads a record, based on the events that its store has so far. This also works from another process.
async fn record(
    field: &StoreHandle,
    id: &str,
) -> Result<Option<FieldRecord>, Box<dyn std::error::Error>> {
    let rows = field.read(id).reduced_by(FieldRecords::VIEW).await?;
    let record = rows.into_bag().await?;
    Ok(record.map(|record| record.root().to_type()).transpose()?)
}

/// Waits until the record of `p1` is as it should be.
async fn until(
    field: &StoreHandle,
    is_so: impl Fn(&FieldRecord) -> bool,
) -> Result<FieldRecord, Box<dyn std::error::Error>> {
    let waiting = async {
        loop {
            if let Some(p1) = record(field, "p1").await?
                && is_so(&p1)
            {
                return Ok(p1);
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(20), waiting).await?
}
