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
    /// The place of its subscription in a bundle.
    pub(crate) number: Option<usize>,
    pub(crate) id: Option<Revision>,
    pub(crate) data: Data,
    /// Whether it tells only of resolved values, which have the revision of the change before them.
    pub(crate) is_of_resolver: bool,
    /// The hash of a whole state, which a reader does not get twice in a row. `None`: the stream is one of changes.
    pub(crate) hash: Option<Arc<str>>,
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
        }
    }

    pub(crate) fn end(failure: &Failure) -> Self {
        Self::new("end", None, Data::Text(failure.to_json().into()))
    }

    pub(crate) fn into_pieces(self) -> io::Result<impl Iterator<Item = io::Result<Bytes>>> {
        let mut head = Vec::with_capacity(USUAL_EVENT_BYTES);
        write!(head, "event: {}", self.name)?;
        self.number
            .map(|number| write!(head, " {number}"))
            .transpose()?;
        self.id.map(|id| write!(head, "\nid: {id}")).transpose()?;
        head.extend(b"\ndata: ");
        let rest = match self.data {
            Data::Text(text) => write!(head, "{text}\n\n").map(|()| None)?,
            Data::Spooled(line) => Some(line.chain([Ok("\n\n".into())])),
        };
        Ok([Ok(head.into())]
            .into_iter()
            .chain(rest.into_iter().flatten()))
    }
}

#[derive(Clone, Debug)]
pub(crate) enum Data {
    Text(Arc<str>),
    Spooled(Line),
}

impl Data {
    pub(crate) fn bytes(&self) -> u64 {
        match self {
            Self::Text(text) => text.len() as u64,
            Self::Spooled(line) => line.bytes(),
        }
    }
}

pub(crate) type Events = BoxStream<'static, Result<Event, Failure>>;
