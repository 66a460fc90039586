//! Replaces the marker of the server's time, so that the rest of the planner sees an ordinary timestamp.

use std::borrow::Cow;

use dhlrs_bag::document::{Action, Document, NewItem};
use dhlrs_bag::{Timestamp, Value};

use crate::error::{PlanError, invalid};

/// Returns the action with `time` in place of each marker. Without a time, a marker is refused.
pub(crate) fn with_time(
    action: &Action,
    time: Option<Timestamp>,
) -> Result<Cow<'_, Action>, PlanError> {
    if !written(action).is_some_and(|document| document.has(Document::is_server_time)) {
        return Ok(Cow::Borrowed(action));
    }
    let time = time.ok_or_else(|| {
        invalid("cannot write the server's time: a replicated store or a local tree has no server that orders its writes. Write the time of this device, or use an owned or a strong store")
    })?;
    let mut timed = action.clone();
    if let Action::Set(document, _)
    | Action::Update(document)
    | Action::Patch(document)
    | Action::Save {
        value: document, ..
    }
    | Action::Insert {
        item: NewItem::Document(document),
        ..
    } = &mut timed
    {
        replace(document, time);
    }
    Ok(Cow::Owned(timed))
}

/// Refuses the marker in a document that the caller plans on its copy.
pub(crate) fn refuse_in_copy(document: &Document) -> Result<(), PlanError> {
    if document.has(Document::is_server_time) {
        return Err(invalid(
            "cannot write the server's time in an update or a save of a Rust value, or in a document that is too large for one transaction: write it separately",
        ));
    }
    Ok(())
}

/// Returns the document that an action writes.
pub(crate) const fn written(action: &Action) -> Option<&Document> {
    match action {
        Action::Set(document, _)
        | Action::Update(document)
        | Action::Patch(document)
        | Action::Save {
            value: document, ..
        }
        | Action::Insert {
            item: NewItem::Document(document),
            ..
        } => Some(document),
        _ => None,
    }
}

fn replace(document: &mut Document, time: Timestamp) {
    let mut open = vec![document];
    while let Some(part) = open.pop() {
        if part.is_server_time() {
            *part = Document::Scalar(Value::Timestamp(time));
        }
        match part {
            Document::Scalar(_) => {}
            Document::List(items) => open.extend(items.iter_mut()),
            Document::Object(members) => open.extend(members.iter_mut().map(|(_, member)| member)),
        }
    }
}
