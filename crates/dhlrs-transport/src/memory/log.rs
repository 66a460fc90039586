//! The records of one topic in memory. All operations are synchronous.

use std::collections::VecDeque;

use crate::{Look, Place, Position, ReadFrom, Record};

/// Records with consecutive offsets.
#[derive(Debug, Default)]
pub(super) struct Log {
    entries: VecDeque<(Place, Record)>,
    // The position of the newest record that was deleted from the front.
    deleted: Option<Place>,
}

/// The result of reading after an offset.
pub(super) enum Next<'a> {
    Entry(Place, &'a Record),
    /// The records up to this offset were deleted.
    Gap(u64),
    End,
}

impl Log {
    pub(super) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(super) fn end(&self) -> Position {
        self.last().map_or_else(Position::start, Position::from)
    }

    pub(super) fn end_offset(&self) -> u64 {
        self.last().map_or(0, |place| place.offset)
    }

    fn last(&self) -> Option<Place> {
        let newest = self.entries.back().map(|(place, _)| *place);
        newest.or(self.deleted)
    }

    pub(super) fn append(&mut self, record: Record, time_ms: u64) {
        let place = Place {
            partition: 0,
            offset: self.end_offset() + 1,
            time_ms,
        };
        self.entries.push_back((place, record));
    }

    /// Returns the offset after which a reading begins, or `None` if the topic ends before the position.
    pub(super) fn offset_before(&self, from: &ReadFrom) -> Option<u64> {
        match from {
            ReadFrom::Start => Some(self.deleted.map_or(0, |place| place.offset)),
            ReadFrom::After(position) => {
                let offset = position.place(0).map_or(0, |place| place.offset);
                (offset <= self.end_offset()).then_some(offset)
            }
            ReadFrom::Later(position) => {
                let time_ms = position.place(0).map_or(0, |place| place.time_ms);
                let is_later = |(place, _): &&(Place, Record)| place.time_ms > time_ms;
                let first = self.entries.iter().find(is_later);
                Some(first.map_or(self.end_offset(), |(place, _)| place.offset - 1))
            }
        }
    }

    pub(super) fn next(&self, after: u64) -> Next<'_> {
        let deleted = self.deleted.map_or(0, |place| place.offset);
        let Some(skipped) = after.checked_sub(deleted) else {
            return Next::Gap(deleted);
        };
        let index = usize::try_from(skipped).unwrap_or(usize::MAX);
        match self.entries.get(index) {
            Some((place, record)) => Next::Entry(*place, record),
            None => Next::End,
        }
    }

    pub(super) fn look(&self, at: &Position) -> Look {
        let Some(known) = at.place(0) else {
            return Look::Stands(Vec::new());
        };
        if known.offset > self.end_offset() {
            return Look::RolledBack;
        }
        let found = self.entries.iter().find(|(place, _)| *place == known);
        let first = self.entries.front().map(|(place, _)| place.offset);
        match found {
            Some((_, record)) => Look::Stands(vec![record.clone()]),
            None if first.is_some_and(|first| known.offset >= first) => Look::RolledBack,
            None => Look::Stands(Vec::new()),
        }
    }

    /// Returns the newest record of each key, in log order.
    pub(super) fn latest(&self) -> VecDeque<Record> {
        let mut keys = std::collections::BTreeSet::new();
        let records = self.entries.iter().rev().map(|(_, record)| record);
        let newest = records.filter(|record| record.key.is_some() && keys.insert(&record.key));
        let mut newest: Vec<Record> = newest.cloned().collect();
        newest.reverse();
        newest.into()
    }

    pub(super) fn trim(&mut self, before: u64) {
        while let Some((place, _)) = self
            .entries
            .pop_front_if(|(place, _)| place.offset < before)
        {
            self.deleted = Some(place);
        }
    }

    pub(super) fn forget(&mut self, records: usize) {
        let kept = self.entries.len().saturating_sub(records);
        self.entries.truncate(kept);
    }

    pub(super) fn newest(&self, records: usize) -> Vec<Record> {
        let before = self.entries.len().saturating_sub(records);
        let newest = self.entries.iter().skip(before);
        newest.map(|(_, record)| record.clone()).collect()
    }
}
