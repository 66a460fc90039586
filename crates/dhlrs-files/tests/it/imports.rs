//! Imports and exports report data.

use std::{fs, sync::mpsc};

use dhlrs_bag::formats::FormatErrorKind;
use dhlrs_files::{
    ColumnType, DoubtKind, Export, FileErrorKind, FileNote, Import, OutputFormat,
    PlannedChangeKind, PlannedState,
};
use dhlrs_wire::RefusalKind;

use crate::start;

#[tokio::test]
async fn a_dry_run_lists_the_changes_and_writes_nothing() {
    let (_dir, _node, store) = start().await;
    store.set("limits.low", 1).await.unwrap();
    let import = Import::new(&store, "limits").replace().dry_run();
    let report = import.read(r#"{"low":2}"#.as_bytes()).await.unwrap();
    let [change] = report.planned.unwrap().try_into().unwrap();
    assert_eq!(change.kind, PlannedChangeKind::Value);
    assert_eq!(change.path.as_str(), "limits.low");
    assert_eq!(change.old, Some(PlannedState::Value(1.into())));
    assert_eq!(change.new, Some(PlannedState::Value(2.into())));
    assert_eq!(store.get_as("limits.low").await.unwrap(), Some(1_i64));
}

#[tokio::test]
async fn a_replacement_of_a_changed_branch_returns_the_refusal() {
    let (_dir, _node, store) = start().await;
    let seen = store.set("limits.low", 1).await.unwrap().revision;
    store.set("limits.low", 2).await.unwrap();
    let import = Import::new(&store, "limits").replace_if_unchanged_since(seen);
    let error = import.read("{}".as_bytes()).await.unwrap_err();
    assert_eq!(
        error.request().unwrap().refusal(),
        Some(RefusalKind::PreconditionFailed)
    );
}

#[tokio::test]
async fn the_callbacks_get_progress_and_notes_although_the_import_fails() {
    let (dir, _node, store) = start().await;
    let file = dir.path().join("wells.csv");
    fs::write(&file, "id ,level\nw1,deep\n").unwrap();
    let (to_steps, steps) = mpsc::sync_channel(64);
    let (to_notes, notes) = mpsc::sync_channel(64);
    let import = Import::new(&store, "wells")
        .column_type("level", ColumnType::Float)
        .progress(move |bytes, total| to_steps.send((bytes, total)).unwrap())
        .on_note(move |note| to_notes.send(note.clone()).unwrap());
    let error = import.read_file(file).await.unwrap_err();
    assert_eq!(
        error.kind(),
        FileErrorKind::Format(FormatErrorKind::BadValue)
    );
    assert_eq!(steps.try_iter().last(), Some((18, Some(18))));
    let note = notes.try_recv().unwrap();
    assert!(matches!(note, FileNote::Doubt(doubt) if doubt.kind == DoubtKind::ColumnSpaces));
}

#[tokio::test]
async fn an_export_counts_its_losses_and_the_typed_format_has_none() {
    let (_dir, _node, store) = start().await;
    store.set("well.level", 4).await.unwrap();
    store.set("well.level?unit", "m").await.unwrap();
    let plain = Export::new(&store, "well").write(Vec::new()).await.unwrap();
    assert_eq!(plain.losses.attributes, 1);
    let typed = Export::new(&store, "well").format(OutputFormat::TypedJson);
    assert!(typed.write(Vec::new()).await.unwrap().losses.is_empty());
    let missing = Export::new(&store, "pump").open().await.unwrap_err();
    assert_eq!(missing.kind(), FileErrorKind::Missing);
}
