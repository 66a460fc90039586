//! The order of the children in a bag. Stores only their ids, in chunks (`pieces`), so that insertion is cheap in a bag
//! of any size.

use dhlrs_bag::NodeId;
use smallvec::SmallVec;

/// The maximum number of ids in one chunk.
const PIECE_IDS_MAX: usize = 512;

/// Ids in an order that the caller defines.
#[derive(Clone, Debug, Default)]
pub(crate) struct Order {
    // Invariant: no chunk is empty.
    pieces: SmallVec<[Vec<NodeId>; 1]>,
}

/// A position among the ids: the index of the chunk, and the index within the chunk.
pub(crate) type At = (usize, usize);

impl Order {
    /// Returns the position after all ids that satisfy `is_before`. These ids must form a prefix of the order.
    pub(crate) fn behind(&self, is_before: impl Fn(&NodeId) -> bool) -> At {
        let Some(last) = self.pieces.last() else {
            return (0, 0);
        };
        // Most children are appended.
        if last.last().is_some_and(&is_before) {
            return (self.pieces.len() - 1, last.len());
        }
        let begins_before = |piece: &Vec<NodeId>| piece.first().is_some_and(&is_before);
        let piece = self.pieces.partition_point(begins_before).saturating_sub(1);
        let ids = self.pieces.get(piece).map_or(&[][..], Vec::as_slice);
        (piece, ids.partition_point(is_before))
    }

    pub(crate) fn insert(&mut self, id: NodeId, (piece, at): At) {
        let Some(ids) = self.pieces.get_mut(piece) else {
            return self.pieces.push(vec![id]);
        };
        if ids.len() < PIECE_IDS_MAX {
            // Most bags are small, so doubling a chunk's capacity would leave half of it unused.
            if ids.len() == ids.capacity() {
                ids.reserve_exact((ids.len() / 2 + 3).min(PIECE_IDS_MAX - ids.len()));
            }
            return ids.insert(at, id);
        }
        // An append starts a new chunk, so that the full chunk stays full.
        let mut rest = ids.split_off(match at {
            PIECE_IDS_MAX => at,
            _ => PIECE_IDS_MAX / 2,
        });
        match at.checked_sub(ids.len()) {
            Some(at) => rest.insert(at, id),
            None => ids.insert(at, id),
        }
        self.pieces.insert(piece + 1, rest);
    }

    /// Appends ids.
    pub(crate) fn extend(&mut self, mut ids: impl Iterator<Item = NodeId>) {
        if self.pieces.is_empty() {
            let first: Vec<NodeId> = ids.by_ref().take(PIECE_IDS_MAX).collect();
            self.pieces.extend((!first.is_empty()).then_some(first));
        }
        ids.for_each(|id| self.insert(id, self.behind(|_| true)));
    }

    /// Removes the id right after a position.
    pub(crate) fn remove(&mut self, at: At) {
        let (piece, at) = self.next(at);
        let Some(ids) = self.pieces.get_mut(piece) else {
            return;
        };
        if at < ids.len() {
            ids.remove(at);
        }
        if ids.is_empty() {
            self.pieces.remove(piece);
            return;
        }
        self.join(piece);
        if let Some(before) = piece.checked_sub(1) {
            self.join(before);
        }
    }

    /// Merges a chunk with the next one, if the result is at most half full.
    fn join(&mut self, piece: usize) {
        let lengths = self.pieces.iter().skip(piece).take(2).map(Vec::len);
        let next = piece + 1;
        if next < self.pieces.len() && lengths.sum::<usize>() <= PIECE_IDS_MAX / 2 {
            let rest = self.pieces.remove(next);
            self.pieces
                .iter_mut()
                .skip(piece)
                .take(1)
                .for_each(|ids| ids.extend(&rest));
        }
    }

    /// Normalises a position: the end of a chunk becomes the start of the next chunk.
    fn next(&self, (piece, at): At) -> At {
        match self.pieces.get(piece) {
            Some(ids) if ids.len() == at => (piece + 1, 0),
            _ => (piece, at),
        }
    }

