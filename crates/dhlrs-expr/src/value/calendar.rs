//! Calendar components of a timestamp, in UTC or in a time zone.

use dhlrs_bag::{Timestamp, Value};

pub(super) const NS_PER_S: i64 = 1_000_000_000;
const NS_PER_DAY: i64 = 86_400 * NS_PER_S;

/// A component of a date or a time of day.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum CalendarPart {
    Year,
    Month,
    Day,
    /// 1 is Monday, 7 Sunday.
    Weekday,
    Hour,
    Minute,
    /// A Text like `2026-11-21`.
    Date,
}

impl CalendarPart {
    /// Extracts this component from a timestamp. Returns Null if the zone is unknown or the local time is out of range.
    pub(crate) fn of(self, at: Timestamp, zone: Option<&str>) -> Value {
        let local = zone
            .map_or(Some(0), |zone| offset_seconds(zone, at))
            .and_then(|seconds| at.as_ns().checked_add(seconds * NS_PER_S));
        let Some(ns) = local else {
            return Value::Null;
        };
        // Prints as `2026-11-21T10:00:00Z`, always with four digits for the year.
        let text = Timestamp::from_ns(ns).to_string();
        let number = |digits: std::ops::Range<usize>| {
            let number = text.get(digits).and_then(|digits| digits.parse().ok());
            number.map_or(Value::Null, Value::Int)
        };
        match self {
            Self::Year => number(0..4),
            Self::Month => number(5..7),
            Self::Day => number(8..10),
            // 1970 began on a Thursday.
            Self::Weekday => Value::Int((ns.div_euclid(NS_PER_DAY) + 3).rem_euclid(7) + 1),
            Self::Hour => number(11..13),
            Self::Minute => number(14..16),
            Self::Date => text.get(..10).map_or(Value::Null, Value::from),
        }
    }
}

/// Whether `zone` is an offset, or the name of a known time zone.
pub fn is_zone(zone: &str) -> bool {
    offset_seconds(zone, Timestamp::from_ns(0)).is_some()
}

/// Returns the instant of a local time, which is given as if it were UTC. A time that occurs twice is the later instant,
/// unless that is after `latest`. `None`: the zone skips this time.
pub(super) fn instant(local: Timestamp, zone: &str, latest: Timestamp) -> Option<Timestamp> {
    let with_offset_at = |shift_ns: i64| {
        let near = Timestamp::from_ns(local.as_ns().checked_add(shift_ns)?);
        let offset = offset_seconds(zone, near)?;
        let at = Timestamp::from_ns(local.as_ns().checked_sub(offset * NS_PER_S)?);
        (offset_seconds(zone, at)? == offset).then_some(at)
    };
    let [earlier, later] = [-NS_PER_DAY, NS_PER_DAY].map(with_offset_at);
    later.filter(|at| *at <= latest).or(earlier).or(later)
}

// Returns a time zone's offset from UTC at a given instant, in seconds.
fn offset_seconds(zone: &str, at: Timestamp) -> Option<i64> {
    let fixed = offset_minutes(zone).map(|minutes| minutes * 60);
    fixed.or_else(|| named_offset_seconds(zone, at))
}

#[cfg(feature = "time-zones")]
fn named_offset_seconds(name: &str, at: Timestamp) -> Option<i64> {
    let zone = jiff::tz::TimeZoneDatabase::bundled().get(name).ok()?;
    // Offsets change at whole seconds.
    let at = jiff::Timestamp::from_second(at.as_ns().div_euclid(NS_PER_S)).ok()?;
    (!zone.is_unknown()).then(|| i64::from(zone.to_offset(at).seconds()))
}

#[cfg(not(feature = "time-zones"))]
const fn named_offset_seconds(_name: &str, _at: Timestamp) -> Option<i64> {
    None
}

// Parses an offset such as `+02:00` into minutes.
fn offset_minutes(offset: &str) -> Option<i64> {
    let (sign, time) = match offset.split_at_checked(1)? {
        ("+", time) => (1, time),
        ("-", time) => (-1, time),
        _ => return None,
    };
    let (hours, minutes) = time.split_once(':')?;
    let number = |digits: &str, max: i64| {
        let is_plain = digits.len() == 2 && digits.bytes().all(|byte| byte.is_ascii_digit());
        let number = is_plain.then(|| digits.parse::<i64>().ok())??;
        (number <= max).then_some(number)
    };
    Some(sign * (number(hours, 23)? * 60 + number(minutes, 59)?))
}
