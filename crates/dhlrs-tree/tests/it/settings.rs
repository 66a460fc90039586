//! A tree of settings.

use std::collections::BTreeMap;
use std::sync::mpsc;
use std::time::Duration;

use dhlrs_tree::{Flow, ReactiveTree, TreeErrorKind};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Window {
    width: u32,
    tabs: Vec<Tab>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Tab {
    title: String,
}

fn window(width: u32) -> Window {
    Window {
        width,
        tabs: vec![Tab { title: "a".into() }],
    }
}

fn tree() -> ReactiveTree {
    let mut tree = ReactiveTree::new(|| Duration::ZERO);
    tree.resolve("screen", Duration::MAX, |_| Ok(window(1920)))
        .unwrap();
    tree
}

#[test]
fn a_trigger_sees_only_its_field_of_a_saved_root() {
    let (mut tree, (sender, seen)) = (tree(), mpsc::channel());
    tree.on("main.width", move |event, _| {
        sender.send(event.new().clone()).unwrap();
        Flow::Continue
    })
    .unwrap();
    for width in [800, 800, 640] {
        tree.set_from("", &BTreeMap::from([("main", window(width))]))
            .unwrap();
    }
    assert_eq!(
        Vec::from_iter(seen.try_iter()),
        [800, 640].map(|width| dhlrs_tree::Shown::Scalar(width.into()))
    );
    assert_eq!(tree.get_into("main").unwrap(), Some(window(640)));
}

#[test]
fn a_path_below_a_resolver_reads_its_result() {
    let mut tree = tree();
    assert_eq!(tree.get("screen.tabs.0.title").unwrap(), Some("a".into()));
    assert_eq!(tree.get_into("screen").unwrap(), Some(window(1920)));
    assert_eq!(tree.get("screen.depth").unwrap(), None);
    let error = tree.get_into::<Vec<u8>>("screen.tabs").unwrap_err();
    assert!(error.to_string().contains("screen.tabs.0"), "{error}");
}

#[test]
fn each_mistake_has_its_kind() {
    let mut tree = tree();
    assert_eq!(tree.get("a..b").unwrap_err().kind(), TreeErrorKind::BadPath);
    assert_eq!(
        tree.get("screen").unwrap_err().kind(),
        TreeErrorKind::WrongType
    );
    assert_eq!(
        tree.set("screen.width", 1).unwrap_err().kind(),
        TreeErrorKind::Refused
    );
    assert_eq!(
        tree.resolve("screen", Duration::ZERO, |_| Ok(1))
            .unwrap_err()
            .kind(),
        TreeErrorKind::Refused
    );
}

#[test]
fn a_resolver_runs_again_after_a_panic() {
    let (mut tree, mut calls) = (tree(), 0);
    let resolver = move |_: &_| {
        calls += 1;
        assert_ne!(calls, 1);
        Ok(calls)
    };
    tree.resolve("n", Duration::MAX, resolver).unwrap();
    assert_eq!(tree.get("n").unwrap_err().kind(), TreeErrorKind::Resolver);
    assert_eq!(tree.get("n").unwrap(), Some(2.into()));
    tree.invalidate("n").unwrap();
    assert_eq!(tree.get("n").unwrap(), Some(3.into()));
}

#[test]
fn a_path_reads_an_item_of_a_list_of_scalars() {
    let mut tree = tree();
    tree.set_from("recent", &["a", "b"]).unwrap();
    tree.resolve("lazy", Duration::MAX, |_| Ok(["a", "b"]))
        .unwrap();
    for path in ["recent.1", "recent.#1", "lazy.1", "lazy.#-1"] {
        assert_eq!(tree.get(path).unwrap(), Some("b".into()), "{path}");
    }
    assert_eq!(tree.get("recent.2").unwrap(), None);
    assert!(tree.on("recent.1", |_, _| Flow::Continue).is_err());
}

#[test]
fn an_item_of_a_list_of_scalars_is_removed_by_its_position() {
    let mut tree = tree();
    tree.set_from("recent", &["a", "b"]).unwrap();
    tree.remove("recent.0").unwrap();
    assert_eq!(tree.get_into("recent").unwrap(), Some(["b".to_owned()]));
}

#[test]
fn a_written_list_stays_a_list_and_an_object_stays_an_object() {
    let mut tree = tree();
    tree.set_from("main", &window(800)).unwrap();
    let tab = |title: &str| Tab {
        title: title.into(),
    };
    tree.set_from("main.tabs.1", &tab("b")).unwrap();
    tree.remove("main.tabs.0").unwrap();
    assert_eq!(tree.get("main.tabs.0.title").unwrap(), Some("b".into()));
    let named = tree.set("main.tabs.title", "c").unwrap_err();
    assert_eq!(named.kind(), TreeErrorKind::Refused);
    assert_eq!(tree.get_into("main.tabs").unwrap(), Some(vec![tab("b")]));

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    #[serde(untagged)]
    enum Floors {
        Named(BTreeMap<String, Tab>),
    }
    let floors = Floors::Named([("0".to_owned(), tab("lobby"))].into());
    tree.set_from("floors", &floors).unwrap();
    assert_eq!(tree.get_into("floors").unwrap(), Some(floors));
}

#[test]
fn a_path_below_a_resolver_invalidates_its_result() {
    let (mut tree, mut widths) = (tree(), 1..);
    tree.resolve("next", Duration::MAX, move |_| {
        Ok(widths.next().map(window))
    })
    .unwrap();
    for width in [1, 2] {
        assert_eq!(tree.get("next.width").unwrap(), Some(width.into()));
        tree.invalidate("next.width").unwrap();
    }
}

#[test]
fn a_section_is_read_with_its_resolved_fields() {
    let mut tree = tree();
    tree.set("main.width", 800).unwrap();
    let tabs = |_: &_| Ok(window(0).tabs);
    tree.resolve("main.tabs", Duration::ZERO, tabs).unwrap();
    assert_eq!(tree.get_into("main").unwrap(), Some(window(800)));
}

#[test]
fn a_trigger_on_a_section_sees_its_fields_and_a_new_section_once() {
    for pattern in ["windows.main", "windows.*"] {
        let (mut tree, (sender, seen)) = (tree(), mpsc::channel());
        tree.on(pattern, move |event, _| {
            sender.send(event.path().to_string()).unwrap();
            Flow::Continue
        })
        .unwrap();
        tree.set_from("windows.main", &window(800)).unwrap();
        tree.set("windows.main.width", 640).unwrap();
        assert_eq!(
            Vec::from_iter(seen.try_iter()),
            ["windows.main", "windows.main.width"]
        );
    }
}
