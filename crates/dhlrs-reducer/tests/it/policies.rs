//! A cell of the tree is what the policies of `dhlrs-policy` make of its writes: one value shows, and its siblings are known.

use dhlrs_clock::{Dot, Stamp, VersionVector};
use dhlrs_feed::Cell;
use dhlrs_policy::{LastWriterWins, Merge, Meta, Reading, Siblings};
use proptest::prelude::*;

use crate::history::author;
use crate::scene::Scene;

const REPLICAS: usize = 3;

/// The events that a replica has reduced, with feeds identified by author number.
fn known(scene: &Scene, at: usize) -> VersionVector<u64> {
    let number = |key| (0..REPLICAS).position(|n| author(n) == key).unwrap() as u64;
    let frontier = scene.replicas[at].reducer.frontier().into_iter();
    let ends = frontier.map(|(feed, end)| Dot::new(number(feed.author), end.seq));
    ends.collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]

    #[test]
    fn a_cell_equals_its_writes_merged_by_the_policies(
        steps in prop::collection::vec((0..REPLICAS, 0..REPLICAS, 0..9_i64), 1..30),
    ) {
        let mut scene = Scene::without_root(REPLICAS);
        let (siblings, last) = (Siblings::new(), LastWriterWins::new());
        let (mut several, mut one) = (<Siblings<i64> as Merge<u64>>::State::default(), Default::default());
        for (by, to, value) in steps {
            if by != to {
                scene.tell(by, to);
                continue;
            }
            let past = known(&scene, by);
            scene.set(by, "a", value);
            let meta = Meta {
                dot: Dot::new(by as u64, scene.replicas[by].own_end.1),
                stamp: Stamp::new(scene.now_ms, 0).unwrap(),
                past: &past,
            };
            siblings.apply(&mut several, &value, &meta);
            last.apply(&mut one, &value, &meta);
        }
        scene.tell_all();
        let node = scene.at(0, "a").id();
        let reducer = &scene.replicas[0].reducer;
        let found = reducer.view().siblings(node, &Cell::Scalar);
        let found: Vec<i64> = found.iter().map(|(_, value)| value.as_int().unwrap()).collect();
        let expected: Vec<i64> = match siblings.read(&several) {
            Reading::Absent => Vec::new(),
            Reading::One(value) => vec![*value],
            Reading::Siblings(values) => values.into_iter().copied().collect(),
        };
        prop_assert_eq!(found, expected);
        let shown = reducer.view().value(node).and_then(|value| value.as_int());
        let expected = match last.read(&one) {
            Reading::One(value) => Some(*value),
            _ => None,
        };
        prop_assert_eq!(shown, expected);
    }
}
