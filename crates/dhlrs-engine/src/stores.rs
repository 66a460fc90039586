//! The stores of this process, and the queue of their outputs.

pub(crate) mod budget;
mod selection;
pub(crate) mod shards;
mod sources;
mod table;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use dhlrs_clock::Time;
use dhlrs_path::StoreName;
use dhlrs_store::{Input, Output, Turn};
use dhlrs_store::{MemoryPressure, Recovered, RequestId, Role, Store, StrongOutput};
use dhlrs_wire::access::StorePrefix;
use dhlrs_wire::{Delivery, Problem, Refusal, Request};

use budget::{Budget, MemoryReport};
use shards::Shards;
use table::Table;

#[derive(Debug, Default)]
pub(crate) struct Stores {
    table: Table,
    budget: Budget,
    /// The memory pressure at the end of the last step.
    last_pressure: MemoryPressure,
    /// Whether the catalog of the stores lacks a new store.
    is_catalog_stale: bool,
    /// The store names, keyed by the id that all replicas of a store share.
    names: BTreeMap<[u8; 32], StoreName>,
    /// Outputs that the engine has not processed yet. With this queue, stores that answer each other cause no recursion.
    outputs: VecDeque<(StoreName, Output)>,
    shards: Shards,
    /// Whether further inputs follow the engine's current input.
    turn: Turn,
    /// The number of watches that each store accepts in addition to its own limit.
    extra_watches: usize,
    /// Whether this process has a rule store.
    has_rules: bool,
    /// The stores that were added since all were open. Until they are too, more rules may appear.
    awaited: Vec<StoreName>,
    /// The number of `awaited` stores, from the first on, that are known to have opened.
    opened: usize,
    /// The prefixes of the stores that the driver creates at their first use.
    pub(crate) templates: Vec<StorePrefix>,
    /// For each store, the stores that its rules read. Empty for a store without rules.
    reads: BTreeMap<StoreName, BTreeSet<StoreName>>,
    /// Like `reads`, but including the stores that are read indirectly through other rule stores. Only rule stores have an entry.
    follows: BTreeMap<StoreName, BTreeSet<StoreName>>,
}

impl Stores {
    pub(crate) fn add(&mut self, mut store: Store, is_of_template: bool) {
        let name = store.address().store().clone();
        self.names.insert(*store.id().as_bytes(), name.clone());
        if store.role().is_some() {
            self.shards.add(&self.table, &name);
        }
        if self.has_rules {
            store.show_to_rules();
        }
        store.allow_extra_watches(self.extra_watches);
        store.await_readers(true);
        self.awaited.push(name.clone());
        self.budget.strong_stores += u64::from(store.role().is_some());
        self.table.insert(name.clone(), store);
        self.shards.number(&mut self.table);
        self.reads.insert(name, BTreeSet::new());
        // Only rules use the catalog, and sharing it visits all stores.
        self.is_catalog_stale |= self.has_rules || !is_of_template;
    }

    /// Drops a store that has no rules, and that no rules read.
    pub(crate) fn remove(&mut self, name: &StoreName) {
        let Some(row) = self.table.remove(name) else {
            return;
        };
        self.budget.forget(&row);
        self.balance_memory();
        self.names.retain(|_, own| own != name);
        self.reads.remove(name);
        self.is_catalog_stale |= self.has_rules;
    }

    pub(crate) fn limit_memory(&mut self, bytes: u64) {
        self.budget.set_limit(bytes, &mut self.table);
        self.balance_memory();
    }

    pub(crate) fn memory(&self) -> MemoryReport {
        self.budget.report(&self.table)
    }

    /// Tells a store how much memory the limit leaves for a read of its history.
    pub(crate) fn note_spare_memory(&mut self, name: &StoreName) {
        let bytes = self.budget.spare_bytes();
        if let Some(store) = self.get_mut(name) {
            store.set_spare_memory(bytes);
        }
    }

    pub(crate) fn spare_memory_bytes(&self) -> Option<u64> {
        self.budget.spare_bytes()
    }

    pub(crate) fn memory_problem(&self) -> Option<Problem> {
        self.budget.problem(&self.table)
    }

    pub(crate) const fn extra_watches(&self) -> usize {
        self.extra_watches
    }

    pub(crate) fn allow_extra_watches(&mut self, watches: usize) {
        self.extra_watches = watches;
        self.iter_mut()
            .for_each(|store| store.allow_extra_watches(watches));
    }

    pub(crate) fn get(&self, name: &StoreName) -> Option<&Store> {
        self.table.get(name)
    }

    pub(crate) fn get_mut(&mut self, name: &StoreName) -> Option<&mut Store> {
        Some(&mut self.table.row_mut(name)?.store)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&StoreName, &Store)> {
        self.table.iter()
    }

    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = &mut Store> {
        self.table.rows_mut().map(|row| &mut *row.store)
    }

    pub(crate) fn names(&self) -> Vec<StoreName> {
        self.iter().map(|(name, _)| name.clone()).collect()
    }

