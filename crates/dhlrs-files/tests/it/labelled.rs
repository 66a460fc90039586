//! XML and typed files, which have their own labels, replace lists as other files do.

use dhlrs_files::{Import, OutputFormat};
use serde_json::json;

use crate::lists::{both_kinds, read, shown, text};

#[tokio::test]
async fn a_numbered_list_of_a_typed_file_replaces_the_stored_list() {
    let (_node, stores) = both_kinds().await;
    // Release 0.1.3 wrote this file.
    let file =
        r#"{"$bag":[["users",{"$bag":[["0",{"$bag":[["name","eve",{}]]},{}]]},{}]],"attrs":{}}"#;
    let stored = json!({"port": 80, "users": [{"name": "bob", "admin": true}, {"name": "eve"}]});
    for store in &stores {
        store.set_from("d", &stored).await.unwrap();
        read(Import::new(store, "d").typed().if_missing(), file).await;
        assert_eq!(shown(store, "d").await, stored);
        read(Import::new(store, "d").typed(), file).await;
        assert_eq!(
            shown(store, "d").await,
            json!({"port": 80, "users": [{"name": "eve"}]})
        );
    }
}

#[tokio::test]
async fn repeated_elements_are_replaced_together_and_stay_in_place() {
    let (_node, stores) = both_kinds().await;
    let [bob, eve] = [
        r#"<user root="1"><name>bob</name><admin/></user>"#,
        "<user><name>eve</name></user>",
    ];
    for store in &stores {
        read(Import::new(store, "d"), "<d><port>80</port></d>").await;
        for users in [
            [bob, eve].concat(),
            eve.to_owned(),
            [eve, bob, eve].concat(),
        ] {
            let file = format!("<d>{users}<end/></d>");
            let revision = read(Import::new(store, "d"), &file).await.revision;
            let xml = text(store, "d", OutputFormat::Xml).await.replace('\n', "");
            assert!(
                xml.ends_with(&format!("<d><port>80</port>{users}<end/></d>")),
                "{xml}"
            );
            assert_eq!(
                read(Import::new(store, "d"), &file).await.revision,
                revision
            );
        }
    }
}

#[tokio::test]
async fn repeated_elements_keep_their_name_without_the_first() {
    let (_node, [store, _]) = both_kinds().await;
    read(
        Import::new(&store, "d"),
        "<d><host>a</host><host>b</host></d>",
    )
    .await;
    store.remove("d.#0").await.unwrap();
    let xml = text(&store, "d", OutputFormat::Xml).await;
    assert!(xml.ends_with("<d>\n<host>b</host>\n</d>\n"), "{xml}");
}

#[tokio::test]
async fn an_element_leaves_the_fields_that_only_look_like_its_repeats() {
    let (_node, [store, _]) = both_kinds().await;
    let stored = json!({"phone": "1", "phone_2": "2", "phone_01": "3"});
    store.set_from("d", &stored).await.unwrap();
    read(Import::new(&store, "d"), "<d><phone>9</phone></d>").await;
    let wanted = json!({"phone": "9", "phone_2": "2", "phone_01": "3"});
    assert_eq!(shown(&store, "d").await, wanted);
}

#[tokio::test]
async fn an_xml_file_keeps_the_stored_types() {
    let (_node, stores) = both_kinds().await;
    let stored = json!({"age": 30, "on": true, "roles": ["x", "y"], "boss": null, "zip": "01"});
    for store in &stores {
        store.set_from("d", &stored).await.unwrap();
        let file = text(store, "d", OutputFormat::Xml).await;
        read(Import::new(store, "d"), &file).await;
        assert_eq!(shown(store, "d").await, stored);
        read(Import::new(store, "d"), &file.replace("30", "31")).await;
        assert_eq!(shown(store, "d").await["age"], 31);
    }
}
