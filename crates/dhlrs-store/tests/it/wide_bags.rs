//! Replicated bags of more children than one transaction has events.

use dhlrs_bag::{Branch, Edit, Label, Row, SortField, SortKey, SortTerm};
use dhlrs_feed::TRANSACTION_EVENTS_MAX;
use dhlrs_store::Input;
use dhlrs_wire::RefusalKind;

use crate::bench::{path, set};
use crate::mesh::Mesh;

#[test]
fn a_sort_by_itself_may_take_more_events_than_one_transaction_has() {
    let mut mesh = Mesh::of(2);
    mesh.link(0, 1);
    let count = TRANSACTION_EVENTS_MAX + 100;
    for half in [0..count / 2, count / 2..count] {
        let rows = half.map(|n| Row::bag(0, Label::new(&format!("r{n:05}")).unwrap()));
        let branch = Branch::from_rows(rows.collect::<Vec<_>>()).unwrap();
        let path = path("list");
        let merge = Edit::Merge { path, branch };
        mesh.nodes[0].write(vec![merge.into()]).unwrap();
    }
    let term = SortTerm {
        field: SortField::Label,
        descending: true,
        ignore_case: false,
    };
    let sort = Edit::Sort {
        path: path("list"),
        by: SortKey { terms: vec![term] },
    };
    // With another edit it would have to be one transaction.
    let both = vec![sort.clone().into(), set("other", 1)];
    let refused = mesh.nodes[0].write(both).unwrap_err();
    assert_eq!(refused.kind(), RefusalKind::TooLarge, "{refused}");
    mesh.nodes[0].write(vec![sort.into()]).unwrap();
    mesh.settle();
    mesh.assert_equal();
    let tree = mesh.nodes[1].store.published();
    let list = tree.node(&path("list")).unwrap();
    let labels: Vec<&str> = list
        .children()
        .map(|child| child.label().as_str())
        .collect();
    assert_eq!(labels.len(), count);
    assert!(labels.is_sorted_by(|a, b| a > b));
}

#[test]
fn thousands_of_new_nodes_ask_for_one_tick_to_tidy_up() {
    let mut mesh = Mesh::of(1);
    let node = &mut mesh.nodes[0];
    for bag in ["a", "b"] {
        assert_ne!(node.store.next_wake_ms(), Some(0));
        let rows = (0..2_500).map(|n| Row::bag(0, Label::new(&format!("r{n}")).unwrap()));
        node.set(bag, Branch::from_rows(rows).unwrap());
    }
    assert_eq!(node.store.next_wake_ms(), Some(0));
    node.handle(Input::Tick);
    assert_ne!(node.store.next_wake_ms(), Some(0));
}
