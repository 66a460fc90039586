//! Final checks of a mesh simulation: the replicas have converged, no write is missing, and gossip has stopped.

use std::collections::BTreeMap;

use dhlrs_bag::{ImageRow, NodeId};
use dhlrs_feed::ControlLog;
use dhlrs_reducer::Reducer;
use dhlrs_store::Store;
use dhlrs_wire::RefusalKind;

use super::invariants::Drafts;
use super::orphans::orphans;
use super::{HEAL_MS_MAX, History, STORE, Storm, edits};
use crate::node::NodeIndex;

/// The period without writes during which idle traffic is counted, in milliseconds.
const SILENCE_MS: u64 = 60_000;
/// The maximum number of keep-alive and acknowledgement frames on one wire during the quiet period, in both directions.
/// Scheduled beacons are not counted.
const SILENT_FRAMES_MAX: u64 = 40;
/// How many times the history is applied again in a different order.
const ORDERS: u64 = 2;

impl Storm {
    fn store(&mut self, node: NodeIndex) -> Option<&mut Store> {
        let name = STORE.parse().ok()?;
        self.cluster.engine_mut(node)?.store_mut(&name)
    }

    /// Checks that replicas that have applied the same events have the same state. This holds at all times.
    pub(super) fn equal_frontiers_are_equal_states(&mut self) -> Result<(), String> {
        let mut states = BTreeMap::new();
        for node in self.nodes.clone() {
            let Some(store) = self.store(node).filter(|store| store.is_open()) else {
                continue;
            };
            let frontier: Vec<_> = store.replica().reduced().into_iter().collect();
            let frontier = (store.replica().reduced_control(), frontier);
            let hash = store.state_hash();
            if let Some((mark, false)) = store.replica().agrees_with_compaction() {
                let place = node.0;
                return Err(format!(
                    "n{place} has compacted history at record {mark} to something else"
                ));
            }
            let (first, known) = states.entry(frontier).or_insert((node, hash));
            if *known != hash {
                let (one, other) = (first.0, node.0);
                return Err(format!(
                    "n{one} and n{other} have reduced the same events to different states"
                ));
            }
        }
        Ok(())
    }

    pub(super) fn wait_until_whole(&mut self) -> Result<(), String> {
        let deadline_ms = self.cluster.now_ms() + HEAL_MS_MAX;
        while let Some(why) = self.why_not_whole() {
            if self.cluster.now_ms() >= deadline_ms {
                return Err(format!("not whole in time: {why}"));
            }
            self.go(500)?;
        }
        Ok(())
    }

    fn why_not_whole(&mut self) -> Option<String> {
        if !self.writes.is_empty() {
            return Some(format!("{} writes without an answer", self.writes.len()));
        }
        let why = match self.options.root.is_some() {
            true if !self.adopt() => Some("the root does not go on".to_owned()),
            true => self.why_not_governed(),
            false => self.why_not_equal(),
        };
        why.or_else(|| self.readers.why_behind())
    }

    /// Describes any difference between the replicas of a store without a root key. All replicas must have stored and
    /// applied the same events. Where disks were lost, events may wait for dependencies that no replica has.
    /// [`Judge::conclude`](super::Judge::conclude) then checks that the only missing writes are from the lost disks.
    fn why_not_equal(&mut self) -> Option<String> {
        let loses_disks = self.options.loses_disks();
        let mut first = None;
        for node in self.nodes.clone() {
            let number = node.0;
            let Some(store) = self.store(node).filter(|store| store.is_open()) else {
                return Some(format!("n{number} is not open"));
            };
            let reduced = store.replica().reduced();
            let mut behind: Vec<_> = (store.replica().feeds_held())
                .filter(|(feed, state)| reduced.get(feed).map_or(0, |end| end.seq) != state.end.seq)
                .collect();
            if loses_disks && !behind.is_empty() {
                let orphans = orphans(store);
                behind.retain(|(feed, _)| !orphans.contains(feed));
            }
            if let Some((feed, state)) = behind.into_iter().next() {
                let done = reduced.get(&feed).map_or(0, |end| end.seq);
                let mut next = store
                    .replica()
                    .events_of(&feed)
                    .skip_while(|own| own.event.dot.seq <= done);
                let next = next.next().map(|next| (next.event.stamp, &next.event.deps));
                return Some(format!(
                    "n{number} has reduced {done} of the {} events of {feed:?}; the next is {next:?}",
                    state.end.seq
                ));
            }
            let closed: BTreeMap<_, _> = store.replica().feeds_closed().collect();
            let feeds: Vec<_> = (store.replica().feeds_held())
                .map(|(feed, state)| (feed, state.end, closed.get(&feed).copied()))
                .collect();
            let known = first.get_or_insert_with(|| feeds.clone());
            if *known != feeds {
                let differs = feeds.iter().find(|feed| !known.contains(feed));
                return Some(format!("n{number} has other feeds: {differs:?}"));
            }
        }
        None
    }

