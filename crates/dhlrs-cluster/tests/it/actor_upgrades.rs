//! Actors whose stored state comes from another version of the program.

use std::collections::HashSet;
use std::sync::atomic::{AtomicU32, Ordering};

use dhlrs_cluster::{Cluster, ClusterErrorKind, actor};
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use crate::lab::Lab;

const STATE: &str = "actors.Shelf.s";

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Shelf {
    books: Vec<Book>,
    tags: HashSet<u8>,
    #[serde(alias = "caption", skip_serializing_if = "Option::is_none")]
    sign: Option<String>,
}

#[derive(Serialize, Deserialize)]
struct Book {
    title: String,
}

#[actor(crate = dhlrs_cluster)]
impl Shelf {
    fn count(&self) -> usize {
        self.books.len()
    }

    fn lend_first(&mut self) {
        self.books.remove(0);
    }

    fn put_sign(&mut self, sign: Option<String>) {
        self.sign = sign;
    }
}

async fn stored(cluster: &Cluster) -> Option<Json> {
    cluster.store().get_into(STATE).await.unwrap()
}

#[tokio::test(start_paused = true)]
async fn a_call_changes_only_its_fields_and_those_of_a_newer_program_stay() {
    let cluster = Cluster::for_test().await.unwrap();
    let store = cluster.store();
    let books = [
        json!({ "title": "Emma", "year": 1815 }),
        json!({ "title": "Kim", "year": 1901 }),
    ];
    let mut state = json!({ "room": { "floor": 2 }, "books": books, "tags": [1, 2, 3, 4, 5, 6] });
    let written = store.set_from(STATE, &state).await.unwrap().revision;
    let shelf = cluster.spawn_actor::<Shelf>("s").await.unwrap();
    shelf.lend_first().await.unwrap();
    shelf.put_sign(Some("novels".into())).await.unwrap();
    state["books"] = json!([books[1]]);
    state["sign"] = "novels".into();
    assert_eq!(stored(&cluster).await, Some(state));
    let (tree, _) = store.published().unwrap();
    for field in ["room", "room.floor", "tags"] {
        let node = tree.node(&format!("{STATE}.{field}").parse().unwrap());
        assert_eq!(node.unwrap().revision(), written.number, "{field}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_read_writes_nothing_and_is_never_outdated() {
    let lab = Lab::of_three().await;
    let shelf = lab[0].spawn_actor::<Shelf>("s").await.unwrap();
    assert_eq!(shelf.count().await.unwrap(), 0);
    assert_eq!(stored(&lab[0]).await, None);

    let store = lab[1].store();
    for title in ["Ulysses", "Beloved"] {
        store
            .set_from(format!("{STATE}.books"), &json!([{ "title": title }]))
            .await
            .unwrap();
        assert_eq!(
            shelf.count().await.unwrap_err().kind(),
            ClusterErrorKind::Conflict
        );
        assert_eq!(shelf.count().await.unwrap(), 1);
    }
    store.remove("locks").await.unwrap();
    assert_eq!(
        shelf.count().await.unwrap_err().kind(),
        ClusterErrorKind::FenceLost
    );
    shelf.count().await.unwrap();
    lab.stall(0);
    assert_eq!(
        shelf.count().await.unwrap_err().kind(),
        ClusterErrorKind::OutcomeUnknown
    );
}

#[tokio::test(start_paused = true)]
async fn the_first_changing_call_stores_all_defaults_and_the_second_writes_nothing() {
    let whole = json!({ "books": [], "tags": [] });
    for (before, after) in [
        (None, whole),
        (
            Some(json!({ "tags": [7], "floor": 2 })),
            json!({ "tags": [7], "floor": 2, "books": [] }),
        ),
    ] {
        let cluster = Cluster::for_test().await.unwrap();
        let store = cluster.store();
        if let Some(before) = before {
            store.set_from(STATE, &before).await.unwrap();
        }
        let shelf = cluster.spawn_actor::<Shelf>("s").await.unwrap();
        shelf.put_sign(None).await.unwrap();
        assert_eq!(stored(&cluster).await, Some(after));
        let revision = store.published().unwrap().1;
        shelf.put_sign(None).await.unwrap();
        assert_eq!(store.published().unwrap().1, revision);
    }
}

/// Beside `caption`, a new `sign` would be a duplicate field, and a removed one would come back.
#[tokio::test(start_paused = true)]
async fn a_call_that_changes_a_field_under_its_alias_fails() {
    let cluster = Cluster::for_test().await.unwrap();
    let state = json!({ "caption": "atlases", "floor": 2 });
    cluster.store().set_from(STATE, &state).await.unwrap();
    let shelf = cluster.spawn_actor::<Shelf>("s").await.unwrap();
    for sign in [Some("maps".to_owned()), None] {
        let error = shelf.put_sign(sign).await.unwrap_err();
        assert_eq!(error.kind(), ClusterErrorKind::BadValue);
        assert_eq!(stored(&cluster).await.unwrap(), state);
    }
    shelf.put_sign(Some("atlases".into())).await.unwrap();
    assert_eq!(stored(&cluster).await.unwrap(), state);
}

#[tokio::test(start_paused = true)]
async fn newer_fields_stay_with_an_edited_item_and_never_pass_to_a_new_one() {
    let cluster = Cluster::for_test().await.unwrap();
    let books = json!([
        { "id": 1, "title": "Emma", "year": 1815 },
        { "id": 2, "title": "Kim", "year": 1901 },
    ]);
    cluster
        .store()
        .set_from("actors.Catalogue.c.books", &books)
        .await
        .unwrap();
    let catalogue = cluster.spawn_actor::<Catalogue>("c").await.unwrap();
    catalogue.retitle_first_and_exchange_last().await.unwrap();
    let books: Option<Json> = cluster
        .store()
        .get_into("actors.Catalogue.c.books")
        .await
        .unwrap();
    let wanted = json!([{ "id": 1, "title": "EMMA", "year": 1815 }, { "id": 3, "title": "Kim" }]);
    assert_eq!(books.unwrap(), wanted);
}

#[derive(Default, Serialize, Deserialize)]
struct Catalogue {
    books: Vec<Entry>,
}

#[derive(Serialize, Deserialize)]
struct Entry {
    id: u8,
    title: String,
}

#[actor(crate = dhlrs_cluster)]
impl Catalogue {
    fn retitle_first_and_exchange_last(&mut self) {
        self.books[0].title.make_ascii_uppercase();
        self.books[1].id = 3;
    }
}

#[derive(Serialize, Deserialize)]
#[serde(default)]
struct Badge {
    serial: u32,
}

impl Default for Badge {
    fn default() -> Self {
        static DRAWN: AtomicU32 = AtomicU32::new(0);
        let serial = DRAWN.fetch_add(1, Ordering::Relaxed);
        Self { serial }
    }
}

#[actor(crate = dhlrs_cluster)]
impl Badge {
    fn serial(&self) -> u32 {
        self.serial
    }
}

#[tokio::test(start_paused = true)]
async fn a_drawn_default_is_stored_before_a_caller_sees_it() {
    let cluster = Cluster::for_test().await.unwrap();
    let store = cluster.store();
    store.set("actors.Badge.old.floor", 3).await.unwrap();
    for (name, mut state) in [("new", json!({})), ("old", json!({ "floor": 3 }))] {
        let badge = cluster.spawn_actor::<Badge>(name).await.unwrap();
        state["serial"] = badge.serial().await.unwrap().into();
        let stored = store.get_into(format!("actors.Badge.{name}")).await;
        assert_eq!(stored.unwrap(), Some(state));
    }
}
