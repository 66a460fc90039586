//! The position of a record in its topic.

use std::fmt;
use std::str::FromStr;

use crate::{TransportError, TransportErrorKind};

/// The maximum number of partitions in a topic.
pub const POSITION_PARTITIONS_MAX: usize = 1_024;

const START: &str = "start";

/// The offset of a record in its topic, with the broker's timestamp. A topic with several partitions has one offset for
/// each.
///
/// A position is persisted as a string and parsed again. Each broker's crate defines the format:
///
/// ```
/// use dhlrs_transport::{Place, Position};
///
/// let mut position: Position = "17@1795256130250,2:5@1795256130251".parse()?;
/// position.advance(&Position::from(Place { partition: 2, offset: 6, time_ms: 1795256130300 }));
/// assert_eq!(position.to_string(), "17@1795256130250,2:6@1795256130300");
/// assert_eq!(Position::start().to_string(), "start");
/// # Ok::<(), dhlrs_transport::TransportError>(())
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Position {
    // One entry per partition, sorted by partition. Empty before the first record.
    places: Vec<Place>,
}

/// The position of a record in one partition. Implementations of [`Topic`](crate::Topic) fill it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Place {
    /// The partition number; 0 on brokers without partitions.
    pub partition: u32,
    /// The offset that the broker assigned to the record.
    pub offset: u64,
    /// Unix time in ms that the broker gave to the record. 0: unknown.
    pub time_ms: u64,
}

impl Position {
    /// The position before the first record.
    pub const fn start() -> Self {
        Self { places: Vec::new() }
    }

    /// Returns the position in each partition. A partition that is not listed is at its start.
    pub fn places(&self) -> &[Place] {
        &self.places
    }

    /// Returns the position in `partition`, or `None` at its start.
    pub fn place(&self, partition: u32) -> Option<Place> {
        let found = self.search(partition).ok()?;
        self.places.get(found).copied()
    }

    /// Adopts the positions in `newer`, and keeps the current positions of partitions that `newer` does not contain.
    pub fn advance(&mut self, newer: &Self) {
        for place in &newer.places {
            self.set(*place);
        }
    }

    fn set(&mut self, place: Place) {
        match self.search(place.partition) {
            Ok(found) => {
                if let Some(known) = self.places.get_mut(found) {
                    *known = place;
                }
            }
            Err(free) => self.places.insert(free, place),
        }
    }

    fn search(&self, partition: u32) -> Result<usize, usize> {
        self.places
            .binary_search_by_key(&partition, |place| place.partition)
    }
}

impl From<Place> for Position {
    fn from(place: Place) -> Self {
        let places = vec![place];
        Self { places }
    }
}

impl FromIterator<Place> for Position {
    /// If a partition occurs twice, the later position wins.
    fn from_iter<T: IntoIterator<Item = Place>>(places: T) -> Self {
        let mut position = Self::start();
        for place in places {
            position.set(place);
        }
        position
    }
}

impl FromStr for Position {
    type Err = TransportError;

    /// # Errors
    ///
    /// Parses a position. Returns `Malformed` unless the text is exactly in the form that [`Position`] prints.
    fn from_str(text: &str) -> Result<Self, TransportError> {
        let bad = || {
            let shown: String = text.chars().take(64).collect();
            let detail = format!("{shown:?} is not a position, such as 17@1795256130250");
            TransportError::new(TransportErrorKind::Malformed, detail)
        };
        if text == START {
            return Ok(Self::start());
        }
        let places = text.split(',').take(POSITION_PARTITIONS_MAX + 1);
        let places: Option<Vec<Place>> = places.map(parse_place).collect();
        let places = places.ok_or_else(bad)?;
        let position = Self { places };
        let rising = position
            .places
            .is_sorted_by(|one, next| one.partition < next.partition);
        // The integer parser accepts "+3" and "007", but a position must have exactly one string form.
        let canonical = position.places.len() <= POSITION_PARTITIONS_MAX
            && rising
            && position.to_string() == text;
        if canonical { Ok(position) } else { Err(bad()) }
    }
}

fn parse_place(text: &str) -> Option<Place> {
    let (partition, rest) = text.split_once(':').unwrap_or(("0", text));
    let (offset, time_ms) = rest.split_once('@')?;
    Some(Place {
        partition: partition.parse().ok()?,
        offset: offset.parse().ok()?,
        time_ms: time_ms.parse().ok()?,
    })
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.places.is_empty() {
            return f.write_str(START);
        }
        for (at, place) in self.places.iter().enumerate() {
            if at > 0 {
                f.write_str(",")?;
            }
            if place.partition > 0 {
                write!(f, "{}:", place.partition)?;
            }
            write!(f, "{}@{}", place.offset, place.time_ms)?;
        }
        Ok(())
    }
}