    /// Describes any difference between replicas with a root key, allowing for events that only some replicas have
    /// compacted.
    fn why_not_governed(&mut self) -> Option<String> {
        let mut first = None;
        for node in self.nodes.clone() {
            let number = node.0;
            let Some(store) = self.store(node).filter(|store| store.is_open()) else {
                return Some(format!("n{number} is not open"));
            };
            let Some(log) = store.replica().control_log() else {
                return Some(format!("n{number} has no control log"));
            };
            if log.asks().next().is_some() {
                return Some(format!(
                    "n{number} knows of somebody who has asked for a feed"
                ));
            }
            let (records, reduced) = (log.number(), store.replica().reduced_control());
            let known = (records, store.state_hash(), store.replica().reduced());
            if reduced != records {
                return Some(format!(
                    "n{number} has reduced {reduced} of {records} control records"
                ));
            }
            let (_, hash, reduced) = &known;
            let other = first.get_or_insert_with(|| known.clone());
            if (other.0, &other.1) != (records, hash) {
                let differs = reduced
                    .iter()
                    .find(|(feed, end)| other.2.get(feed) != Some(end));
                return Some(format!(
                    "n{number} has another state: {differs:?}, and n0 {:?}",
                    differs.and_then(|(feed, _)| other.2.get(feed))
                ));
            }
        }
        None
    }

    pub(super) fn write_last(&mut self, node: NodeIndex) -> Result<(), String> {
        let deadline_ms = self.cluster.now_ms() + HEAL_MS_MAX;
        loop {
            let number = self.next_number(node);
            let edits = edits::set_mark(node.0, number).into_iter().collect();
            let call = self.send(node, number, edits, true, Vec::new());
            self.go(5_000)?;
            let refusal = match call.and_then(|call| self.cluster.answer(call)) {
                Some(Ok(_)) => return Ok(()),
                Some(Err(refusal)) => refusal.clone(),
                None => return Err(format!("n{} has no answer in the end", node.0)),
            };
            match refusal.kind() {
                RefusalKind::NotGranted if self.is_revoked(node) => return Ok(()),
                // The root-key node has not opened its next feed yet.
                RefusalKind::Unavailable
                    if self.options.root.is_some() && self.cluster.now_ms() < deadline_ms => {}
                _ => return Err(format!("n{} cannot write in the end: {refusal}", node.0)),
            }
        }
    }

    /// Simulates a minute without writes. Returns the highest number of frames on one wire.
    pub(super) fn listen_to_silence(&mut self) -> Result<u64, String> {
        let frames = |storm: &Self| -> Vec<u64> {
            let both = |wire| storm.cluster.traffic(wire).map(|way| way.frames);
            let wires = storm.wires.iter();
            wires.map(|wire| both(*wire).into_iter().sum()).collect()
        };
        let before = frames(self);
        self.go(SILENCE_MS)?;
        let counts = frames(self);
        let said = before.iter().zip(&counts).map(|(from, to)| to - from);
        let most = said.max().unwrap_or(0);
        let beacons = 2 * (SILENCE_MS / self.options.gossip_interval_ms + 1);
        // Over wires that lose frames each message is acknowledged, and some are sent again.
        let times = if self.options.rough_weather { 4 } else { 2 };
        if most > times * beacons + SILENT_FRAMES_MAX {
            return Err(format!(
                "{most} frames over one wire in a minute of silence, {beacons} beacons were due"
            ));
        }
        Ok(most)
    }

