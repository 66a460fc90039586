//! The order of the children in a bag. Stores only their storage slots, in chunks (`pieces`), so that insertion is cheap in a bag
//! of any size.

use smallvec::SmallVec;

/// The maximum number of slots in one chunk.
const PIECE_SLOTS_MAX: usize = 512;

/// Ids in an order that the caller defines.
#[derive(Clone, Debug, Default)]
pub(crate) struct Order {
    // Invariant: no chunk is empty.
    pieces: SmallVec<Vec<u32>, 1>,
}

/// A position among the slots: the index of the chunk, and the index within the chunk.
pub(crate) type At = (usize, usize);

impl Order {
    /// Returns the position after all slots that satisfy `is_before`. These slots must form a prefix of the order.
    pub(crate) fn behind(&self, is_before: impl Fn(&u32) -> bool) -> At {
        let Some(last) = self.pieces.last() else {
            return (0, 0);
        };
        // Most children are appended.
        if last.last().is_some_and(&is_before) {
            return (self.pieces.len() - 1, last.len());
        }
        let begins_before = |piece: &Vec<u32>| piece.first().is_some_and(&is_before);
        let piece = self.pieces.partition_point(begins_before).saturating_sub(1);
        let slots = self.pieces.get(piece).map_or(&[][..], Vec::as_slice);
        (piece, slots.partition_point(is_before))
    }

    pub(crate) fn insert(&mut self, slot: u32, (piece, at): At) {
        let Some(slots) = self.pieces.get_mut(piece) else {
            return self.pieces.push(vec![slot]);
        };
        if slots.len() < PIECE_SLOTS_MAX {
            // Most bags are small, so doubling a chunk's capacity would leave half of it unused.
            if slots.len() == slots.capacity() {
                slots.reserve_exact((slots.len() / 2 + 3).min(PIECE_SLOTS_MAX - slots.len()));
            }
            return slots.insert(at, slot);
        }
        // An append starts a new chunk, so that the full chunk stays full.
        let mut rest = slots.split_off(match at {
            PIECE_SLOTS_MAX => at,
            _ => PIECE_SLOTS_MAX / 2,
        });
        match at.checked_sub(slots.len()) {
            Some(at) => rest.insert(at, slot),
            None => slots.insert(at, slot),
        }
        self.pieces.insert(piece + 1, rest);
    }

    /// Appends slots.
    pub(crate) fn extend(&mut self, mut slots: impl Iterator<Item = u32>) {
        if self.pieces.is_empty() {
            let first: Vec<u32> = slots.by_ref().take(PIECE_SLOTS_MAX).collect();
            self.pieces.extend((!first.is_empty()).then_some(first));
        }
        slots.for_each(|slot| self.insert(slot, self.behind(|_| true)));
    }

    /// Removes the slot right after a position.
    pub(crate) fn remove(&mut self, at: At) {
        let (piece, at) = self.next(at);
        let Some(slots) = self.pieces.get_mut(piece) else {
            return;
        };
        if at < slots.len() {
            slots.remove(at);
        }
        if slots.is_empty() {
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
        if next < self.pieces.len() && lengths.sum::<usize>() <= PIECE_SLOTS_MAX / 2 {
            let rest = self.pieces.remove(next);
            self.pieces
                .iter_mut()
                .skip(piece)
                .take(1)
                .for_each(|slots| slots.extend(&rest));
        }
    }

    /// Normalises a position: the end of a chunk becomes the start of the next chunk.
    fn next(&self, (piece, at): At) -> At {
        match self.pieces.get(piece) {
            Some(slots) if slots.len() == at => (piece + 1, 0),
            _ => (piece, at),
        }
    }

    /// Returns the position one slot after `at`.
    pub(crate) fn following(&self, at: At) -> At {
        let (piece, at) = self.next(at);
        (piece, at + 1)
    }

    /// The slot right after a position.
    pub(crate) fn get(&self, at: At) -> Option<u32> {
        let (piece, at) = self.next(at);
        self.pieces.get(piece)?.get(at).copied()
    }

    pub(crate) fn iter(&self) -> impl DoubleEndedIterator<Item = u32> + '_ {
        self.pieces.iter().flatten().copied()
    }

    /// The slots before a position, the nearest first.
    pub(crate) fn before(&self, (piece, at): At) -> impl Iterator<Item = u32> + '_ {
        let in_piece = self.pieces.get(piece).and_then(|slots| slots.get(..at));
        let in_piece = in_piece.unwrap_or_default().iter().rev();
        let others = self.pieces.get(..piece).unwrap_or_default().iter().rev();
        in_piece
            .chain(others.flat_map(|slots| slots.iter().rev()))
            .copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::tail::tests::numbers_below;

    fn slot(number: u64) -> u32 {
        number as u32
    }

    /// After any insertions and removals, at the end or elsewhere, an `Order` holds the same slots as a plain sorted
    /// list.
    #[test]
    fn an_order_is_a_sorted_list() {
        let mut below = numbers_below(7);
        let mut order = Order::default();
        let mut held: Vec<u32> = Vec::new();
        for step in 0..20_000 {
            let number = match below(4) {
                0 => 1_000_000 + step,
                _ => below(1_000_000),
            };
            let child = slot(number);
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
                let middle = slot(500_000);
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
                .all(|piece| (1..=PIECE_SLOTS_MAX).contains(&piece.len()))
        );
    }

    /// Wherever children are inserted and removed, the memory for each slot stays within a few times the size of a slot.
    #[test]
    fn pieces_are_never_nearly_empty() {
        let put = |order: &mut Order, number| {
            let child = slot(number);
            order.insert(child, order.behind(|other| *other < child));
        };
        let bytes = |order: &Order| -> usize {
            order
                .pieces
                .iter()
                .map(|piece| piece.capacity() * size_of::<u32>())
                .sum()
        };
        let mut order = Order::default();
        (0..512).for_each(|number| put(&mut order, 1_000_000 * number));
        (1..=10_000).for_each(|number| put(&mut order, number));
        assert!(bytes(&order) < 10_512 * 64);

        let mut order = Order::default();
        (0..51_200).for_each(|number| put(&mut order, number));
        for number in (0..51_200).filter(|number| number % 512 != 0) {
            order.remove(order.behind(|other| *other < slot(number)));
        }
        assert_eq!(order.iter().count(), 100);
        assert!(bytes(&order) < 100 * 256, "{}", bytes(&order));
    }
}
