//! Imports and exports report data.

use std::{fs, io::Cursor, sync::mpsc};

use dhlrs_bag::VALUE_BYTES_MAX;
use dhlrs_bag::formats::{FormatErrorKind, content_from_json};
use dhlrs_files::{
    ColumnType, DoubtKind, Export, FileErrorKind, FileNote, Import, OutputFormat,
    PlannedChangeKind, PlannedState,
};
use dhlrs_wire::RefusalKind;

use crate::lists::{read, text};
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
async fn the_callbacks_get_progress_and_notes() {
    let (dir, _node, store) = start().await;
    let file = dir.path().join("wells.csv");
    fs::write(&file, "id,level\nw1,1.250\n").unwrap();
    let (to_steps, steps) = mpsc::sync_channel(64);
    let (to_notes, notes) = mpsc::sync_channel(64);
    let import = Import::new(&store, "wells")
        .column_type("level", ColumnType::Float)
        .progress(move |bytes, total| to_steps.send((bytes, total)).unwrap())
        .on_note(move |note| to_notes.send(note.clone()).unwrap());
    import.read_file(file).await.unwrap();
    assert_eq!(steps.try_iter().last(), Some((18, Some(18))));
    let note = notes.try_recv().unwrap();
    assert!(matches!(note, FileNote::Doubt(doubt) if doubt.kind == DoubtKind::DecimalPoint));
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
    for path in [
        "old.a.$dec",
        "old.b.$dec",
        "old.b.n",
        "old.c.$dt",
        "old.d.$$dec",
    ] {
        store.set(path, 5).await.unwrap();
    }
    let json = text(&store, "old", OutputFormat::Json).await;
    let typed = text(&store, "old", OutputFormat::TypedJson).await;
    for path in ["old", "copy"] {
        read(Import::new(&store, path), &json).await;
        assert_eq!(text(&store, path, OutputFormat::TypedJson).await, typed);
    }
}

#[tokio::test]
async fn a_file_with_a_field_that_is_too_large_changes_nothing() {
    let (_dir, _node, store) = start().await;
    let (fits, large) = ("x".repeat(200_000), "x".repeat(VALUE_BYTES_MAX + 1));
    let cells = [&fits, &fits, &fits, &fits, &large];
    let records = |record: fn(&String) -> String| cells.map(record).concat();
    for (name, file) in [
        (
            "a.jsonl",
            records(|cell| format!("{{\"id\":1,\"v\":\"{cell}\"}}\n")),
        ),
        (
            "a.csv",
            format!("id,v\n{}", records(|cell| format!("1,{cell}\n"))),
        ),
        (
            "a.xml",
            format!(
                "<a>{}</a>",
                records(|cell| format!("<r><id/><v>{cell}</v></r>"))
            ),
        ),
    ] {
        let import = Import::new(&store, "t").file_name(name);
        let error = import.read(Cursor::new(file)).await.unwrap_err();
        assert_eq!(
            error.kind(),
            FileErrorKind::Format(FormatErrorKind::TooLarge)
        );
        assert!(store.get("t").await.unwrap().is_none(), "{name}");
    }
}
