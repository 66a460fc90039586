//! Insertions and moves of list items. The tree turns the requested position into a rank (sort key), so the planner need
//! not look at the other items.

use dhlrs_bag::document::{NewItem, Placement};
use dhlrs_bag::marks::{self, Shape};
use dhlrs_bag::{BagNode, Branch, Edit, Label, Position, Value};
use dhlrs_path::Path;

use crate::content::{Writer, by_labels};
use crate::error::{PlanError, PlanErrorKind, invalid};
use crate::files;
use crate::planter::Style;

/// Adds a child to a bag, and returns the child's path.
pub(crate) fn insert(
    writer: &mut Writer<'_>,
    bag: &Path<'static>,
    (label, item): (Label, &NewItem),
    placement: &Placement,
    shape: Option<Shape>,
) -> Result<Path<'static>, PlanError> {
    let shape = placement
        .position
        .as_ref()
        .map_or(shape, |_| Some(Shape::List));
    let (bag, is_list) = open_bag(writer, bag, shape)?;
    let path = bag.child(&label)?;
    // The label alone would order the items by the clocks of their writers.
    let position = placement
        .position
        .clone()
        .or(is_list.then_some(Position::Last));
    let mut put = match item {
        NewItem::Content(content) => Edit::set(path.clone(), content.clone()),
        NewItem::Document(document) => {
            let style = Style {
                is_typed: placement.is_typed,
                ..writer.style
            };
            style
                .plant(document, None)?
                .0
                .put(path.clone(), None, None)?
        }
    };
    if let Edit::Set {
        attributes,
        position: place,
        overwrite,
        ..
    } = &mut put
    {
        if let Some(mut given) = placement.attributes.clone() {
            attributes.iter().for_each(|marked| given.merge(marked));
            *attributes = Some(given);
        }
        *place = position;
        *overwrite = placement.overwrite;
    }
    writer.edits.push(put);
    Ok(path)
}

/// Moves an item to a position in a list, and returns its new path.
pub(crate) fn shift(
    writer: &mut Writer<'_>,
    path: &Path<'static>,
    list: Option<&Path<'static>>,
    position: &Position,
) -> Result<Path<'static>, PlanError> {
    if path.is_root() || path.query().is_some() {
        return Err(invalid(
            "a move requires the path of a list item, not the root or an attribute",
        ));
    }
    let item = writer.tree.stored_node(path);
    let item =
        item.ok_or_else(|| PlanErrorKind::Missing.because(format!("there is no node {path}")))?;
    let path = item.path();
    let source = path.parent().unwrap_or_default().into_owned();
    let (list, _) = open_bag(writer, list.unwrap_or(&source), Some(Shape::List))?;
    let label = item.label();
    let mut to = list.child(label)?;
    if to != path {
        writer.edits.extend(item.parent().and_then(list_mark));
        if !marks::is_item(label) || marks::is_number(label) || writer.tree.node(&to).is_some() {
            to = list.child(&writer.style.labels.next()?)?;
        }
    }
    writer.edits.push(Edit::Move {
        path,
        to: to.clone(),
        position: Some(position.clone()),
    });
    Ok(to)
}

/// Prepares a bag for a new child, and returns its path and whether it is a list. Any kind of list becomes a marked bag.
/// A missing bag gets the `shape`, which is a list by default. If the shape is a list, other content is refused.
fn open_bag(
    writer: &mut Writer<'_>,
    path: &Path<'static>,
    shape: Option<Shape>,
) -> Result<(Path<'static>, bool), PlanError> {
    if path.query().is_some() {
        return Err(invalid(format!(
            "{path} selects attributes, which have no children"
        )));
    }
    let old = writer.tree.stored_node(path);
    old.map_or(Ok(()), files::refuse_file)?;
    let path = by_labels(path, old);
    let edit = match old {
        Some(old) if old.stored_value() != Some(&Value::Null) => match old.stored_value() {
            Some(Value::List(_)) => Some(opening(path.clone(), old)?),
            None if marks::is_marked_list(old) => return Ok((path, true)),
            _ => list_mark(old),
        },
        _ if shape == Some(Shape::Object) => None,
        _ => {
            // Unlike a `set`, a merge keeps the TTL of a null.
            let (path, branch) = (path.clone(), Branch::new());
            writer.edits.push(Edit::Merge {
                path: path.clone(),
                branch,
            });
            Some(marking(path, Shape::List))
        }
    };
    if edit.is_none() && shape == Some(Shape::List) {
        return Err(PlanErrorKind::BadPosition.because(format!(
            "`{path}` is not a list: write `[]` there before the first append"
        )));
    }
    let is_list = edit.is_some();
    writer.updated.extend(
        old.filter(|old| is_list && !old.is_bag())
            .map(|_| path.clone()),
    );
    writer.edits.extend(edit);
    Ok((path, is_list))
}

/// Returns the edit that turns a list of scalars into a bag. Each replica gives the items the same labels.
pub(crate) fn opening(path: Path<'static>, list: BagNode<'_>) -> Result<Edit, PlanError> {
    let values = list
        .stored_value()
        .and_then(Value::as_list)
        .unwrap_or_default();
    let rows =
        marks::scalar_rows(values).ok_or_else(|| invalid("the list is too large to be edited"))?;
    let mut attributes = list.attributes().clone();
    attributes.merge(&marks::attribute(marks::SHAPE, Shape::List.name()));
    Ok(Edit::Set {
        path,
        content: Some(rows.into()),
        attributes: Some(attributes),
        position: None,
        overwrite: false,
    })
}

/// Returns the edit that marks a bag which is a list only by its labels 0, 1, 2 …, and would not be one after a gap.
pub(crate) fn list_mark(bag: BagNode<'_>) -> Option<Edit> {
    let is_unmarked_list = Shape::of(bag.attributes()).is_none() && marks::items(bag).is_some();
    is_unmarked_list.then(|| marking(bag.path(), Shape::List))
}

pub(crate) fn marking(path: Path<'static>, shape: Shape) -> Edit {
    let attributes = marks::attribute(marks::SHAPE, shape.name());
    Edit::SetAttributes { path, attributes }
}
