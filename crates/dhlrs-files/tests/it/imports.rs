//! Imports and exports report data.

use std::{fs, io::Cursor, sync::mpsc};

use dhlrs_bag::formats::{FormatErrorKind, content_from_json};
use dhlrs_files::{
    ColumnType, DoubtKind, Export, FileErrorKind, FileNote, Import, OutputFormat,
    PlannedChangeKind, PlannedState,
};
use dhlrs_wire::RefusalKind;

use crate::{imported, start};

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

#[tokio::test]
async fn a_malformed_type_tag_is_refused_unless_it_has_a_sibling() {
    let (_dir, _node, store) = start().await;
    for member in [
        r#""$dec":12.5"#,
        r#""$dec":"1,5""#,
        r#""$dt":null"#,
        r#""$b64":true"#,
    ] {
        let alone = format!(r#"{{"a":{{{member}}}}}"#);
        assert!(content_from_json(alone.as_bytes()).is_err(), "{alone}");
        let import = Import::new(&store, "bag").read(Cursor::new(alone));
        let error = import.await.unwrap_err().to_string();
        assert!(error.contains(member.split('"').nth(1).unwrap()), "{error}");

        let pair = format!(r#"{{"a":{{{member},"b":1}}}}"#);
        content_from_json(pair.as_bytes()).unwrap();
        assert_eq!(imported("a.json", &pair).await.unwrap().0, pair);
    }
}

#[tokio::test]
async fn a_stored_object_that_looks_like_a_malformed_tag_is_exported_and_imported() {
    let (_dir, _node, store) = start().await;
    for path in ["old.a.$dec", "old.b.$dec", "old.b.n", "old.c.$dt"] {
        store.set(path, 5).await.unwrap();
    }
    let mut json = Vec::new();
    Export::new(&store, "old").write(&mut json).await.unwrap();
    let (copy, _) = imported("old.json", str::from_utf8(&json).unwrap())
        .await
        .unwrap();
    assert_eq!(
        copy,
        r#"{"a":{"$$dec":5},"b":{"$dec":5,"n":5},"c":{"$$dt":5}}"#
    );
}
