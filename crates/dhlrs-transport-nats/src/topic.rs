//! The `Topic` implementation for NATS.

use std::sync::Arc;

use async_nats::jetstream::stream::{Info, PurgeErrorKind};
use async_trait::async_trait;
use dhlrs_transport::{
    Keeps, Look, Place, Position, ReadFrom, Record, Records, Topic, TransportError,
    TransportErrorKind, TransportUrl,
};

use crate::error::lost;
use crate::message::OVERHEAD_BYTES_MAX;
use crate::opened::{Opened, place};
use crate::session::Options;
use crate::stored;
use crate::stream::Names;
use crate::{append, reader};

use TransportErrorKind::Malformed;

/// The room reserved for an event's headers if the stream accepts only small messages. It is nearly always enough.
const HEADERS_BYTES: usize = 2 << 10;

pub(crate) struct NatsTopic {
    opened: Arc<Opened>,
    body_bytes_max: usize,
    warnings: Vec<String>,
}

impl NatsTopic {
    pub(crate) async fn open(
        url: &TransportUrl,
        keeps: Keeps,
        options: &Options,
    ) -> Result<Self, TransportError> {
        let names = Names::new(url)?;
        let (opened, warnings) = Opened::new(url, &names, keeps, options).await?;
        let of_server = opened.session.client().max_payload();
        let of_server = of_server.saturating_sub(OVERHEAD_BYTES_MAX);
        // -1: the stream has no limit of its own.
        let of_stream = opened.stream.cached_info().config.max_message_size;
        let of_stream = usize::try_from(of_stream).ok().filter(|bytes| *bytes > 0);
        let room = of_stream.map(|bytes| bytes.saturating_sub(HEADERS_BYTES));
        if let Some((bytes, room)) = of_stream.zip(room)
            && room < HEADERS_BYTES
            && keeps != Keeps::Commands
        {
            let (least, stream) = (2 * HEADERS_BYTES, &names.stream);
            let detail = format!(
                "{url}: the topic accepts no messages over {bytes} bytes, but records need {least}; change that \
                 with `nats stream edit {stream} --max-msg-size=-1`"
            );
            return Err(TransportError::new(TransportErrorKind::Unsupported, detail));
        }
        Ok(Self {
            opened: Arc::new(opened),
            body_bytes_max: room.map_or(of_server, |room| room.min(of_server)),
            warnings,
        })
    }

    fn opened(&self) -> Result<&Arc<Opened>, TransportError> {
        if self.opened.session.is_lost() {
            return Err(lost(&self.opened.url));
        }
        Ok(&self.opened)
    }

    /// Returns the sequence number and the time of a position. Both are zero for the start position.
    fn place(&self, position: &Position) -> Result<Place, TransportError> {
        match position.places() {
            [] => Ok(Place {
                partition: 0,
                offset: 0,
                time_ms: 0,
            }),
            [place] if place.partition == 0 && place.offset < u64::MAX => Ok(*place),
            _ => Err(TransportError::new(
                Malformed,
                format!(
                    "{}: {position} is a position from a different kind of broker",
                    self.opened.url
                ),
            )),
        }
    }
}

#[async_trait]
impl Topic for NatsTopic {
    fn body_bytes_max(&self) -> usize {
        self.body_bytes_max
    }

    fn warnings(&self) -> &[String] {
        &self.warnings
    }

    async fn append(
        &self,
        records: Vec<Record>,
        last: Option<&Position>,
    ) -> Result<Position, TransportError> {
        for record in &records {
            record.check(self.body_bytes_max)?;
        }
        let last = last.map(|last| self.place(last)).transpose()?;
        let opened = self.opened()?;
        append::append(opened, records, last).await
    }

    async fn read(&self, from: ReadFrom) -> Result<Box<dyn Records>, TransportError> {
        let start = match &from {
            ReadFrom::After(position) => reader::Start::After(self.place(position)?.offset),
            ReadFrom::Later(position) => reader::Start::Later(self.place(position)?.time_ms),
            _ => reader::Start::First,
        };
        reader::read(Arc::clone(self.opened()?), start).await
    }

    async fn latest(&self) -> Result<Box<dyn Records>, TransportError> {
        reader::latest(Arc::clone(self.opened()?)).await
    }

    async fn trim(&self, before: &Position) -> Result<(), TransportError> {
        let sequence = self.place(before)?.offset;
        if sequence <= 1 {
            // There is nothing to delete before the first record. Do not send the request: servers treat 0 as "purge
            // everything", and some treat 1 the same way.
            return Ok(());
        }
        let opened = self.opened()?;
        match opened.stream.purge().sequence(sequence).await {
            Ok(_) => Ok(()),
            Err(err) => match err.kind() {
                PurgeErrorKind::JetStream(err) => Err(opened.refused(err)),
                _ => Err(opened.failed(err)),
            },
        }
    }

    async fn newest(&self) -> Result<Position, TransportError> {
        self.opened()?.newest().await
    }

    async fn look(&self, at: &Position) -> Result<Look, TransportError> {
        let known = self.place(at)?;
        if known.offset == 0 {
            return Ok(Look::Stands(Vec::new()));
        }
        let opened = self.opened()?;
        if let Some((place, record)) = stored::at(opened, known.offset).await? {
            let stands = known.time_ms == 0 || known.time_ms == place.time_ms;
            return Ok(if stands {
                Look::Stands(vec![record])
            } else {
                Look::RolledBack
            });
        }
        let info = opened.info().await?;
        Ok(match has_had(&info, known) {
            true => Look::Stands(Vec::new()),
            false => Look::RolledBack,
        })
    }

    async fn keeps_any(&self, upto: &Position) -> Result<bool, TransportError> {
        let (known, info) = (self.place(upto)?, self.opened()?.info().await?);
        Ok(has_had(&info, known)
            && info.state.messages > 0
            && info.state.first_sequence <= known.offset)
    }
}

/// Returns whether this stream has reached a position, and is not a recreated stream with the same name.
fn has_had(info: &Info, known: Place) -> bool {
    let created_ms = place(0, info.created).time_ms;
    known.offset <= info.state.last_sequence && (known.time_ms == 0 || created_ms <= known.time_ms)
}