    /// Returns the position one id after `at`.
    pub(crate) fn following(&self, at: At) -> At {
        let (piece, at) = self.next(at);
        (piece, at + 1)
    }

    /// The id right after a position.
    pub(crate) fn get(&self, at: At) -> Option<NodeId> {
        let (piece, at) = self.next(at);
        self.pieces.get(piece)?.get(at).copied()
    }

    pub(crate) fn iter(&self) -> impl DoubleEndedIterator<Item = NodeId> + '_ {
        self.pieces.iter().flatten().copied()
    }

    /// The ids before a position, the nearest first.
    pub(crate) fn before(&self, (piece, at): At) -> impl Iterator<Item = NodeId> + '_ {
        let in_piece = self.pieces.get(piece).and_then(|ids| ids.get(..at));
        let in_piece = in_piece.unwrap_or_default().iter().rev();
        let others = self.pieces.get(..piece).unwrap_or_default().iter().rev();
        in_piece
            .chain(others.flat_map(|ids| ids.iter().rev()))
            .copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::tail::tests::numbers_below;

    fn id(number: u64) -> NodeId {
        NodeId::from_bytes(u128::from(number).to_be_bytes())
    }

    /// After any insertions and removals, at the end or elsewhere, an `Order` holds the same ids as a plain sorted
    /// list.
    #[test]
    fn an_order_is_a_sorted_list() {
        let mut below = numbers_below(7);
        let mut order = Order::default();
        let mut held: Vec<NodeId> = Vec::new();
        for step in 0..20_000 {
            let number = match below(4) {
                0 => 1_000_000 + step,
                _ => below(1_000_000),
            };
            let child = id(number);
            let at = order.behind(|other| *other < child);
            match held.binary_search(&child) {
                Ok(place) => {
                    let (piece, index) = order.next(at);
                    assert_eq!(order.pieces[piece][index], child);
                    order.remove(at);
                    held.remove(place);
                }
                Err(place) => {
                    order.insert(child, at);
                    held.insert(place, child);
                }
            }
            if below(3) == 0 {
                let place = below(held.len() as u64 + 1) as usize;
                if let Some(gone) = held.get(place).copied() {
                    order.remove(order.behind(|other| *other < gone));
                    held.remove(place);
                }
            }
            if step % 500 == 0 {
                assert!(order.iter().eq(held.iter().copied()));
                let middle = id(500_000);
                let before = held.iter().rev().filter(|other| **other < middle).copied();
                assert!(
                    order
                        .before(order.behind(|other| *other < middle))
                        .eq(before)
                );
            }
        }
        assert!(order.pieces.len() > 20);
        assert!(
            order
                .pieces
                .iter()
                .all(|piece| (1..=PIECE_IDS_MAX).contains(&piece.len()))
        );
    }

    /// Wherever children are inserted and removed, the memory for each id stays within a few times the size of an id.
    #[test]
    fn pieces_are_never_nearly_empty() {
        let put = |order: &mut Order, number| {
            let child = id(number);
            order.insert(child, order.behind(|other| *other < child));
        };
        let bytes = |order: &Order| -> usize {
            order
                .pieces
                .iter()
                .map(|piece| piece.capacity() * size_of::<NodeId>())
                .sum()
        };
        let mut order = Order::default();
        (0..512).for_each(|number| put(&mut order, 1_000_000 * number));
        (1..=10_000).for_each(|number| put(&mut order, number));
        assert!(bytes(&order) < 10_512 * 64);

        let mut order = Order::default();
        (0..51_200).for_each(|number| put(&mut order, number));
        for number in (0..51_200).filter(|number| number % 512 != 0) {
            order.remove(order.behind(|other| *other < id(number)));
        }
        assert_eq!(order.iter().count(), 100);
        assert!(bytes(&order) < 100 * 256, "{}", bytes(&order));
    }
}
