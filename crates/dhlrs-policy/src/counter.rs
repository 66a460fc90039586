//! The shares of a counter: a tally for each process, and the start that a `set` has written.

mod running;

use dhlrs_bag::{Bytes, List, VALUE_BYTES_MAX, Value};

pub use self::running::RunningCount;
use crate::number::{Number, bounded_sum, exact_sum};
use crate::{PolicyError, PolicyErrorKind, ShareFault, ShareLabel, ShareWriter, Sibling};

/// The adds of one process, stored as the list `[adds, total]`.
#[derive(Clone, Copy, Debug)]
struct Tally<'a> {
    adds: u64,
    total: &'a Value,
}

impl<'a> Tally<'a> {
    /// `None`: the share is malformed.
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

/// The id, the adds and the total of a share, as the author of a start has seen them.
type Listed = ([u8; 16], u64, Value);

/// The number at which a count begins, and the tallies that it replaces, sorted by id.
#[derive(Clone, Debug)]
struct Start(Number, Vec<Listed>);

impl Start {
    /// `None`: the share is malformed.
    fn of(value: &Value) -> Option<Self> {
        let decoded = dhlrs_codec::decode(value.as_bytes()?, VALUE_BYTES_MAX);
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

    /// The write of an add. If the total of the own share would overflow, the add begins another share.
    fn add<'a>(
        &self,
        tallies: impl Iterator<Item = (u128, Tally<'a>)>,
        amount: &Value,
        writer: &mut ShareWriter,
    ) -> (ShareLabel, Value) {
        let own = tallies.filter(|(id, _)| writer.owns(*id));
        // A total that a `set` has replaced must not lend its digits behind the point to the new count.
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
    /// The newest write of a share. `None`: there is none, so the bag node is no counter yet.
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

    /// The value of the start that a `set` writes.
    pub(crate) fn restart(&self, number: &Value) -> Result<Value, PolicyError> {
        let listed = self.tallies.iter();
        let listed = listed.map(|(id, own)| (id.to_be_bytes(), own.adds, own.total));
        let listed: Vec<_> = listed.collect();
        let bytes = dhlrs_codec::encode(&(number, &listed), VALUE_BYTES_MAX).map_err(|_| {
            let message = format!(
                "the counter has {} shares, and a set lists them in at most {VALUE_BYTES_MAX} bytes: remove the counter \
                 first",
                listed.len()
            );
            PolicyError::new(PolicyErrorKind::TooManyShares, message)
        })?;
        Ok(Value::Bytes(Bytes::new(&bytes)))
    }

    /// The amount that takes the count to this number.
    pub(crate) fn difference_to(&self, number: &Value) -> Option<Value> {
        exact_sum(&[Number::of(number)?, Number::of(&self.count())?.negated()])
    }
}

/// Whether a repeated write of a share would replace a tally that has at least as many adds.
#[must_use]
pub fn lowers_share(label: &ShareLabel, live: &Value, repeated: &Value) -> bool {
    let tallies = Tally::of(live).zip(Tally::of(repeated));
    label.policy.is_none()
        && tallies.is_some_and(|(live, repeated)| live.adds >= repeated.adds)
        && !ShareFault::DraftLowers.is_planted()
}

/// Adds that leave a share for a new one, because another history of their author has continued the old one.
#[doc(hidden)]
#[derive(Debug)]
pub struct MovedAdds {
    from: u128,
    to: u128,
    adds: u64,
    total: Value,
}

impl MovedAdds {
    /// `random` names the new share.
    #[must_use]
    pub fn new(from: &ShareLabel, random: u64) -> Self {
        Self {
            from: from.id,
            to: ShareWriter::new(random).begin_share().id,
            adds: 0,
            total: Value::Int(0),
        }
    }

    /// Moves one more add. Returns the new share and its value. `None`: the total overflows.
    pub fn add(&mut self, amount: &Value) -> Option<(ShareLabel, Value)> {
        self.total = exact_sum(&[Number::of(&self.total)?, Number::of(amount)?])?;
        self.adds += 1;
        Some((
            ShareLabel::sum(self.to),
            tally(self.adds, self.total.clone())?,
        ))
    }

    /// A start that has seen the moved adds, with these listed under the new share. `None`: it does not list the old one.
    #[must_use]
    pub fn restate(&self, start: &Value) -> Option<Value> {
        let (number, mut listed): (Value, Vec<Listed>) =
            dhlrs_codec::decode(start.as_bytes()?, VALUE_BYTES_MAX).ok()?;
        let (_, adds, total) = listed
            .iter_mut()
            .find(|(id, ..)| *id == self.from.to_be_bytes())?;
        *adds = adds.checked_sub(self.adds)?;
        *total = exact_sum(&[Number::of(total)?, Number::of(&self.total)?.negated()])?;
        listed.push((self.to.to_be_bytes(), self.adds, self.total.clone()));
        Some(Value::Bytes(Bytes::new(
            &dhlrs_codec::encode(&(number, listed), VALUE_BYTES_MAX).ok()?,
        )))
    }
}
