//! A document that is written in parts follows the rules of a small one.

use dhlrs_bag::document::{Action, Document};
use dhlrs_node::{StoreHandle, StoreOptions};
use dhlrs_path::Path;
use dhlrs_wire::RefusalKind;
use serde_json::{Value as Json, json};

use crate::mesh::{Mesh, start, store};

fn large() -> Json {
    Json::Object(
        (0..12)
            .map(|at| (format!("f{at}"), "x".repeat(100_000).into()))
            .collect(),
    )
}

fn path(text: &str) -> Path<'static> {
    Path::parse(text).unwrap().into_owned()
}

fn saving(document: &Json) -> Action {
    Action::set(Document::parse(&document.to_string()).unwrap())
}

async fn read(store: &StoreHandle, at: &str) -> Option<Json> {
    store.get_into(path(at)).await.unwrap()
}

#[tokio::test]
async fn a_large_document_keeps_the_rules_of_lists() {
    for options in [
        StoreOptions::owned("main"),
        StoreOptions::replicated("main"),
    ] {
        let node = start(Mesh::default().node("here").store(options)).await;
        let here = store(&node, "here");
        let list = saving(&json!([{"id": 1}, {"id": 2}]));
        here.set_document(path("list"), list).await.unwrap();
        let removed = here.get("list.0").await.unwrap().unwrap().row.name;
        here.remove(path(&removed)).await.unwrap();

        let set = |at: &str| here.set_document(path(at), saving(&large())).parts(true);
        let refusal = set(&removed).await.unwrap_err().refusal();
        assert_eq!(refusal, Some(RefusalKind::Missing));
        set("list.name").await.unwrap_err();
        set("list.7").await.unwrap_err();
        assert_eq!(read(&here, "list").await, Some(json!([{"id": 2}])));

        set("list.1").await.unwrap();
        assert_eq!(read(&here, "list").await, Some(json!([{"id": 2}, large()])));

        let scalars = saving(&json!([1, 2]));
        here.set_document(path("flat"), scalars).await.unwrap();
        set("flat.0").if_present().await.unwrap();
        assert_eq!(read(&here, "flat").await, Some(json!([large(), 2])));
    }
}

#[tokio::test]
async fn an_invalid_document_leaves_nothing() {
    let node = start(Mesh::default().owner("here")).await;
    let here = store(&node, "here");
    here.set("old", 1).await.unwrap();
    let oversized = json!({"a": "x".repeat(700_000), "b": "y".repeat(700_000)});
    for (at, stays) in [("new", None), ("old", Some(json!(1)))] {
        let set = here.set_document(path(at), saving(&oversized)).parts(true);
        assert_eq!(
            set.await.unwrap_err().refusal(),
            Some(RefusalKind::TooLarge)
        );
        assert_eq!(read(&here, at).await, stays);
    }
}

#[tokio::test]
async fn a_large_document_keeps_its_precondition() {
    let node = start(Mesh::default().owner("here")).await;
    let here = store(&node, "here");
    let stale = here.set("old.n", 1).await.unwrap().revision;
    let fresh = here.set("old.n", 2).await.unwrap().revision;
    let set = |at: &str| here.set_document(path(at), saving(&large())).parts(true);
    for refused in [
        set("old").if_missing(),
        set("old").if_revision(stale),
        set("new").if_present(),
    ] {
        let refusal = refused.await.unwrap_err().refusal();
        assert_eq!(refusal, Some(RefusalKind::PreconditionFailed));
    }
    assert_eq!(read(&here, "old").await, Some(json!({"n": 2})));
    assert_eq!(read(&here, "new").await, None);

    set("old").if_revision(fresh).await.unwrap();
    set("new").if_missing().await.unwrap();
    for at in ["old", "new"] {
        assert_eq!(read(&here, at).await, Some(large()));
    }
}
