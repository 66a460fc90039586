//! Plans on a caller's copy of a bag node: the update of a Rust value, and a write that is too large for the store to plan.

use dhlrs_bag::document::{Action, Document};
use dhlrs_bag::{Attributes, Bag, BagNode, Content, Edit, GuardedEdit, TypedError};
use dhlrs_path::Path;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::base::{self, by_key};
use crate::content::Writer;
use crate::context::RebaseText;
use crate::error::{PlanError, PlanErrorKind, invalid};
use crate::labels::UniqueLabels;
use crate::planter::Style;
use crate::seen::{Seen, pair};
use crate::server_time::{refuse_in_copy, written};
use crate::whole::is_whole_step;
use crate::{Context, LabelSeed, sources};

/// The maximum number of edits in a difference. It leaves room in a request for the caller's other edits.
const EDITS_MAX: usize = 3_968;

/// A copy of a stored bag node. The edits that are planned on it need a literal write, with a guard on the revision of
/// the copy.
#[derive(Clone, Debug)]
pub struct StoredCopy {
    /// The bag node's path in the store.
    path: Path<'static>,
    /// The bag node's path in `bag`.
    inner: Path<'static>,
    bag: Bag,
}

impl StoredCopy {
    /// `content` is `None` if the bag node is missing.
    pub fn new(
        path: Path<'static>,
        content: Option<Content>,
        attributes: Attributes,
    ) -> Result<Self, PlanError> {
        // Errors name the bag node by its label.
        let inner = Path::from_labels(
            path.last()
                .iter()
                .map(|step| step.label().unwrap_or("value")),
        )?;
        let mut bag = Bag::new();
        if content.is_some() {
            bag.edit(Edit::Set {
                path: inner.clone(),
                content,
                attributes: Some(attributes),
                position: None,
                overwrite: false,
            })?;
        }
        Ok(Self { path, inner, bag })
    }

    pub fn of(node: BagNode<'_>) -> Result<Self, PlanError> {
        let content = node
            .value()
            .cloned()
            .map_or_else(|| node.branch().into(), Content::Value);
        Self::new(node.path(), Some(content), node.attributes().clone())
    }

    /// Plans a `Set`, an `Update` or a `Save`. `given` is the caller's path.
    pub fn plan(
        &self,
        given: &Path<'_>,
        action: &Action,
        seed: LabelSeed<'_>,
    ) -> Result<Vec<GuardedEdit>, PlanError> {
        written(action).map_or(Ok(()), refuse_in_copy)?;
        let mut edits = self.write(seed, None, |writer| match action {
            Action::Set(document, placement) => writer.set(&self.inner, document, placement),
            Action::Update(document) => writer.update(&self.inner, document),
            Action::Save { base, value } => {
                let stored = self.node().map(Document::of);
                let stored = stored.map_or_else(|| base::missing(&self.path, base).cloned(), Ok)?;
                base::check_position(given, &self.path, base, || stored.clone())?;
                let merged = base::merged(&self.path, base, value, &stored, &|_, _| None)?;
                writer.update(&self.inner, &merged)
            }
            _ => Err(invalid("only the store can plan this step")),
        })?;
        // A large document may be written in parts, and a part cannot be a whole value.
        edits.retain(|edit| !is_whole_step(edit));
        self.outer(edits, EDITS_MAX)
    }

    fn node(&self) -> Option<BagNode<'_>> {
        self.bag.node(&self.inner)
    }

    fn write(
        &self,
        seed: LabelSeed<'_>,
        seen: Option<&Seen<'_>>,
        write: impl FnOnce(&mut Writer<'_>) -> Result<(), PlanError>,
    ) -> Result<Vec<Edit>, PlanError> {
        let style = Style {
            context: &Context::default(),
            labels: &UniqueLabels::new(seed, 0),
            is_typed: seen.is_some(),
            is_update: false,
            is_copy: true,
            changed: None,
            seen,
        };
        let mut writer = Writer::new(&self.bag, style);
        write(&mut writer)?;
        Ok(writer.edits)
    }

    /// Returns the copy after the edits.
    fn edited(&self, edits: &[Edit]) -> Result<Bag, PlanError> {
        let mut bag = self.bag.clone();
        for edit in edits {
            match edit {
                Edit::Document { path, action } if let Action::Update(list) = &**action => bag
                    .edit(Edit::set(
                        path.clone(),
                        list.clone().into_value().unwrap_or_default(),
                    ))?,
                edit if is_whole_step(edit) => continue,
                edit => bag.edit(edit.clone())?,
            };
        }
        Ok(bag)
    }

    /// Gives edits of the copy their paths in the store. Too many edits become one update of the bag around them.
    fn outer(&self, mut edits: Vec<Edit>, edits_max: usize) -> Result<Vec<GuardedEdit>, PlanError> {
        if edits.len() > edits_max {
            let bag = self.edited(&edits)?;
            let mut around = edits[0].path().clone();
            while bag.node(&around).is_none()
                || edits
                    .iter()
                    .flat_map(Edit::paths)
                    .any(|path| !path.starts_with(&around))
            {
                around = around.parent().unwrap_or_default().into_owned();
            }
            let document = bag.node(&around).map_or(Document::NULL, Document::of);
            edits = vec![Edit::document(around, Action::Update(document))];
        }
        let outer = |path: &Path<'_>| {
            match path.depth() - self.inner.depth() {
                // A joined path would lose the mark of dotted text.
                0 if self.path.is_dotted() => Ok(self.path.without_query().into_owned()),
                below => self.path.join(&path.tail(below)),
            }
        };
        for edit in &mut edits {
            *edit.path_mut() = outer(edit.path())?;
            if let Edit::Move { to, .. } = edit {
                *to = outer(to)?;
            }
        }
        Ok(edits.into_iter().map(GuardedEdit::from).collect())
    }
}

