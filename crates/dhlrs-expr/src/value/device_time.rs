//! The times that devices put into their messages.

use dhlrs_bag::{Timestamp, Value};

use super::{
    arithmetic::ns_of_seconds,
    calendar::{NS_PER_S, instant},
    convert::{convert, timestamp},
};
use crate::FieldKind;

/// The start of the year 2000, in ns. A device that reports an earlier time has not set its clock.
const EARLIEST_NS: i64 = 946_684_800 * NS_PER_S;
/// A number from this one on counts ms. As seconds, it would be in the year 5138.
const MILLISECONDS_MIN: i128 = 100_000_000_000;

/// Reads a device's time. `None`: the value is no time, or is before 2000 or after `arrival`.
pub fn device_time(value: &Value, zone: Option<&str>, arrival: Timestamp) -> Option<Timestamp> {
    let ns = match convert(value.clone(), FieldKind::Number) {
        Some(Value::Null) => return None,
        Some(number) => match ns_of_seconds(&number)? {
            ns if ns >= MILLISECONDS_MIN * i128::from(NS_PER_S) => ns / 1_000,
            ns => ns,
        },
        None => {
            let text = value.to_string();
            let local = || instant(timestamp(&format!("{text}Z"))?, zone?, arrival);
            timestamp(&text).or_else(local)?.as_ns().into()
        }
    };
    let ns = i64::try_from(ns).ok();
    let plausible = ns.filter(|ns| (EARLIEST_NS..=arrival.as_ns()).contains(ns));
    plausible.map(Timestamp::from_ns)
}
