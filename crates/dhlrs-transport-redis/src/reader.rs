//! Reads entries in batches, and waits for new entries on a separate connection.

use std::collections::VecDeque;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;

use async_trait::async_trait;
use dhlrs_transport::{Position, Reading, Record, Records, TransportError, TransportErrorKind};
use redis::aio::MultiplexedConnection;

use crate::entry::{Id, scanned};
use crate::session::{BLOCK_MS, Session};
use crate::topic::{Names, end, range};

use TransportErrorKind::Conflict;

/// The minimum and maximum number of entries per fetch. Large entries are fetched in small batches.
const BATCH_RECORDS_MIN: usize = 16;
const BATCH_RECORDS_MAX: usize = 512;
const BATCH_BYTES: usize = 1 << 20;
/// The number of keys scanned per request for [`latest`].
const SCANNED_KEYS: usize = 64;

/// The starting position of a read.
pub(crate) enum Start {
    First,
    After(Id),
    /// At the first entry after this time in ms.
    Later(u64),
}

pub(crate) async fn read(
    session: Arc<Session>,
    names: &Arc<Names>,
    start: Start,
) -> Result<Box<dyn Records>, TransportError> {
    let (last, was_there) = match start {
        Start::First => (Id::default(), false),
        Start::After(last) => {
            let end = end(&session, names).await?;
            if end < last {
                let url = &session.url;
                let detail = format!("{url}: the topic ends at entry {end}, before {last}");
                return Err(TransportError::new(Conflict, detail));
            }
            (last, last > Id::default())
        }
        Start::Later(time_ms) => {
            let number = u64::MAX;
            (Id { time_ms, number }, false)
        }
    };
    Ok(Box::new(FromPosition {
        source: Source {
            session,
            names: Arc::clone(names),
        },
        cursor: Cursor { last, was_there },
        batch: VecDeque::new(),
        batch_records: BATCH_RECORDS_MIN,
        blocking: None,
        request: None,
        waits: false,
        told_end: false,
    }))
}

struct FromPosition {
    source: Source,
    // The position after the last fetched entry.
    cursor: Cursor,
    batch: VecDeque<Reading>,
    batch_records: usize,
    blocking: Option<MultiplexedConnection>,
    // The pending request. If a call's future is dropped, the next call resumes it.
    request: Option<Request>,
    // Whether the next request waits for a new entry.
    waits: bool,
    // Whether the end of the stream has already been reported to the caller.
    told_end: bool,
}

type Request = Pin<Box<dyn Future<Output = Result<Answer, TransportError>> + Send>>;

enum Answer {
    Fetched(Batch),
    /// The blocking wait has ended, so there may be new entries.
    Waited(MultiplexedConnection),
}

struct Batch {
    entries: Vec<(Id, Record)>,
    is_gap: bool,
    cursor: Cursor,
}

#[derive(Clone, Copy)]
struct Cursor {
    last: Id,
    /// Whether the stream had an entry with this id. If that entry has been deleted, later entries may have been
    /// deleted too.
    was_there: bool,
}

#[derive(Clone)]
struct Source {
    session: Arc<Session>,
    names: Arc<Names>,
}

#[async_trait]
impl Records for FromPosition {
    async fn next(&mut self) -> Result<Reading, TransportError> {
        loop {
            if let Some(next) = self.batch.pop_front() {
                return Ok(next);
            }
            let request = self.request.get_or_insert_with(|| {
                let source = self.source.clone();
                if self.waits {
                    Box::pin(source.wait(self.cursor.last, self.blocking.take()))
                } else {
                    Box::pin(source.fetch(self.cursor, self.batch_records))
                }
            });
            let answer = request.as_mut().await;
            self.request = None;
            match answer? {
                Answer::Waited(connection) => {
                    self.blocking = Some(connection);
                    self.waits = false;
                }
                Answer::Fetched(batch) => self.take(batch),
            }
        }
    }
}