/// The content from which the update of a Rust value began.
#[derive(Clone, Debug)]
pub struct Basis {
    copy: StoredCopy,
    /// The old content as the type sees it.
    seen: Document,
    /// Returns stored content as the type sees it. `None`: the content does not have that type.
    see: fn(BagNode<'_>) -> Option<Document>,
}

impl Basis {
    /// `value` must have been read from `copy`.
    pub fn new<T: Serialize + DeserializeOwned>(
        copy: StoredCopy,
        value: &T,
    ) -> Result<Self, TypedError> {
        Ok(Self::seen_as::<T>(copy, Document::from_type(value)?))
    }

    /// Like [`new`](Self::new), with the document of the value.
    #[must_use]
    pub fn seen_as<T: Serialize + DeserializeOwned>(copy: StoredCopy, seen: Document) -> Self {
        Self {
            copy,
            seen,
            see: |node| Document::from_type(&node.to_type::<T>().ok()?).ok(),
        }
    }

    #[must_use]
    pub const fn seen(&self) -> &Document {
        &self.seen
    }

    /// Returns the old content with the changes that lead from `base` to `value`. `given` is the caller's path.
    pub fn merged(
        &self,
        given: &Path<'_>,
        base: &Document,
        value: &Document,
        rebase: RebaseText<'_>,
    ) -> Result<Document, PlanError> {
        refuse_in_copy(value)?;
        base::check_position(given, &self.copy.path, base, || self.seen.clone())?;
        base::merged(&self.copy.path, base, value, &self.seen, rebase)
    }

    /// Returns the edits that store the new value, and keep all that the type does not declare.
    pub fn difference(
        &self,
        new: &Document,
        seed: LabelSeed<'_>,
    ) -> Result<Vec<GuardedEdit>, PlanError> {
        self.difference_within(new, seed, EDITS_MAX)
    }

    /// Like [`difference`](Self::difference), with another limit on the number of edits.
    pub fn difference_within(
        &self,
        new: &Document,
        seed: LabelSeed<'_>,
        edits_max: usize,
    ) -> Result<Vec<GuardedEdit>, PlanError> {
        refuse_in_copy(new)?;
        let copy = &self.copy;
        let seen = copy
            .node()
            .map(|old| pair(old, &self.seen))
            .unwrap_or_default();
        let edits = copy.write(seed, Some(&seen), |writer| writer.update(&copy.inner, new))?;
        // A changed field that is stored under an alias would appear twice, or survive its removal.
        if copy.node().is_some_and(|old| old.is_bag()) {
            let read = copy.edited(&edits)?.node(&copy.inner).and_then(self.see);
            if read.is_none_or(|read| has_more(&read, new)) {
                return Err(PlanErrorKind::WrongType.because(format!(
                    "{}: cannot update a field that is stored under a different name than it is serialized with, such \
                     as an alias. Rename it in the store, or replace the whole value with `set_from`",
                    copy.path
                )));
            }
        }
        copy.outer(edits, edits_max)
    }
}

fn has_more(read: &Document, wanted: &Document) -> bool {
    match (read, wanted) {
        _ if read == wanted => false,
        (Document::Object(read), Document::Object(wanted)) => {
            let wanted = by_key(wanted);
            read.iter()
                .any(|(key, read)| wanted.get(key).is_none_or(|wanted| has_more(read, wanted)))
        }
        // A set reads its items in any order.
        (Document::List(read), Document::List(wanted)) => {
            let sources = sources(&Vec::from_iter(read), wanted).into_iter();
            sources
                .zip(wanted)
                .any(|(from, wanted)| from.is_some_and(|from| has_more(&read[from], wanted)))
        }
        _ => false,
    }
}
