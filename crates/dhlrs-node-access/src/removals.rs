//! The notes `# removals KEY[=NAME] COUNT` of an access file.

use std::collections::BTreeMap;
use std::fmt;

use dhlrs_identity::PublicKey;
use dhlrs_wire::access::{Holder, Removals};

/// The maximum number of keys with a note. At the limit, a new note evicts the oldest.
const NOTED_KEYS_MAX: usize = 4_096;
const PREFIX: &str = "# removals ";

#[derive(Clone, Debug, Default, Eq)]
pub(crate) struct RemovalNotes {
    /// The notes, keyed by an increasing sequence number, so the oldest is first.
    notes: BTreeMap<u64, Removals>,
    numbers: BTreeMap<PublicKey, u64>,
}

impl RemovalNotes {
    /// `None`: the line is not a note.
    pub(crate) fn parse_line(line: &str) -> Option<Removals> {
        let (holder, count) = line.trim().strip_prefix(PREFIX)?.split_once(' ')?;
        let Holder::Key(key, name) = holder.parse().ok()? else {
            return None;
        };
        let count = count.parse().ok()?;
        Some(Removals { key, name, count })
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Removals> {
        self.notes.values()
    }

    pub(crate) fn count(&self, key: PublicKey) -> u32 {
        let noted = self
            .numbers
            .get(&key)
            .and_then(|number| self.notes.get(number));
        noted.map_or(0, |noted| noted.count)
    }

    /// Raises the removal count of a key. A count never decreases.
    pub(crate) fn raise(&mut self, noted: Removals) {
        if noted.count <= self.count(noted.key) {
            return;
        }
        let number = self.notes.last_key_value().map_or(0, |(last, _)| last + 1);
        if let Some(earlier) = self.numbers.insert(noted.key, number) {
            self.notes.remove(&earlier);
        }
        self.notes.insert(number, noted);
        if self.notes.len() > NOTED_KEYS_MAX
            && let Some((_, oldest)) = self.notes.pop_first()
        {
            self.numbers.remove(&oldest.key);
        }
    }
}

impl PartialEq for RemovalNotes {
    fn eq(&self, other: &Self) -> bool {
        self.iter().eq(other.iter())
    }
}

impl fmt::Display for RemovalNotes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.iter().try_for_each(|noted| {
            let holder = Holder::Key(noted.key, noted.name.clone());
            writeln!(f, "{PREFIX}{holder} {}", noted.count)
        })
    }
}
