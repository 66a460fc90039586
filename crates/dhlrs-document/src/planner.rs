//! Plans the steps of a write, each on the result of the steps before it.

mod fork;
mod plain_set;

use std::borrow::Cow;

use dhlrs_bag::document::{Action, Document};
use dhlrs_bag::marks::{self, Shape};
use dhlrs_bag::{
    Bag, BagNode, Branch, Content, Edit, GuardedEdit, NodeId, Position, Precondition, Value,
};
use dhlrs_path::{Path, Step};

use crate::Context;
use crate::content::{Writer, by_labels};
use crate::error::{PlanError, PlanErrorKind, invalid};
use crate::files;
use crate::import::{self, ImportPlan};
use crate::items::{self, list_mark, marking, opening};
use crate::labels::UniqueLabels;
use crate::patch::patch;
use crate::paths::{Place, Reach, check_label, check_merge, follow};
use crate::planter::Style;
use crate::server_time::with_time;
use crate::whole::is_whole_step;
use fork::Fork;
use plain_set::{keep_type, replace_file, save_of_list};

/// The plain edits of a write. They are valid only for the tree that they were planned on.
#[derive(Debug, Default)]
pub struct Plan<'a> {
    /// Each edit, with the index of its step. A step that needs no change is borrowed.
    pub edits: Vec<(usize, Cow<'a, GuardedEdit>)>,
    /// The additions to numbers, which follow the edits. Each has the index of its step.
    pub adds: Vec<(usize, Path<'static>, Value)>,
    /// The bag nodes that were written as a difference. At and below them, new content keeps its TTL.
    pub updated: Vec<Path<'static>>,
    /// The paths whose new content a replica writes whole.
    pub whole: Vec<Path<'static>>,
    /// The bag nodes whose own TTL ends, although no edit replaces them.
    pub cleared: Vec<(Path<'static>, NodeId)>,
    /// The given and the resolved path of each `set` with a position. Afterwards, the given one may select another item.
    pub repositioned: Vec<(Path<'static>, Path<'static>)>,
    /// The path of the last inserted or moved item.
    pub item: Option<Path<'static>>,
    /// The steps that a batch has left out.
    pub skipped: Vec<PlanError>,
    /// The number of bag nodes of an import that are left out, beyond one for each error in `skipped`.
    pub skipped_below: u64,
}

impl Plan<'_> {
    #[must_use]
    pub fn into_edits(self) -> Vec<GuardedEdit> {
        self.edits
            .into_iter()
            .map(|(_, edit)| edit.into_owned())
            .collect()
    }
}

/// Turns the steps of a write into plain edits of `tree`.
///
/// The work is nearly linear in the size of the documents and of the content that they replace. Only content that is too
/// large to be compared is refused here: the tree validates the edits.
pub fn plan<'a>(
    tree: &Bag,
    steps: &'a [GuardedEdit],
    context: &Context<'_>,
) -> Result<Plan<'a>, PlanError> {
    let labels = UniqueLabels::new(context.seed, tree.revision());
    let mut planner = Planner {
        fork: Fork::new(tree),
        style: Style {
            context,
            labels: &labels,
            is_typed: false,
            is_update: false,
            is_copy: false,
            seen: None,
            changed: None,
        },
        plan: Plan::default(),
        step: 0,
    };
    planner.plan.edits.reserve_exact(steps.len());
    for (index, step) in steps.iter().enumerate() {
        planner.step = index;
        let checked = if context.is_batch {
            check_record(tree, step)
        } else {
            Ok(())
        };
        match checked
            .and_then(|()| planner.step(step))
            .map_err(|error| PlanError {
                step: index,
                ..error
            }) {
            Err(error) if context.is_batch => planner.plan.skipped.push(error),
            result => result?,
        }
    }
    Ok(planner.plan)
}

/// Checks the revision of a step against the descendants of its bag node. For a transaction, the store has done so.
fn check_record(tree: &Bag, step: &GuardedEdit) -> Result<(), PlanError> {
    let Some(Precondition::Revision(since)) = step.precondition else {
        return Ok(());
    };
    let given = step.edit.path().without_query();
    let path = marks::by_numbers(tree, &given).unwrap_or_else(|| given.into_owned());
    let is_newer = |node: BagNode<'_>| {
        node.stored_walk()
            .any(|below| below.node.revision() > since)
    };
    if tree.stored_node(&path).is_some_and(is_newer) {
        return Err(PlanErrorKind::PreconditionFailed.because(format!(
            "{path} has changed since revision {since}: read again"
        )));
    }
    Ok(())
}

