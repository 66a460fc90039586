//! A priority queue of one rule's due matches.

/// A binary heap that supports removing any item. Each call takes the comparator, because the order
/// depends on facts stored elsewhere.
#[derive(Debug, Default)]
pub(super) struct Queue {
    items: Vec<u32>,
    /// The heap position of each item; `NONE` if it is not queued.
    places: Vec<u32>,
}

const NONE: u32 = u32::MAX;

impl Queue {
    pub(super) fn first(&self) -> Option<u32> {
        self.items.first().copied()
    }

    pub(super) fn push(&mut self, item: u32, precedes: &impl Fn(u32, u32) -> bool) {
        if self.places.len() <= item as usize {
            self.places.resize(item as usize + 1, NONE);
        }
        if self.places[item as usize] == NONE {
            self.items.push(item);
            self.rise(self.items.len() - 1, precedes);
        }
    }

    pub(super) fn remove(&mut self, item: u32, precedes: &impl Fn(u32, u32) -> bool) {
        let Some(place) = self
            .places
            .get_mut(item as usize)
            .filter(|place| **place != NONE)
        else {
            return;
        };
        let place = std::mem::replace(place, NONE) as usize;
        let last = self.items.pop().unwrap_or(item);
        if last != item {
            self.items[place] = last;
            let place = self.rise(place, precedes);
            self.sink(place, precedes);
        }
    }

    // Both sift operations leave all recorded positions up to date.
    fn rise(&mut self, mut place: usize, precedes: &impl Fn(u32, u32) -> bool) -> usize {
        let item = self.items[place];
        while place > 0 {
            let above = (place - 1) / 2;
            if !precedes(item, self.items[above]) {
                break;
            }
            self.put(place, self.items[above]);
            place = above;
        }
        self.put(place, item);
        place
    }

    fn sink(&mut self, mut place: usize, precedes: &impl Fn(u32, u32) -> bool) {
        let item = self.items[place];
        loop {
            let mut below = 2 * place + 1;
            let Some(&left) = self.items.get(below) else {
                break;
            };
            if self
                .items
                .get(below + 1)
                .is_some_and(|right| precedes(*right, left))
            {
                below += 1;
            }
            if !precedes(self.items[below], item) {
                break;
            }
            self.put(place, self.items[below]);
            place = below;
        }
        self.put(place, item);
    }

    fn put(&mut self, place: usize, item: u32) {
        self.items[place] = item;
        self.places[item as usize] = place as u32;
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::Queue;

    proptest! {
        #[test]
        fn first_item_precedes_all_others(steps in prop::collection::vec((0..30_u32, any::<bool>()), 1..80)) {
            // Use an order that differs from the numeric order.
            let precedes = |a: u32, b: u32| a * 7 % 31 < b * 7 % 31;
            let mut queue = Queue::default();
            let mut items = std::collections::BTreeSet::new();
            for (item, is_added) in steps {
                match is_added {
                    true => {
                        queue.push(item, &precedes);
                        items.insert(item);
                    }
                    false => {
                        queue.remove(item, &precedes);
                        items.remove(&item);
                    }
                }
                prop_assert_eq!(queue.first(), items.iter().copied().min_by_key(|item| item * 7 % 31));
            }
        }
    }
}
