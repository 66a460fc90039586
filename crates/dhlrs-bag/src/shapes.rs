//! Lets records with the same fields share one child list.

use triomphe::Arc;

use crate::children::{Children, Few, Listed, find_position};

const SHAPES_MAX: usize = 32;

/// The latest distinct child lists of small bags. A miss costs only memory. A bag copies its list when it first adds,
/// removes, moves or renames a child.
#[derive(Clone, Default)]
pub(crate) struct Shapes(Option<Arc<Ring>>);

#[derive(Clone, Default)]
struct Ring {
    hashes: [u32; SHAPES_MAX],
    lists: [Option<Arc<Children>>; SHAPES_MAX],
    oldest: usize,
}

impl Shapes {
    pub(crate) fn share(&mut self, few: Few) -> Arc<Children> {
        let ring = self.0.get_or_insert_default();
        let hash = few.hash();
        let is_equal = |at: usize| matches!(ring.lists[at].as_deref(), Some(Children { listed: Listed::Few(known), .. }) if *known == few);
        if let Some(known) =
            find_position(&ring.hashes, hash, is_equal).and_then(|at| ring.lists[at].clone())
        {
            return known;
        }
        let children = Arc::new(Children {
            listed: Listed::Few(few),
            ..Children::new()
        });
        let ring = Arc::make_mut(ring);
        ring.hashes[ring.oldest] = hash;
        ring.lists[ring.oldest] = Some(children.clone());
        ring.oldest = (ring.oldest + 1) % SHAPES_MAX;
        children
    }
}

#[cfg(test)]
mod tests {
    use crate::{Bag, Branch, Label, Row, marks, slot::View};

    /// The bags `a` and `b`, with the same labels.
    fn twins(labels: [&str; 2]) -> Bag {
        let mut bag = Bag::new();
        for name in ["a", "b"] {
            let rows = labels.map(|label| Row::value(0, Label::new(label).unwrap(), name));
            bag.set(name, Branch::from_rows(rows).unwrap()).unwrap();
        }
        bag
    }

    fn paths(bag: &Bag) -> Vec<String> {
        bag.root()
            .walk()
            .in_list_order()
            .map(|visited| visited.node.path().to_string())
            .collect()
    }

    #[test]
    fn equal_records_share_a_list_until_one_gains_a_field() {
        let mut bag = twins(["x", "y"]);
        bag.set("a.x", 1).unwrap();
        let [a, b] = ["a", "b"].map(|name| {
            bag.children(bag.root().child(name).unwrap().at, View::Stored)
                .unwrap()
        });
        assert!(std::ptr::eq(a, b));
        bag.set("a.z", 1).unwrap();
        assert_eq!(paths(&bag), ["a", "a.x", "a.y", "a.z", "b", "b.x", "b.y"]);
    }

    #[test]
    fn equal_bags_that_become_lists_each_order_their_own_items() {
        let mut bag = twins(["1", "0"]);
        for name in ["a", "b"] {
            bag.set_attribute(name, marks::SHAPE, "list").unwrap();
        }
        assert_eq!(paths(&bag), ["a", "a.0", "a.1", "b", "b.0", "b.1"]);
    }
}
