//! Three replicas edit and meet at random. In any order of merging they agree, and no add is lost.
//!
//! `cargo run -p dhlrs-reducer --example merge_laws`. It needs only this crate and `proptest`.

use dhlrs_reducer::TestReplica;
use proptest::{collection::vec, prelude::*};

const PATH: &str = "[abc](\\.[abc]){0,2}";

fn main() {
    let step = (0..3_usize, 0..5, PATH, PATH, 0..3_i64);
    proptest!(|(steps in vec(step, 0..40))| {
        let (mut replicas, mut sum) = ([0, 1, 2].map(TestReplica::new), 0);
        for (at, kind, path, to, number) in steps {
            let other = replicas[number as usize].clone();
            let replica = &mut replicas[at];
            // Some edits are refused, such as the move of a bag into itself.
            match kind {
                0 => _ = replica.set(&path, number),
                1 => _ = replica.remove(&path),
                2 => _ = replica.move_to(&path, &to),
                3 => replica.merge(&other),
                _ => {
                    prop_assert!(replica.add("count", number).is_ok());
                    sum += number;
                }
            }
        }
        let [mut a, b, mut c] = replicas;
        c.merge(&a);
        a.merge(&b);
        a.merge(&c);
        c.merge(&b);
        prop_assert_eq!(a.to_json(), c.to_json());
        prop_assert_eq!(a.bag().get("count").map_or(Some(0), |count| count.as_int()), Some(sum));
    });
}
