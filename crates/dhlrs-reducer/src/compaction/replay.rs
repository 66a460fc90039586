//! Applies stored events to a compacted snapshot. It works in slices, so that few events and pages are unpacked at a time.

use dhlrs_clock::VersionVector;
use dhlrs_feed::FeedId;

use crate::log::delivery::{Delivery, Parked};
use crate::log::event_log::EventLog;
use crate::log::tail::Branch;
use crate::tree::pages::IS_EAGER;
use crate::tree::world::World;

/// The events after which a slice ends, at the end of a transaction: about 8 MB.
const SLICE_EVENTS: u64 = if IS_EAGER { 1 } else { 16 * 1024 };

/// Returns the compacted snapshot plus the stored events up to `frontier`, with a settled tree.
///
/// The bytes of a checkpoint depend on the order of the events. Slices keep it, because a delivery always takes the
/// earliest transaction that is ready.
pub(crate) fn replayed_upto(
    log: &EventLog,
    base: &World,
    frontier: &VersionVector<FeedId>,
) -> World {
    let mut world = base.clone();
    let mut tail = log.tail.clone();
    tail.values_mut().for_each(Branch::detach);
    loop {
        let feeds = Vec::from_iter(tail.keys().copied());
        let delivery = Delivery {
            tail: &tail,
            events_max: SLICE_EVENTS,
            ..log.delivery(false)
        };
        let advanced = delivery.run(
            &mut world,
            &feeds,
            &mut Parked::default(),
            |feed, last, _| last <= frontier.get(feed),
        );
        // These invalid events were reported when they were applied to the current state.
        world.void.clear();
        world.tree.settle_unread(&world.causality);
        if advanced.is_empty() {
            return world;
        }
        tail.retain(|feed, branch| {
            branch.drop_upto(world.seq(feed));
            !branch.is_empty()
        });
    }
}
