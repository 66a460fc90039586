//! The edits of an update: the fields in which two values of a serde type differ.

use std::collections::BTreeSet;

use dhlrs_bag::{BagNode, Branch, Content, Edit, GuardedEdit, Precondition};
use dhlrs_path::Path;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::api::typed::structs::{Found, bag_of};
use crate::error::{Error, ErrorKind};

/// A value of a serde type as the content of a bag node.
#[derive(Debug)]
pub(crate) struct Serialised {
    content: Content,
    /// The bags in it that stand for sequences. Their labels are only places, and identify no item.
    sequences: Vec<Path<'static>>,
}

impl Serialised {
    /// `path` is the place of the value, for the error.
    pub(crate) fn of<T: Serialize>(value: &T, path: &Path<'_>) -> Result<Self, Error> {
        let (content, sequences) =
            Content::with_sequences(value).map_err(|error| error.below(path))?;
        Ok(Self { content, sequences })
    }
}

/// A field, by its path within the value, and its new content. `None`: the field is gone.
type Field = (Path<'static>, Option<Content>);

/// The edits that turn the content that was found into `after`. `before` is that content as `T` sees it.
pub(crate) fn edits<T: Serialize + DeserializeOwned>(
    found: &Found,
    before: Option<Serialised>,
    after: Serialised,
) -> Result<Vec<GuardedEdit>, Error> {
    if let Some((stored, before)) = found.content.as_ref().zip(before) {
        if before.content == after.content {
            return Ok(Vec::new());
        }
        let is_bag = |content: &Content| matches!(content, Content::Branch(_));
        if [stored, &before.content, &after.content]
            .into_iter()
            .all(is_bag)
        {
            let fields = differing(stored, &before, &after)?;
            if suffice::<T>(stored, &fields).is_none() {
                let message = format!(
                    "{}: a changed field is stored under another label than the type writes, such as an alias: rename it in \
                     the store, or replace the whole value with `set_from`",
                    found.path
                );
                return Err(Error::new(ErrorKind::WrongType, message));
            }
            let below = |(path, content): Field| Ok(edit(found.path.join(&path)?, content).into());
            return fields.into_iter().map(below).collect();
        }
    }
    Ok(vec![GuardedEdit {
        edit: Edit::set(found.path.clone(), after.content),
        precondition: found.content.is_none().then_some(Precondition::Missing),
    }])
}

fn edit(path: Path<'static>, content: Option<Content>) -> Edit {
    match content {
        Some(content) => Edit::set(path, content),
        None => Edit::Remove { path },
    }
}

/// The fields at any depth in which two values differ. A sequence is one field. So is a bag that is not `stored`: it has come
/// from a default.
fn differing(
    stored: &Content,
    before: &Serialised,
    after: &Serialised,
) -> Result<Vec<Field>, Error> {
    let sequences: BTreeSet<_> = before.sequences.iter().chain(&after.sequences).collect();
    let stored = bag_of(stored.clone())?;
    let (before, after) = (
        bag_of(before.content.clone())?,
        bag_of(after.content.clone())?,
    );
    let mut fields = Vec::new();
    let mut left = vec![(Some(stored.root()), before.root(), after.root())];
    while let Some((stored, before, after)) = left.pop() {
        let has_fields = |stored: &BagNode<'_>| {
            stored.is_bag()
                && before.is_bag()
                && after.is_bag()
                && !sequences.contains(&after.path())
        };
        let Some(stored) = stored.filter(has_fields) else {
            let new = content(after)?;
            if content(before)? != new {
                fields.push((after.path(), Some(new)));
            }
            continue;
        };
        let gone = before
            .children()
            .filter(|old| after.child(old.label().as_str()).is_none());
        fields.extend(gone.map(|old| (old.path(), None)));
        for new in after.children() {
            let label = new.label().as_str();
            match before.child(label) {
                Some(old) => left.push((stored.child(label), old, new)),
                None => fields.push((new.path(), Some(content(new)?))),
            }
        }
    }
    Ok(fields)
}

/// Tries the fields on a copy. `None`: they do not give the new value, because a field is stored under another label than `T`
/// writes, such as an alias. It would be there twice, or stay after its removal.
fn suffice<T: Serialize + DeserializeOwned>(stored: &Content, fields: &[Field]) -> Option<()> {
    let mut copy = bag_of(stored.clone()).ok()?;
    for (path, content) in fields.iter().cloned() {
        copy.edit(edit(path, content)).ok()?;
    }
    let read: T = copy.root().to_type().ok()?;
    let read = bag_of(Content::from_type(&read).ok()?).ok()?;
    let has_stayed = |(path, content): &Field| content.is_none() && read.node(path).is_some();
    (!fields.iter().any(has_stayed)).then_some(())
}

fn content(node: BagNode<'_>) -> Result<Content, Error> {
    match node.value() {
        Some(value) => Ok(Content::Value(value.clone())),
        None => Branch::from_rows(node.rows())
            .map(Content::Branch)
            .map_err(|error| Error::caused_by(ErrorKind::WrongType, error)),
    }
}