    pub(super) fn conclude(&mut self) -> Result<History, String> {
        self.equal_frontiers_are_equal_states()?;
        let mut drafts = BTreeMap::new();
        let mut images = Vec::new();
        let mut history = History::default();
        for node in self.nodes.clone() {
            let own_drafts = self
                .store(node)
                .map(|store| Drafts::of(store.replica().draft_events()));
            drafts.insert(node, own_drafts.unwrap_or_default());
            let Some(store) = self.store(node) else {
                return Err("a store is not there at the end".to_owned());
            };
            let rows = comparable(store.published().image());
            is_a_tree(&rows)?;
            images.push((node, rows));
            history.hash = store.state_hash().unwrap_or_default();
            history.feeds.clear();
            for (feed, state) in store.replica().feeds_held() {
                let events = store
                    .replica()
                    .events_of(&feed)
                    .take_while(|stored| stored.event.dot.seq <= state.end.seq);
                let events = events.map(|stored| (stored.event.clone(), stored.id));
                history.feeds.insert(feed, events.collect());
            }
            history.closed = store.replica().feeds_closed().collect();
        }
        self.take_archive(&mut history);
        history.now_ms = self.cluster.time_of(NodeIndex(0)).wall_ms;
        for (node, rows) in &images {
            if images.first().is_some_and(|(_, first)| first != rows) {
                return Err(format!("n{} shows another tree", node.0));
            }
        }
        for _ in 0..ORDERS {
            self.another_order(&history)?;
        }
        let Some(tree) = self
            .nodes
            .first()
            .and_then(|node| self.cluster.published(*node, STORE).cloned())
        else {
            return Err("nothing is shown at the end".to_owned());
        };
        self.own.judge.conclude(&tree, &drafts)?;
        Ok(history)
    }

    /// Copies the whole history of a store with a root key, from the replica that retains all events.
    fn take_archive(&mut self, history: &mut History) {
        if self.options.root.is_none() {
            return;
        }
        let Some(store) = self.store(super::root::ARCHIVE) else {
            return;
        };
        let Some(log) = store.replica().control_log().filter(|log| log.first() <= 1) else {
            return;
        };
        let records = (1..=log.number()).filter_map(|number| log.record(number));
        history.records = records.map(|record| record.record().clone()).collect();
        history.feeds.clear();
        for (feed, _) in store
            .replica()
            .control_log()
            .into_iter()
            .flat_map(ControlLog::grants)
        {
            let upto = store.replica().reduced().get(feed).map_or(0, |end| end.seq);
            let events = store.replica().events_of(feed);
            let events = events.take_while(|stored| stored.event.dot.seq <= upto);
            let events = events.map(|stored| (stored.event.clone(), stored.id));
            history.feeds.insert(*feed, events.collect());
        }
    }

    /// Checks that reordering, rebatching and duplicating the events yields the same result.
    fn another_order(&mut self, history: &History) -> Result<(), String> {
        let records = history.records.iter().cloned();
        let mut records: Vec<_> = (1..).zip(records).collect();
        if self.options.root.is_some() && records.is_empty() {
            return Ok(());
        }
        let mut events: Vec<_> = history.feeds.values().flatten().cloned().collect();
        for place in (1..events.len()).rev() {
            let other = usize::try_from(self.dice.roll(place as u64 + 1)).unwrap_or(0);
            events.swap(place, other);
        }
        let batch = usize::try_from(self.dice.between(1, 40)).unwrap_or(1);
        let mut reducer = match self.options.root {
            Some(_) => Reducer::with_root(),
            None => Reducer::without_root(),
        };
        if self.options.root.is_none() {
            let closed = history.closed.iter().map(|(feed, seq)| (*feed, *seq));
            reducer.close(closed, history.now_ms);
        }
        for events in events.chunks(batch) {
            let again = self.dice.chance(30).then(|| events.to_vec());
            let some = usize::try_from(self.dice.roll(records.len() as u64 + 1)).unwrap_or(0);
            let records = records.split_off(records.len() - some);
            reducer.reduce(events.to_vec(), records, history.now_ms);
            reducer.reduce(again.into_iter().flatten(), [], history.now_ms);
        }
        // Events that arrived with future timestamps have been released.
        reducer.reduce([], records, u64::MAX >> 17);
        match *reducer.state_hash().as_bytes() == history.hash {
            true => Ok(()),
            false => Err("the same events in another order come to another state".to_owned()),
        }
    }
}

/// Strips the replica-specific data, which depends on when events arrived.
fn comparable(rows: impl Iterator<Item = ImageRow>) -> Vec<ImageRow> {
    let rows = rows.map(|mut row| {
        row.revision = 0;
        row
    });
    rows.collect()
}

/// Checks that each bag node appears once, at most one level below its bag.
fn is_a_tree(rows: &[ImageRow]) -> Result<(), String> {
    let mut ids: Vec<NodeId> = rows.iter().map(|row| row.id).collect();
    ids.sort_unstable();
    ids.dedup();
    let is_below = |pair: &[ImageRow]| pair[1].depth <= pair[0].depth + 1;
    match ids.len() == rows.len() && rows.windows(2).all(is_below) {
        true => Ok(()),
        false => Err("a bag node shows twice, or below none".to_owned()),
    }
}
