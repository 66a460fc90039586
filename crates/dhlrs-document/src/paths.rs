//! Follows the path of a write through the lists on its way.

use dhlrs_bag::marks::{self, Shape};
use dhlrs_bag::{Bag, BagNode, Branch, Value};
use dhlrs_path::{Path, Step};

use crate::dotted::check_dotted;
use crate::error::{PlanError, PlanErrorKind, invalid};
use crate::files;
use crate::planter::Style;

/// The bag nodes on its path that a step may create.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reach {
    /// The step creates nothing.
    Existing,
    /// The step writes a part of an item, so it creates no item.
    Part,
    /// The step writes whole content, so the last step of its path may be the position after the last item.
    Whole,
    /// The step means to create whole content, so the last step may also be the label of a new item.
    New,
}

/// The result of following a path.
#[derive(Default)]
pub(crate) struct Place {
    /// The path with the label of an item in place of each number. `None`: the given path applies.
    pub(crate) path: Option<Path<'static>>,
    /// Whether the result depends on the positions of items.
    pub(crate) counts_items: bool,
    /// Whether the last step is a new item at the end of its list.
    pub(crate) appends: bool,
    /// The bags that get their key `0`, and must not become lists by it.
    pub(crate) objects: Vec<Path<'static>>,
    /// A list of scalars that must become a bag before the path can be followed further.
    pub(crate) flat_list: Option<Path<'static>>,
}

pub(crate) fn follow(
    tree: &Bag,
    style: Style<'_>,
    given: &Path<'static>,
    reach: Reach,
) -> Result<Place, PlanError> {
    check_dotted(tree, given, style.context.scopes, reach != Reach::Existing)?;
    let mut place = Place::default();
    let mut bag = tree.root();
    for (depth, step) in given.steps().enumerate() {
        let child = match step.label() {
            Some(label) => bag.child(label),
            None => bag.stored_node(&given.head(depth + 1).tail(1)),
        };
        if let Some(child) = child {
            bag = child;
            continue;
        }
        if reach != Reach::Existing {
            files::refuse_file(bag)?;
        }
        let is_whole = matches!(reach, Reach::Whole | Reach::New)
            && depth + 1 == given.depth()
            && given.query().is_none();
        let number = step.label().filter(|label| marks::is_number(label));
        if let Some(list) = bag.stored_value().filter(|value| value.as_list().is_some()) {
            place.counts_items = true;
            if names_scalar(list, &step, is_whole) {
                place.flat_list = Some(bag.path());
            } else if let Some(number) = number.filter(|_| reach != Reach::Existing) {
                return Err(no_position(bag, number));
            }
            break;
        }
        let Some(label) = step.label() else {
            break;
        };
        if !marks::is_marked_list(bag) {
            let path = place.path.as_ref().unwrap_or(given);
            let unmarked = depth + usize::from(Shape::of(bag.attributes()).is_some());
            let zeros = path.steps().enumerate().skip(unmarked);
            let zeros =
                zeros.filter(|(_, step)| reach != Reach::Existing && step.label() == Some("0"));
            place.objects = zeros
                .map(|(depth, _)| path.head(depth).into_owned())
                .collect();
            break;
        }
        place.counts_items |= number.is_some();
        let mut relabel = |label: &str| {
            place.path = marks::with_label(place.path.as_ref().unwrap_or(given), depth, label);
            let too_long = || PlanErrorKind::TooLarge.because(format!("{given} is too long"));
            place.path.as_ref().map(drop).ok_or_else(too_long)
        };
        let Some(number) = number else {
            let is_drafted = || {
                bag.path()
                    .child(label)
                    .is_ok_and(|item| (style.context.is_drafted)(&item))
            };
            return match marks::is_item(label) {
                _ if reach == Reach::Existing => Ok(place),
                false => Err(named_child(bag, label)),
                true if is_whole && (reach == Reach::New || style.context.may_copy) => Ok(place),
                true if is_drafted() => Ok(place),
                true => Err(removed_item(bag, label)),
            };
        };
        if let Some(item) = marks::by_number(bag, number) {
            relabel(item.label())?;
            bag = item;
            continue;
        }
        let has_numbers = !bag.is_empty() && marks::by_number(bag, "0").is_none();
        let last = marks::child_at(bag, -1).and_then(|last| last.label().parse::<u64>().ok());
        let is_end = is_whole && number.parse() == Ok(bag.len());
        if is_end && !has_numbers {
            relabel(&style.labels.next()?)?;
        } else if has_numbers && !(is_end && last == Some(bag.len() - 1)) {
            return Err(no_label(bag, number));
        } else if !is_end && reach != Reach::Existing {
            return Err(no_position(bag, number));
        }
        place.appends = is_end;
        break;
    }
    Ok(place)
}

/// Whether a step names an item of a list of scalars, or, if `may_append`, the end of the list.
fn names_scalar(list: &Value, step: &Step<'_>, may_append: bool) -> bool {
    let end = || list.as_list().map(|items| items.len().to_string());
    marks::scalar_item(list, step).is_some()
        || matches!(step, Step::Value(_))
        || may_append && step.label() == end().as_deref()
}

/// Refuses a merge that would hide a file, or give a list a child other than an item with an opaque label.
pub(crate) fn check_merge(top: BagNode<'_>, branch: &Branch) -> Result<(), PlanError> {
    let mut bags = vec![Some(top)];
    for row in branch.rows() {
        bags.truncate(usize::from(row.depth) + 1);
        let bag = bags.last().copied().flatten();
        let child = bag.and_then(|bag| bag.child(&row.label));
        if let Some(list) = bag.filter(|bag| child.is_none() && marks::is_marked_list(*bag)) {
            check_label(list, &row.label)?;
        }
        let overwritten = child.filter(|_| row.value != Some(Value::Null));
        bag.into_iter()
            .chain(overwritten)
            .try_for_each(files::refuse_file)?;
        bags.push(child);
    }
    Ok(())
}

/// Refuses a label that a new child of this list cannot have.
pub(crate) fn check_label(list: BagNode<'_>, label: &str) -> Result<(), PlanError> {
    if marks::is_number(label) {
        return Err(no_label(list, label));
    }
    marks::is_item(label)
        .then_some(())
        .ok_or_else(|| named_child(list, label))
}

fn named_child(list: BagNode<'_>, label: &str) -> PlanError {
    let list = list.path();
    invalid(format!(
        "`{list}` is a list, so it cannot have a child named `{label}`: append an item, or name one by its position, as \
         in `{list}.0`"
    ))
}

fn removed_item(list: BagNode<'_>, label: &str) -> PlanError {
    PlanErrorKind::Missing.because(format!(
        "no item of the list `{}` has the label {label}: it was removed, or moved to another list",
        list.path()
    ))
}

fn no_label(list: BagNode<'_>, number: &str) -> PlanError {
    PlanErrorKind::BadPosition.because(format!(
        "no item of the list `{}` has the label {number}: `#{number}` names the item at that position",
        list.path()
    ))
}

fn no_position(list: BagNode<'_>, number: &str) -> PlanError {
    PlanErrorKind::BadPosition.because(format!(
        "the list `{}` has no item #{number}: append a whole item first",
        list.path()
    ))
}
