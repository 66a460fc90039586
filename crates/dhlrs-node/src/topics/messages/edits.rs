//! The write that a message stands for.

use dhlrs_bag::formats::FormatErrorKind;
use dhlrs_bag::{BagNode, Content, Edit, GuardedEdit, Timestamp, Value, marks};
use dhlrs_path::Path;
use dhlrs_store::{STAMP, content_from_json};
use dhlrs_transport::{IncomingMessage, Retention};

use crate::api::write::stamp::stamp;

/// The attribute with a hash of the last retained message that a record has taken.
const RETAINED: &str = "retained";

/// The error says why the message can never be stored. `warn` gets a likely mistake of the sender.
pub(super) fn edits_of(
    path: Path<'static>,
    message: &IncomingMessage,
    warn: impl FnOnce(&str),
) -> Result<Vec<GuardedEdit>, String> {
    if message.payload.is_empty() {
        return Ok(vec![Edit::Remove { path }.into()]);
    }
    let arrival = (message.retention != Retention::Replayed).then(|| stamp(&path));
    let mark = (message.retention != Retention::Passing).then(|| Edit::SetAttributes {
        path: path.clone(),
        attributes: marks::attribute(RETAINED, hash_of(message)),
    });
    let value = Edit::set(path, content_of(&message.payload, warn)?);
    let edits = [value].into_iter().chain(mark).map(GuardedEdit::from);
    Ok(edits.chain(arrival).collect())
}

/// Whether a record has taken this replayed message before, or has got another message since the node connected.
pub(super) fn is_outdated(
    replay: &IncomingMessage,
    record: &BagNode<'_>,
    connected: Timestamp,
) -> bool {
    record
        .attribute(RETAINED)
        .is_some_and(|known| *known == hash_of(replay))
        || arrival_of(record) >= Some(connected)
}

/// `None`: the record has only had replays, or is not from a message.
pub(super) fn arrival_of(record: &BagNode<'_>) -> Option<Timestamp> {
    match record.attribute(STAMP)? {
        Value::Timestamp(time) => Some(*time),
        _ => None,
    }
}

fn hash_of(message: &IncomingMessage) -> Value {
    format!("{:.16}", blake3::hash(&message.payload).to_hex().as_str())
        .as_str()
        .into()
}

fn content_of(payload: &[u8], warn: impl FnOnce(&str)) -> Result<Content, String> {
    let Ok(text) = str::from_utf8(payload) else {
        return Ok(Value::from(payload).into());
    };
    match content_from_json(payload) {
        Err(error) if error.kind() == FormatErrorKind::Syntax => {
            if text.starts_with("{\"") {
                warn(
                    "a message looks like JSON, but is invalid, for example because of NaN; such messages are stored as text",
                );
            }
            Ok(text.into())
        }
        parsed => parsed.map_err(|error| format!("its JSON cannot be stored: {error}")),
    }
}
