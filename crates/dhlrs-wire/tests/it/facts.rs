//! The facts by which a request is routed and its rights are checked.

use dhlrs_bag::{Edit, Label, Value};
use dhlrs_wire::{DraftsRequest, Extra, Request};

use crate::samples::{intent, path};

#[test]
fn a_write_touches_its_sources_destinations_guards_and_counters() {
    let edits = [
        Edit::Move {
            path: path("open.o1"),
            to: path("done"),
            position: None,
        },
        Edit::Rename {
            path: path("users.ann"),
            label: Label::new("eve").unwrap(),
        },
    ];
    let mut intent = Box::new(intent(Vec::new()));
    (intent.edits, intent.emitted) = (edits.map(Into::into).to_vec(), Vec::new());
    intent.extras = vec![
        Extra::Unchanged {
            path: path("stock"),
            revision: 3.into(),
        },
        Extra::Add {
            path: path("count"),
            amount: Value::from(1),
        },
    ];
    let write = Request::Write(intent);
    let expected = [
        "open.o1",
        "done",
        "users.ann",
        "users.eve",
        "stock",
        "count",
    ];
    assert_eq!(write.facts().paths(), expected.map(path));
    assert!(write.facts().is_write() && write.facts().needs_leader());
}

#[test]
fn drafts_touch_the_whole_store_and_a_status_nothing() {
    assert_eq!(
        Request::Drafts(DraftsRequest::Drop).facts().paths(),
        [path("")]
    );
    assert!(
        Request::Status { is_detailed: true }
            .facts()
            .paths()
            .is_empty()
    );
}
