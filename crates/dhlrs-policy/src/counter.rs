//! The parts (shares) of a counter: a running total of increments for each process, and the start value written by a
//! `set`.

mod running_total;

use dhlrs_bag::{Bytes, List, Value};

pub use self::running_total::RunningCount;
use crate::functions::MERGED_BYTES_MAX;
use crate::number::{Number, bounded_sum, exact_sum};
use crate::{PolicyError, PolicyErrorKind, ShareFault, ShareLabel, ShareWriter, Sibling};

/// The adds of one process, stored as the list `[adds, total]`.
#[derive(Clone, Copy, Debug)]
struct Tally<'a> {
    adds: u64,
    total: &'a Value,
}

impl<'a> Tally<'a> {
    /// Parses a tally. Returns `None` if the share is malformed.
    fn of(value: &'a Value) -> Option<Self> {
        let [
            Value::Int(adds),
            total @ (Value::Int(_) | Value::Decimal(_)),
        ] = value.as_list()?
        else {
            return None;
        };
        let adds = u64::try_from(*adds).ok()?;
        Some(Self { adds, total })
    }
}

fn tally(adds: u64, total: Value) -> Option<Value> {
    let items = vec![Value::Int(adds.try_into().ok()?), total];
    List::new(items).ok().map(Value::List)
}

/// A counter share as the author of a `set` saw it: the share's id, its number of increments, and its total.
type Listed = ([u8; 16], u64, Value);

/// The value that a `set` gave the counter, and the per-process totals that the `set` replaces, sorted by id.
#[derive(Clone, Debug)]
struct Start(Number, Vec<Listed>);

impl Start {
    /// Parses a start value. Returns `None` if the share is malformed.
    fn of(value: &Value) -> Option<Self> {
        let decoded = dhlrs_codec::decode(value.as_bytes()?, MERGED_BYTES_MAX);
        let (number, mut listed): (Value, Vec<Listed>) = decoded.ok()?;
        if !listed.iter().all(|(.., total)| Number::of(total).is_some()) {
            return None;
        }
        listed.sort_by_key(|(id, ..)| *id);
        Some(Self(Number::of(&number)?, listed))
    }

    fn listed(&self, id: u128) -> Option<&Listed> {
        let at = self.1.binary_search_by_key(&id.to_be_bytes(), |own| own.0);
        self.1.get(at.ok()?)
    }

    /// The numbers that a share adds to the count.
    fn terms(&self, id: u128, tally: Tally<'_>) -> impl Iterator<Item = Number> + use<> {
        let terms = match self.listed(id) {
            Some((_, adds, _)) if tally.adds <= *adds && !ShareFault::AddsIgnored.is_planted() => {
                [None, None]
            }
            listed => [
                listed
                    .and_then(|(.., total)| Number::of(total))
                    .map(Number::negated),
                Number::of(tally.total),
            ],
        };
        terms.into_iter().flatten()
    }

    /// Returns the write for an add. If the total of the local share would overflow, the add starts a new share.
    fn add<'a>(
        &self,
        tallies: impl Iterator<Item = (u128, Tally<'a>)>,
        amount: &Value,
        writer: &mut ShareWriter,
    ) -> (ShareLabel, Value) {
        let own = tallies.filter(|(id, _)| writer.owns(*id));
        // A total that a `set` has replaced must not affect the decimal scale of the new count.
        let scale = Number::of(amount)
            .and_then(|own| own.scale)
            .max(self.0.scale);
        let is_finer =
            |(.., total): &Listed| Number::of(total).is_some_and(|own| own.scale > scale);
        let newest = own.max_by_key(|(id, _)| *id);
        let newest = newest.filter(|(id, _)| !self.listed(*id).is_some_and(is_finer));
        let continued = newest.and_then(|(id, own)| {
            let total = exact_sum(&[Number::of(own.total)?, Number::of(amount)?])?;
            Some((ShareLabel::sum(id), tally(own.adds + 1, total)?))
        });
        let begun = || {
            (
                writer.begin_share(),
                tally(1, amount.clone()).unwrap_or_default(),
            )
        };
        continued.unwrap_or_else(begun)
    }
}

/// The well-formed parts of a counter.
#[derive(Debug)]
pub(crate) struct Counter<'a> {
    start: Start,
    tallies: Vec<(u128, Tally<'a>)>,
    /// The newest write of a share. `None`: no share was written, so the bag node is not a counter yet.
    pub(crate) newest: Option<&'a Sibling>,
}

impl<'a> Counter<'a> {
    /// Reads the live writes of a bag node, the oldest first. The plain value has no label.
    pub(crate) fn of(writes: &'a [(Option<ShareLabel>, Sibling)]) -> Self {
        let mut counter = Self {
            start: Start(Number::ZERO, Vec::new()),
            tallies: Vec::with_capacity(writes.len()),
            newest: None,
        };
        for (label, write) in writes {
            match label {
                None => {
                    if let Some(number) = Number::of(&write.value) {
                        counter.start = Start(number, Vec::new());
                    }
                }
                Some(ShareLabel {
                    policy: None,
                    id: 0,
                }) => {
                    if let Some(start) = Start::of(&write.value) {
                        (counter.start, counter.newest) = (start, Some(write));
                    }
                }
                Some(ShareLabel { policy: None, id }) => {
                    if let Some(tally) = Tally::of(&write.value) {
                        counter.tallies.push((*id, tally));
                        counter.newest = Some(write);
                    }
                }
                Some(_) => {}
            }
        }
        counter
    }

