//! A topic's JetStream stream, opened over one connection.

use std::sync::atomic::AtomicBool;

use async_nats::datetime::DateTime;
use async_nats::jetstream::context::{CreateStreamErrorKind, GetStreamErrorKind};
use async_nats::jetstream::stream::{Info, Stream};
use async_nats::jetstream::{self, ErrorCode};
use dhlrs_transport::{Keeps, Place, Position, TransportError, TransportErrorKind, TransportUrl};

use crate::error::{lacks_right, refused, request_failed};
use crate::session::{Options, Session};
use crate::stream::{Misfits, Names, has_subjects, settings, without_default_limits};

use TransportErrorKind::{BadOptions, Unsupported};

/// The replication factor of a new stream in a cluster, if there are enough servers.
const COPIES: usize = 3;

/// A topic's JetStream stream, opened over one connection.
pub(crate) struct Opened {
    pub(crate) url: TransportUrl,
    /// The subject prefix `TOPIC.`, which precedes each key.
    pub(crate) prefix: String,
    pub(crate) keeps: Keeps,
    pub(crate) session: Session,
    pub(crate) stream: Stream,
    /// Whether the stream has acknowledged a record over this connection.
    pub(crate) has_acknowledged: AtomicBool,
}

impl Opened {
    pub(crate) async fn new(
        url: &TransportUrl,
        names: &Names,
        keeps: Keeps,
        options: &Options,
    ) -> Result<(Self, Vec<String>), TransportError> {
        let session = Session::connect(url, options).await?;
        let stream = tokio::select! {
            found = stream(url, &session, names, keeps) => found?,
            () = session.refused() => return Err(lacks_right(url, &session)),
        };
        let info = stream.cached_info();
        if !has_subjects(names, info) {
            let (stream, filter) = (&names.stream, names.filter());
            return Err(TransportError::new(
                BadOptions,
                format!(
                    "{url}: the stream {stream} exists, but does not cover the subjects {filter}: choose another topic"
                ),
            ));
        }
        let updated = make_history(url, options, info).await?;
        let info = updated.as_ref().unwrap_or(info);
        let Misfits { mut drops, weak } = Misfits::new(names, keeps.retention_at(url), info);
        if keeps == Keeps::Replicas
            && let Some(first) = drops.first()
        {
            // Every replica would re-append the records that the topic has dropped.
            let detail = format!("{url}: a replicated store needs every record, but {first}");
            return Err(TransportError::new(Unsupported, detail));
        }
        drops.extend(weak);
        if is_clustered(&session) && info.config.num_replicas < COPIES {
            let state = match info.config.num_replicas {
                2 => "two replicas, and stops when one of their servers is unreachable",
                _ => {
                    "one replica, so it is unavailable if that server stops, and lost if that server is lost"
                }
            };
            drops.push(format!(
                "the topic has {state}; change that with `nats stream \
                 edit {} --replicas={COPIES}`",
                names.stream
            ));
        }
        let opened = Self {
            url: url.clone(),
            prefix: names.prefix.clone(),
            keeps,
            session,
            stream,
            has_acknowledged: AtomicBool::new(false),
        };
        Ok((opened, drops))
    }

    pub(crate) async fn info(&self) -> Result<Info, TransportError> {
        let info = self.stream.get_info().await;
        info.map_err(|err| self.failed(err))
    }

    /// Returns the position of the end of the stream.
    pub(crate) async fn newest(&self) -> Result<Position, TransportError> {
        let state = self.info().await?.state;
        if state.last_sequence == 0 {
            return Ok(Position::start());
        }
        Ok(place(state.last_sequence, state.last_timestamp).into())
    }

    pub(crate) fn failed(
        &self,
        err: impl std::error::Error + Send + Sync + 'static,
    ) -> TransportError {
        request_failed(&self.url, &self.session, err)
    }

    pub(crate) fn refused(&self, err: jetstream::Error) -> TransportError {
        refused(&self.url, err)
    }
}

/// Returns the stream of a topic, which is created if it is missing.
async fn stream(
    url: &TransportUrl,
    session: &Session,
    names: &Names,
    keeps: Keeps,
) -> Result<Stream, TransportError> {
    let find = || async {
        match session.context.get_stream(&names.stream).await {
            Ok(found) => Ok(Some(found)),
            Err(err) => match err.kind() {
                GetStreamErrorKind::JetStream(err)
                    if err.error_code() == ErrorCode::STREAM_NOT_FOUND =>
                {
                    Ok(None)
                }
                GetStreamErrorKind::JetStream(err) => Err(refused(url, err)),
                _ => Err(request_failed(url, session, err)),
            },
        }
    };
    if let Some(found) = find().await? {
        return Ok(found);
    }
    let mut config = settings(names, keeps.retention_at(url));
    config.num_replicas = match is_clustered(session) {
        true => COPIES,
        false => 1,
    };
    let err = loop {
        match session.context.create_stream(config.clone()).await {
            Ok(created) => return Ok(created),
            Err(err) if config.num_replicas > 1 && lacks_servers(&err.kind()) => {
                config.num_replicas -= 1
            }
            Err(err) => break err,
        }
    };
    match err.kind() {
        // If another node creates the stream at the same time, the server may report either of these errors.
        CreateStreamErrorKind::JetStream(err)
            if matches!(
                err.error_code(),
                ErrorCode::STREAM_NAME_EXIST | ErrorCode::STREAM_SUBJECT_OVERLAP
            ) =>
        {
            find().await?.ok_or_else(|| refused(url, err))
        }
        CreateStreamErrorKind::JetStream(err) => Err(refused(url, err)),
        _ => Err(request_failed(url, session, err)),
    }
}

/// With `?history`, removes the limits of a stream that a node without the option has created. `None`: the stream is unchanged.
async fn make_history(
    url: &TransportUrl,
    options: &Options,
    info: &Info,
) -> Result<Option<Info>, TransportError> {
    let Some(config) = without_default_limits(&info.config).filter(|_| url.history()) else {
        return Ok(None);
    };
    // A connection remembers a missing permission, and would blame it for later failures.
    let session = Session::connect(url, options).await?;
    Ok(tokio::select! {
        updated = session.context.update_stream(config) => updated.ok(),
        () = session.refused() => None,
    })
}

fn is_clustered(session: &Session) -> bool {
    session.client().server_info().cluster.is_some()
}

fn lacks_servers(kind: &CreateStreamErrorKind) -> bool {
    let codes = [
        ErrorCode::CLUSTER_NO_PEERS,
        ErrorCode::INSUFFICIENT_RESOURCES,
        ErrorCode::STREAM_REPLICAS_NOT_SUPPORTED,
    ];
    matches!(kind, CreateStreamErrorKind::JetStream(err) if codes.contains(&err.error_code()))
}

/// Returns the position of message `sequence`.
pub(crate) fn place(sequence: u64, time: DateTime) -> Place {
    // A stream that has lost its last message may report a time in the year 1.
    let time_ms = u64::try_from(time.unix_timestamp_nanos() / 1_000_000).unwrap_or(0);
    Place {
        partition: 0,
        offset: sequence,
        time_ms,
    }
}
