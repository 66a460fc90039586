//! Turns an edit's new value into a Write op. The op targets either the bag node itself or a share (one writer's part
//! of a merged value).

use std::collections::BTreeMap;

use dhlrs_bag::{Change, Label, Name, NodeId, Op, Value};
use dhlrs_clock::Stamp;
use dhlrs_feed::{Cell, FeedId, HomePath, TreeOp};
use dhlrs_identity::PublicKey;
use dhlrs_path::Path;
use dhlrs_policy::{PolicyBindings, ShareWrite, ShareWriter, Shares, Sibling};

use crate::{Attempt, IntentError};

/// The state of an attempt that only shares need.
#[derive(Debug)]
pub(crate) struct Sharing {
    bindings: PolicyBindings,
    writer: ShareWriter,
    /// The amount that the current edit adds to a counter. `None`: the edit is not an increment.
    adding: Option<Value>,
    /// Whether each counter increment records its amount in the attribute [`Attempt::ADDED`] of its share.
    notes_amounts: bool,
    /// Counter increments may reuse the shares that this feed was the last to write. `None`: increments reuse only the
    /// shares of this process.
    continued: Option<FeedId>,
}

impl Default for Sharing {
    /// The default writer's tag is never used, because shares are written only for policy bindings and counter
    /// increments.
    fn default() -> Self {
        Self {
            bindings: PolicyBindings::default(),
            writer: ShareWriter::new(0),
            adding: None,
            notes_amounts: false,
            continued: None,
        }
    }
}

/// The shares of the bag nodes that an attempt has written or cleared, keyed by their ids in the working copy.
pub(crate) type WrittenShares = BTreeMap<NodeId, Shares>;

/// The path of a bag node in the fork. `None`: the store has no policy bindings and no value is written whole, so the
/// path does not matter.
pub(crate) type BoundPath = Option<Path<'static>>;

pub(crate) fn path_below(bag: &BoundPath, label: &Label) -> BoundPath {
    bag.as_ref()?.child(label).ok()
}

