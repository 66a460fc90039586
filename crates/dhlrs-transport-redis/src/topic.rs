//! The `Topic` implementation for Redis.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use async_trait::async_trait;
use dhlrs_transport::{
    Keeps, Look, Position, ReadFrom, Record, Records, Topic, TransportError, TransportErrorKind,
    TransportUrl,
};

use crate::entry::{Id, array, bytes, entries, text};
use crate::error::lost;
use crate::session::{Options, Session};
use crate::{append, reader, retention, server};

use TransportErrorKind::{BadUrl, Malformed};

/// The same limit as on other brokers, although Redis accepts more.
const BODY_BYTES_MAX: usize = 1 << 20;
/// The approximate number of records that a publication retains, in addition to the newest body of each key.
const PUBLISHED_RECORDS: u64 = 1_000_000;
/// No trimmed publication has more records, so a longer one is a history that an earlier release has left unmarked.
const TRIMMED_RECORDS_MAX: i64 = 1_010_000;
/// Other stores may consume the same commands, so executed ones stay for this time, as on other brokers.
const COMMANDS_MS: u64 = 7 * 24 * 3_600_000;
/// The approximate length beyond which a stream loses its executed commands earlier. Redis keeps them in memory.
const COMMAND_RECORDS: i64 = 100_000;

pub(crate) struct RedisTopic {
    names: Arc<Names>,
    keeps: Keeps,
    /// Whether this connection has asked for a history. Another one may mark the stream at any time.
    is_history: bool,
    session: Arc<Session>,
    warnings: Vec<String>,
}

/// The Redis keys that store a topic.
pub(crate) struct Names {
    pub(crate) stream: String,
    pub(crate) latest: String,
}

impl Names {
    fn new(url: &TransportUrl) -> Result<Self, TransportError> {
        let topic = url.topic()?;
        // Braces would put the two keys on different servers of a cluster.
        if topic.contains(['{', '}']) {
            let detail = format!("{url}: a topic on Redis must not contain braces");
            return Err(TransportError::new(BadUrl, detail));
        }
        Ok(Self {
            stream: topic.to_owned(),
            latest: format!("{{{topic}}}:latest"),
        })
    }
}

impl RedisTopic {
    pub(crate) async fn open(
        url: &TransportUrl,
        keeps: Keeps,
        options: &Options,
    ) -> Result<Self, TransportError> {
        let names = Names::new(url)?;
        let (session, info) = server::primary(url, options).await?;
        let mut warnings = server::check(url, &info, keeps)?;
        let is_long = length(&session, &names).await? > TRIMMED_RECORDS_MAX;
        let is_history = url.history() || keeps == Keeps::Publication && is_long;
        if is_history {
            warnings.extend(retention::mark_history(&session, &names).await?);
        }
        Ok(Self {
            names: Arc::new(names),
            keeps,
            is_history,
            session: Arc::new(session),
            warnings,
        })
    }

    fn session(&self) -> Result<&Arc<Session>, TransportError> {
        if self.session.is_lost() {
            return Err(lost(&self.session.url));
        }
        Ok(&self.session)
    }

    /// Returns whether a consumer may delete the records before the entry `id`. A history keeps them. A publication has
    /// other readers, and its publisher trims it.
    async fn may_drop_commands(&self, id: &str) -> Result<bool, TransportError> {
        let (session, names) = (self.session()?, &self.names);
        let Some((_, record)) = range(session, names, (id, "+"), 1).await?.pop() else {
            return Ok(false);
        };
        let is_published = record.header("source").is_some()
            && session.ask(redis::cmd("EXISTS").arg(&names.latest)).await? != redis::Value::Int(0);
        Ok(!(self.is_history || is_published || retention::is_history(session, names).await?))
    }

    fn id(&self, position: &Position) -> Result<Id, TransportError> {
        match position.places() {
            [] => Ok(Id::default()),
            [place] if place.partition == 0 => Ok(Id {
                time_ms: place.time_ms,
                number: place.offset,
            }),
            _ => Err(TransportError::new(
                Malformed,
                format!(
                    "{}: {position} is a position from a different kind of broker",
                    self.session.url
                ),
            )),
        }
    }
}

/// Returns the id of the newest entry that the stream ever had; zeros if there is no stream.
pub(crate) async fn end(session: &Session, names: &Names) -> Result<Id, TransportError> {
    let Some(mut info) = stream_info(session, names).await? else {
        return Ok(Id::default());
    };
    let id = info.remove("last-generated-id").and_then(bytes);
    id.and_then(|id| Id::parse(&text(id)))
        .ok_or_else(|| session.malformed("XINFO"))
}

async fn length(session: &Session, names: &Names) -> Result<i64, TransportError> {
    let stream = stream_info(session, names).await?.unwrap_or_default();
    Ok(match stream.get("length") {
        Some(redis::Value::Int(length)) => *length,
        _ => 0,
    })
}

