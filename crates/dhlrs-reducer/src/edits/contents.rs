//! Turns the content that an edit gives to a bag node into tree ops: its scalar, its children and its attributes.

use dhlrs_bag::{Attributes, AttributesWrite, Branch, Content, Label, Name, NodeId, Value, marks};
use dhlrs_feed::{Cell, HomePath, OrderKey, Payload, RecordFields, TreeOp};
use smallvec::SmallVec;

use crate::edits::values::{BoundPath, path_below};
use crate::edits::whole_values::parts;
use crate::{Attempt, IntentError};

/// A bag whose children are being inserted.
struct OpenBag {
    /// The id in the working copy.
    id: NodeId,
    home: HomePath,
    path: BoundPath,
    /// The order key of the last child. `None`: there is no child yet.
    last_key: Option<OrderKey>,
    /// The children that the bag's Record op has created. `None`: the bag has no such op.
    fields: Option<RecordFields>,
    /// The number of `fields` that were passed.
    passed: usize,
}

impl OpenBag {
    const fn new(
        id: NodeId,
        home: HomePath,
        path: BoundPath,
        fields: Option<RecordFields>,
    ) -> Self {
        Self {
            id,
            home,
            path,
            last_key: None,
            fields,
            passed: 0,
        }
    }

    /// Whether the next child is among the `fields`.
    fn pass_field(&mut self, label: &Label) -> bool {
        let next = self.fields.as_ref().and_then(|all| all.get(self.passed));
        let is_field = next.is_some_and(|field| field.label == *label);
        self.passed += usize::from(is_field);
        is_field
    }
}