impl Attempt<'_> {
    /// The share attribute that records the amount added by the next event.
    #[doc(hidden)]
    pub const ADDED: &'static str = "added";
    /// The attribute that marks a share as rewritten by another process. No feed adds to such a share again.
    #[doc(hidden)]
    pub const CLOSED: &'static str = "closed";

    /// Makes counter increments record their amounts, and reuse the shares that `feed` was the last to write.
    #[doc(hidden)]
    #[must_use]
    pub const fn continuing_shares(mut self, feed: Option<FeedId>) -> Self {
        (self.sharing.notes_amounts, self.sharing.continued) = (true, feed);
        self
    }

    /// Makes the edits obey the policy bindings on the root of the bag, and write shares as `writer`.
    #[must_use]
    pub fn sharing(mut self, writer: ShareWriter) -> Self {
        self.sharing.bindings = PolicyBindings::of_root(self.bag.root().attributes());
        self.sharing.writer = writer;
        self
    }

    /// Returns the state of the share writer after the edits so far. The process must pass this state to its next
    /// attempt.
    #[must_use]
    pub const fn share_writer(&self) -> ShareWriter {
        let mut writer = self.sharing.writer;
        writer.adopt(None);
        writer
    }

    /// Like [`Attempt::take`], but for a counter increment: the ops must set the bag node to its current value plus
    /// `amount`. Call [`Attempt::sharing`] first. With `is_last`, this is like [`Attempt::take_last`].
    ///
    /// # Errors
    ///
    /// Fails like `take`, and also when the bag node has a merge policy.
    #[doc(hidden)]
    pub fn take_add(
        &mut self,
        ops: &[Op],
        amount: &Value,
        is_last: bool,
    ) -> Result<Vec<Change>, IntentError> {
        self.sharing.adding = Some(amount.clone());
        let taken = self.take_as(ops, false, is_last);
        self.sharing.adding = None;
        taken
    }

    pub(crate) fn bound_path(&self, id: NodeId) -> BoundPath {
        (!self.sharing.bindings.is_empty() || !self.whole.is_empty()).then(|| self.path(id))
    }

    pub(crate) const fn is_adding(&self) -> bool {
        self.sharing.adding.is_some()
    }

    pub(crate) fn has_policy(&self, path: &BoundPath) -> bool {
        path.as_ref()
            .is_some_and(|path| self.sharing.bindings.policy_at(path).is_some())
    }

    /// Writes the value of a bag node that is made by the current edit.
    pub(crate) fn write_new_value(
        &mut self,
        (id, node): (NodeId, &HomePath),
        path: &BoundPath,
        value: &Value,
    ) -> Result<(), IntentError> {
        match path.is_none() && self.sharing.adding.is_none() {
            true => self.write_scalar(node, value.clone()),
            false => self.write_shared((id, node), path, value, (Shares::default(), true)),
        }
    }

    /// Writes the value of a bag node that is in the fork. `is_cleared`: the last op is a Clear of this bag node.
    pub(crate) fn write_value(
        &mut self,
        (id, node): (NodeId, &HomePath),
        value: &Value,
        is_cleared: bool,
    ) -> Result<(), IntentError> {
        if !is_cleared && !self.is_made(id) {
            self.mark_lost_texts(node);
        }
        let (path, tree) = (self.bound_path(id), &self.view.head.tree);
        let noted = self.fresh.shares.get(&id).or(self.noted.shares.get(&id));
        let is_plain = path.is_none() && self.sharing.adding.is_none() && noted.is_none();
        let known = (!is_plain || tree.may_have_shares).then(|| tree.nodes.get(&node.id()));
        let known = known.flatten().filter(|_| !self.is_made(id));
        if is_plain && known.is_none_or(|stored| stored.shares().is_none()) {
            return self.write_scalar(node, value.clone());
        }
        if let (Some(feed), Some(_)) = (self.sharing.continued, &self.sharing.adding) {
            self.sharing
                .writer
                .adopt(known.and_then(|holder| tree.last_tally_of(holder, &feed)));
        }
        // A later edit of the attempt would need all shares.
        if self.is_last
            && noted.is_none()
            && known.is_some()
            && !value.is_null()
            && let Some(amount) = &self.sharing.adding
            && let Some(running) = self.view.merged.running(node.id())
            && !self.has_policy(&path)
        {
            let write = running.add(amount, &mut self.sharing.writer);
            return self.write_share((id, node), &path, &write);
        }
        let shares = match (noted, known) {
            (Some(noted), _) => noted.clone(),
            (None, Some(known)) => tree.live_shares(&self.view.head.causality, known),
            (None, None) => Shares::default(),
        };
        self.write_shared((id, node), &path, value, (shares, is_cleared))
    }

    /// Notes that a Clear has removed the shares and the plain value of a bag node.
    pub(crate) fn note_cleared(&mut self, id: NodeId) {
        self.fresh.shares.insert(id, Shares::default());
    }

    fn write_shared(
        &mut self,
        (id, node): (NodeId, &HomePath),
        path: &BoundPath,
        value: &Value,
        (mut shares, is_empty): (Shares, bool),
    ) -> Result<(), IntentError> {
        let Sharing {
            bindings,
            writer,
            adding,
            ..
        } = &mut self.sharing;
        let policy = path.as_ref().and_then(|path| bindings.policy_at(path));
        let policies = &self.view.merged.policies;
        let checked = policy.filter(|_| self.is_of_caller && adding.is_none());
        let checked = checked.map_or(Ok(()), |policy| shares.check(value, policy, policies));
        // A text that was moved away from its binding still merges, because other replicas may be editing it.
        let is_text =
            policy.map_or_else(|| shares.has_text(), |policy| policies.merges_text(policy));
        let text = value.as_text().filter(|_| is_text);
        // An add also writes Null to the bag nodes along its path.
        let write =
            checked.and_then(
                |()| match (adding.as_ref().filter(|_| !value.is_null()), text) {
                    (Some(amount), _) => shares.add(amount, policy, writer).map(Some),
                    (None, Some(text)) => shares.set_text(text, self.confirms, writer, policies),
                    (None, None) => shares.set(value, policy, writer, policies),
                },
            );
        let place = |attempt: &Self| path.clone().unwrap_or_else(|| attempt.path(id));
        let Some(write) = write.map_err(|error| IntentError::policy(place(self), error))? else {
            self.fresh.is_outranked = true;
            if self.fresh.replacements.outranked.is_none()
                && shares
                    .show(policies)
                    .is_some_and(|kept| kept.value != *value)
            {
                self.fresh.replacements.outranked = Some(place(self));
            }
            return Ok(());
        };
        if write.clears && !is_empty {
            self.clear(id)?;
        }
        self.write_share((id, node), path, &write)?;
        if !self.is_last {
            // The event has no timestamp or feed yet. No merge function sees these placeholders, because a write under
            // a policy leaves only one value.
            let written = |value| Sibling::new(value, Stamp::ZERO, PublicKey::from_bytes([0; 32]));
            shares.apply(&write, written);
            self.fresh.shares.insert(id, shares);
        }
        Ok(())
    }

    fn write_share(
        &mut self,
        (id, node): (NodeId, &HomePath),
        path: &BoundPath,
        write: &ShareWrite,
    ) -> Result<(), IntentError> {
        let share = write.share.as_ref().map(|share| {
            let label = Label::new(&share.to_string()).ok();
            let home = label.and_then(|label| node.child(label, 0).ok());
            home.ok_or_else(|| IntentError::too_deep(path.clone().unwrap_or_else(|| self.path(id))))
        });
        let share = share.transpose()?;
        if self.sharing.notes_amounts
            && let (Some(node), Some(value), Ok(name)) = (
                share.clone(),
                self.sharing.adding.clone(),
                Name::new(Self::ADDED),
            )
        {
            self.push(TreeOp::Write {
                node,
                cell: Cell::Attribute(name),
                value,
            })?;
        }
        self.write_scalar(share.as_ref().unwrap_or(node), write.value.clone())
    }

    fn write_scalar(&mut self, node: &HomePath, value: Value) -> Result<(), IntentError> {
        self.push(TreeOp::Write {
            node: node.clone(),
            cell: Cell::Scalar,
            value,
        })
    }
}
