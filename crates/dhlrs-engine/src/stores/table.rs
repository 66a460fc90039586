//! The stores by name, with one queue for their timers. A step costs nothing for a store that it does not touch.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_path::StoreName;
use dhlrs_store::{Footprint, Store};

/// Up to this many touched stores are asked for their timers directly, which is cheaper than updating the queue.
const TOUCHED_MAX: usize = 2;

#[derive(Debug, Default)]
pub(super) struct Table {
    rows: BTreeMap<StoreName, Row>,
    timers: Timers,
}

#[derive(Debug)]
pub(super) struct Row {
    pub(super) store: Box<Store>,
    /// The memory of the store, as far as the budget knows it.
    pub(super) counted: Footprint,

    timer: Timer,
}

#[derive(Clone, Copy, Debug)]
enum Timer {
    None,
    /// The store is in the queue, at this monotonic time in ms.
    Queued(u64),
    Touched,
}

#[derive(Debug, Default)]
struct Timers {
    queue: BTreeSet<(u64, StoreName)>,
    /// The stores that were borrowed mutably, and whose timers may thus have changed.
    touched: Vec<StoreName>,
}

impl Table {
    pub(super) fn insert(&mut self, name: StoreName, store: Store) {
        self.rows.insert(
            name.clone(),
            Row {
                store: Box::new(store),
                counted: Footprint::default(),

                timer: Timer::Touched,
            },
        );
        self.timers.touched.push(name);
    }

    pub(super) fn remove(&mut self, name: &StoreName) -> Option<Row> {
        self.row_mut(name)?;
        self.timers.touched.retain(|touched| touched != name);
        self.rows.remove(name)
    }

    /// Returns the names from `first` on.
    pub(super) fn names_from(
        &self,
        first: &StoreName,
    ) -> impl Iterator<Item = &StoreName> + use<'_> {
        self.rows.range(first..).map(|(name, _)| name)
    }

    pub(super) fn get(&self, name: &StoreName) -> Option<&Store> {
        Some(&self.rows.get(name)?.store)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&StoreName, &Store)> {
        self.rows.iter().map(|(name, row)| (name, &*row.store))
    }

    pub(super) fn row_mut(&mut self, name: &StoreName) -> Option<&mut Row> {
        Some(self.timers.touch(name, self.rows.get_mut(name)?))
    }

    pub(super) fn rows_mut(&mut self) -> impl Iterator<Item = &mut Row> {
        self.rows
            .iter_mut()
            .map(|(name, row)| self.timers.touch(name, row))
    }

    pub(super) fn next_wake_ms(&self) -> Option<u64> {
        self.touched_timers()
            .chain(self.queued_timers().take(1))
            .map(|(at_ms, _)| at_ms)
            .min()
    }

    /// Returns the stores whose timers are due, sorted by name.
    pub(super) fn take_due(&mut self, now_ms: u64) -> Vec<StoreName> {
        let touched = self.touched_timers().filter(|(at_ms, _)| *at_ms <= now_ms);
        let mut due = Vec::from_iter(touched.map(|(_, name)| name.clone()));
        while self
            .timers
            .queue
            .first()
            .is_some_and(|(at_ms, _)| *at_ms <= now_ms)
        {
            due.extend(self.timers.queue.pop_first().map(|(_, name)| name));
        }
        due.sort_unstable();
        due
    }

    /// Moves the timers of the touched stores to the queue.
    pub(super) fn queue_timers(&mut self) {
        if self.timers.touched.len() <= TOUCHED_MAX {
            return;
        }
        for name in self.timers.touched.drain(..) {
            let Some(row) = self.rows.get_mut(&name) else {
                continue;
            };
            let at_ms = row.store.next_wake_ms();
            row.timer = at_ms.map_or(Timer::None, Timer::Queued);
            self.timers.queue.extend(at_ms.map(|at_ms| (at_ms, name)));
        }
    }

    fn touched_timers(&self) -> impl Iterator<Item = (u64, &StoreName)> {
        self.timers
            .touched
            .iter()
            .filter_map(|name| Some((self.get(name)?.next_wake_ms()?, name)))
    }

    fn queued_timers(&self) -> impl Iterator<Item = (u64, &StoreName)> {
        self.timers.queue.iter().map(|(at_ms, name)| (*at_ms, name))
    }
}

impl Timers {
    fn touch<'a>(&mut self, name: &StoreName, row: &'a mut Row) -> &'a mut Row {
        match std::mem::replace(&mut row.timer, Timer::Touched) {
            Timer::Touched => return row,
            Timer::Queued(at_ms) => _ = self.queue.remove(&(at_ms, name.clone())),
            Timer::None => {}
        }
        self.touched.push(name.clone());
        row
    }
}
