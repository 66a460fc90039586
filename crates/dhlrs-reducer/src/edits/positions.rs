//! Turns positions in a bag into order keys.

use dhlrs_bag::NodeId;
use dhlrs_feed::{HomePath, ORDER_KEY_BYTES_MAX, OrderKey, TreeOp};

use crate::{Attempt, IntentError};

/// The maximum total size in bytes of the ops that sort one bag, with each op encoded separately. A store logs all
/// transactions of an intent as one record of at most 4 MiB.
pub(crate) const SORT_BYTES_MAX: usize = 15 * 256 * 1024;
/// The longest order key, in bytes, that a multi-transaction sort reuses. If any child has a longer key, the sort
/// assigns new keys to all children.
const KEPT_KEY_BYTES_MAX: usize = 16;
/// The digits of the greatest order key.
const GREATEST: [u8; ORDER_KEY_BYTES_MAX] = [255; ORDER_KEY_BYTES_MAX];

impl Attempt<'_> {
    /// The children of a bag in the fork, without overlays.
    pub(crate) fn children(&self, bag: NodeId) -> impl Iterator<Item = NodeId> + '_ {
        let bag = self.bag.node_by_id(bag).into_iter();
        let children = bag.flat_map(|bag| bag.children());
        children
            .filter(|child| !child.is_overlay())
            .map(|child| child.id())
    }

    /// Returns an order key between the sibling `after` and its successor. `moving` is the child being moved there, so
    /// its current position is ignored.
    ///
    /// If no key fits in between, returns the key of `after`. The order is still correct, because ties are broken by
    /// event order and this event is the newest. Any later siblings that already share that key get new keys.
    pub(crate) fn place(
        &mut self,
        parent: NodeId,
        after: Option<NodeId>,
        moving: Option<NodeId>,
    ) -> Result<OrderKey, IntentError> {
        let low = after.map(|sibling| self.key(sibling));
        let floor = low.clone().unwrap_or_default();
        let mut tied = 0;
        let mut high = None;
        let bag = self.bag.node_by_id(parent);
        let behind = after.and_then(|sibling| self.bag.node_by_id(sibling));
        let mut index = behind.map_or(0, |sibling| sibling.index() + 1);
        while let Some(child) = bag.and_then(|bag| bag.child_at(i64::try_from(index).ok()?)) {
            index += 1;
            if child.is_overlay() || moving == Some(child.id()) {
                continue;
            }
            let key = self.key(child.id());
            if key > floor {
                high = Some(key);
                break;
            }
            tied += 1;
        }
        if tied == 0 {
            let key = OrderKey::between(low.as_ref(), high.as_ref());
            if let Some(key) = key.ok().or(low) {
                return Ok(key);
            }
        }
        self.make_room(parent, after, moving, tied)
    }

    /// Assigns new keys to as few siblings as possible to make room at a position, and returns the key for that
    /// position. The `tied` siblings after the position share the key of the preceding sibling, and are reassigned
    /// first.
    fn make_room(
        &mut self,
        parent: NodeId,
        after: Option<NodeId>,
        moving: Option<NodeId>,
        tied: usize,
    ) -> Result<OrderKey, IntentError> {
        let bag = self.home(parent)?;
        let siblings = Vec::from_iter(self.children(parent).filter(|child| moving != Some(*child)));
        let at = after.and_then(|after| siblings.iter().position(|other| *other == after));
        let at = at.map_or(0, |at| at + 1);
        let (mut before, mut behind) = (0, tied);
        loop {
            let from = at.saturating_sub(before);
            let to = siblings.len().min(at + behind);
            let inside = siblings.get(from..to).unwrap_or_default();
            let low = from.checked_sub(1).and_then(|below| siblings.get(below));
            let low = low.map(|sibling| self.key(*sibling));
            let high = match siblings.get(to) {
                Some(sibling) => Some(self.key(*sibling)),
                // With an upper bound, `spread` leaves room between the new keys.
                None if before > 0 && from > 0 => OrderKey::from_bytes(&GREATEST).ok(),
                None => None,
            };
            match self.spread(inside.len() + 1, low.as_ref(), high.as_ref()) {
                Ok(mut keys) => {
                    let key = keys.remove(at - from);
                    for (sibling, key) in inside.iter().zip(keys) {
                        self.reorder(*sibling, &bag, key)?;
                    }
                    return Ok(key);
                }
                Err(error) if inside.len() == siblings.len() => return Err(error),
                Err(_) => {
                    before += before / 4 + 1;
                    behind = before;
                }
            }
        }
    }

    pub(crate) fn sort(&mut self, id: NodeId, order: &[u32]) -> Result<(), IntentError> {
        let begin = self.ops.len();
        let bag = self.home(id)?;
        let children: Vec<NodeId> = self.children(id).collect();
        let sorted: Vec<NodeId> = order
            .iter()
            .filter_map(|place| children.get(*place as usize).copied())
            .collect();
        let mut keys: Vec<OrderKey> = children.iter().map(|child| self.key(*child)).collect();
        let rises = |pair: &[OrderKey]| matches!(pair, [a, b] if a < b);
        let is_placed = keys.first().is_some_and(|key| *key != OrderKey::default());
        let is_long = |key: &OrderKey| key.as_bytes().len() > KEPT_KEY_BYTES_MAX;
        let pairs = sorted.iter().zip(&keys);
        let moved = pairs.filter(|(child, key)| self.key(**child) != **key);
        let is_crowded = keys.iter().any(is_long) && moved.count() > crate::PART_EVENTS_MAX;
        if !is_placed || !keys.windows(2).all(rises) || is_crowded {
            keys = self.spread(sorted.len(), None, None)?;
        }
        for (child, key) in sorted.into_iter().zip(keys) {
            if self.key(child) != key {
                self.reorder(child, &bag, key)?;
            }
        }
        match self.bytes_of(begin, self.ops.len()) {
            bytes if bytes > SORT_BYTES_MAX => Err(IntentError::sort(order.len(), bytes)),
            _ => Ok(()),
        }
    }

    pub(crate) fn reorder(
        &mut self,
        child: NodeId,
        bag: &HomePath,
        order: OrderKey,
    ) -> Result<(), IntentError> {
        let node = self.home(child)?;
        self.fresh.keys.insert(child, order.clone());
        self.push(TreeOp::Reorder {
            node,
            parent: bag.clone(),
            order,
        })
    }

    /// Returns `count` ascending keys between `low` and `high`.
    pub(crate) fn spread(
        &self,
        count: usize,
        low: Option<&OrderKey>,
        high: Option<&OrderKey>,
    ) -> Result<Vec<OrderKey>, IntentError> {
        let too_long = |_| IntentError::too_large(count, 0);
        let mut keys: Vec<Option<OrderKey>> = vec![None; count];
        if high.is_none() {
            let mut last = low.cloned();
            for key in &mut keys {
                last = Some(OrderKey::between(last.as_ref(), None).map_err(too_long)?);
                key.clone_from(&last);
            }
        }
        // The middle first, then the middles of the halves: keys stay short.
        let mut open = vec![(0, count)];
        while let Some((from, to)) = open.pop().filter(|_| high.is_some()) {
            let middle = from + (to - from) / 2;
            if from == to {
                continue;
            }
            let below = from.checked_sub(1).and_then(|at| keys.get(at));
            let below = below.map_or(low, Option::as_ref);
            let above = keys.get(to).map_or(high, Option::as_ref);
            let key = OrderKey::between(below, above).map_err(too_long)?;
            if let Some(place) = keys.get_mut(middle) {
                *place = Some(key);
            }
            open.push((from, middle));
            open.push((middle + 1, to));
        }
        Ok(keys.into_iter().flatten().collect())
    }
}
