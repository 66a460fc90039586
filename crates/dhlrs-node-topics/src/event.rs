//! Records of a topic as CloudEvents: their headers, and the ids that identify a topic's content.

use std::borrow::Cow;

use bytes::Bytes;
use dhlrs_bag::{SubscriberId, Timestamp};
use dhlrs_transport::Record;
use dhlrs_wire::{Incarnation, Revision};

pub(crate) const SET: &str = "dhlrs.set";
pub(crate) const REMOVE: &str = "dhlrs.remove";
/// The type of the records in which replicas exchange their events.
#[cfg(feature = "replicated")]
pub(crate) const REPLICA: &str = "dhlrs.replica";

/// The headers that all records of one revision share.
pub(crate) struct Event {
    source: String,
    revision: String,
    time: String,
    cause: String,
    reason: Option<String>,
}

impl Event {
    /// `wall_ms` is the time of the change. 0: the time is unknown, and the current time is used.
    pub(crate) fn new(
        source: &str,
        revision: Revision,
        wall_ms: u64,
        reason: Option<String>,
        cause: &[SubscriberId],
    ) -> Self {
        let time = if wall_ms > 0 {
            Timestamp::from_ms(wall_ms)
        } else {
            now()
        };
        let cause: Vec<String> = cause.iter().map(ToString::to_string).collect();
        Self {
            source: source.to_owned(),
            revision: revision.to_string(),
            time: time.to_string(),
            cause: cause.join(","),
            reason,
        }
    }

    /// Builds the record of one bag node. A record without a body is a removal. `number` is the record's position
    /// within the revision, and `more` means that further records of the revision follow.
    pub(crate) fn record(
        &self,
        (key, body): (String, Option<Bytes>),
        number: &str,
        more: bool,
    ) -> Record {
        let kind = match &body {
            Some(_) => SET,
            None => REMOVE,
        };
        let id = [self.revision.as_str(), "/", number].concat();
        let mut headers = Vec::with_capacity(9);
        let mut header = |name: &'static str, value: Cow<'static, str>| {
            headers.push((Cow::Borrowed(name), value));
        };
        header("specversion", "1.0".into());
        header("id", id.into());
        header("source", self.source.clone().into());
        header("type", kind.into());
        header("time", self.time.clone().into());
        if body.is_some() {
            header("datacontenttype", "application/json".into());
        }
        if !self.cause.is_empty() {
            header("cause", self.cause.clone().into());
        }
        if let Some(reason) = &self.reason {
            header("reason", reason.clone().into());
        }
        if more {
            header("more", "1".into());
        }
        Record {
            key: Some(key),
            headers,
            body,
        }
    }
}

/// Returns the body, or a placeholder with the body's length if the body exceeds the broker's limit.
pub(crate) fn body_within(body: impl Into<Bytes>, bytes_max: usize) -> Bytes {
    let body = body.into();
    match body.len() > bytes_max {
        true => Bytes::from(format!("{{\"$large\":{}}}", body.len())),
        false => body,
    }
}

/// Whether the record comes from a revision in the store's history, whose incarnations have these `ends`. Other records come
/// from revisions that the store has lost, or from a different node with the same name.
pub(crate) fn is_of_history(record: &Record, ends: &[Revision]) -> bool {
    let number = record
        .header("id")
        .and_then(|id| id.split('/').nth(1)?.parse::<u64>().ok());
    incarnation(record)
        .zip(number)
        .is_some_and(|(incarnation, number)| {
            let end = ends.iter().rfind(|end| end.incarnation == incarnation);
            end.is_some_and(|end| number <= end.number)
        })
}

/// The incarnation in the id of a record.
pub(crate) fn incarnation(record: &Record) -> Option<Incarnation> {
    let hex = record.header("id")?.split('/').next()?;
    u64::from_str_radix(hex, 16).ok().map(Incarnation)
}

/// Returns the revision and the number of a record of this store, or `None` for a record that a comparison appended.
pub(crate) fn own_number(record: &Record) -> Option<(u64, u64)> {
    let mut parts = record.header("id")?.split('/').skip(1);
    let numbers = (parts.next()?.parse().ok()?, parts.next()?.parse().ok()?);
    parts.next().is_none().then_some(numbers)
}

/// Returns the current wall-clock time.
pub(crate) fn now() -> Timestamp {
    let since = std::time::UNIX_EPOCH.elapsed().unwrap_or_default();
    Timestamp::from_ms(u64::try_from(since.as_millis()).unwrap_or(u64::MAX))
}
