//! Handles withdrawn counter additions to a share that more than one process has continued to write.
//!
//! A *share* is one writer's running total in a counter. After a backup is restored, the original process and the
//! restored process may both have added to the same share, so each total lacks the other's additions. The amounts in
//! the drafts are therefore moved to new shares.

use std::collections::BTreeMap;

use dhlrs_bag::{Label, NodeId, Value};
use dhlrs_feed::{Cell, FeedId, HomePath, Payload, TreeOp};
use dhlrs_policy::MovedAdds;
use dhlrs_reducer::{Attempt, Logged, Reducer};
use dhlrs_store_core::durable::draft::Draft;

use crate::replica::Replica;

/// The moved additions, keyed by feed and counter, then by old share.
type Moves = BTreeMap<(FeedId, NodeId), BTreeMap<NodeId, MovedAdds>>;

/// Moves the additions in our drafts to new shares before the drafts are reapplied. A moved addition has no note,
/// so a second call skips it.
pub(crate) fn move_adds(replica: &mut Replica) {
    let mut moves = Moves::new();
    for (id @ (feed, _), draft) in &mut replica.drafts.pending {
        if !replica.own.wrote(id) || draft.is_uncertain() {
            continue;
        }
        let shared = draft.follows().unwrap_or(0);
        let stamp = draft.events.first().map(|event| event.stamp);
        // A write in a later feed may just be this draft, reapplied by the other history. Such a copy is never
        // older than the draft, so only older writes count as competing.
        let is_other = |write: &Logged| match write.dot.feed == *feed {
            true => write.dot.seq > shared,
            false => write.dot.feed > *feed && Some(write.stamp) < stamp,
        };
        // Without a root key, the drafts are reapplied before the other history has arrived.
        let is_contested = |share| {
            let siblings = || replica.reducer.view().siblings(share, &Cell::Scalar);
            !replica.feeds.is_rooted() || siblings().iter().any(|(write, _)| is_other(write))
        };
        move_in(draft, &mut moves, is_contested);
    }
}

fn move_in(draft: &mut Draft, moves: &mut Moves, is_contested: impl Fn(NodeId) -> bool) {
    let first_bytes = draft.id.as_bytes().first_chunk().copied();
    let random = first_bytes.map_or(0, u64::from_le_bytes);
    let mut noted: Option<(NodeId, TreeOp)> = None;
    for event in &mut draft.events {
        let Payload::Tree(TreeOp::Write { node, cell, value }) = &mut event.payload else {
            continue;
        };
        let Some((label, holder)) = Reducer::as_share(node) else {
            continue;
        };
        let share = node.id();
        let of_counter = moves.entry((event.dot.feed, holder.id())).or_default();
        if let Some((_, write)) = noted.take().filter(|(old, _)| *old == share) {
            event.payload = Payload::Tree(write);
        } else if label.is_start() {
            *value = of_counter.values().fold(value.clone(), |start, moved| {
                moved.restate(&start).unwrap_or(start)
            });
        } else if matches!(cell, Cell::Attribute(name) if name.as_str() == Attempt::ADDED)
            && (of_counter.contains_key(&share) || is_contested(share))
        {
            let moved = of_counter
                .entry(share)
                .or_insert_with(|| MovedAdds::new(&label));
            if let Some(write) = moved_write(moved, holder, value, random ^ event.dot.seq) {
                (noted, event.payload) = (Some((share, write)), Payload::Seen);
            }
        }
    }
}

fn moved_write(
    moved: &mut MovedAdds,
    counter: &HomePath,
    amount: &Value,
    tag: u64,
) -> Option<TreeOp> {
    let (share, value) = moved.add(amount, tag)?;
    let node = counter
        .child(Label::new(&share.to_string()).ok()?, 0)
        .ok()?;
    Some(TreeOp::Write {
        node,
        cell: Cell::Scalar,
        value,
    })
}
