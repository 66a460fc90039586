//! Instants in UTC, and their canonical string form.

use std::{fmt, str::FromStr};

use jiff::civil::{DateTime, Time, date};

use crate::{ValueError, ValueErrorKind};

/// An instant in UTC, in nanoseconds since 1970; from the year 1677 to 2262.
///
/// Prints as RFC 3339 with `Z` and the shortest fraction, and parses RFC 3339 with any offset. A leap second is read as
/// the second after it, and digits beyond the nanoseconds are cut off.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
#[cfg_attr(feature = "serde", serde(rename = "dhlrs_bag::Timestamp"))]
pub struct Timestamp(i64);

const NS_PER_S: i128 = 1_000_000_000;
const S_PER_DAY: i64 = 86_400;
const EPOCH: DateTime = date(1970, 1, 1).at(0, 0, 0, 0);

impl Timestamp {
    /// The first instant: 1677-09-21T00:12:43.145224192Z.
    pub const MIN: Self = Self(i64::MIN);
    /// The last instant: 2262-04-11T23:47:16.854775807Z.
    pub const MAX: Self = Self(i64::MAX);

    /// The instant `ns` nanoseconds after 1970-01-01T00:00:00Z.
    pub const fn from_ns(ns: i64) -> Self {
        Self(ns)
    }

    /// The instant `ms` milliseconds after 1970-01-01T00:00:00Z, saturating at [`MAX`](Self::MAX).
    pub const fn from_ms(ms: u64) -> Self {
        const MS_MAX: u64 = (i64::MAX / 1_000_000) as u64;
        match ms <= MS_MAX {
            true => Self(ms as i64 * 1_000_000),
            false => Self::MAX,
        }
    }

    /// Nanoseconds since 1970-01-01T00:00:00Z.
    pub const fn as_ns(self) -> i64 {
        self.0
    }
}

impl fmt::Display for Timestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let instant = jiff::Timestamp::from_nanosecond(self.0.into()).map_err(|_| fmt::Error)?;
        write!(f, "{instant}")
    }
}

impl FromStr for Timestamp {
    type Err = ValueError;

    fn from_str(text: &str) -> Result<Self, ValueError> {
        let ns = parse(text).ok_or_else(|| ValueError::new(ValueErrorKind::BadTimestamp))?;
        let ns = i64::try_from(ns);
        ns.map(Timestamp)
            .map_err(|_| ValueError::new(ValueErrorKind::TimestampOutOfRange))
    }
}

// Parses to nanoseconds since 1970, without checking that the result fits a timestamp. The parser of jiff accepts much of
// ISO 8601, but a timestamp must be RFC 3339.
fn parse(text: &str) -> Option<i128> {
    let (civil, rest) = text.split_at_checked(19)?;
    let (fraction, zone) = rest.split_at(rest.find(['Z', 'z', '+', '-'])?);
    let offset = match zone.split_at(1) {
        ("Z" | "z", "") => 0,
        (sign @ ("+" | "-"), offset) if has_shape(offset, "00:00") => {
            let offset = Time::new(field(offset, 0)?, field(offset, 3)?, 0, 0).ok()?;
            offset.duration_since(Time::MIN).as_secs() * if sign == "-" { -1 } else { 1 }
        }
        _ => return None,
    };
    let digits = if fraction.is_empty() {
        "0"
    } else {
        fraction.strip_prefix('.')?
    };
    let is_fraction = !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit());
    (is_fraction && has_shape(civil, "0000-00-00T00:00:00")).then_some(())?;
    let [month, day, hour, minute, second] = [5, 8, 11, 14, 17].map(|at| field(civil, at));
    let minute = DateTime::new(civil[..4].parse().ok()?, month?, day?, hour?, minute?, 0, 0);
    let seconds = minute.ok()?.duration_since(EPOCH).as_secs() + i64::from(second?) - offset;
    // A leap second is valid only at the end of a UTC day.
    (second? < 60 || second? == 60 && seconds % S_PER_DAY == 0).then_some(())?;
    let ns: i128 = format!("{digits:0<9.9}").parse().ok()?;
    Some(i128::from(seconds) * NS_PER_S + ns)
}

fn has_shape(text: &str, shape: &str) -> bool {
    let fits = |(byte, wanted): (u8, u8)| match wanted {
        b'0' => byte.is_ascii_digit(),
        b'T' => matches!(byte, b'T' | b't' | b' '),
        _ => byte == wanted,
    };
    text.len() == shape.len() && text.bytes().zip(shape.bytes()).all(fits)
}

fn field(text: &str, at: usize) -> Option<i8> {
    text.get(at..at + 2)?.parse().ok()
}
