//! A list or a record never mixes with its namesake at the target, and a repair reports the data that it leaves there.

use dhlrs_bag::{Edit, marks};
use dhlrs_store::{Check, ForwardMode, Recorded, content_from_json};
use dhlrs_wire::{BacklogAction, RefusalKind, Request};
use serde_json::{Value as Json, json};

use crate::bench::{config, path, resolvers, set};
use crate::gateway::{Gateway, Log, Options};

const RECORDS: &str = "now.*";
const TREE: &str = "now.**";

fn with_orders(pattern: &'static str, orders: &Json) -> Gateway {
    let mut gateway = Gateway::new(Options {
        pattern,
        ..Options::default()
    });
    gateway.catch_up();
    write(&mut gateway, "now", orders);
    assert!(!has_gap(&mut gateway));
    gateway
}

fn write(gateway: &mut Gateway, at: &str, json: &Json) {
    let content = content_from_json(json.to_string().as_bytes()).unwrap();
    gateway.edit(set(at, content));
}

/// Returns an array with one object for each name.
fn items(names: &[&str]) -> Json {
    names.iter().map(|name| json!({ "sku": name })).collect()
}

fn write_list(gateway: &mut Gateway, at: &str, names: &[&str]) {
    let edit = Edit::Set {
        path: path(at),
        content: Some(content_from_json(items(names).to_string().as_bytes()).unwrap()),
        attributes: Some(marks::attribute(marks::SHAPE, "list")),
        position: None,
        overwrite: false,
    };
    gateway.edit(edit.into());
}

fn at_centre(gateway: &Gateway) -> Json {
    let recorded = Recorded::new(&"*".parse().unwrap());
    let body = recorded.body(gateway.centre.store.published(), &path("site"));
    serde_json::from_str(&body.unwrap()).unwrap()
}

/// Lets both ends work, and checks that they agree.
#[track_caller]
fn has_gap(gateway: &mut Gateway) -> bool {
    gateway.catch_up();
    let [source, target] =
        [gateway.problems(), gateway.centre.problems()].map(|kinds| kinds.contains(&"forward_gap"));
    assert_eq!(source, target);
    source
}

/// Delivers the waiting changes, and restores the centre to its state before them.
fn lose_waiting_changes(gateway: &mut Gateway) {
    let backup = gateway.centre.disk.clone();
    gateway.catch_up();
    gateway.centre.disk = backup;
    let mut config = config(true);
    config.restored = true;
    config.entropy = [99; 32];
    gateway.centre.restart_as(config, resolvers());
    gateway.pass_ms(600_000);
    assert!(has_gap(gateway));
}

fn replace_source(gateway: &mut Gateway) {
    gateway.log = Log::default();
    gateway.folder().files.clear();
    gateway.restart();
}

#[test]
fn a_repair_makes_a_list_equal_even_if_it_cannot_read_the_target() {
    for pattern in [RECORDS, TREE] {
        for refusal in [None, Some(RefusalKind::Denied), Some(RefusalKind::Timeout)] {
            let old =
                json!({"o1": {"lines": [{"sku": "a", "n": 2}, {"sku": "b"}], "tags": [{"n": 1}]}});
            let mut gateway = with_orders(pattern, &old);
            write_list(&mut gateway, "now.o1.lines", &["z"]);
            write(&mut gateway, "now.o1.tags", &json!([]));
            lose_waiting_changes(&mut gateway);
            gateway.ask(BacklogAction::Repair);
            if let Some(kind) = refusal {
                gateway.persist();
                let is_read = |(_, request): &(_, Request)| matches!(request, Request::Read(_));
                assert!(gateway.outgoing_requests.iter().any(is_read));
                gateway.refuse(kind);
            }
            assert!(!has_gap(&mut gateway), "{pattern} {refusal:?}");
            let expected = json!({"o1": {"lines": [{"sku": "z"}], "tags": []}});
            assert_eq!(at_centre(&gateway), expected, "{pattern} {refusal:?}");
        }
    }
}

