//! Tables with lists, files and titles.

use std::fs;
use std::io::Cursor;

use dhlrs_files::{DoubtKind, Export, FileNote, Import, OutputFormat};
use serde_json::json;

use crate::lists::{read, shown, text};
use crate::start;

#[tokio::test]
async fn a_table_names_items_by_place_and_an_edited_cell_reaches_its_item() {
    let (_dir, _node, store) = start().await;
    store.set_from("t", &json!([])).await.unwrap();
    store
        .append_from(
            "t",
            &json!({"id": "o", "lines": [{"id": "b"}], "tags": [1]}),
        )
        .await
        .unwrap();
    store.append("t.#0.tags", 2).await.unwrap();
    store
        .append_from("t.#0.lines", &json!({"id": "a"}))
        .await
        .unwrap();
    store
        .move_to("t.#0.lines.#1", "t.#0.lines.#0")
        .await
        .unwrap();
    assert_eq!(
        text(&store, "t", OutputFormat::Csv).await,
        "id,lines.0.id,lines.1.id,tags\no,a,b,\"[1,2]\"\n"
    );
    let export = Export::new(&store, "t").format(OutputFormat::Csv);
    assert_eq!(export.write(Vec::new()).await.unwrap().table.attributes, 0);
    read(
        Import::new(&store, "t").file_name("t.csv").key("id"),
        "id,lines.1.id,tags\no,c,\"[1,2,3]\"\n",
    )
    .await;
    assert_eq!(
        shown(&store, "t").await,
        json!([{"id": "o", "lines": [{"id": "a"}, {"id": "c"}], "tags": [1, 2, 3]}])
    );
}

#[tokio::test]
async fn attachments_stay_in_their_directory_whatever_their_names() {
    let (dir, _node, store) = start().await;
    let long = "é".repeat(200);
    let names = [
        "../up.jpg",
        "up.jpg",
        "a\\..\\UP.jpg",
        "..",
        "",
        "NUL",
        "=1,\n\u{202e}:x",
        &long,
    ];
    for (at, name) in names.into_iter().enumerate() {
        store
            .attach(format!("t.r{at}.photo"), Cursor::new(name.to_owned()))
            .await
            .unwrap();
        store
            .set(format!("t.r{at}.photo?file"), name)
            .await
            .unwrap();
    }
    store
        .attach("t.lost.photo", Cursor::new("x"))
        .await
        .unwrap();
    store
        .set("t.lost.photo?blob", "0".repeat(64))
        .await
        .unwrap();
    let files = dir.path().join("files");
    let mut table = Vec::new();
    let export = Export::new(&store, "t")
        .format(OutputFormat::Csv)
        .attachments(&files);
    let report = export.write(&mut table).await.unwrap();
    assert_eq!(
        report.attachments_missing,
        ["t.lost.photo".parse::<dhlrs_path::Path<'_>>().unwrap()]
    );
    let table = String::from_utf8(table).unwrap();
    for (line, name) in table.lines().skip(1).zip(names) {
        let (_, cell) = line.split_once(',').unwrap();
        assert_eq!(fs::read_to_string(files.join(cell)).unwrap(), name);
    }
    assert_eq!(fs::read_dir(&files).unwrap().count(), names.len());
    let import = Import::new(&store, "t").file_name("t.csv").key("label");
    assert_eq!(
        read(import.replace().dry_run(), table)
            .await
            .planned
            .unwrap(),
        []
    );
}

#[tokio::test]
async fn title_lines_are_left_out_only_above_an_unambiguous_header() {
    let (_dir, _node, store) = start().await;
    let import = || Import::new(&store, "t").file_name("t.csv").replace();
    for title in [
        "Wells\n",
        "Wells,,\r\n,,\r\n",
        "\"Wells, north, 2026\"\nStation,7\n\n",
    ] {
        let report = read(import(), format!("{title}id,place,depth\nw1,Sul,8\n")).await;
        assert!(
            matches!(&report.notes[..], [FileNote::Doubt(doubt)] if doubt.kind == DoubtKind::TitleLines)
        );
        assert_eq!(
            shown(&store, "t").await,
            json!([{"id": "w1", "place": "Sul", "depth": 8}])
        );
    }
    for table in [
        "name\nDoe, Jo\nRoe, Al\n",
        "id,depth\nw1,31,5\nw2,8,1\n",
        "id,place\nw1,Sul,dry\nw2,Norte,wet\n",
        "Wells\nfarm,North\nid,depth\nw1,8\n",
    ] {
        assert!(import().read(table.as_bytes()).await.is_err(), "{table}");
    }
}

#[tokio::test]
async fn an_import_removes_the_apostrophes_of_an_export() {
    let (_dir, _node, store) = start().await;
    let records = json!([{"=a": "+43 1", "b": "'=1", "c": "x;=1,'=2", "d": "'quoted'"}]);
    store.set_from("t", &records).await.unwrap();
    let table = text(&store, "t", OutputFormat::Csv).await;
    let import = Import::new(&store, "copy").file_name("t.csv");
    import.read(Cursor::new(table)).await.unwrap();
    assert_eq!(crate::lists::shown(&store, "copy").await, records);
}

#[tokio::test]
async fn an_export_notes_the_derived_values_that_it_leaves_out() {
    let (_dir, _node, store) = start().await;
    store
        .set_from("t", &json!({"a": {"n": 1}, "b": {"n": 2}}))
        .await
        .unwrap();
    store
        .derive("t.b.double", ["t.b.n"], |_| Ok(4))
        .await
        .unwrap();
    let notes = async |path| {
        Export::new(&store, path)
            .write(Vec::new())
            .await
            .unwrap()
            .notes
    };
    assert_eq!(notes("t").await[0].kind.name(), "derived_left_out");
    assert_eq!(notes("t.a").await, []);
}