    /// Returns the store whose replicas have this id.
    pub(crate) fn with_id(&self, id: &[u8; 32]) -> Option<&StoreName> {
        let name = self.names.get(id)?;
        // Reading its log may have changed a store's id since the store was added.
        (self.get(name)?.id().as_bytes() == id).then_some(name)
    }

    /// Returns the role of this process in a strong store. `None`: there is no such strong store.
    pub(crate) fn role(&self, name: &StoreName) -> Option<&Role> {
        self.get(self.first_shard_named(name).unwrap_or(name))?
            .role()
    }

    /// Returns the first shard of a cluster, if `name` is its name as a shard: `NAME-0`.
    pub(crate) fn first_shard_named(&self, name: &StoreName) -> Option<&StoreName> {
        self.shards.first_named(&self.table, name)
    }

    /// Refuses a request that would show one shard of a sharded map.
    pub(crate) fn check_shards(
        &mut self,
        name: &StoreName,
        id: RequestId,
        request: &Request,
    ) -> Result<(), Refusal> {
        self.shards.admit(&self.table, name, id, request)
    }

    pub(crate) fn is_strong(&self, name: &StoreName) -> bool {
        self.role(name).is_some()
    }

    pub(crate) const fn turn(&self) -> Turn {
        self.turn
    }

    pub(crate) fn begin_step(&mut self, turn: Turn) {
        self.turn = turn;
        if self.is_catalog_stale {
            self.share_catalog();
        }
    }

    /// Returns the problem of the memory, if it is new.
    pub(crate) fn end_step(&mut self) -> Option<Problem> {
        self.table.queue_timers();
        let pressure = self.budget.state.pressure;
        (std::mem::replace(&mut self.last_pressure, pressure) != pressure)
            .then(|| self.memory_problem())?
    }

    /// Passes an input to a store, and queues its outputs.
    pub(crate) fn input(&mut self, now: Time, name: &StoreName, input: Input) {
        if let Input::Cancel(id) = input {
            self.shards.forget(id);
        }
        self.inputs(now, name, [input]);
    }

    /// Passes several inputs to a store in one turn.
    pub(crate) fn inputs(
        &mut self,
        now: Time,
        name: &StoreName,
        inputs: impl IntoIterator<Item = Input, IntoIter: ExactSizeIterator>,
    ) {
        let Some(row) = self.table.row_mut(name) else {
            return;
        };
        self.budget.inform(row);
        let revision = row.store.revision();
        let (mut inputs, mut outputs) = (inputs.into_iter(), Vec::new());
        while let Some(input) = inputs.next() {
            let turn = if inputs.len() > 0 {
                Turn::Continues
            } else {
                self.turn
            };
            row.store.step(now, input, turn, &mut outputs);
        }
        self.outputs
            .extend(outputs.into_iter().map(|output| (name.clone(), output)));
        self.budget.count(row);
        if row.store.revision() != revision {
            for (first, id, refusal) in self.shards.take_misled(&self.table, name) {
                self.inputs(now, &first, [Input::Cancel(id)]);
                // The router takes the answer if the watch still waits for its quorum, and otherwise the delivery.
                let (result, delivery) = (Err(refusal.clone()), Delivery::Ended(Box::new(refusal)));
                let ends = [
                    Output::Answer { id, result },
                    Output::Deliver { id, delivery },
                ];
                self.outputs.extend(ends.map(|end| (first.clone(), end)));
            }
        }
        self.balance_memory();
    }

    fn balance_memory(&mut self) {
        let before = self.budget.state;
        self.budget.balance(&mut self.table);
        if self.budget.state == before {
            return;
        }
        // A replica may have to resume its intake without an input.
        for row in self.table.rows_mut() {
            self.budget.inform(row);
            if row.store.role().is_some() {
                let output = Output::Strong(StrongOutput::Memory(self.budget.state));
                self.outputs
                    .push_back((row.store.address().store().clone(), output));
            }
        }
    }

    /// Passes a part of a store's log to that store.
    pub(crate) fn recover(&mut self, now: Time, name: StoreName, chunk: Recovered, last: bool) {
        self.input(now, &name, Input::Recovered { chunk, last });
        // The log may contain a root key, which changes the store's id.
        if let Some(store) = self.table.get(&name) {
            self.names.insert(*store.id().as_bytes(), name);
        }
    }

    pub(crate) fn next_output(&mut self) -> Option<(StoreName, Output)> {
        let (name, output) = self.outputs.pop_front()?;
        if let Output::Answer { id, result: Err(_) }
        | Output::Deliver {
            id,
            delivery: Delivery::Ended(_),
        } = output
        {
            self.shards.forget(id);
        }
        Some((name, output))
    }

    pub(crate) fn tick(&mut self, now: Time) {
        for name in self.table.take_due(now.monotonic_ms) {
            self.input(now, &name, Input::Tick);
        }
    }

    pub(crate) fn next_wake_ms(&self) -> Option<u64> {
        self.table.next_wake_ms()
    }
}