/// Returns an edit that changes nothing, and is refused unless the condition holds for the bag node.
#[must_use]
pub fn check_edit(path: &Path<'_>, condition: Precondition) -> GuardedEdit {
    let path = path.without_query().into_owned();
    let edit = match condition {
        Precondition::Missing => Edit::Remove { path },
        Precondition::Present | Precondition::Revision(_) | Precondition::OwnRevision(_) => {
            Edit::Set {
                path,
                content: None,
                attributes: None,
                position: None,
                overwrite: false,
            }
        }
    };
    let precondition = Some(condition);
    GuardedEdit { edit, precondition }
}

/// Returns the position that gives the item this index. -1 is the end.
#[must_use]
pub const fn position_at(index: i64) -> Position {
    match index {
        -1 => Position::Last,
        ..-1 => Position::At(index + 1),
        _ => Position::At(index),
    }
}

/// Whether an edit of a later step replaces, removes or moves the number of an add, or a bag around it.
fn overwrites_add(
    tree: &Bag,
    later: &GuardedEdit,
    adds: &[(usize, Path<'static>, Value)],
    step: usize,
) -> bool {
    let changes_content = match &later.edit {
        Edit::Set { content, .. } => content.is_some(),
        Edit::Remove { .. } => later.precondition != Some(Precondition::Missing),
        Edit::Move { path, to, .. } => path != to,
        Edit::SetAttributes { .. } | Edit::Merge { .. } | Edit::Sort { .. } => false,
        _ => true,
    };
    let given = later.edit.path();
    let path = by_labels(given, tree.stored_node(given));
    let mut earlier = adds.iter().filter(|(own, ..)| *own < step);
    changes_content
        && given.query().is_none()
        && earlier.any(|(_, added, _)| added.starts_with(&path) || path.starts_with(added))
}

struct Planner<'a, 't> {
    fork: Fork<'t>,
    style: Style<'t>,
    plan: Plan<'a>,
    /// The index of the step that is being planned.
    step: usize,
}

impl<'a> Planner<'a, '_> {
    fn step(&mut self, step: &'a GuardedEdit) -> Result<(), PlanError> {
        let before = self.plan.edits.len();
        self.convert(step)?;
        let (tree, adds) = (self.fork.tree(), &self.plan.adds);
        let mut edits = self.plan.edits[before..].iter();
        if !adds.is_empty() && edits.any(|(_, edit)| overwrites_add(tree, edit, adds, self.step)) {
            return Err(invalid(
                "`add` steps are applied last, so this step must come before the `add` that it affects",
            ));
        }
        Ok(())
    }

    /// Records the bag node that a `set` with a position means.
    fn note_position(&mut self, given: &Path<'static>, placed: &Path<'static>) {
        let placed = by_labels(placed, self.fork.tree().stored_node(placed));
        if placed != *given {
            self.plan.repositioned.push((given.clone(), placed));
        }
    }

    /// Records a [`Whole`](Action::Whole) step. Returns whether the edit is one.
    fn take_whole(&mut self, edit: &Edit) -> bool {
        let is_whole = is_whole_step(edit);
        if is_whole && self.style.context.is_replica {
            self.plan.whole.push(edit.path().clone());
        }
        is_whole
    }

    /// Makes a replica write a record whole if it must be new, so that it does not mix with another replica's record.
    fn create_whole(&mut self, path: &Path<'static>, condition: Option<Precondition>) {
        if self.style.context.is_replica && condition == Some(Precondition::Missing) {
            self.plan.whole.push(path.clone());
        }
    }

    fn convert(&mut self, step: &'a GuardedEdit) -> Result<(), PlanError> {
        if self.take_whole(&step.edit) {
            self.push_all(
                step.precondition
                    .map(|condition| check_edit(step.edit.path(), condition)),
            );
            return Ok(());
        }
        if let Edit::Document { path, action } = &step.edit {
            let action = with_time(action, self.style.context.server_time)?;
            return self.document(path, &action, step.precondition);
        }
        if self.style.context.is_literal {
            self.plan.edits.push((self.step, Cow::Borrowed(step)));
            return Ok(());
        }
        if let Edit::Move {
            path,
            to,
            position: None,
        } = &step.edit
            && let Some(action) = self.move_to_position(to)?
        {
            return self.document(path, &action, step.precondition);
        }
        let context = self.style.context;
        if context.is_replica
            && context.is_untyped
            && let Some(action) = save_of_list(self.fork.tree(), &step.edit)
        {
            return self.document(step.edit.path(), &action, step.precondition);
        }
        self.plain(step)
    }

    fn plain(&mut self, step: &'a GuardedEdit) -> Result<(), PlanError> {
        let given = step.edit.path();
        let mut precondition = step.precondition;
        let reach = match &step.edit {
            _ if precondition.is_some_and(|own| own != Precondition::Missing) => Reach::Existing,
            Edit::Set {
                content: Some(_), ..
            }
            | Edit::SetResolver { .. } => precondition.map_or(Reach::Whole, |_| Reach::New),
            Edit::Set { .. } | Edit::SetAttributes { .. } | Edit::Merge { .. } => Reach::Part,
            _ => Reach::Existing,
        };
        let place = self.place(given, reach, &mut precondition)?;
        let mut planned = Cow::Borrowed(step);
        if let Some(path) = place.path {
            *planned.to_mut().edit.path_mut() = path;
        }
        if precondition != step.precondition {
            planned.to_mut().precondition = precondition;
        }
        if self.style.context.is_untyped {
            keep_type(self.fork.tree(), &mut planned)?;
        }
        replace_file(self.fork.tree(), &mut planned);
        if let Edit::Move { to, .. } = &step.edit {
            let placed = self.destination(given, to, planned.edit.path())?;
            if let Some(placed) = placed
                && let Edit::Move { to, .. } = &mut planned.to_mut().edit
            {
                *to = placed;
            }
        }
        if place.appends
            && let Edit::Set { position, .. } | Edit::SetResolver { position, .. } =
                &mut planned.to_mut().edit
        {
            position.get_or_insert(Position::Last);
        }
        if let Edit::Set {
            path,
            position: Some(_),
            ..
        } = &planned.edit
        {
            self.note_position(given, path);
        }
        let path = planned.edit.path();
        if let Edit::Set {
            content: Some(Content::Branch(branch)),
            ..
        } = &planned.edit
        {
            let has_value = branch
                .rows()
                .iter()
                .any(|row| row.depth == 0 && row.value.is_some());
            self.create_whole(path, precondition.filter(|_| has_value));
        }
        let node = || {
            self.fork
                .tree()
                .stored_node(path)
                .filter(|_| path.query().is_none())
        };
        let (mut before, mut after) = (None, None);
        match &planned.edit {
            Edit::Set {
                position: Some(position),
                ..
            } => {
                after = node().map(|node| Edit::Move {
                    path: node.path(),
                    to: node.path(),
                    position: Some(position.clone()),
                });
            }
            // A path below a null makes it a bag again, which must not be a list.
            Edit::Set {
                content: Some(Content::Value(Value::Null)),
                ..
            } => {
                after = node().filter(|old| marks::is_marked_list(*old)).map(|old| {
                    Edit::SetAttributes {
                        path: old.path(),
                        attributes: marks::attribute(marks::SHAPE, Value::Null),
                    }
                });
            }
            Edit::SetAttributes { attributes, .. } if files::blob_of(attributes).is_some() => {
                before = node().map(files::vacate).transpose()?.flatten();
            }
            Edit::Merge { branch, .. } => node().map_or(Ok(()), |bag| check_merge(bag, branch))?,
            Edit::Rename { label, .. } => {
                let list = node()
                    .filter(|node| node.label() != label)
                    .and_then(|node| node.parent());
                let list = list.filter(|list| marks::is_marked_list(*list));
                list.map_or(Ok(()), |list| check_label(list, label))?;
            }
            // A writer that counts the children takes the bag for a list. A number alone may be a key.
            Edit::Remove { .. } | Edit::Move { .. }
                if matches!(path.last(), Some(Step::Index(_)))
                    && precondition != Some(Precondition::Missing) =>
            {
                before = node().and_then(|item| list_mark(item.parent()?));
            }
            _ => {}
        }
        // In a batch, the added edits would follow even a refused edit.
        if let Some(condition) =
            precondition.filter(|_| after.is_some() || !place.objects.is_empty())
        {
            self.require(path, condition)?;
        }
        self.push_all(before);
        self.plan.edits.push((self.step, planned));
        self.push_all(after);
        self.mark_objects(place.objects);
        Ok(())
    }

    fn document(
        &mut self,
        given: &Path<'static>,
        action: &Action,
        mut precondition: Option<Precondition>,
    ) -> Result<(), PlanError> {
        let reach = match action {
            Action::Set(..) if precondition.is_none() => Reach::Whole,
            Action::Set(..) if precondition == Some(Precondition::Missing) => Reach::New,
            _ if action.may_create() && precondition != Some(Precondition::Present) => Reach::Part,
            _ => Reach::Existing,
        };
        let place = self.place(given, reach, &mut precondition)?;
        let path = place.path.as_ref().unwrap_or(given);
        let mut list = None;
        if let Action::Move {
            list: Some(given), ..
        } = action
        {
            list = Some(
                self.place(given, Reach::Part, &mut None)?
                    .path
                    .unwrap_or_else(|| given.clone()),
            );
        }
        precondition.map_or(Ok(()), |condition| self.require(path, condition))?;
        if let Action::Set(Document::Object(fields), _) = action {
            let has_value = fields
                .iter()
                .any(|(_, field)| !matches!(field, Document::Object(_)));
            self.create_whole(path, precondition.filter(|_| has_value));
        }
        if matches!(action, Action::Set(_, placement) if placement.position.is_some()) {
            self.note_position(given, path);
        }
        let tree = self.fork.tree();
        let mut writer = Writer::new(tree, self.style);
        let mut import = ImportPlan::default();
        match action {
            Action::Import(part) => {
                import = import::plan_step(tree, path, part)?;
                writer.edits = std::mem::take(&mut import.edits);
                writer.updated.push(path.clone());
            }
            Action::Set(document, placement) if place.appends && placement.position.is_none() => {
                let mut placement = placement.clone();
                placement.position = Some(Position::Last);
                writer.set(path, document, &placement)?;
            }
            Action::Set(document, placement) => writer.set(path, document, placement)?,
            Action::Update(document) => writer.update(path, document)?,
            Action::Save { base, value } => writer.save(given, path, base, value)?,
            Action::Patch(document) => patch(&mut writer, path, document)?,
            Action::Insert {
                item,
                label,
                placement,
                shape,
            } => {
                let label = label.clone().map_or_else(|| self.style.labels.next(), Ok)?;
                self.plan.item = Some(items::insert(
                    &mut writer,
                    path,
                    (label, item),
                    placement,
                    *shape,
                )?);
            }
            Action::Move { position, .. } => {
                self.plan.item = Some(items::shift(&mut writer, path, list.as_ref(), position)?);
            }
            Action::Add(amount) => {
                let node = tree.stored_node(path).filter(|_| path.query().is_none());
                node.map_or(Ok(()), files::refuse_file)?;
                let bags = place.objects.iter().map(|bag| Edit::Merge {
                    path: bag.clone(),
                    branch: Branch::new(),
                });
                writer.edits.extend(bags);
                let path = by_labels(path, tree.stored_node(path));
                self.plan.adds.push((self.step, path, amount.clone()));
            }
            Action::Whole => {}
            Action::RequireNoChildren => {
                let node = tree
                    .stored_node(path)
                    .filter(|_| !path.is_root() && path.query().is_none());
                if node.is_some_and(|node| node.stored_len() > 0) {
                    return Err(PlanErrorKind::HasChildren.because(given));
                }
            }
        }
        let Writer {
            mut edits,
            updated,
            cleared,
            ..
        } = writer;
        edits.retain(|edit| !self.take_whole(edit));
        self.plan.updated.extend(updated);
        self.plan.cleared.extend(cleared);
        let mut edits = Vec::from_iter(edits.into_iter().map(GuardedEdit::from));
        // The store needs the precondition too: a write that has read a bag node keeps its TTL.
        match (precondition, edits.first_mut()) {
            (Some(_), Some(first)) if first.edit.path() == path => {
                first.precondition = precondition
            }
            (Some(condition @ Precondition::Revision(_)), _) => {
                edits.insert(0, check_edit(path, condition))
            }
            _ => {}
        }
        self.push_all(edits);
        self.mark_objects(place.objects);
        self.finish_import(import)
    }

    /// Attaches the files of an import, and reports the branches that it leaves out. Only a batch can leave any out.
    fn finish_import(&mut self, mut import: ImportPlan) -> Result<(), PlanError> {
        for (path, description) in import.files {
            let attached = self.document(&path, &Action::set(description), None);
            let named = |error: PlanError| error.kind.because(format!("{path}: {}", error.message));
            import
                .skipped
                .extend(attached.err().map(|error| (1, named(error))));
        }
        for (nodes, error) in import.skipped {
            if !self.style.context.is_batch {
                return Err(error);
            }
            self.plan.skipped_below += nodes - 1;
            let step = self.step;
            self.plan.skipped.push(PlanError { step, ..error });
        }
        Ok(())
    }

    /// Follows a path, and opens the list of scalars that it leads into. That list answers a precondition on a revision
    /// for its item.
    fn place(
        &mut self,
        path: &Path<'static>,
        reach: Reach,
        precondition: &mut Option<Precondition>,
    ) -> Result<Place, PlanError> {
        self.fork.catch_up_at(path, &self.plan.edits);
        let mut place = follow(self.fork.tree(), self.style, path, reach);
        if place.as_ref().map_or(true, |place| place.counts_items)
            && self.fork.catch_up(&self.plan.edits)
        {
            place = follow(self.fork.tree(), self.style, path, reach);
        }
        let Ok(Place {
            flat_list: Some(list),
            ..
        }) = place
        else {
            return place;
        };
        if let Some(condition @ Precondition::Revision(_)) = *precondition {
            self.require(&list, condition)?;
            *precondition = Some(Precondition::Present);
        }
        let node = self.fork.tree().stored_node(&list);
        let edit = node.map(|node| opening(list.clone(), node)).transpose()?;
        self.push_all(edit);
        self.plan.updated.push(list);
        self.fork.catch_up(&self.plan.edits);
        follow(self.fork.tree(), self.style, path, reach)
    }

    /// Converts a move to `list.#2`, or to `list.2` of a list, into the move to that position.
    fn move_to_position(&mut self, to: &Path<'static>) -> Result<Option<Action>, PlanError> {
        let (Some(list), Some(last), None) = (to.parent(), to.last(), to.query()) else {
            return Ok(None);
        };
        let list = list.into_owned();
        let index = match (&last, last.label()) {
            (Step::Index(index), _) => Some(*index),
            (_, Some(label)) if marks::is_number(label) => {
                let placed = self.place(&list, Reach::Existing, &mut None)?.path;
                let bag = self
                    .fork
                    .tree()
                    .stored_node(placed.as_ref().unwrap_or(&list));
                let is_list = bag.is_some_and(|bag| {
                    marks::is_marked_list(bag) || matches!(bag.stored_value(), Some(Value::List(_)))
                });
                label.parse().ok().filter(|_| is_list)
            }
            _ => None,
        };
        Ok(index.map(|index| Action::Move {
            list: Some(list),
            position: position_at(index),
        }))
    }

    /// Returns the path that a bag node moves to. `None`: the given one applies.
    fn destination(
        &mut self,
        from: &Path<'static>,
        to: &Path<'static>,
        placed_from: &Path<'static>,
    ) -> Result<Option<Path<'static>>, PlanError> {
        if from == to {
            return Ok((placed_from != to).then(|| placed_from.clone()));
        }
        Ok(self.place(to, Reach::New, &mut None)?.path)
    }

    /// Refuses the step unless the bag node meets the condition.
    fn require(&self, path: &Path<'static>, condition: Precondition) -> Result<(), PlanError> {
        let why = match (condition, self.fork.tree().stored_node(path)) {
            (Precondition::Missing, Some(_)) => "the node already exists".to_owned(),
            (Precondition::Present, None) => "the node is missing".to_owned(),
            (Precondition::Revision(last) | Precondition::OwnRevision(last), node)
                if node.is_none_or(|node| node.revision() > last) =>
            {
                format!("the node has changed since revision {last}, or is missing")
            }
            _ => return Ok(()),
        };
        Err(PlanErrorKind::PreconditionFailed
            .because(format!("the precondition failed at {path}: {why}")))
    }

    fn mark_objects(&mut self, bags: Vec<Path<'static>>) {
        self.push_all(bags.into_iter().map(|bag| marking(bag, Shape::Object)));
    }

    fn push_all(&mut self, edits: impl IntoIterator<Item = impl Into<GuardedEdit>>) {
        let edits = edits
            .into_iter()
            .map(|edit| (self.step, Cow::Owned(edit.into())));
        self.plan.edits.extend(edits);
    }
}
