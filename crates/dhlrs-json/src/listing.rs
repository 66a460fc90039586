//! Lists of events or conflicts, with an indication of whether entries are missing.

use dhlrs_bag::{Attributes, marks};
use dhlrs_clock::Stamp;
use dhlrs_wire::{EventRow, ReadRow, views};

use crate::time_text;

/// The events or conflicts that a replica has listed.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Listing<T> {
    /// The entries.
    pub rows: Vec<T>,
    /// The timestamp up to which entries may be missing, because the replica has compacted them or never had them.
    /// `None`: none are missing.
    pub incomplete_until: Option<Stamp>,
}

#[doc(hidden)]
impl<T> Listing<T> {
    /// Creates a listing. `cut` contains the rows of [`views::CONFLICTS_CUT`] or [`views::HISTORY_CUT`].
    #[must_use]
    pub fn new(rows: Vec<T>, cut: &[ReadRow]) -> Self {
        let bits = cut.first().and_then(|row| row.value.as_ref()?.as_int());
        let incomplete_until = bits.map(|bits| Stamp::from_bits(bits.cast_unsigned()));
        Self {
            rows,
            incomplete_until,
        }
    }

    /// Returns the time of `incomplete_until`.
    #[must_use]
    pub fn cut_time(&self) -> Option<String> {
        self.incomplete_until
            .map(|stamp| time_text(stamp.wall_ms()))
    }
}

#[doc(hidden)]
impl Listing<EventRow> {
    /// Returns the name and arguments of the store view that reports whether events are missing from a timestamp on.
    #[must_use]
    pub fn cut_view(since: Stamp, are_siblings: bool) -> (&'static str, Attributes) {
        if are_siblings {
            return (views::CONFLICTS_CUT, Attributes::new());
        }
        let since = since.to_bits().cast_signed();
        (views::HISTORY_CUT, marks::attribute(views::STAMP, since))
    }
}
