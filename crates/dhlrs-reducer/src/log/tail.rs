//! The tail: the stored events that are not in the compacted snapshot (the base).

use std::collections::BTreeMap;
use std::ops::Bound::{Included, Unbounded};
use std::ops::Range;

use dhlrs_clock::Stamp;
use dhlrs_feed::{FeedId, PackedRun, Payload, TreeOp};
use triomphe::Arc;

use crate::CheckpointError;
use crate::log::block::{BLOCK, Block, StoredEvent, find_block, pack};
use crate::log::branch_filter::BranchFilter;
use crate::log::packed::Packed;

/// Stored events, keyed by feed.
pub(crate) type Tail = BTreeMap<FeedId, Branch>;

/// The stored events of one feed. A clone shares them, and costs O(events / 64).
#[derive(Clone, Debug)]
pub(crate) struct Branch {
    /// The sequence number of the first event after the compacted snapshot.
    first: u64,
    /// The first missing sequence number after the compacted snapshot.
    next: u64,
    // Invariant: the blocks follow each other without a gap, up to `open`.
    blocks: Vec<Arc<Block>>,
    /// The events after the last block.
    open: Arc<Vec<StoredEvent>>,
    /// The events that follow a gap in the sequence, keyed by sequence number.
    strays: BTreeMap<u64, StoredEvent>,
    /// The number of the last event for which [`is_removal`] holds, among those that were stored unpacked. 0: there is none.
    last_removal: u64,
}

impl Branch {
    /// Creates an empty branch for a feed whose events up to `seq` are in the compacted snapshot.
    pub(crate) fn after(seq: u64) -> Self {
        let first = seq.saturating_add(1);
        Self {
            first,
            next: first,
            blocks: Vec::new(),
            open: Arc::default(),
            strays: BTreeMap::new(),
            last_removal: 0,
        }
    }

    /// Whether `seq` is the next expected sequence number and no later event is stored.
    pub(crate) fn ends_before(&self, seq: u64) -> bool {
        self.next == seq && self.strays.is_empty()
    }

    /// Stores an event, unless the branch already has an event with that sequence number.
    // Inlined so that the event, which is large, is moved only once.
    #[inline(always)]
    pub(crate) fn insert(&mut self, stored: StoredEvent) {
        let seq = stored.0.dot.seq;
        if self.ends_before(seq) {
            self.push(stored);
        } else if seq >= self.next {
            self.strays.entry(seq).or_insert(stored);
            self.take_up_strays();
        }
    }

    /// Stores the events of a batch as one block. The events must be next in sequence, and no later event may be
    /// stored.
    pub(crate) fn append_run(&mut self, run: PackedRun, events: Vec<StoredEvent>) {
        debug_assert!(self.ends_before(run.numbers().start));
        self.append_block(Block::of(self.next, events, Some(run)));
    }

    /// Replaces the last events, which must be applied, by their batch. Calls `on_packed` for each packed block.
    pub(crate) fn end_with_run(&mut self, run: PackedRun, mut on_packed: impl FnMut(&Packed)) {
        let Range { start, end } = run.numbers();
        if !self.ends_before(end) || start < self.first || start <= self.last_removal {
            return;
        }
        self.drop_above(start - 1);
        self.end_block();
        self.pack_upto(start - 1, &mut on_packed);
        let packed = Packed::Run(run);
        on_packed(&packed);
        self.append_block(Block::packed(packed));
    }

    /// Replaces an equal batch by this one. Returns whether there was such a batch.
    pub(crate) fn share_run(&mut self, run: &PackedRun) -> bool {
        let at = find_block(&self.blocks, |block| block.first(), run.numbers().start);
        let Some(block) = at
            .and_then(|at| self.blocks.get_mut(at))
            .filter(|block| block.run() == Some(run))
        else {
            return false;
        };
        *block = Arc::new(Block::packed(Packed::Run(run.clone())));
        true
    }

    fn append_block(&mut self, block: Block) {
        self.end_block();
        self.next = block.next();
        self.blocks.push(Arc::new(block));
    }

    /// Stores packed events. They stay packed if they are next in sequence.
    pub(crate) fn insert_packed(&mut self, packed: Packed) {
        let numbers = packed.numbers();
        if self.ends_before(numbers.start) && !numbers.is_empty() {
            return self.append_block(Block::packed(packed));
        }
        for stored in Block::packed(packed).into_events() {
            self.insert(stored);
        }
    }

