//! The changes that a watch receives for a merge add up to the paths that exist in the tree.

use std::collections::BTreeMap;

use dhlrs_bag::{Branch, ChangeKind, Edit, Label, Row, Shown, SortField};
use dhlrs_path::{Path, Pattern};
use dhlrs_wire::Delivery;
use proptest::prelude::*;

use crate::bench::{Bench, path};
use crate::mesh::Mesh;
use crate::watches::{begin, lines};

/// The places that fit a pattern, with their values; a bag has none.
type Places = BTreeMap<String, Option<String>>;

/// Puts together what was told. A place comes once, and what goes was there.
fn fold(known: &mut Places, pattern: &Pattern, told: Vec<Delivery>) -> Result<(), String> {
    for delivery in told {
        let Delivery::Changes(piece) = delivery else {
            return Err(format!("{delivery:?}"));
        };
        for change in piece.changes {
            let fits = pattern.matches_path(&change.path);
            let is_known = known.contains_key(change.path.as_str());
            let (was, is) = (&change.old, &change.new);
            let mut above = (0..change.path.depth()).map(|depth| change.path.head(depth));
            let is_told_again = match change.kind {
                // A watch also gets the changes inside its matches.
                _ if !fits && above.any(|path| pattern.matches_path(&path)) => false,
                ChangeKind::Insert => is_known,
                ChangeKind::Remove => !is_known,
                ChangeKind::Sort => !fits,
                ChangeKind::Value => was == is,
                _ => false,
            };
            if is_told_again {
                return Err(format!("{change:?} where {known:?}"));
            }
            if let Some(old_path) = &change.old_path {
                known.remove(old_path.as_str());
            }
            match is {
                Shown::Absent => {
                    known.remove(change.path.as_str());
                }
                Shown::Scalar(value) if fits => {
                    known.insert(change.path.to_string(), Some(value.to_string()));
                }
                Shown::Branch { .. } if fits => {
                    known.insert(change.path.to_string(), None);
                }
                _ => {}
            }
        }
    }
    Ok(())
}

fn places(bench: &Bench, pattern: &Pattern) -> Places {
    let tree = bench.store.published();
    let found = tree.query(pattern);
    let found = found.map(|node| {
        (
            node.path().to_string(),
            node.value().map(ToString::to_string),
        )
    });
    found.collect()
}

fn edit() -> impl Strategy<Value = Edit> {
    let label = || prop::sample::select(vec!["a", "b", "c"]);
    let place = prop::collection::vec(label(), 1..4);
    let place = place.prop_map(|steps| -> Path<'static> { path(&steps.join(".")) });
    let branch = prop::collection::btree_map(label(), 0_i64..3, 0..3).prop_map(|values| {
        let rows = values.into_iter();
        let rows = rows.map(|(label, value)| Row::value(0, label.parse().unwrap(), value));
        Branch::from_rows(rows.collect::<Vec<_>>()).unwrap()
    });
    prop_oneof![
        3 => (place.clone(), 0_i64..3).prop_map(|(path, value)| Edit::set(path, value)),
        3 => (place.clone(), branch).prop_map(|(path, branch)| Edit::set(path, branch)),
        2 => place.clone().prop_map(|path| Edit::Remove { path }),
        2 => (place.clone(), place.clone()).prop_map(|(path, to)| Edit::Move { path, to, position: None }),
        1 => (place.clone(), label()).prop_map(|(path, label)| Edit::Rename {
            path,
            label: Label::new(label).unwrap(),
        }),
        1 => place.prop_map(|path| Edit::Sort { path, by: SortField::Label.into() }),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn notifications_of_merges_add_up_to_the_tree(
        rounds in prop::collection::vec(prop::collection::vec((0_usize..2, edit()), 1..8), 1..4),
        listens in prop::sample::select(vec!["**", "*.*", "a.**", "*.b.*", "**.c"]),
    ) {
        let pattern: Pattern = listens.parse().unwrap();
        let mut mesh = Mesh::of(2);
        let watches: Vec<_> = mesh.nodes.iter_mut().map(|node| begin(node, listens, None)).collect();
        let mut known = [Places::new(), Places::new()];
        for edits in rounds {
            for (at, edit) in edits {
                let _ = mesh.nodes[at].write(vec![edit.into()]);
            }
            mesh.link(0, 1);
            mesh.settle();
            mesh.cut(0, 1);
            for ((node, id), known) in mesh.nodes.iter_mut().zip(&watches).zip(&mut known) {
                let told = node.deliveries(*id);
                let result = fold(known, &pattern, told.clone());
                prop_assert_eq!(result, Ok(()), "{:?}", lines(told));
                prop_assert_eq!(&*known, &places(node, &pattern), "{:?}", lines(told));
            }
        }
    }
}

#[test]
fn a_bag_that_is_sorted_tells_a_watch_of_its_values_nothing() {
    let mut mesh = Mesh::of(2);
    mesh.link(0, 1);
    for label in ["b", "c", "a"] {
        mesh.nodes[0].set(&format!("list.{label}"), 1);
    }
    mesh.settle();
    let all = [("list.*", &[][..]), ("**", &["4 sort list"])];
    let begun = all.map(|(listens, expected)| {
        let begin = |node| begin(node, listens, None);
        let ids: Vec<_> = mesh.nodes.iter_mut().map(begin).collect();
        (ids, expected)
    });
    let sort = Edit::Sort {
        path: path("list"),
        by: SortField::Label.into(),
    };
    mesh.nodes[0].write(vec![sort.into()]).unwrap();
    mesh.settle();
    for (ids, expected) in begun {
        for (node, id) in mesh.nodes.iter_mut().zip(ids) {
            assert_eq!(lines(node.deliveries(id)), expected);
        }
    }
}
