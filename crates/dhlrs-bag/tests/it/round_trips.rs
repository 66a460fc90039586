//! A document that is read and written in the plain form is the same document, or the differences are listed.

use std::io::Cursor;

use dhlrs_bag::{
    Bag,
    formats::{
        Item, JsonDocumentWriter, LossKind, PlainJsonReader, ReadLimits, XmlForm, XmlReader,
        XmlRoot, XmlWriter,
    },
};
use proptest::prelude::*;
use serde_json::{Value, json};

fn json_again(text: &str) -> (Value, Vec<LossKind>) {
    let bag = Bag::from_json(text.as_bytes(), &ReadLimits::default()).unwrap();
    let (written, losses) = bag.root().to_json();
    let kinds = losses.first.iter().map(|loss| loss.kind).collect();
    (serde_json::from_str(&written).unwrap(), kinds)
}

fn any_json() -> impl Strategy<Value = Value> {
    let scalar = prop_oneof![
        Just(Value::Null),
        any::<bool>().prop_map(Value::from),
        any::<i64>().prop_map(Value::from),
        // Of few digits: the parser of the test rounds others.
        (-9_999..9_999_i32).prop_map(|quarters| Value::from(f64::from(quarters) / 4.0)),
        "[a-c\u{0}-\u{9}\"\\\\é]{0,3}".prop_map(Value::from),
    ];
    scalar.prop_recursive(5, 48, 5, |inner| {
        prop_oneof![
            proptest::collection::vec(inner.clone(), 0..5).prop_map(Value::from),
            proptest::collection::btree_map("[0-3]|[a-c]{1,2}", inner, 0..5)
                .prop_map(|fields| Value::Object(fields.into_iter().collect())),
        ]
    })
}

/// The document with lists for the objects that nothing tells from lists.
fn with_lists(value: Value) -> Value {
    match value {
        Value::Array(items) => items.into_iter().map(with_lists).collect(),
        Value::Object(fields) => {
            let is_numbered = (fields.keys().enumerate()).all(|(at, key)| *key == at.to_string());
            let has_inner = (fields.values()).any(|own| own.is_array() || own.is_object());
            let fields = fields.into_iter().map(|(key, own)| (key, with_lists(own)));
            match is_numbered && has_inner {
                true => fields.map(|(_, own)| own).collect(),
                false => Value::Object(fields.collect()),
            }
        }
        scalar => scalar,
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(512))]

    #[test]
    fn json_comes_back_with_its_lists(document in any_json()) {
        let document = json!({ "top": document });
        let (again, kinds) = json_again(&document.to_string());
        prop_assert_eq!(again, with_lists(document));
        prop_assert!(kinds.iter().all(|kind| *kind == LossKind::Keyed));
    }

    #[test]
    fn xml_comes_back_with_its_names_and_its_text(content in elements()) {
        let element = match content.as_str() {
            "" => "<t/>".to_owned(),
            content => format!("<t>{content}</t>"),
        };
        let document = format!(
            "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<r xmlns:x=\"urn:x\">\n{element}\n</r>\n"
        );
        let bag = Bag::from_xml(document.as_bytes(), &ReadLimits::default()).unwrap();
        let (again, losses) = bag.root().to_xml(XmlForm::Plain, "r");
        prop_assert_eq!(again, document);
        prop_assert!(losses.is_empty(), "{:?}", losses);
    }
}

/// The content of an element: child elements with text between them, or only text.
fn elements() -> impl Strategy<Value = String> {
    let text = || "[ab\n &<>]{0,4}".prop_map(|text| escaped(&text));
    text().prop_recursive(4, 32, 4, move |inner| {
        let child = (
            "a|a_1|a_2|b|_|__1|x:a|é",
            proptest::option::of("[a\"& ]{0,3}"),
            any::<bool>(),
            inner,
            text(),
        );
        (text(), proptest::collection::vec(child, 1..5)).prop_map(|(first, children)| {
            // White space alone counts behind other text only.
            let mut is_mixed = false;
            let mut beside = |text: String| {
                is_mixed |= !text.trim().is_empty();
                if is_mixed { text } else { String::new() }
            };
            let mut all = beside(first);
            for (name, attribute, is_typed, inner, behind) in children {
                all.push_str(&format!("<{name}"));
                if let Some(value) = attribute {
                    let value = escaped(&value).replace('"', "&quot;");
                    all.push_str(&format!(" x:k=\"{value}\""));
                }
                all.push_str(if is_typed { " _T=\"L\"" } else { "" });
                match inner.is_empty() {
                    true => all.push_str("/>"),
                    false => all.push_str(&format!(">{inner}</{name}>")),
                }
                all.push_str(&beside(behind));
            }
            all
        })
    })
}

fn escaped(text: &str) -> String {
    (text.replace('&', "&amp;").replace('<', "&lt;")).replace('>', "&gt;")
}

#[test]
fn lists_of_records_lists_and_many_scalars_are_lists_again() {
    let many = Value::from(vec![1; 5_000]);
    for document in [
        json!([{"a": 1}, {"a": 2, "in": [[1, 2], [], [3]]}]),
        json!([[1], "x", null]),
        json!({"empty": [], "bag": {}, "tags": ["a", "b"], "named": {"0": "a", "1": "b"}}),
        json!({"gap": {"0": {}, "2": {}}, "order": {"1": {}, "a": 1}}),
        json!({ "many": many }),
    ] {
        assert_eq!(json_again(&document.to_string()), (document, Vec::new()));
    }
}

