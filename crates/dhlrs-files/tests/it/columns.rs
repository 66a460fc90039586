//! The types of the columns of a table, and the spaces around its cells.

use dhlrs_bag::Value;
use dhlrs_files::{ColumnType, FileErrorKind, Import, OutputFormat};
use dhlrs_node::StoreHandle;
use serde_json::json;

use crate::lists::{both_kinds, read, shown, text};

fn table(store: &StoreHandle) -> Import {
    Import::new(store, "t").file_name("t.csv")
}

async fn type_of(store: &StoreHandle, path: &str) -> &'static str {
    match store.get(path).await.unwrap().unwrap().row.value.unwrap() {
        Value::Int(_) => "int",
        Value::Decimal(_) => "decimal",
        Value::Float(_) => "float",
        Value::Text(_) => "text",
        _ => "other",
    }
}

#[tokio::test]
async fn a_column_is_a_number_only_if_all_its_cells_print_back() {
    let (_node, [store, _]) = both_kinds().await;
    for (other, wanted) in [
        ("-20", "int"),
        ("", "int"),
        ("1.10", "decimal"),
        ("89490200001234567890", "decimal"),
        ("01234", "text"),
        ("-0", "text"),
        ("1e5", "text"),
        ("5.", "text"),
        ("n/a", "text"),
    ] {
        let file = format!("id,v\na,9\nb,{other}\n");
        read(table(&store), &file).await;
        assert_eq!(type_of(&store, "t.0.v").await, wanted, "{other}");
        assert_eq!(text(&store, "t", OutputFormat::Csv).await, file);
        store.remove("t").await.unwrap();
    }
    read(table(&store).decimal_comma(), "id;v\na;2,50\n").await;
    assert_eq!(type_of(&store, "t.0.v").await, "decimal");
}

#[tokio::test]
async fn the_last_row_of_a_long_table_decides_too() {
    let (_node, [store, _]) = both_kinds().await;
    let rows = format!("{},1\n", "x".repeat(100_000)).repeat(100);
    read(table(&store), format!("pad,zip\n{rows}x,01\n")).await;
    assert_eq!(type_of(&store, "t.0.zip").await, "text");
}

#[tokio::test]
async fn a_stored_column_keeps_its_type_in_old_and_new_rows() {
    let (_node, stores) = both_kinds().await;
    for store in &stores {
        let stored = json!({"a": {"id": "a", "zip": "01234", "n": 1, "level": 0.5, "on": true}});
        store.set_from("t", &stored).await.unwrap();
        let file = "id,zip,n,level,on\na,20095,2,1.50,false\nb,80331,3,2.50,true\nc,,n/a,,\n";
        read(table(store).key("id"), file).await;
        let wanted = json!({
            "a": {"id": "a", "zip": "20095", "n": 2, "level": 1.5, "on": false},
            "b": {"id": "b", "zip": "80331", "n": 3, "level": 2.5, "on": true},
            "c": {"id": "c", "zip": "", "n": "n/a", "level": null, "on": null},
        });
        assert_eq!(shown(store, "t").await, wanted);
        read(
            table(store).key("id").column_type("zip", ColumnType::Int),
            file,
        )
        .await;
        assert_eq!(type_of(store, "t.a.zip").await, "int");
    }
}

#[tokio::test]
async fn cells_lose_their_spaces_only_below_a_header_that_has_some() {
    let (_node, [store, _]) = both_kinds().await;
    for (file, name) in [
        ("id, name, n\na, Anna Berg, 5\n", "Anna Berg"),
        ("id | name      | n\na  | Anna Berg | 5 \n", "Anna Berg"),
        ("id, name, n\na, \" Berg, A \" , 5\n", " Berg, A "),
        ("id,name,n\na, Anna ,5\n", " Anna "),
    ] {
        let report = read(table(&store).replace(), file).await;
        assert_eq!(report.notes, []);
        assert_eq!(
            shown(&store, "t").await,
            json!([{"id": "a", "name": name, "n": 5}])
        );
    }
}