impl FromPosition {
    fn take(&mut self, batch: Batch) {
        self.cursor = batch.cursor;
        if batch.is_gap {
            self.batch.push_back(Reading::Gap);
        }
        let bytes: usize = batch.entries.iter().map(|(_, record)| size(record)).sum();
        self.waits = batch.entries.len() < self.batch_records;
        self.told_end &= batch.entries.is_empty();
        self.batch_records = match bytes {
            0..BATCH_BYTES => (self.batch_records * 2).min(BATCH_RECORDS_MAX),
            _ => BATCH_RECORDS_MIN,
        };
        let records = batch.entries.into_iter().map(|(id, record)| {
            let position = id.position();
            Reading::Record { position, record }
        });
        self.batch.extend(records);
        if self.waits && !self.told_end {
            self.batch.push_back(Reading::End);
            self.told_end = true;
        }
    }
}

fn size(record: &Record) -> usize {
    record.body.as_ref().map_or(0, bytes::Bytes::len)
}

impl Source {
    async fn fetch(self, cursor: Cursor, records: usize) -> Result<Answer, TransportError> {
        let Self { session, names } = &self;
        let Cursor { last, was_there } = cursor;
        // The last entry is fetched again, because its absence shows a gap.
        let from = if was_there {
            last.to_string()
        } else {
            format!("({last}")
        };
        let count = records + usize::from(was_there);
        let mut entries = range(session, names, (&from, "+"), count).await?;
        let mut batch = Batch {
            is_gap: false,
            cursor,
            entries: Vec::new(),
        };
        if was_there && entries.first().is_some_and(|(id, _)| *id == last) {
            entries.remove(0);
        } else if was_there && entries.is_empty() {
            let end = end(session, names).await?;
            batch.is_gap = end > last;
            if batch.is_gap {
                // Entries may have arrived since the first request. Only entries that are missing now were dropped.
                entries = range(session, names, (&format!("({last}"), "+"), records).await?;
                batch.cursor.last = end;
            }
        } else {
            batch.is_gap = was_there;
        }
        if let Some((newest, _)) = entries.last() {
            batch.cursor = Cursor {
                last: *newest,
                was_there: true,
            };
        }
        batch.entries = entries;
        Ok(Answer::Fetched(batch))
    }

    async fn wait(
        self,
        last: Id,
        connection: Option<MultiplexedConnection>,
    ) -> Result<Answer, TransportError> {
        let failed = |err| self.session.failed(err);
        let mut connection = match connection {
            Some(connection) => connection,
            None => {
                let connection = self.session.blocking().await.map_err(failed)?;
                // The server may have restarted since the topic was opened.
                self.session.ask(&redis::cmd("PING")).await?;
                connection
            }
        };
        let mut command = redis::cmd("XREAD");
        command.arg("COUNT").arg(1).arg("BLOCK").arg(BLOCK_MS);
        command
            .arg("STREAMS")
            .arg(&self.names.stream)
            .arg(last.to_string());
        let answer = command.exec_async(&mut connection).await;
        answer.map_err(failed)?;
        Ok(Answer::Waited(connection))
    }
}

pub(crate) async fn latest(
    session: Arc<Session>,
    names: &Arc<Names>,
) -> Result<Box<dyn Records>, TransportError> {
    let position = end(&session, names).await?.position();
    Ok(Box::new(Latest {
        session,
        names: Arc::clone(names),
        position,
        cursor: Some("0".to_owned()),
        found: Vec::new(),
    }))
}

struct Latest {
    session: Arc<Session>,
    names: Arc<Names>,
    position: Position,
    // The server's scan cursor. `None` at the end.
    cursor: Option<String>,
    found: Vec<Record>,
}

#[async_trait]
impl Records for Latest {
    async fn next(&mut self) -> Result<Reading, TransportError> {
        loop {
            if let Some(record) = self.found.pop() {
                let position = self.position.clone();
                return Ok(Reading::Record { position, record });
            }
            let Some(cursor) = &self.cursor else {
                return Ok(Reading::End);
            };
            let mut command = redis::cmd("HSCAN");
            command.arg(&self.names.latest).arg(cursor);
            let answer = self
                .session
                .ask(command.arg("COUNT").arg(SCANNED_KEYS))
                .await?;
            let scanned = scanned(answer).ok_or_else(|| self.session.malformed("HSCAN"))?;
            let (cursor, found) = scanned;
            self.cursor = (cursor != "0").then_some(cursor);
            self.found = found;
        }
    }
}