#[test]
fn records_with_a_key_are_a_list_again_with_the_key_and_listed_without() {
    let text = r#"{"orders":[{"id":7,"lines":[{"sku":"A"},{"sku":"B"}]},{"note":{"id":1},"id":"x y"}],"one":{"id":"no"}}"#;
    let written = |key: Option<&str>| {
        let spool = Cursor::new(Vec::new());
        let mut writer = JsonDocumentWriter::new(Vec::new(), spool, key.map(str::to_owned));
        for item in PlainJsonReader::new(text.as_bytes(), Some("id".to_owned())) {
            let Item::Row(row) = item.unwrap() else {
                continue;
            };
            writer.row(&row).unwrap();
        }
        let (bytes, losses) = writer.finish(&Default::default()).unwrap();
        let losses: Vec<String> = losses.first.iter().map(ToString::to_string).collect();
        (serde_json::from_slice::<Value>(&bytes).unwrap(), losses)
    };
    let document: Value = serde_json::from_str(text).unwrap();
    assert_eq!(written(Some("id")), (document.clone(), Vec::new()));
    let (object, losses) = written(None);
    assert_eq!(object["orders"]["x y"], document["orders"][1]);
    assert_eq!(
        object["orders"]["7"]["lines"],
        document["orders"][0]["lines"]
    );
    assert_eq!(
        losses,
        ["orders: it is written as an object, with the label of each record in a field"]
    );
}

#[test]
fn a_list_that_is_larger_than_the_memory_for_it_comes_back() {
    let record = |n: usize| json!({"n": n, "text": "x".repeat(999), "in": [[n], {"k": n}]});
    let mut records: Vec<Value> = (0..500).map(record).collect();
    let list = json!({"a": records, "b": [[1]], "c": 1});
    assert_eq!(json_again(&list.to_string()), (list, Vec::new()));
    // The last label decides that it is no list.
    let last = records.pop().unwrap();
    let numbered = records.into_iter().enumerate();
    let mut fields: Vec<String> = numbered.map(|(n, own)| format!("\"{n}\":{own}")).collect();
    fields.push(format!("\"last\":{last}"));
    let object = format!("{{\"a\":{{{}}}}}", fields.join(","));
    let document = serde_json::from_str(&object).unwrap();
    assert_eq!(json_again(&object), (document, Vec::new()));
}

// As a program does that copies a document row by row, with the root's name.
fn xml_again(xml: &str, key: Option<&str>) -> (String, Vec<String>) {
    let mut reader = XmlReader::new(xml.as_bytes(), XmlRoot::Bag, key.map(str::to_owned));
    let mut writer = None;
    while let Some(item) = reader.next() {
        match item.unwrap() {
            Item::RootAttributes(own) => {
                let name = reader.root_name().unwrap();
                let begun = XmlWriter::begin(Vec::new(), XmlForm::Plain, name, &own);
                writer = Some(begun.unwrap());
            }
            Item::Row(row) => writer.as_mut().unwrap().row(&row).unwrap(),
            other => unreachable!("{other:?}"),
        }
    }
    let (bytes, losses) = writer.unwrap().finish().unwrap();
    let text = String::from_utf8(bytes).unwrap();
    let (_, text) = text.split_once("?>\n").unwrap();
    let losses = losses.first.iter().map(ToString::to_string).collect();
    (text.trim_end().to_owned(), losses)
}

#[test]
fn text_in_a_root_element_gets_no_white_space_or_it_is_listed() {
    for xml in ["<p>To <b>Ana</b> <i>Lee</i>, at once </p>", "<p>a<b/></p>"] {
        assert_eq!(xml_again(xml, None), (xml.to_owned(), Vec::new()));
    }
    let (again, losses) = xml_again("<p><b>Ana</b>, come</p>", None);
    assert_eq!(again, "<p>\n<b>Ana</b>, come</p>");
    assert_eq!(losses, ["the top: white space was added"]);
}

#[test]
fn elements_that_a_key_labels_keep_their_names() {
    let xml = "<s>\n<bolt no=\"7\"/>\n<nut no=\"a b\"><d/></nut>\n<nut no=\"9\"/>\n</s>";
    assert_eq!(xml_again(xml, Some("no")), (xml.to_owned(), Vec::new()));
}

#[test]
fn a_prefix_without_a_namespace_and_a_gap_in_numbers_are_listed() {
    let xml = "<r xmlns:x=\"urn:x\"><x:a x:b=\"1\">5</x:a><p/><p/><p/></r>";
    let mut bag = Bag::from_xml(xml.as_bytes(), &ReadLimits::default()).unwrap();
    bag.remove("p_1").unwrap();
    bag.set_attribute("", "xmlns:x", dhlrs_bag::Value::Null)
        .unwrap();
    let (again, losses) = bag.root().to_xml(XmlForm::Plain, "r");
    assert!(
        again.contains("<r>\n<x_a _tag=\"x:a\">5</x_a>\n<p/>\n<p/>\n</r>"),
        "{again}"
    );
    let listed: Vec<String> = losses.first.iter().map(ToString::to_string).collect();
    let wanted = [
        "x:a: its XML element has a name that differs from its label",
        "x:a: attributes are left out",
        "p_2: it will get a different label when the file is read back",
    ];
    assert_eq!(listed, wanted);
}
