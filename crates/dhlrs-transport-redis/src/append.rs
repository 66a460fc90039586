//! Appends records through a server-side script, one batch per call.

use std::sync::LazyLock;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use dhlrs_transport::{Position, Record, TransportError, TransportErrorKind};
use redis::{Cmd, ErrorKind, RedisError, Script, ServerErrorKind, Value};

use crate::entry::{Id, array, bytes, fields, text};
use crate::session::Session;
use crate::topic::Names;

use TransportErrorKind::{Conflict, Unacknowledged};

/// The maximum number of records per script call. A call blocks the server for a few milliseconds.
const CALL_RECORDS_MAX: usize = 512;
/// The maximum total body size per script call, in bytes. A single larger record is still sent.
const CALL_BYTES_MAX: usize = 4 << 20;
/// The estimated size of a record's strings, excluding its body.
const RECORD_BYTES: usize = 512;

static SCRIPT: LazyLock<Script> = LazyLock::new(|| Script::new(include_str!("append.lua")));

/// Appends `records`, which must not be empty. `kept` is the approximate number of records that the stream retains.
pub(crate) async fn append(
    session: &Session,
    names: &Names,
    records: &[Record],
    last: Option<Id>,
    kept: Option<u64>,
) -> Result<Position, TransportError> {
    let mut rest = records;
    let mut pack = || {
        let (batch, after) = rest.split_at(batch_len(rest));
        rest = after;
        (!batch.is_empty()).then(|| command(names, batch, kept))
    };
    let mut next = pack();
    let mut end = None;
    while let Some(mut command) = next {
        // After the first script call, each call expects the stream to end where the previous call left it.
        let last = last.map(|last| end.unwrap_or(last));
        command.arg(last.map(|last| last.to_string()).unwrap_or_default());
        // Build the next call while the server executes the current call.
        let (answer, packed) =
            tokio::join!(biased; call(session, &command, last), async { pack() });
        next = packed;
        match answer {
            Ok(found) => end = Some(found),
            Err(err) if end.is_some() && err.kind() != Unacknowledged => {
                let detail = format!("only the first records are stored: {err}");
                return Err(TransportError::caused_by(Unacknowledged, detail, err));
            }
            Err(err) => return Err(err),
        }
    }
    Ok(end.unwrap_or_default().position())
}

fn batch_len(records: &[Record]) -> usize {
    let mut bytes = 0_usize;
    let fitting = records.iter().take(CALL_RECORDS_MAX).take_while(|record| {
        bytes = bytes.saturating_add(record.body.as_ref().map_or(0, Bytes::len));
        bytes <= CALL_BYTES_MAX
    });
    fitting.count().max(1).min(records.len())
}

/// Builds a script call, without its last argument.
fn command(names: &Names, records: &[Record], kept: Option<u64>) -> Cmd {
    let bodies = records.iter().filter_map(|record| record.body.as_ref());
    let bytes = records.len() * RECORD_BYTES + bodies.map(Bytes::len).sum::<usize>();
    let mut command = Cmd::with_capacity(records.len() * 24, bytes);
    command.arg("EVALSHA").arg(SCRIPT.get_hash());
    command.arg(2).arg(&names.stream).arg(&names.latest);
    command.arg(kept.map(|kept| kept.to_string()).unwrap_or_default());
    command.arg(records.len());
    // Avoid repeating strings: records of one revision share most strings, and the server must parse each string that
    // is sent.
    let mut before: Vec<&[u8]> = Vec::new();
    for record in records {
        let fields = fields(record);
        let key = fields
            .iter()
            .step_by(2)
            .position(|name| *name == b"subject");
        // The script indexes from 1, and the key follows its field name.
        command
            .arg(fields.len())
            .arg(key.map_or(0, |key| 2 * key + 2));
        command.arg(u8::from(record.body.is_some()));
        let texts = (0..).zip(&fields);
        let changed = texts.filter(|(place, text)| before.get(*place) != Some(*text));
        command.arg(changed.clone().count());
        for (place, text) in changed {
            command.arg(place + 1).arg(*text);
        }
        before = fields;
    }
    command
}

async fn call(session: &Session, command: &Cmd, last: Option<Id>) -> Result<Id, TransportError> {
    let mut connection = session.connection.clone();
    let mut answer = command.query_async::<Value>(&mut connection).await;
    let is_unknown = |err: &RedisError| err.kind() == ErrorKind::Server(ServerErrorKind::NoScript);
    if answer.as_ref().is_err_and(is_unknown) {
        answer = match SCRIPT.load_async(&mut connection).await {
            Ok(_) => command.query_async(&mut connection).await,
            Err(err) => Err(err),
        };
    }
    let answer = answer.map_err(|err| {
        let is_unknown = err.is_io_error();
        let err = session.failed(err);
        if is_unknown {
            let detail = format!("not all records were acknowledged: {err}");
            return TransportError::caused_by(Unacknowledged, detail, err);
        }
        err
    })?;
    let malformed = || session.malformed("the script that appends");
    let [is_stored, id] = array(answer)
        .and_then(|answer| answer.try_into().ok())
        .ok_or_else(malformed)?;
    let id = bytes(id)
        .and_then(|id| Id::parse(&text(id)))
        .ok_or_else(malformed)?;
    if is_stored != Value::Int(0) {
        (session.has_missed_hash).fetch_or(is_stored == Value::Int(2), Ordering::Relaxed);
        return Ok(id);
    }
    Err(moved(session, id, last.unwrap_or_default()))
}

pub(crate) fn moved(session: &Session, end: Id, last: Id) -> TransportError {
    let url = &session.url;
    TransportError::new(
        Conflict,
        format!(
            "{url}: the topic ends at entry {end}, not at {last}: another program is appending to it"
        ),
    )
}
