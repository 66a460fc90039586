//! The types of the columns of a table, and the spaces around its cells.

use dhlrs_bag::Value;
use dhlrs_files::{ColumnType, Import, OutputFormat};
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