#[test]
fn a_repair_makes_each_record_equal_and_does_not_rewrite_an_equal_one() {
    let old = json!({"o1": {"total": 1, "hold": true}, "o2": {"total": 2}});
    let mut gateway = with_orders(RECORDS, &old);
    gateway.remove("now.o1.hold");
    lose_waiting_changes(&mut gateway);
    let revision = |gateway: &Gateway| {
        let tree = gateway.centre.store.published();
        tree.node(&path("site.o2.total")).unwrap().revision()
    };
    let before = revision(&gateway);
    gateway.ask(BacklogAction::Repair);
    assert!(!has_gap(&mut gateway));
    let expected = json!({"o1": {"total": 1}, "o2": {"total": 2}});
    assert_eq!(at_centre(&gateway), expected);
    assert_eq!(revision(&gateway), before);
}

#[test]
fn a_new_record_or_list_replaces_its_namesake_and_leaves_the_siblings() {
    for (pattern, o1) in [
        (RECORDS, json!({"lines": items(&["z"])})),
        (TREE, json!({"lines": items(&["z"]), "paid": true})),
    ] {
        let old = json!({"o1": {"lines": items(&["a", "b"]), "paid": true}, "o2": {"total": 2}});
        let mut gateway = with_orders(pattern, &old);
        replace_source(&mut gateway);
        write_list(&mut gateway, "now.o1.lines", &["z"]);
        assert!(has_gap(&mut gateway));
        let expected = json!({"o1": o1, "o2": {"total": 2}});
        assert_eq!(at_centre(&gateway), expected, "{pattern}");
    }
}

#[test]
fn only_a_repair_replaces_a_list_at_the_target_path_itself() {
    let mut gateway = with_orders(TREE, &items(&["a", "b"]));
    replace_source(&mut gateway);
    write_list(&mut gateway, "now", &["z"]);
    assert!(has_gap(&mut gateway));
    assert_eq!(at_centre(&gateway), items(&["z", "b"]));
    gateway.ask(BacklogAction::Repair);
    assert!(!has_gap(&mut gateway));
    assert_eq!(at_centre(&gateway), items(&["z"]));
}

#[test]
fn a_waiting_list_removes_nothing_once_the_forward_is_an_archive() {
    let mut gateway = with_orders(TREE, &json!({"log": items(&["a", "b"])}));
    replace_source(&mut gateway);
    write_list(&mut gateway, "now.log", &["z"]);
    gateway.options.mode = ForwardMode::Keep;
    gateway.restart();
    gateway.catch_up();
    assert_eq!(at_centre(&gateway)["log"], items(&["z", "b"]));
}

#[test]
fn a_repair_lists_the_records_that_only_the_target_has_until_an_admin_keeps_them() {
    for pattern in [RECORDS, TREE] {
        let orders = json!({"o1": {"total": 1}, "o2": {"total": 2}});
        let mut gateway = with_orders(pattern, &orders);
        gateway.remove("now.o2");
        lose_waiting_changes(&mut gateway);
        for _ in 0..2 {
            gateway.ask(BacklogAction::Repair);
            assert!(has_gap(&mut gateway));
        }
        for action in [BacklogAction::Dismiss, BacklogAction::Repair] {
            gateway.ask(action);
            assert!(!has_gap(&mut gateway));
        }
        assert_eq!(at_centre(&gateway), orders);
    }
}

#[test]
fn the_end_of_a_repair_shows_whether_a_refused_record_has_arrived() {
    let mut gateway = with_orders(RECORDS, &json!({"o1": {"total": 1}}));
    let check = Check::parse("site.*", "total >= 0").unwrap();
    gateway.centre.store.set_checks(vec![check]).unwrap();
    write(&mut gateway, "now.bad", &json!({"total": -1}));
    assert!(has_gap(&mut gateway));
    for is_refused in [true, false] {
        gateway.ask(BacklogAction::Repair);
        for _ in 0..20 {
            gateway.persist();
            gateway.round_trip(false);
        }
        let report = &gateway.backlogs()[0];
        assert_eq!((report.is_repairing, report.has_gap), (false, is_refused));
        gateway.centre.store.set_checks(Vec::new()).unwrap();
    }
    assert_eq!(gateway.labels_at_centre(), ["bad", "o1"]);
}
