//! Converts positions to preceding siblings, and validates moves and renames.

use dhlrs_path::{Path, Step};

use crate::{
    EditErrorKind as Kind, Label, NodeId, Op, Position, Value,
    fit::{Fit, check_node},
    order::{Judge, Refusal},
    slot::{Held, View},
    tree::ROOT_SLOT,
};

impl Judge<'_> {
    /// Returns the stored sibling that precedes a position in a bag. `moving` is the child being moved to that
    /// position, and does not count as a sibling.
    pub(crate) fn after(
        &self,
        position: &Position,
        bag: u32,
        moving: Option<u32>,
    ) -> Result<Option<NodeId>, Refusal> {
        let tree = self.tree;
        let by_number = |label: &Label| Some(crate::marks::by_number(tree.seen(bag), label)?.at);
        let label = |label: &Label| {
            tree.child(bag, View::Stored, label)
                .or_else(|| by_number(label))
        };
        let index = |index: i64| tree.item_at(bag, View::Stored, index);
        let (sibling, is_before) = match position {
            Position::First => return Ok(None),
            Position::Last => return Ok(self.sibling_before(index(-1), moving)),
            Position::At(at) => return self.after_index(*at, bag, moving),
            Position::BeforeLabel(sibling) => (label(sibling), true),
            Position::AfterLabel(sibling) => (label(sibling), false),
            Position::BeforeIndex(sibling) => (index(*sibling), true),
            Position::AfterIndex(sibling) => (index(*sibling), false),
        };
        let sibling = sibling.ok_or(Kind::BadPosition)?;
        Ok(match is_before || moving == Some(sibling) {
            true => self.sibling_before(tree.previous_item(sibling), moving),
            false => self.sibling_before(Some(sibling), moving),
        })
    }

    fn after_index(
        &self,
        index: i64,
        bag: u32,
        moving: Option<u32>,
    ) -> Result<Option<NodeId>, Refusal> {
        let tree = self.tree;
        let children = tree.children(bag, View::Stored);
        let moving = moving.filter(|moving| tree.slot(*moving).parent() == bag);
        let others = children.map_or(0, |children| children.len() as i64);
        let others = others - i64::from(moving.is_some());
        let index = match index < 0 {
            true => others.checked_add(index),
            false => Some(index),
        };
        let index = index.filter(|index| (0..=others).contains(index));
        let index = index.ok_or(Kind::BadPosition)?;
        let Some(before) = index.checked_sub(1).filter(|before| *before >= 0) else {
            return Ok(None);
        };
        // If the target index is past the moving node's current position, the index also counts the moving node.
        let is_behind = moving.is_some_and(|moving| before as u64 >= tree.index_of_item(moving));
        let sibling = tree.item_at(bag, View::Stored, before + i64::from(is_behind));
        Ok(self.sibling_before(sibling, moving))
    }

    /// Searches backwards from `from`, inclusive, for the nearest sibling that is stored and is not being moved. A list
    /// uses its own item order.
    fn sibling_before(&self, from: Option<u32>, moving: Option<u32>) -> Option<NodeId> {
        let mut at = from?;
        while self.tree.slot(at).is_overlay() || Some(at) == moving {
            at = self.tree.previous_item(at)?;
        }
        Some(self.tree.slot(at).id())
    }

    /// Searches backwards from `from`, inclusive, for the nearest stored sibling in tree order.
    pub(crate) fn stored_before(&self, from: Option<u32>) -> Option<NodeId> {
        let before = |at: &u32| self.tree.previous(*at);
        std::iter::successors(from, before)
            .find(|at| !self.tree.slot(*at).is_overlay())
            .map(|at| self.tree.slot(at).id())
    }

    fn movable(&self, path: &Path<'_>) -> Result<u32, Refusal> {
        self.plain(path)?;
        let target = self.target(path)?;
        match target.existing() {
            Some(ROOT_SLOT) => Err(Kind::BadPath.into()),
            Some(at) => Ok(at),
            None if target.is_shown => Err(Kind::UnderOverlay.into()),
            None => Err(Kind::Missing.into()),
        }
    }

    pub(crate) fn shift(
        &mut self,
        path: &Path<'_>,
        to: &Path<'_>,
        position: Option<&Position>,
    ) -> Result<(), Refusal> {
        let at = self.movable(path)?;
        let (parent, label) = self.new_place(to).inspect_err(|_| {
            self.blamed.get_or_insert_with(|| to.clone().into_owned());
        })?;
        self.shift_to(at, parent, label, position)
    }

    fn new_place(&mut self, to: &Path<'_>) -> Result<(u32, Label), Refusal> {
        self.plain(to)?;
        let (Some(parent), Some(Step::Label(label))) = (to.parent(), to.last()) else {
            return Err(Kind::BadPath.into());
        };
        let label = Label::new(&label).map_err(|_| Kind::BadPath)?;
        let target = self.target(&parent);
        let kind = match target.map(|target| (target.existing(), target.is_shown)) {
            Ok((Some(parent), _)) => return Ok((parent, label)),
            Ok((None, true)) => Kind::UnderOverlay.into(),
            Ok((None, false)) => Kind::Missing.into(),
            Err(refusal) => refusal,
        };
        self.blamed = Some(parent.into_owned());
        Err(kind)
    }

    pub(crate) fn rename(&mut self, path: &Path<'_>, label: &Label) -> Result<(), Refusal> {
        let at = self.movable(path)?;
        let parent = self.tree.slot(at).parent();
        self.shift_to(at, parent, label.clone(), None)
    }

    fn shift_to(
        &mut self,
        at: u32,
        parent: u32,
        label: Label,
        position: Option<&Position>,
    ) -> Result<(), Refusal> {
        let tree = self.tree;
        let (slot, bag) = (tree.slot(at), tree.slot(parent));
        if parent == at || tree.around(parent).any(|bag| bag == at) {
            return Err(Kind::Cycle.into());
        }
        if bag.overlay().is_some() {
            return Err(Kind::UnderOverlay.at(parent));
        }
        let becomes_bag = match bag.stored() {
            Held::Bag(_) => false,
            // A Null becomes a bag, just as when a path below the Null is written.
            Held::Scalar(Value::Null) => true,
            Held::Scalar(_) => return Err(Kind::NotABag.at(parent)),
        };
        if becomes_bag {
            self.writable(parent)?;
        }
        match tree.child(parent, View::Stored, &label) {
            Some(there) if there == at => {}
            Some(there) if tree.slot(there).is_overlay() => {
                return Err(Kind::UnderOverlay.at(there));
            }
            Some(there) => return Err(Kind::Exists.at(there)),
            None => {}
        }
        let here = self.stored_before(tree.previous(at));
        let is_same_bag = slot.parent() == parent;
        let after = match position {
            None | Some(Position::First | Position::Last | Position::At(0)) if becomes_bag => None,
            Some(_) if becomes_bag => return Err(Kind::BadPosition.into()),
            Some(position) => self.after(position, parent, Some(at))?,
            None if is_same_bag => here,
            None => self.after(&Position::Last, parent, Some(at))?,
        };
        let fit = Fit::of(tree, parent).child(&label);
        fit.check_moved(tree, at)?;
        check_node(
            &label,
            slot.stored().scalar(),
            slot.attributes(),
            slot.resolver(),
        )?;
        if becomes_bag {
            self.make_bag(parent);
        }
        let rank = position.and_then(|_| self.rank_after(parent, after, &label, Some(at)));
        let ranked = rank.map(|rank| (label.clone(), rank));
        let id = slot.id();
        let stays = is_same_bag && after == here;
        match (stays, label == *slot.label()) {
            (true, true) => {}
            (true, false) => self.ops.push(Op::Rename { id, label }),
            (false, _) => self.ops.push(Op::Move {
                id,
                parent: bag.id(),
                after,
                label,
            }),
        }
        ranked.map_or(Ok(()), |(label, rank)| self.write_rank(at, &label, &rank))
    }
}