#[tokio::test]
async fn new_rows_and_cells_get_the_shape_of_the_stored_records() {
    let (_node, stores) = both_kinds().await;
    let ana = json!({"on": true, "addr": {"city": "A"}, "lines": [{"n": 1}, {"n": 2}]});
    let stored =
        json!({"ana": ana, "eve": {"on": true, "addr": {"zip": "X"}}, "kim": {"on": true}});
    let file = "label,on,addr.city,lines.0.n,lines.1.n,addr.zip\n\
                eve,FALSE,E,,,X\nkim,TRUE,K,5,,\nbob,FALSE,B,3,,Y\n";
    for store in &stores {
        store.set_from("d", &stored).await.unwrap();
        read(Import::new(store, "d").key("label"), file).await;
        let wanted = json!({
            "ana": ana,
            "eve": {"on": false, "addr": {"zip": "X", "city": "E"}},
            "kim": {"on": true, "addr": {"city": "K"}, "lines": [{"n": 5}]},
            "bob": {"on": false, "addr": {"city": "B", "zip": "Y"}, "lines": [{"n": 3}]},
        });
        assert_eq!(shown(store, "d").await, wanted);
    }
}

#[tokio::test]
async fn an_import_refuses_a_path_with_two_readings() {
    let (_node, [store, _]) = both_kinds().await;
    store.set(["d", "1.10"], 1).await.unwrap();
    for path in ["d.1.10", "d.ana@example.org", "new.ana@example.org"] {
        let import = Import::new(&store, path).read(&b"role: admin\n"[..]);
        let error = import.await.unwrap_err().to_string();
        assert!(error.contains("two readings"), "{error}");
    }
    assert_eq!(shown(&store, "").await, json!({"d": {"1.10": 1}}));
}

#[tokio::test]
async fn a_cell_takes_the_stored_type_in_each_clear_spelling() {
    let (_node, [store, _]) = both_kinds().await;
    for (stored, cell, wanted) in [
        (json!(1.5), "2,5", json!(2.5)),
        (json!(1.5), "1.250,5", json!(1250.5)),
        (json!(1.5), "0,125", json!(0.125)),
        (json!(1.5), "1.125", json!(1.125)),
        (json!(1.5), "1.50", json!(1.5)),
        (json!(1.5), "1E3", json!(1000.0)),
        (json!(1), " 7 ", json!(7)),
        (json!(1), "12.0", json!(12)),
        (json!("x"), "2,5", json!("2,5")),
    ] {
        let records = json!({"a": {"v": stored}, "b": {"v": null}, "c": {"w": 0}});
        store.set_from("t", &records).await.unwrap();
        let rows = ["a", "b", "c", "d"].map(|key| format!("{key},\"{cell}\"\n"));
        let file = format!("label,v\n{}", rows.concat());
        read(table(&store).key("label"), file).await;
        for (key, record) in shown(&store, "t").await.as_object().unwrap() {
            assert_eq!(record["v"], wanted, "{cell} in {key}");
        }
    }
}

#[tokio::test]
async fn a_fraction_in_a_column_of_integers_keeps_its_digits() {
    let (_node, [store, _]) = both_kinds().await;
    store.set_from("t", &json!({"a": {"v": 20}})).await.unwrap();
    let file = "label,v\na,20\nb,19.90\nc,12345678901234567.89\n";
    read(table(&store).key("label"), file).await;
    assert_eq!(text(&store, "t", OutputFormat::Csv).await, file);
}

#[tokio::test]
async fn a_key_keeps_its_spelling_among_stored_integers() {
    let (_node, [store, _]) = both_kinds().await;
    store
        .set_from("t", &json!([{"id": 1, "n": "a"}]))
        .await
        .unwrap();
    for _ in 0..2 {
        read(
            table(&store).key("id"),
            "id,n\n1.10,b\n1.1,c\nA-17,d\n2,e\n",
        )
        .await;
    }
    let records = shown(&store, "t").await;
    let ids = Vec::from_iter(
        records
            .as_array()
            .unwrap()
            .iter()
            .map(|record| &record["id"]),
    );
    assert_eq!(json!(ids), json!([1, "1.10", "1.1", "A-17", 2]));
}

#[tokio::test]
async fn a_text_with_a_comma_does_not_turn_fractions_into_thousands() {
    let (_node, [store, _]) = both_kinds().await;
    let file = "sizes;lat\n\"1,2\";48.137\n";
    let wanted = json!([{"sizes": "1,2", "lat": 48.137}]);
    read(table(&store).column_type("lat", ColumnType::Float), file).await;
    assert_eq!(shown(&store, "t").await, wanted);
    read(table(&store), file).await;
    assert_eq!(shown(&store, "t").await, wanted);
}

