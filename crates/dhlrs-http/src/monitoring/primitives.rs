//! Metrics for the queues, locks and actors in a strong store. The cost of collecting them does not grow with the
//! number of jobs or stored actors.

use std::collections::BTreeMap;

use dhlrs_bag::{BagNode, Tree, Value};
use dhlrs_store::cluster_layout::{
    ACTOR_LOCK_PREFIX, ACTORS, DEAD, DELAYED, DLOCK, LOCKS, QUEUES, READY, READY_SINCE, TAKEN,
    is_session_claim,
};
use serde_json::{Map, Value as Json, json};

/// The maximum number of queues, and of actor types, that get metrics.
const MEASURED_NAMES_MAX: usize = 1_000;
/// The number of jobs at the front of a queue that are searched for the oldest job. Jobs return to the front in any
/// order.
const FRONT_JOBS_MAX: usize = 64;

/// Returns `{"queues","actors"}`, where both members are objects keyed by name. `now_ms` is the time since the Unix
/// epoch.
pub(super) fn numbers(tree: &Tree, now_ms: i64) -> Json {
    let queues = children(tree, QUEUES)
        .take(MEASURED_NAMES_MAX)
        .filter_map(|queue| Some((queue.label().to_string(), queue_numbers(queue, now_ms)?)));
    json!({ "queues": Map::from_iter(queues), "actors": actor_numbers(tree) })
}

/// Returns the number of `dlock` claims that are queued behind a holder.
pub(super) fn dlock_waiters(tree: &Tree) -> u64 {
    let waiters = held_locks(tree).flat_map(|lock| lock.children().skip(1));
    waiters.filter(|claim| is_session_claim(*claim)).count() as u64
}

/// Returns `None` if the bag node is not a queue.
fn queue_numbers(queue: BagNode<'_>, now_ms: i64) -> Option<Json> {
    let count = |bag| queue.child(bag).map_or(0, |bag| bag.len());
    [READY, DELAYED, TAKEN, DEAD]
        .iter()
        .find_map(|bag| queue.child(bag))?;
    Some(json!({
        "jobs": { READY: count(READY), DELAYED: count(DELAYED), TAKEN: count(TAKEN) },
        "dead": count(DEAD),
        "age_ms": oldest_age_ms(queue, now_ms),
    }))
}

/// Returns the age of the oldest job. `None`: the jobs at the front are stored without timestamps.
fn oldest_age_ms(queue: BagNode<'_>, now_ms: i64) -> Option<i64> {
    let Some(ready) = queue.child(READY).filter(|ready| !ready.is_empty()) else {
        return Some(0);
    };
    let age_ms = |job: BagNode<'_>| match job.attribute(READY_SINCE)? {
        Value::Timestamp(since) => Some((now_ms - since.as_ns() / 1_000_000).max(0)),
        _ => None,
    };
    ready
        .children()
        .take(FRONT_JOBS_MAX)
        .filter_map(age_ms)
        .max()
}

fn actor_numbers(tree: &Tree) -> Json {
    let types = children(tree, ACTORS).take(MEASURED_NAMES_MAX);
    let mut counts =
        BTreeMap::from_iter(types.map(|bag| (bag.label().as_str(), (bag.len(), 0_u64))));
    let names = held_locks(tree).filter_map(|lock| {
        lock.label()
            .as_str()
            .strip_prefix(ACTOR_LOCK_PREFIX)?
            .split_once(':')
    });
    for (name, _) in names {
        let (_, running) = counts.entry(name).or_default();
        *running += 1;
    }
    let rows = counts.into_iter().take(MEASURED_NAMES_MAX);
    rows.map(|(name, (stored, running))| (name, json!({ "stored": stored, "running": running })))
        .collect()
}

fn held_locks(tree: &Tree) -> impl Iterator<Item = BagNode<'_>> {
    children(tree, LOCKS).filter(|lock| lock.attribute(DLOCK).is_some() && !lock.is_empty())
}

fn children<'a>(tree: &'a Tree, bag: &str) -> impl Iterator<Item = BagNode<'a>> + use<'a> {
    tree.root()
        .child(bag)
        .into_iter()
        .flat_map(|bag| bag.children())
}

#[cfg(test)]
mod tests {
    use dhlrs_bag::{Bag, Timestamp};

    use super::*;

    #[test]
    fn the_age_comes_from_the_front_of_a_queue_alone() {
        let mut bag = Bag::new();
        for place in 0..200 {
            bag.set(&format!("queues.q.ready.j{place}"), 1).unwrap();
        }
        let age_ms = |bag: &Bag| numbers(bag, 900)["queues"]["q"]["age_ms"].as_i64();
        assert_eq!(age_ms(&bag), None);
        for (place, ms) in [(1, 700), (2, 600), (FRONT_JOBS_MAX, 100)] {
            let since = Value::Timestamp(Timestamp::from_ns(ms * 1_000_000));
            bag.set(&format!("queues.q.ready.j{place}?ready_since"), since)
                .unwrap();
        }
        assert_eq!(age_ms(&bag), Some(300));
    }
}
