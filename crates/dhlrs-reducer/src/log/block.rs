//! Blocks of consecutive stored events, packed or unpacked.
//!
//! Unpacking an event costs a microsecond and 390 bytes, and a process rarely reads one. So full blocks stay packed, each
//! with its own dictionary. Opening a million events then takes 0.07 of the time of applying them, against 0.41 unpacked.

use std::sync::OnceLock;

use dhlrs_feed::{Event, EventId, PackedEvents, PackedRun};

use crate::CheckpointError;
use crate::log::branch_filter::BlockSummary;
use crate::log::packed::Packed;

/// The usual number of events in a block. Blocks end at multiples of this number. The exception is a batch that is
/// stored as received: it forms one block of any length.
pub(crate) const BLOCK: u64 = 64;

/// Returns the index of the block that contains event `number`, or of the last block if `number` is beyond the end.
/// `blocks` must have no gaps. Costs O(1) if no long batch precedes the event, otherwise O(log n).
pub(crate) fn find_block<T>(blocks: &[T], first: impl Fn(&T) -> u64, number: u64) -> Option<usize> {
    let block_of = |number: u64| number.saturating_sub(1) / BLOCK;
    let usual = block_of(number).checked_sub(block_of(first(blocks.first()?)))?;
    let usual = usize::try_from(usual).map_or(0, |usual| usual.min(blocks.len() - 1));
    let has_begun = |block: &T| first(block) <= number;
    match blocks.get(usual).is_some_and(has_begun) && !blocks.get(usual + 1).is_some_and(has_begun)
    {
        true => Some(usual),
        false => blocks.partition_point(has_begun).checked_sub(1),
    }
}

/// Whether event `number` can be appended to a block that already contains `count` events.
pub(crate) const fn has_room(count: usize, number: u64) -> bool {
    number % BLOCK != 1 && count < BLOCK as usize
}

/// A stored event and its id.
pub(crate) type StoredEvent = (Event, EventId);

/// An immutable sequence of events. Packed events use a fifth of the memory, and can be loaded from an image without
/// decoding.
// Invariant: `events` or `packed` is set.
#[derive(Clone, Debug)]
pub(crate) struct Block {
    first: u64,
    count: usize,
    events: OnceLock<Vec<StoredEvent>>,
    packed: OnceLock<Packed>,
    /// The event batch to reuse as `packed`. `None`: packing has to encode the events.
    run: Option<PackedRun>,
    /// Unset until a read of the history needs it.
    summary: OnceLock<BlockSummary>,
}

impl Block {
    pub(crate) fn of(first: u64, events: Vec<StoredEvent>, run: Option<PackedRun>) -> Self {
        Self {
            first,
            count: events.len(),
            events: OnceLock::from(events),
            packed: OnceLock::new(),
            run,
            summary: OnceLock::new(),
        }
    }

    pub(crate) fn packed(packed: Packed) -> Self {
        let numbers = packed.numbers();
        Self {
            first: numbers.start,
            count: usize::try_from(numbers.end - numbers.start).unwrap_or(usize::MAX),
            events: OnceLock::new(),
            packed: OnceLock::from(packed),
            run: None,
            summary: OnceLock::new(),
        }
    }

    /// Returns the batch that contains exactly this block's events, or `None` if the block was not created from a
    /// batch.
    pub(crate) fn run(&self) -> Option<&PackedRun> {
        match self.packed.get() {
            Some(Packed::Run(run)) => Some(run),
            _ => self.run.as_ref(),
        }
    }

    /// The number of the first event.
    pub(crate) const fn first(&self) -> u64 {
        self.first
    }

    /// The number after the last event.
    pub(crate) const fn next(&self) -> u64 {
        self.first + self.count as u64
    }

    /// Whether the next event of the feed belongs in this block.
    pub(crate) fn is_unfinished(&self) -> bool {
        self.run().is_none() && has_room(self.count, self.next())
    }

    /// Returns the events. The first call unpacks and caches them.
    pub(crate) fn events(&self) -> &[StoredEvent] {
        let unpack = || self.packed.get().map(Packed::unpack).unwrap_or_default();
        self.events.get_or_init(unpack)
    }

    /// A copy with only the packed events. `None`: the block is not packed.
    pub(crate) fn packed_copy(&self) -> Option<Self> {
        self.packed.get().cloned().map(Self::packed)
    }

    /// A copy of the events. A packed block stays packed.
    pub(crate) fn copy_events(&self) -> Vec<StoredEvent> {
        let unpack = || self.packed.get().map(Packed::unpack);
        let unpacked = self.events.get().cloned();
        unpacked.or_else(unpack).unwrap_or_default()
    }

    /// Returns the summary. The first call computes it from a copy of the events.
    pub(crate) fn summary(&self) -> &BlockSummary {
        self.summary
            .get_or_init(|| BlockSummary::of(&self.copy_events()))
    }

    pub(crate) fn into_events(self) -> Vec<StoredEvent> {
        self.events();
        self.events.into_inner().unwrap_or_default()
    }

    /// Returns the packed events. The first call packs and caches them.
    pub(crate) fn pack(&self) -> Result<Option<Packed>, CheckpointError> {
        if self.packed.get().is_none()
            && let Some(packed) = pack(self.events(), self.run.as_ref())?
        {
            // Another thread may have set an equal value first.
            _ = self.packed.set(packed);
        }
        Ok(self.packed.get().cloned())
    }

    pub(crate) fn is_packed(&self) -> bool {
        self.packed.get().is_some()
    }

    /// Drops the unpacked events of a packed block, and returns the packed ones; `None` if the block is not packed.
    pub(crate) fn shrink(&mut self) -> Option<&Packed> {
        let packed = self.packed.get()?;
        self.events.take();
        Some(packed)
    }
}

/// Packs events, reusing `run` if given. The packed form becomes the only copy, so tests always verify it by unpacking.
pub(crate) fn pack(
    events: &[StoredEvent],
    run: Option<&PackedRun>,
) -> Result<Option<Packed>, CheckpointError> {
    let packed = match run {
        Some(run) => Some(Packed::Run(run.clone())),
        None => PackedEvents::pack(events)
            .map_err(CheckpointError::event)?
            .map(Packed::Events),
    };
    debug_assert!(
        packed.iter().all(|packed| packed.unpack() == events),
        "events do not come back as they were"
    );
    Ok(packed)
}
