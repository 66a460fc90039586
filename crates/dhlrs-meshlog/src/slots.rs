//! Maps an event to the bag nodes that represent it.

use dhlrs_bag::Value;
use dhlrs_path::Path;

use crate::event::Stamp;
use crate::json::Json;
use crate::values::{as_text, shown};

/// The labels of a bag node below the bridged path.
pub(crate) type Slot = Vec<String>;

/// The number of labels of the deepest slots.
pub(crate) const SLOT_DEPTH: usize = 4;

/// Returns the bag nodes that represent an event, with their values.
pub(crate) fn of(event: &Json<'_>, id: &str) -> Vec<(Slot, Value)> {
    of_record(event, id).unwrap_or_else(|| {
        let slot = |label: &str| ["events", id, label].map(str::to_owned).to_vec();
        let kind = event.get("k").map(|kind| (slot("kind"), shown(kind)));
        let payload = event
            .get("p")
            .map(|payload| (slot("payload"), as_text(payload)));
        kind.into_iter().chain(payload).collect()
    })
}

/// Returns the bag nodes for a record event. Returns `None` for other kinds of event, or if a member, a label or the
/// timestamp is invalid.
fn of_record(event: &Json<'_>, id: &str) -> Option<Vec<(Slot, Value)>> {
    stamp(event)?;
    let payload = event.get("p")?;
    let record = payload.get("record_id")?.text()?;
    let at = |below: &[&str], value: Value| {
        let labels = [&["records", &record][..], below].concat();
        Path::from_labels(&labels).ok()?;
        Some((labels.into_iter().map(str::to_owned).collect(), value))
    };
    let member = |key| payload.get(key).map(shown);
    Some(match event.get("k")?.text()?.as_str() {
        "record.create" => vec![
            at(&["form"], member("form")?)?,
            at(&["created_by"], member("by")?)?,
        ],
        "field.set" => {
            let field = payload.get("field")?.text()?;
            vec![at(&["fields", &field], member("value")?)?]
        }
        "note.add" => vec![at(&["notes", id], member("text")?)?],
        "attachment.add" => vec![at(&["attachments", id], as_text(payload))?],
        _ => return None,
    })
}

pub(crate) fn stamp(event: &Json<'_>) -> Option<Stamp> {
    let Json::List(parts) = event.get("h")? else {
        return None;
    };
    let [wall_ms, counter] = parts.as_slice() else {
        return None;
    };
    wall_ms.number().zip(counter.number())
}

/// Returns the record and the name of a field. `None`: the slot is not a field.
pub(crate) fn field(slot: &[String]) -> Option<(&str, &str)> {
    match slot {
        [_, record, _, field] if leads_to_fields(slot) => Some((record, field)),
        _ => None,
    }
}

/// Whether these labels are the beginning of a field's slot.
pub(crate) fn leads_to_fields(labels: &[String]) -> bool {
    let is = |at: usize, label: &str| labels.get(at).is_none_or(|own| own == label);
    is(0, "records") && is(2, "fields")
}