    pub(crate) fn count(&self) -> Value {
        bounded_sum(&self.terms())
    }

    fn terms(&self) -> Vec<Number> {
        [self.start.0]
            .into_iter()
            .chain(
                self.tallies
                    .iter()
                    .flat_map(|(id, tally)| self.start.terms(*id, *tally)),
            )
            .collect()
    }

    pub(crate) fn add(&self, amount: &Value, writer: &mut ShareWriter) -> (ShareLabel, Value) {
        self.start.add(self.tallies.iter().copied(), amount, writer)
    }

    /// Returns the value that a `set` to `number` writes to the start share.
    pub(crate) fn restart(&self, number: &Value) -> Result<Value, PolicyError> {
        let listed = self.tallies.iter();
        let listed = listed.map(|(id, own)| (id.to_be_bytes(), own.adds, own.total));
        let listed: Vec<_> = listed.collect();
        let bytes = dhlrs_codec::encode(&(number, &listed), MERGED_BYTES_MAX).map_err(|_| {
            let message = format!(
                "cannot overwrite the counter: the list of its {} per-writer totals exceeds {MERGED_BYTES_MAX} bytes; \
                 remove the counter first",
                listed.len()
            );
            PolicyError::new(PolicyErrorKind::TooManyShares, message)
        })?;
        Ok(Value::Bytes(Bytes::new(&bytes)))
    }

    /// Returns the amount to add so that the counter equals `number`.
    pub(crate) fn difference_to(&self, number: &Value) -> Option<Value> {
        exact_sum(&[Number::of(number)?, Number::of(&self.count())?.negated()])
    }
}

/// Whether the counter share `live` already includes at least as many increments as `repeated`, the value that would
/// overwrite it.
#[must_use]
pub fn lowers_share(label: &ShareLabel, live: &Value, repeated: &Value) -> bool {
    let tallies = Tally::of(live).zip(Tally::of(repeated));
    label.policy.is_none()
        && tallies.is_some_and(|(live, repeated)| live.adds >= repeated.adds)
        && !ShareFault::DraftLowers.is_planted()
}

/// The maximum number of new shares for the moved adds of one share. Further adds are merged into the last new share.
const MOVED_SHARES_MAX: usize = 1_024;

/// Counter increments that must move to new shares. Their author's history has diverged, and both branches wrote to the
/// original share.
///
/// Each increment gets its own share, because a restored backup may contain any prefix of the increments and move them
/// again.
#[doc(hidden)]
#[derive(Debug)]
pub struct MovedAdds {
    from: u128,
    to: Vec<Listed>,
}

impl MovedAdds {
    #[must_use]
    pub const fn new(from: &ShareLabel) -> Self {
        Self {
            from: from.id,
            to: Vec::new(),
        }
    }

    /// Whether a share holds moved adds. No writer adds to such a share. Writers number their own shares from 1.
    #[must_use]
    pub const fn has_made(share: &ShareLabel) -> bool {
        share.policy.is_none() && share.id != 0 && share.id.trailing_zeros() >= 64
    }

    /// Moves one more add. `tag` must identify the add identically in every history. Returns the new share and its
    /// value. `None`: the total overflows.
    pub fn add(&mut self, amount: &Value, tag: u64) -> Option<(ShareLabel, Value)> {
        let amount = Number::of(amount)?;
        if self.to.len() < MOVED_SHARES_MAX {
            let id = u128::from(tag.max(1)) << 64;
            self.to.push((id.to_be_bytes(), 0, Value::Int(0)));
        }
        let (id, adds, total) = self.to.last_mut()?;
        *total = exact_sum(&[Number::of(total)?, amount])?;
        *adds += 1;
        Some((
            ShareLabel::sum(u128::from_be_bytes(*id)),
            tally(*adds, total.clone())?,
        ))
    }

    /// Rewrites a counter's start value to list the new shares instead of the old share. Used if the start value's
    /// author had seen the moved increments. Returns `None` if the start value does not list the old share.
    #[must_use]
    pub fn restate(&self, start: &Value) -> Option<Value> {
        let (number, mut listed): (Value, Vec<Listed>) =
            dhlrs_codec::decode(start.as_bytes()?, MERGED_BYTES_MAX).ok()?;
        let (_, adds, total) = listed
            .iter_mut()
            .find(|(id, ..)| *id == self.from.to_be_bytes())?;
        for (_, moved_adds, moved_total) in &self.to {
            *adds = adds.checked_sub(*moved_adds)?;
            *total = exact_sum(&[Number::of(total)?, Number::of(moved_total)?.negated()])?;
        }
        listed.extend(self.to.iter().cloned());
        Some(Value::Bytes(Bytes::new(
            &dhlrs_codec::encode(&(number, listed), MERGED_BYTES_MAX).ok()?,
        )))
    }
}
