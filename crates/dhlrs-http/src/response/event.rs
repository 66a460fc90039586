//! A server-sent event, and its encoding.

use std::io::{self, Write};
use std::sync::Arc;

use axum::body::Bytes;
use dhlrs_wire::Revision;
use futures_util::stream::BoxStream;

use crate::response::failure::Failure;
use crate::response::spool::Line;

const USUAL_EVENT_BYTES: usize = 192;

#[derive(Clone, Debug)]
pub(crate) struct Event {
    pub(crate) name: &'static str,
    /// The index of the event's subscription in a shared stream.
    pub(crate) number: Option<usize>,
    pub(crate) id: Option<Revision>,
    pub(crate) data: Data,
    /// Whether the event reports only resolved values, which carry the revision of the preceding change.
    pub(crate) is_of_resolver: bool,
    /// The hash of a whole state, used to skip consecutive duplicates. `None`: the event is no whole state.
    pub(crate) hash: Option<Arc<str>>,
    /// With `?patch`, the newest revision of any list that the reader may have got whole. It can be later than `id`.
    /// 0: the stream has no patches.
    pub(crate) newest_read: u64,
}

impl Event {
    pub(crate) fn new(name: &'static str, id: impl Into<Option<Revision>>, data: Data) -> Self {
        Self {
            name,
            number: None,
            id: id.into(),
            data,
            is_of_resolver: false,
            hash: None,
            newest_read: 0,
        }
    }

    pub(crate) fn end(failure: &Failure) -> Self {
        Self::new("end", None, Data::Text(failure.to_json().into()))
    }

    /// Returns whether a reader that stops at `revision` has this event, and with it content of a later revision. Such
    /// a reader and one without the event need different patches.
    pub(crate) fn is_ahead_of(&self, revision: u64) -> bool {
        self.id.is_some_and(|id| id.number <= revision) && revision < self.newest_read
    }

    pub(crate) const fn is_heartbeat(&self) -> bool {
        matches!(self.data, Data::Absent)
    }

    pub(crate) fn into_pieces(self) -> io::Result<impl Iterator<Item = io::Result<Bytes>>> {
        let mut head = Vec::with_capacity(USUAL_EVENT_BYTES);
        match self.number {
            Some(number) => writeln!(head, "event: {} {number}", self.name)?,
            // Omit the name of a heartbeat, because a simple client may expect data after every event name.
            None if self.is_heartbeat() => {}
            None => writeln!(head, "event: {}", self.name)?,
        }
        self.id.map(|id| writeln!(head, "id: {id}")).transpose()?;
        let rest = match self.data {
            Data::Absent => writeln!(head).map(|()| None)?,
            Data::Text(text) => write!(head, "data: {text}\n\n").map(|()| None)?,
            Data::Spooled(line) => {
                head.extend(b"data: ");
                Some(line.chain([Ok("\n\n".into())]))
            }
        };
        Ok([Ok(head.into())]
            .into_iter()
            .chain(rest.into_iter().flatten()))
    }
}

#[derive(Clone, Debug)]
pub(crate) enum Data {
    /// The event has no data. An `EventSource` records the id of such an event, and calls no listener.
    Absent,
    Text(Arc<str>),
    Spooled(Line),
}

impl Data {
    pub(crate) fn bytes(&self) -> u64 {
        match self {
            Self::Absent => 0,
            Self::Text(text) => text.len() as u64,
            Self::Spooled(line) => line.bytes(),
        }
    }
}

pub(crate) type Events = BoxStream<'static, Result<Event, Failure>>;