    #[inline(always)]
    fn push(&mut self, stored: StoredEvent) {
        if self.open.is_empty() {
            self.begin_block();
        }
        if is_removal(&stored) {
            self.last_removal = self.next;
        }
        Arc::make_mut(&mut self.open).push(stored);
        self.next += 1;
        if self.next % BLOCK == 1 {
            self.end_block();
        }
    }

    fn begin_block(&mut self) {
        if self.blocks.last().is_some_and(|last| last.is_unfinished()) {
            return self.open_last();
        }
        // Most feeds of a store with many authors stay short: the first block grows as it fills.
        let room = if self.blocks.is_empty() { 1 } else { BLOCK };
        Arc::make_mut(&mut self.open).reserve_exact(room as usize);
    }

    fn end_block(&mut self) {
        if self.open.is_empty() {
            return;
        }
        let events = std::mem::take(Arc::make_mut(&mut self.open));
        let first = self.next - events.len() as u64;
        self.blocks.push(Arc::new(Block::of(first, events, None)));
    }

    /// Moves the events of the last block to `open`, so that events can be appended.
    fn open_last(&mut self) {
        if let Some(last) = self.blocks.pop() {
            let last = Arc::try_unwrap(last).unwrap_or_else(|shared| (*shared).clone());
            self.open = Arc::new(last.into_events());
        }
    }

    fn take_up_strays(&mut self) {
        while let Some(stored) = self.strays.remove(&self.next) {
            self.push(stored);
        }
    }

    /// Returns the last sequence number before the first gap.
    pub(crate) const fn last(&self) -> u64 {
        self.next - 1
    }

    pub(crate) fn get(&self, seq: u64) -> Option<&StoredEvent> {
        self.rest_of_block(seq)?.first()
    }

    /// Returns the events from `seq` to the end of its block. Returns `None` if event `seq` is not stored or follows a
    /// gap.
    pub(crate) fn rest_of_block(&self, seq: u64) -> Option<&[StoredEvent]> {
        if seq < self.first || seq >= self.next {
            return None;
        }
        let open = self.first_open();
        if seq >= open {
            return self.open.get(usize::try_from(seq - open).ok()?..);
        }
        let at = find_block(&self.blocks, |block| block.first(), seq)?;
        let block = self.blocks.get(at)?;
        let at = usize::try_from(seq.checked_sub(block.first())?).ok()?;
        block.events().get(at..)
    }

    /// Returns the stored signed batch that contains exactly these events, if any.
    pub(crate) fn run_of(&self, numbers: Range<u64>) -> Option<&PackedRun> {
        let at = find_block(&self.blocks, |block| block.first(), numbers.start)?;
        let run = self.blocks.get(at)?.run();
        run.filter(|run| run.numbers() == numbers)
    }

    /// Returns the sequence number of the first event that is not yet in a block.
    fn first_open(&self) -> u64 {
        self.next - self.open.len() as u64
    }

    /// Returns the events from `seq` up to the first gap.
    pub(crate) fn from(&self, seq: u64) -> impl DoubleEndedIterator<Item = (u64, &StoredEvent)> {
        let numbers = seq.clamp(self.first, self.next)..self.next;
        numbers.filter_map(|seq| Some((seq, self.get(seq)?)))
    }

    /// Returns the events up to `seq`, stopping at the first gap.
    pub(crate) fn upto(&self, seq: u64) -> impl DoubleEndedIterator<Item = (u64, &StoredEvent)> {
        let end = seq.saturating_add(1).clamp(self.first, self.next);
        (self.first..end).filter_map(|seq| Some((seq, self.get(seq)?)))
    }

