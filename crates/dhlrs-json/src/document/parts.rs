//! Splits a document that is too large for one transaction.

use std::fmt::Display;

use dhlrs_bag::document::{Action, Document, Members, Placement};
use dhlrs_bag::{Attributes, Bag, Branch, Content, Edit, GuardedEdit, Precondition, Row, Value};
use dhlrs_document::{LabelSeed, StoredCopy, check_edit};
use dhlrs_path::Path;
use dhlrs_wire::{Extra, Refusal, RefusalKind, WriteOutcome};

/// A large write is split into parts, and each part ends once it reaches this size in bytes. A part that exceeds this
/// size by one row still fits in a message.
const PART_BYTES: usize = 128 << 10;

/// One of the writes of a large document.
#[derive(Debug)]
pub struct Part {
    pub edits: Vec<GuardedEdit>,
    pub extras: Vec<Extra>,
    pub is_atomic: bool,
    /// Whether the part replaces the old content, and so takes the options of the call.
    pub is_first: bool,
}

/// Writes a large `set` of `path`. `read` returns the stored path, content and attributes of its bag node. The first write
/// checks `condition`.
pub async fn set_in_parts<
    E: From<Refusal> + Display,
    R: Future<Output = Result<(Path<'static>, Option<Content>, Attributes), E>>,
    F: Future<Output = Result<WriteOutcome, E>>,
>(
    (path, action): (&Path<'static>, &Action),
    mut condition: Option<Precondition>,
    seed: LabelSeed<'_>,
    read: impl Fn() -> R,
    send: impl Fn(Part) -> F,
) -> Result<WriteOutcome, E> {
    let plan = |(stored, content, attributes): (Path<'static>, _, _)| {
        let copy = StoredCopy::new(stored.clone(), content, attributes)?;
        Ok::<_, Refusal>((stored, copy.plan(path, action, seed)?))
    };
    let found = read().await?;
    let is_container = matches!(
        found.1,
        Some(Content::Branch(_) | Content::Value(Value::List(_)))
    );
    let (mut stored, mut edits) = plan(found)?;
    // The parts are literal. So once the document has proved valid, the store puts an empty object in its place by the usual
    // rules: it appends to a list, spreads a list of scalars, or refuses a removed item.
    if let Action::Set(_, placement) = action
        && !is_container
        && !split(&mut edits)?.is_empty()
    {
        // At another position, the path of an appended item would name another item.
        let placement = Placement {
            position: None,
            ..placement.clone()
        };
        let empty = Action::Set(Document::Object(Members::default()), placement);
        let placeholder = Part {
            edits: vec![GuardedEdit {
                edit: Edit::document(path.clone(), empty),
                precondition: condition.take(),
            }],
            extras: Vec::new(),
            is_atomic: true,
            is_first: true,
        };
        send(placeholder).await?;
        (stored, edits) = plan(read().await?)?;
    }
    edits.splice(..0, condition.map(|own| check_edit(&stored, own)));
    write_in_parts(&stored, edits, Vec::new(), send).await
}

/// Writes edits that end in one large `set` of `path`: first with an empty bag, then the content, and last the `extras`.
pub async fn write_in_parts<
    E: From<Refusal> + Display,
    F: Future<Output = Result<WriteOutcome, E>>,
>(
    path: &Path<'static>,
    mut edits: Vec<GuardedEdit>,
    extras: Vec<Extra>,
    send: impl Fn(Part) -> F,
) -> Result<WriteOutcome, E> {
    let merge = |branch| {
        GuardedEdit::from(Edit::Merge {
            path: path.clone(),
            branch,
        })
    };
    let branches = split(&mut edits)?;
    // This tells a replica that the content returns.
    edits.extend((!branches.is_empty()).then(|| merge(Branch::new())));
    let emptying = Part {
        edits,
        extras: vec![Extra::Literal],
        is_atomic: true,
        is_first: true,
    };
    let mut written = send(emptying).await?;
    let incomplete = |why: &dyn Display| {
        let message = format!(
            "only a part of the document was written to `{path}`, so write it again: {why}"
        );
        E::from(Refusal::new(RefusalKind::Unavailable, message).with_unknown_outcome())
    };
    for branch in branches {
        // Without this precondition, two concurrent writers of one list would mix their items.
        let guard = Extra::Unchanged {
            path: path.clone(),
            revision: written.revision.into(),
        };
        let part = Part {
            edits: vec![merge(branch)],
            extras: vec![Extra::Literal, guard],
            is_atomic: false,
            is_first: false,
        };
        let merged = send(part).await.map_err(|error| incomplete(&error))?;
        if let Some(refusal) = merged.refusals.first() {
            return Err(incomplete(&refusal.message()));
        }
        written.revision = merged.revision;
        written.changed = merged.changed;
    }
    if extras.iter().any(|extra| *extra != Extra::Untyped) {
        send(Part {
            edits: Vec::new(),
            extras,
            is_atomic: true,
            is_first: false,
        })
        .await?;
    }
    Ok(written)
}

/// Replaces the branch in the edits of a `set` with an empty bag. Returns the parts that are merged into that bag.
///
/// # Errors
///
/// The branch is not a valid tree. Nothing has been removed in that case.
fn split(edits: &mut [GuardedEdit]) -> Result<Vec<Branch>, Refusal> {
    let too_large = |error: &dyn std::fmt::Display| Refusal::new(RefusalKind::TooLarge, error);
    let Some(Edit::Set {
        path,
        content: Some(Content::Branch(branch)),
        ..
    }) = edits
        .iter_mut()
        .rfind(|guarded| {
            matches!(
                guarded.edit,
                Edit::Set {
                    content: Some(_),
                    ..
                }
            )
        })
        .map(|set| &mut set.edit)
    else {
        return Ok(Vec::new());
    };
    let place = if path.labels_only() {
        path.clone()
    } else {
        Path::ROOT
    };
    Bag::new()
        .edit(Edit::set(place, branch.clone()))
        .map_err(|error| too_large(&error))?;
    let (mut parts, mut above, mut bytes): (Vec<Vec<Row>>, Vec<Row>, _) =
        (Vec::new(), Vec::new(), PART_BYTES);
    for row in std::mem::take(branch).into_rows() {
        above.truncate(row.depth.into());
        if bytes >= PART_BYTES {
            parts.push(above.clone());
            bytes = 0;
        }
        bytes += row.encoded_bytes();
        above.push(row.clone());
        if let Some(part) = parts.last_mut() {
            part.push(row);
        }
    }
    parts
        .into_iter()
        .map(|rows| Branch::from_rows(rows).map_err(|error| too_large(&error)))
        .collect()
}