#[tokio::test]
async fn an_unclear_spelling_of_the_stored_type_is_refused() {
    let (_node, [store, _]) = both_kinds().await;
    for (stored, cell) in [
        (json!(1.5), "1,250"),
        (json!(1.5), "2.5 kg"),
        (json!(1), "1.250"),
        (json!(1), "+49"),
        (json!(1), "1.23457E+15"),
        (json!(true), "yes"),
    ] {
        let records = json!({"a": {"v": stored}});
        store.set_from("t", &records).await.unwrap();
        for (import, file) in [
            (
                table(&store).key("label"),
                format!("label,v\na,\"{cell}\"\n"),
            ),
            (
                table(&store).key("label").replace(),
                format!("label,v\nb,\"{cell}\"\n"),
            ),
            (Import::new(&store, "t.a"), format!("<a><v>{cell}</v></a>")),
            (
                Import::new(&store, "t.a").file_name(".env"),
                format!("v={cell}\n"),
            ),
        ] {
            let error = import.read(std::io::Cursor::new(file)).await.unwrap_err();
            assert_eq!(error.kind(), FileErrorKind::OtherData, "{error}");
            assert!(error.to_string().contains(cell), "{error}");
        }
        assert_eq!(shown(&store, "t").await, records);
    }
}

#[tokio::test]
async fn settings_keep_the_stored_types() {
    let (_node, [store, _]) = both_kinds().await;
    let stored = json!({"port": 80, "on": true, "zip": "1"});
    store.set_from("t", &stored).await.unwrap();
    let file = "port=81\non=false\nzip=2\nnew=3\n";
    read(Import::new(&store, "t").file_name(".env"), file).await;
    let wanted = json!({"port": 81, "on": false, "zip": "2", "new": "3"});
    assert_eq!(shown(&store, "t").await, wanted);
}

#[tokio::test]
async fn a_table_with_semicolons_has_decimal_commas_unless_that_is_ambiguous() {
    let (_node, [store, _]) = both_kinds().await;
    for (file, wanted, notes) in [
        ("v;w\n2,5;a\n3;b\n", "decimal", 0),
        ("v;w\n1,250;2,5\n", "decimal", 0),
        ("v;w\n1,250;a\n", "text", 1),
        ("v;w\n2,5;2.5\n", "text", 1),
        ("v,w\n\"2,5\",a\n", "text", 1),
    ] {
        assert_eq!(read(table(&store), file).await.notes.len(), notes, "{file}");
        assert_eq!(type_of(&store, "t.0.v").await, wanted, "{file}");
        let before = shown(&store, "t").await;
        read(table(&store), file).await;
        assert_eq!(shown(&store, "t").await, before);
        store.remove("t").await.unwrap();
    }
}

#[tokio::test]
async fn any_stored_record_gives_a_column_its_place_and_type() {
    let (_node, stores) = both_kinds().await;
    let mut records = Vec::from_iter((0..200).map(|id| json!({"id": id})));
    records.push(json!({"id": 200, "place": {"lat": 1.5}, "on": true}));
    for store in &stores {
        store.set_from("t", &records).await.unwrap();
        let file = "id,place.lat,on\n0,2.5,TRUE\n201,3.5,FALSE\n";
        read(table(store).key("id"), file).await;
        let list = shown(store, "t").await;
        assert_eq!(list[0], json!({"id": 0, "place": {"lat": 2.5}, "on": true}));
        assert_eq!(
            list[201],
            json!({"id": 201, "place": {"lat": 3.5}, "on": false})
        );
    }
}

#[tokio::test]
async fn a_nested_column_extends_a_list_and_replaces_a_null() {
    let (_node, stores) = both_kinds().await;
    let stored = json!({
        "a": {"at": {"lat": 1}, "lines": [{"n": 1}]},
        "b": {"at": null, "lines": []},
        "c": {"at": "home"},
    });
    let file = "label,at.lat,at,lines.0.n,lines,lines.10.n,lines.2.n\n\
                a,1,,1,,3,2\nb,2,,4,[],,\nd,3,,,[],,\n";
    let wanted = json!({
        "a": {"at": {"lat": 1}, "lines": [{"n": 1}, {"n": 2}, {"n": 3}]},
        "b": {"at": {"lat": 2}, "lines": [{"n": 4}]},
        "c": {"at": "home"},
        "d": {"at": {"lat": 3}, "lines": []},
    });
    for store in &stores {
        store.set_from("t", &stored).await.unwrap();
        read(table(store).key("label"), file).await;
        assert_eq!(shown(store, "t").await, wanted);
        for file in ["label,at.lat\nc,1\n", "label,at,at.lat\ne,home,1\n"] {
            let error = table(store).key("label").read(file.as_bytes()).await;
            assert_eq!(error.unwrap_err().kind(), FileErrorKind::OtherData);
        }
    }
}