    /// Returns copies of the events before the first gap, newest first. Unpacks one block at a time, and skips the blocks
    /// in which the filter selects nothing. If `too_new` is true for a block, that block and all later blocks may be skipped.
    pub(crate) fn copies_backwards<'a, F: Fn(&[StoredEvent]) -> bool>(
        &'a self,
        too_new: Option<F>,
        filter: &BranchFilter,
    ) -> impl Iterator<Item = StoredEvent> + use<'a, F> {
        let mut blocks = Vec::from_iter(self.blocks.iter().filter(|own| filter.may_select(own)));
        // `too_new` need not hold for all later blocks, which `partition_point` would require.
        let (mut low, mut end) = (0, blocks.len());
        while let Some(too_new) = too_new.as_ref().filter(|_| low < end) {
            let middle = low.midpoint(end);
            match too_new(&blocks[middle].copy_events()) {
                true => end = middle,
                false => low = middle + 1,
            }
        }
        blocks.truncate(end);
        let blocks = blocks.into_iter().flat_map(|block| block.copy_events());
        let all = blocks.chain(self.open.iter().cloned()).rev();
        all.take_while(|(event, _)| event.dot.seq >= self.first)
    }

    /// Returns copies of the stored events in order. Skips leading blocks that hold only whole transactions up to `stamp`.
    pub(crate) fn copies_around(&self, stamp: Stamp) -> impl Iterator<Item = StoredEvent> {
        let summaries = self.blocks.iter().map(|block| block.summary());
        let earlier = summaries.take_while(|summary| summary.greatest <= stamp);
        let ends = (1..).zip(earlier).filter(|(_, own)| own.ends_transaction);
        let blocks = self.blocks.iter().skip(ends.last().map_or(0, |(at, _)| at));
        let loose = self.open.iter().chain(self.strays.values()).cloned();
        let all = blocks.flat_map(|block| block.copy_events()).chain(loose);
        all.filter(|(event, _)| event.dot.seq >= self.first)
    }

    /// Replaces the packed blocks that are shared with clones by private copies.
    pub(crate) fn detach(&mut self) {
        for block in &mut self.blocks {
            if let Some(copy) = block.packed_copy() {
                *block = Arc::new(copy);
            }
        }
    }

    /// The number of events before the first gap.
    pub(crate) const fn len(&self) -> u64 {
        self.next - self.first
    }

    /// Returns the sequence numbers of all stored events after `seq`, including events that follow a gap.
    pub(crate) fn above(&self, seq: u64) -> impl Iterator<Item = u64> + '_ {
        let first = seq.saturating_add(1);
        let strays = self.strays.range(first..).map(|(stray, _)| *stray);
        (first.clamp(self.first, self.next)..self.next).chain(strays)
    }

    /// Returns the stored event `seq`, even if it follows a gap.
    pub(crate) fn stored(&self, seq: u64) -> Option<&StoredEvent> {
        self.get(seq).or_else(|| self.strays.get(&seq))
    }

    /// Whether the event of this number is stored, without a gap before it.
    pub(crate) fn has(&self, seq: u64) -> bool {
        (self.first..self.next).contains(&seq)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.first == self.next && self.strays.is_empty()
    }

    /// Drops the events above this number.
    pub(crate) fn drop_above(&mut self, seq: u64) {
        self.strays.retain(|stray, _| *stray <= seq);
        if seq >= self.last() {
            return;
        }
        let next = seq.saturating_add(1).max(self.first);
        let mut begin = self.first_open();
        if next <= begin {
            self.open = Arc::default();
            while let Some(last) = self.blocks.last().filter(|last| last.next() > next) {
                begin = last.first();
                if begin < next {
                    self.open_last();
                    break;
                }
                self.blocks.pop();
            }
        }
        let kept = usize::try_from(next.saturating_sub(begin)).unwrap_or(usize::MAX);
        if self.open.len() > kept {
            Arc::make_mut(&mut self.open).truncate(kept);
        }
        self.next = next;
    }

    /// Drops the events up to `seq`, which are now in the compacted snapshot. Then appends any `strays` that no longer
    /// follow a gap.
    pub(crate) fn begin_after(&mut self, seq: u64) {
        self.drop_upto(seq);
        self.take_up_strays();
    }

    /// Drops the events up to `seq`, which are now in the compacted snapshot.
    pub(crate) fn drop_upto(&mut self, seq: u64) {
        self.strays.retain(|stray, _| *stray > seq);
        if seq >= self.last() {
            let strays = std::mem::take(&mut self.strays);
            *self = Self {
                strays,
                ..Self::after(seq)
            };
            return;
        }
        self.first = self.first.max(seq.saturating_add(1));
        let passed = (self.blocks).partition_point(|block| block.next() <= self.first);
        self.blocks.drain(..passed);
    }

    /// All events, packed block by block.
    pub(crate) fn packed(&self) -> impl Iterator<Item = Result<Packed, CheckpointError>> + '_ {
        // The events before `first` are in the compacted snapshot.
        let rest = |begin: u64, events: &[StoredEvent]| {
            let passed = usize::try_from(self.first.saturating_sub(begin)).unwrap_or(usize::MAX);
            pack(events.get(passed..).unwrap_or_default(), None)
        };
        let blocks = self.blocks.iter().map(move |block| match block.first() {
            begin if begin < self.first => rest(begin, block.events()),
            _ => block.pack(),
        });
        let open = std::iter::once_with(move || rest(self.first_open(), &self.open));
        let strays = self.strays.values();
        let strays = strays.map(|stray| pack(std::slice::from_ref(stray), None));
        let all = blocks.chain(open).chain(strays);
        all.filter_map(Result::transpose)
    }

    /// Packs the blocks that contain only applied events up to `seq`, because most are never read again. Calls
    /// `on_packed` for each packed block.
    pub(crate) fn pack_upto(&mut self, seq: u64, mut on_packed: impl FnMut(&Packed)) {
        if self.blocks.last().is_none_or(|last| last.is_packed()) {
            return;
        }
        // Blocks that an image has packed are left to `shrink`.
        let packed = self.blocks.partition_point(|block| block.is_packed());
        let new = self.blocks.iter_mut().skip(packed);
        for block in new.take_while(|block| block.next() <= seq + 1) {
            if let Some(block) = Arc::get_mut(block)
                && block.pack().is_ok()
            {
                block.shrink().into_iter().for_each(&mut on_packed);
            }
        }
    }

    /// Frees the unpacked copies of packed events, starting at block `from`, and calls `on_packed` for each block.
    /// Stops after examining `events_left` events. Returns the number of blocks examined.
    fn shrink(
        &mut self,
        from: usize,
        events_left: &mut u64,
        mut on_packed: impl FnMut(&Packed),
    ) -> usize {
        let mut examined = 0;
        for block in self.blocks.iter_mut().skip(from) {
            if *events_left == 0 {
                break;
            }
            *events_left = events_left.saturating_sub((block.next() - block.first()).max(BLOCK));
            examined += 1;
            // Skip a block that is still shared with a snapshot waiting to be written.
            let packed = Arc::get_mut(block).and_then(Block::shrink);
            packed.into_iter().for_each(&mut on_packed);
        }
        examined
    }
}

