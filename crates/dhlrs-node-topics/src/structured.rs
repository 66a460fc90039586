//! CloudEvents in structured mode: the body is an object with the attributes and the data.

use dhlrs_bag::formats::bytes_of_base64;
use dhlrs_bag::{Branch, Content, Row, Value};
use dhlrs_store::content_from_json;
use dhlrs_transport::Record;

use crate::event::REMOVE;

const STRUCTURED: &str = "application/cloudevents";

/// Converts the event to a binary-mode record, and also returns the content of its `data` member. `None`: the record is
/// already in binary mode.
///
/// # Errors
///
/// Returns a message for the sender that explains why the command can never be executed.
pub(crate) fn unpacked(record: &Record) -> Result<Option<(Record, Option<Content>)>, String> {
    let media_type = record
        .header("datacontenttype")
        .and_then(|text| text.split(';').next());
    let media_type = media_type.unwrap_or_default().trim().to_ascii_lowercase();
    match media_type.strip_prefix(STRUCTURED) {
        None => return Ok(None),
        Some("+json") => {}
        Some(_) => {
            return Err(format!(
                "its media type {media_type} is not supported: send one event as {STRUCTURED}+json, or in binary mode"
            ));
        }
    }
    let event = content_from_json(record.body.as_deref().unwrap_or_default());
    let Content::Branch(event) = event.map_err(|error| format!("its body: {error}"))? else {
        return Err("its body is not a CloudEvent".to_owned());
    };
    let (mut unpacked, mut data) = (Record::default(), None);
    for rows in event.rows().chunk_by(|_, next| next.depth > 0) {
        let [member, below @ ..] = rows else { continue };
        match (member.label.as_str(), &member.value) {
            ("data", Some(value)) => data = Some(Content::Value(value.clone())),
            ("data", None) => {
                let rows = below.iter().map(|row| Row {
                    depth: row.depth - 1,
                    ..row.clone()
                });
                let branch = Branch::from_rows(rows.collect::<Vec<_>>());
                data = Some(branch.map_err(|error| format!("its data: {error}"))?.into());
            }
            ("data_base64", Some(Value::Text(text))) => {
                let bytes = bytes_of_base64(text).map_err(|_| "its `data_base64` is not Base64")?;
                unpacked.body = Some(bytes::Bytes::copy_from_slice(bytes.as_slice()));
            }
            (_, None | Some(Value::Null)) => {}
            (name, Some(value)) => unpacked
                .headers
                .push((name.to_owned().into(), value.to_string().into())),
        }
    }
    if data.is_none() && unpacked.body.is_none() && unpacked.header("type") != Some(REMOVE) {
        return Err(format!(
            "it has no `data`: to remove a bag node, give it the type {REMOVE}"
        ));
    }
    // Some clients derive a key from the id or from an attribute, to choose a partition.
    unpacked.key = unpacked
        .header("subject")
        .map(str::to_owned)
        .or_else(|| record.key.clone());
    Ok(Some((unpacked, data)))
}

/// Refuses an event whose `subject` is not its key. NATS grants rights by key, and the `subject` would bypass those
/// rights.
pub(crate) fn check_subject(record: &Record) -> Result<(), String> {
    match unpacked(record)?.map(|(event, _)| event.key) {
        Some(subject) if subject != record.key => {
            Err("its `subject` differs from its key: send the event to TOPIC.SUBJECT".to_owned())
        }
        _ => Ok(()),
    }
}