#[tokio::test]
async fn a_new_row_among_plain_values_is_a_plain_value() {
    let (_node, [store, _]) = both_kinds().await;
    store.set_from("t", &json!({"a": 1.5})).await.unwrap();
    read(table(&store).key("label"), "label,value\nb,2.5\n").await;
    assert_eq!(shown(&store, "t").await, json!({"a": 1.5, "b": 2.5}));
}

#[tokio::test]
async fn only_a_replacement_changes_the_case_of_a_column() {
    let (_node, [store, _]) = both_kinds().await;
    read(table(&store).key("id"), "id,level\na,1\n").await;
    let file = "id,Level\na,2\n";
    let error = table(&store).key("id").read(file.as_bytes()).await;
    assert!(error.unwrap_err().to_string().contains("`level`"));
    read(table(&store).key("id").replace(), file).await;
    let wanted = json!({"a": {"id": "a", "Level": 2}});
    assert_eq!(shown(&store, "t").await, wanted);
}

/// Returns the rows of the table, with decimal points.
async fn rows(store: &StoreHandle) -> String {
    let table = text(store, "t", OutputFormat::Csv).await;
    Vec::from_iter(table.lines().skip(1)).join(" ")
}

#[tokio::test]
async fn a_number_over_a_word_takes_the_type_of_its_column() {
    let (_node, [store, _]) = both_kinds().await;
    for file in ["id;v\na;7,50\nb;ask\n", "id;v\na;ask\nb;7,50\n"] {
        read(table(&store).key("id"), "id;v\na;1,00\nb;2,00\n").await;
        read(table(&store).key("id"), file).await;
        let unclear = table(&store)
            .key("id")
            .read(&b"id;v\na;1,250\nb;1,250\n"[..]);
        assert_eq!(unclear.await.unwrap_err().kind(), FileErrorKind::OtherData);
        read(table(&store).key("id"), "id;v\na;8,00\nb;9,00\nc;db1\n").await;
        assert_eq!(rows(&store).await, "a,8.00 b,9.00 c,db1");
        store.remove("t").await.unwrap();
    }
}

#[tokio::test]
async fn a_lone_point_among_semicolons_needs_confirmation_over_stored_decimals() {
    let (_node, [store, _]) = both_kinds().await;
    let import = || table(&store).key("id");
    let file = "id;v\na;8\nb;1.250\n";
    read(import(), "id;v\na;7,50\nb;9,00\n").await;
    let error = import().read(file.as_bytes()).await.unwrap_err();
    assert!(error.to_string().contains("`1.250`"), "{error}");
    read(import(), "id;v\na;8.5\nb;1.250\n").await;
    read(import(), file).await;
    assert_eq!(rows(&store).await, "a,8 b,1.250");
    read(import().decimal_comma(), file).await;
    assert_eq!(rows(&store).await, "a,8 b,1250");
    store.remove("t").await.unwrap();
    read(import().decimal_comma(), "id;v\nb;1.250\n").await;
    assert_eq!(type_of(&store, "t.b.v").await, "int");
    assert_eq!(rows(&store).await, "b,1250");
}

#[tokio::test]
async fn points_group_thousands_beside_decimal_commas() {
    let (_node, [store, _]) = both_kinds().await;
    let file = "id;v;n\na;7,50;12\nb;1.249,90;1.200\nc;1.300;\n";
    let options: [fn(Import) -> Import; 3] = [
        |import| import,
        Import::decimal_comma,
        |import| import.column_type("v", ColumnType::Decimal),
    ];
    for option in options {
        for _ in 0..2 {
            read(option(table(&store).key("id")), file).await;
            assert_eq!(rows(&store).await, "a,7.50,12 b,1249.90,1200 c,1300,");
            assert_eq!(type_of(&store, "t.c.v").await, "decimal");
            assert_eq!(type_of(&store, "t.b.n").await, "int");
        }
        store.remove("t").await.unwrap();
    }
}

#[tokio::test]
async fn codes_and_stored_texts_keep_their_points_beside_decimal_commas() {
    let (_node, [store, _]) = both_kinds().await;
    let file = "id;v;code\na;7,50;100.200\n";
    for import in [table(&store), table(&store).decimal_comma()] {
        read(import.key("id"), file).await;
        assert_eq!(shown(&store, "t").await["a"]["code"], "100.200");
    }
}