/// Whether the event is a Remove or a Clear. Their timestamps are read at every start, so they are not kept in a batch, which
/// would have to be unpacked.
pub(crate) const fn is_removal((event, _): &StoredEvent) -> bool {
    matches!(
        event.payload,
        Payload::Tree(TreeOp::Remove { .. } | TreeOp::Clear { .. })
    )
}

/// The block at which the next search for unpacked copies begins.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ShrinkCursor {
    feed: Option<FeedId>,
    block: usize,
}

impl ShrinkCursor {
    /// Drops the unpacked copies of packed events, and calls `on_packed` for each block. Each call examines about
    /// `events_left` events, resumes where the previous call stopped, and wraps around after the last feed.
    pub(crate) fn shrink(
        &mut self,
        tail: &mut Tail,
        mut events_left: u64,
        mut on_packed: impl FnMut(&Packed),
    ) {
        let first = self.feed.map_or(Unbounded, Included);
        let mut block = std::mem::take(&mut self.block);
        for (feed, branch) in tail.range_mut((first, Unbounded)) {
            let looked_at = branch.shrink(block, &mut events_left, &mut on_packed);
            if looked_at == 0 {
                // A feed without blocks counts as one block, so that each call is short.
                events_left = events_left.saturating_sub(BLOCK);
            }
            if events_left == 0 {
                self.feed = Some(*feed);
                self.block = block + looked_at;
                return;
            }
            block = 0;
        }
        self.feed = None;
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use dhlrs_bag::Label;
    use dhlrs_feed::{Cell, Epoch, Event, EventId, HomePath, Payload, TreeOp};
    use dhlrs_identity::PublicKey;

    use super::*;

    fn event(seq: u64) -> StoredEvent {
        let feed = FeedId::new(PublicKey::from_bytes([1; 32]), Epoch::default());
        let label = Label::new(&format!("n{}", seq % 9)).unwrap();
        let event = Event {
            dot: dhlrs_clock::Dot::new(feed, seq),
            stamp: dhlrs_clock::Stamp::from_bits(seq),
            control: 0,
            deps: Vec::new(),
            following: 0,
            payload: Payload::Tree(TreeOp::Write {
                node: HomePath::root().child(label, 0).unwrap(),
                cell: Cell::Scalar,
                // Some values are so large that a block is longer than any event batch.
                value: "x"
                    .repeat(if seq.is_multiple_of(5) { 60_000 } else { 3 })
                    .into(),
            }),
        };
        (event, EventId::from_bytes([seq as u8; 32]))
    }

    /// Reproducible pseudo-random numbers, each below the argument of its call.
    pub(crate) fn numbers_below(seed: u64) -> impl FnMut(u64) -> u64 {
        let mut random = dhlrs_process_testkit::Random::new(seed);
        move |end| random.roll(end)
    }

    fn restored(branch: &Branch) -> Branch {
        let mut again = Branch::after(branch.first - 1);
        for packed in branch.packed() {
            again.insert_packed(packed.unwrap());
        }
        again
    }

    #[track_caller]
    fn assert_holds(branch: &Branch, first: u64, held: &BTreeMap<u64, StoredEvent>) {
        let all: Vec<_> = (branch
            .above(0)
            .map(|seq| (seq, branch.stored(seq).unwrap())))
        .collect();
        assert!(
            all.iter()
                .copied()
                .eq(held.iter().map(|(seq, expected)| (*seq, expected)))
        );
        let gap = (first..).find(|seq| !held.contains_key(seq));
        assert_eq!(Some(branch.last() + 1), gap);
        let is_had = |seq: &u64| branch.has(*seq) && branch.get(*seq) == held.get(seq);
        assert!((first..=branch.last()).all(|seq| is_had(&seq)));
    }

    #[test]
    fn a_long_block_counts_by_its_events_when_copies_are_dropped() {
        let mut branch = Branch::after(0);
        for first in [1, 201, 401] {
            let events: Vec<_> = (first..first + 200).map(event).collect();
            branch.insert_packed(pack(&events, None).unwrap().unwrap());
        }
        assert_eq!(branch.shrink(0, &mut 256, |_| {}), 2);
    }

    /// After any insertions and drops, in any order, packed or not, a branch holds the same events as a plain map.
    #[test]
    fn a_branch_is_a_map() {
        let mut below = numbers_below(7);
        let mut longest = 0;
        for _ in 0..30 {
            let mut first = 1 + below(100);
            let mut branch = Branch::after(first - 1);
            let mut held: BTreeMap<u64, StoredEvent> = BTreeMap::new();
            for _ in 0..40 {
                let last = branch.last();
                match below(8) {
                    0 => {
                        let seq = (last + 3).saturating_sub(below(150));
                        branch.drop_above(seq);
                        held.retain(|held_seq, _| *held_seq <= seq);
                    }
                    1 => {
                        let seq = (first + below(150)).min(last + 2);
                        branch.begin_after(seq);
                        held.retain(|held_seq, _| *held_seq > seq);
                        first = first.max(seq + 1);
                    }
                    2 => {
                        let again = restored(&branch);
                        let packed = |branch: &Branch| {
                            branch.packed().map(Result::unwrap).collect::<Vec<_>>()
                        };
                        assert_eq!(packed(&again), packed(&branch));
                        branch = again;
                    }
                    3 => _ = branch.shrink(below(3) as usize, &mut 128, |_| {}),
                    4 => {
                        let stray = event(last + 1 + below(5));
                        held.entry(stray.0.dot.seq).or_insert(stray.clone());
                        branch.insert(stray);
                    }
                    _ => {
                        // A clone shares the memory to which the branch then writes.
                        let copy = below(2)
                            .eq(&0)
                            .then(|| (branch.clone(), held.clone(), first));
                        for seq in last.saturating_sub(2).max(first)..last + below(150) {
                            let (new_event, id) = event(seq);
                            held.entry(seq).or_insert_with(|| (new_event.clone(), id));
                            branch.insert((new_event, id));
                        }
                        if let Some((branch, held, first)) = copy {
                            assert_holds(&branch, first, &held);
                        }
                    }
                }
                assert_holds(&branch, first, &held);
                longest = longest.max(branch.blocks.len());
            }
        }
        assert!(longest > 4, "{longest}");
    }
}