/// Returns the fields of `XINFO STREAM`. `None`: there is no stream.
async fn stream_info(
    session: &Session,
    names: &Names,
) -> Result<Option<BTreeMap<String, redis::Value>>, TransportError> {
    let exists = session.ask(redis::cmd("EXISTS").arg(&names.stream)).await?;
    if exists == redis::Value::Int(0) {
        return Ok(None);
    }
    let info = session
        .ask(redis::cmd("XINFO").arg("STREAM").arg(&names.stream))
        .await?;
    let mut info = array(info).unwrap_or_default().into_iter();
    let fields = std::iter::from_fn(|| Some((text(bytes(info.next()?)?), info.next()?)));
    Ok(Some(fields.collect()))
}

/// Returns the first `count` entries between two ids, which use the syntax of `XRANGE`.
pub(crate) async fn range(
    session: &Session,
    names: &Names,
    (from, to): (&str, &str),
    count: usize,
) -> Result<Vec<(Id, Record)>, TransportError> {
    let mut command = redis::cmd("XRANGE");
    command.arg(&names.stream).arg(from).arg(to);
    let answer = session.ask(command.arg("COUNT").arg(count)).await?;
    entries(answer).ok_or_else(|| session.malformed("XRANGE"))
}

#[async_trait]
impl Topic for RedisTopic {
    fn body_bytes_max(&self) -> usize {
        BODY_BYTES_MAX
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
            record.check(BODY_BYTES_MAX)?;
        }
        let last = last.map(|last| self.id(last)).transpose()?;
        let session = self.session()?;
        if records.is_empty() {
            let end = end(session, &self.names).await?;
            return match last.filter(|last| *last != end) {
                Some(last) => Err(append::moved(session, end, last)),
                None => Ok(end.position()),
            };
        }
        let is_trimmed = self.keeps == Keeps::Publication && !self.is_history;
        let kept = is_trimmed.then_some(PUBLISHED_RECORDS);
        append::append(session, &self.names, &records, last, kept).await
    }

    async fn read(&self, from: ReadFrom) -> Result<Box<dyn Records>, TransportError> {
        let start = match &from {
            ReadFrom::After(position) => reader::Start::After(self.id(position)?),
            ReadFrom::Later(position) => reader::Start::Later(self.id(position)?.time_ms),
            _ => reader::Start::First,
        };
        reader::read(Arc::clone(self.session()?), &self.names, start).await
    }

    async fn latest(&self) -> Result<Box<dyn Records>, TransportError> {
        reader::latest(Arc::clone(self.session()?), &self.names).await
    }

    async fn trim(&self, before: &Position) -> Result<(), TransportError> {
        let (id, session) = (self.id(before)?, self.session()?);
        let before = id.to_string();
        let mut command = redis::cmd("XTRIM");
        command.arg(&self.names.stream).arg("MINID");
        if self.keeps != Keeps::Commands {
            command.arg(before);
        } else if !self.may_drop_commands(&before).await? {
            return Ok(());
        } else if let excess @ 1.. = length(session, &self.names).await? - COMMAND_RECORDS {
            command.arg("~").arg(before).arg("LIMIT").arg(excess);
        } else {
            command.arg(id.time_ms.saturating_sub(COMMANDS_MS));
        }
        session.ask(&command).await.map(drop)
    }

    async fn newest(&self) -> Result<Position, TransportError> {
        let session = self.session()?;
        Ok(end(session, &self.names).await?.position())
    }

    async fn look(&self, at: &Position) -> Result<Look, TransportError> {
        let known = self.id(at)?;
        if known == Id::default() {
            return Ok(Look::Stands(Vec::new()));
        }
        let session = self.session()?;
        let id = known.to_string();
        let found = range(session, &self.names, (&id, &id), 1).await?;
        if let Some((_, record)) = found.into_iter().next() {
            return Ok(Look::Stands(vec![record]));
        }
        // Entries are deleted oldest first. So if an older entry remains, the requested entry was not trimmed: this
        // stream never contained it.
        let first = range(session, &self.names, ("-", "+"), 1).await?;
        let is_lost = first.first().is_some_and(|(first, _)| *first < known)
            || end(session, &self.names).await? < known;
        Ok(if is_lost {
            Look::RolledBack
        } else {
            Look::Stands(Vec::new())
        })
    }

    async fn keeps_any(&self, upto: &Position) -> Result<bool, TransportError> {
        let (known, session) = (self.id(upto)?, self.session()?);
        if self.keeps != Keeps::Publication {
            let first = range(session, &self.names, ("-", "+"), 1).await?;
            return Ok(first.first().is_some_and(|(first, _)| *first <= known));
        }
        // A publication trims its stream, and keeps the latest value of each key in the hash.
        let exists = session
            .ask(redis::cmd("EXISTS").arg(&self.names.latest))
            .await?;
        Ok(!session.has_missed_hash.swap(false, Ordering::Relaxed)
            && exists != redis::Value::Int(0))
    }
}