impl Attempt<'_> {
    /// Creates a bag node with its attributes and content. The bag node is identified by its id in the working copy and
    /// its creation path. The rows of a branch get the ids after `before`.
    pub(crate) fn plant(
        &mut self,
        (id, node): (NodeId, &HomePath),
        order: OrderKey,
        path: &BoundPath,
        (attributes, content): (&Attributes, &Content),
        before: NodeId,
    ) -> Result<(), IntentError> {
        let fields = self.create(node, order, path, parts(content).1)?;
        // Attributes come before the content, so that `part` finds all ops of a bag node in a row.
        self.write_attributes(node, &Attributes::new(), attributes.iter())?;
        match content {
            Content::Value(value) => self.write_new_value((id, node), path, value),
            Content::Branch(branch) => {
                let bag = OpenBag::new(id, node.clone(), path.clone(), fields);
                self.grow(bag, branch, before)
            }
        }
    }

    /// Inserts the rows of a branch into an empty bag. The rows get the ids after `before`.
    fn grow(&mut self, bag: OpenBag, branch: &Branch, before: NodeId) -> Result<(), IntentError> {
        let top = bag.id;
        // The ancestor bags of the next row.
        let mut open: SmallVec<_, 2> = SmallVec::inline([bag]);
        let mut id = before;
        for (index, row) in branch.rows().iter().enumerate() {
            open.truncate(usize::from(row.depth) + 1);
            id = following(id);
            let Some(bag) = open.last_mut() else {
                break;
            };
            let key = OrderKey::between(bag.last_key.as_ref(), None)
                .map_err(|_| IntentError::too_large(branch.len(), 0))?;
            bag.last_key = Some(key.clone());
            if bag.pass_field(&row.label) {
                if !self.is_last {
                    let node = self.free_slot((bag.id, &bag.home), &row.label)?;
                    self.note_made(id, &node, &key);
                }
                continue;
            }
            if row.resolver.is_some() {
                return Err(self.no_resolvers(top));
            }
            let path = path_below(&bag.path, &row.label);
            let later = &branch.rows()[index + 1..];
            let below = later.iter().take_while(|below| below.depth > row.depth);
            let below = &later[..below.count()];
            let node = if self.is_whole(&path) {
                self.whole_slot(
                    (bag.id, &bag.home),
                    &row.label,
                    None,
                    (row.value.as_ref(), below),
                )?
            } else {
                self.free_slot((bag.id, &bag.home), &row.label)?
            };
            if !self.is_last || row.value.is_none() {
                self.note_made(id, &node, &key);
            }
            let fields = self.create(&node, key, &path, below)?;
            if let Some(value) = &row.value {
                self.write_new_value((id, &node), &path, value)?;
            }
            self.write_attributes(&node, &Attributes::new(), row.attributes.iter())?;
            if row.value.is_none() {
                open.push(OpenBag::new(id, node, path, fields));
            }
        }
        Ok(())
    }

    pub(crate) fn rewrite(
        &mut self,
        id: NodeId,
        content: &Content,
        first: NodeId,
        autocreated: bool,
    ) -> Result<(), IntentError> {
        if !autocreated && self.replace(id, content, first)? {
            return Ok(());
        }
        let node = self.home(id)?;
        let hides_items = self.view.head.tree.rivals.shadowing.contains(&node.id());
        let (is_bag, is_empty, is_null) = match self.bag.node_by_id(id) {
            Some(forked) => {
                let value = forked.stored_value();
                let is_null = value.is_some_and(Value::is_null);
                (value.is_none(), forked.stored_len() == 0, is_null)
            }
            None => (false, true, false),
        };
        match content {
            Content::Value(value) => {
                let clears = is_bag && !is_empty || hides_items;
                if clears {
                    self.remove_records_in(id)?;
                    self.clear(id)?;
                }
                self.write_value((id, &node), value, clears)
            }
            Content::Branch(branch) if autocreated && branch.is_empty() => {
                if hides_items {
                    self.clear(id)?;
                }
                self.nulls.push(id);
                self.fresh.hidden_nulls.insert(id);
                match is_null {
                    true => Ok(()),
                    false => self.write_value((id, &node), &Value::Null, false),
                }
            }
            Content::Branch(branch) => {
                self.remove_dropped_records(id, branch)?;
                // The first part of a large document empties the bag only to fill it again.
                if !branch.is_empty() || self.is_of_caller && !self.removes_whole {
                    self.note_cleared_for_branch(id);
                }
                self.clear(id)?;
                self.note_opened((id, &node), branch)?;
                let bag = OpenBag::new(id, node, self.bound_path(id), None);
                self.grow(bag, branch, preceding(first))
            }
        }
    }

    /// Ensures that the parent remains a bag after `child` is removed. Otherwise, removing the last child would reveal
    /// the parent's hidden Null.
    ///
    /// Not used for moves: a concurrent move can cancel this move, and the Clear would then empty the bag node that
    /// stayed in place.
    pub(crate) fn keep_bag_of(&mut self, child: NodeId) -> Result<(), IntentError> {
        let bag = self.bag.node_by_id(child).and_then(|child| child.parent());
        let Some(id) = bag.filter(|bag| bag.stored_len() == 1).map(|bag| bag.id()) else {
            return Ok(());
        };
        let node = self.home(id)?;
        let hides_null = self
            .written_value(node.id())
            .is_some_and(|value| value.is_null())
            || self.fresh.hidden_nulls.contains(&id)
            || self.noted.hidden_nulls.contains(&id);
        let (order, unseen) = (OrderKey::default(), self.unseen);
        let create = (!self.is_made(id) && !self.view.is_asserted(node.id())).then(|| {
            let node = node.clone();
            TreeOp::Create { node, order }
        });
        let mut ops = create.into_iter().chain([TreeOp::Clear { node, unseen }]);
        if hides_null && ops.all(|op| self.is_granted(&op)) {
            self.nulls.push(id);
        }
        Ok(())
    }

    /// Returns the value that events have written to a bag node, even if children hide the value.
    pub(crate) fn written_value(&self, home: NodeId) -> Option<Value> {
        let writes = self.view.siblings(home, &Cell::Scalar);
        let merged = self.view.merged.get(home).map(|merged| &merged.shown.value);
        merged.or(writes.last().map(|(_, value)| value)).cloned()
    }

    pub(crate) fn is_granted(&self, op: &TreeOp) -> bool {
        (self.capability).is_none_or(|grant| grant.allows(&Payload::Tree(op.clone())))
    }

    /// Removes the content of a bag node. If the bag node is alive only because of its content, first adds a Create to
    /// preserve the node itself.
    pub(crate) fn clear(&mut self, id: NodeId) -> Result<(), IntentError> {
        let node = self.home(id)?;
        let home_id = node.id();
        let is_asserted = node.is_root()
            || self.is_made(id)
            || self.fresh.asserted.contains(&home_id)
            || self.noted.asserted.contains(&home_id)
            || self.view.is_asserted(home_id);
        if !is_asserted {
            let order = self.key(id);
            self.push(TreeOp::Create {
                node: node.clone(),
                order,
            })?;
            self.fresh.asserted.insert(home_id);
        }
        self.note_cleared(id);
        let unseen = self.unseen;
        self.push(TreeOp::Clear { node, unseen })
    }

    /// Writes the null of a bag node again when it gets a file. A concurrent removal would otherwise take the null, and
    /// leave an empty bag that hides the file.
    pub(crate) fn renew_file(
        &mut self,
        id: NodeId,
        write: &AttributesWrite,
    ) -> Result<(), IntentError> {
        let (AttributesWrite::Merge(given) | AttributesWrite::Replace(given)) = write;
        let hash = given.get(marks::BLOB).filter(|hash| !hash.is_null());
        let is_renewed = hash.is_some()
            && !self.is_made(id)
            && self.bag.node_by_id(id).is_some_and(|old| {
                old.stored_value() == Some(&Value::Null) && old.attribute(marks::BLOB) != hash
            });
        if !is_renewed {
            return Ok(());
        }
        self.push(TreeOp::Write {
            node: self.home(id)?,
            cell: Cell::Scalar,
            value: Value::Null,
        })
    }

    pub(crate) fn rewrite_attributes(
        &mut self,
        id: NodeId,
        write: &AttributesWrite,
    ) -> Result<(), IntentError> {
        let node = self.home(id)?;
        let forked = self.bag.node_by_id(id);
        let before = forked
            .map(|forked| forked.attributes().clone())
            .unwrap_or_default();
        match write {
            AttributesWrite::Merge(given) => self.write_attributes(&node, &before, given.iter()),
            AttributesWrite::Replace(given) => {
                let null = Value::Null;
                let gone = before.iter().filter(|(name, _)| given.get(name).is_none());
                let gone = gone.map(|(name, _)| (name, &null));
                self.write_attributes(&node, &before, given.iter().chain(gone))
            }
        }
    }

    pub(crate) fn write_attributes<'e>(
        &mut self,
        node: &HomePath,
        before: &Attributes,
        given: impl Iterator<Item = (&'e Name, &'e Value)>,
    ) -> Result<(), IntentError> {
        for (name, value) in given {
            if before.get(name).unwrap_or(&Value::Null) != value {
                self.push(TreeOp::Write {
                    node: node.clone(),
                    cell: Cell::Attribute(name.clone()),
                    value: value.clone(),
                })?;
            }
        }
        Ok(())
    }
}

/// Returns `id + 1`, the id that an op uses for the first row of its subtree. `id` is a hash, so an author cannot make
/// the result collide with another bag node's id.
pub(crate) fn following(id: NodeId) -> NodeId {
    NodeId::from_bytes((u128::from_be_bytes(*id.as_bytes()).wrapping_add(1)).to_be_bytes())
}

pub(crate) fn preceding(id: NodeId) -> NodeId {
    NodeId::from_bytes((u128::from_be_bytes(*id.as_bytes()).wrapping_sub(1)).to_be_bytes())
}
