//! A replica in memory, for tests of how edits merge.

use std::collections::BTreeMap;
use std::error::Error;

use dhlrs_bag::{Bag, Edit, GuardedEdit, Value, marks};
use dhlrs_document::{Context, LabelSeed, plan};
use dhlrs_feed::{Dep, Epoch, Event, EventDot, EventId, FeedId, Payload, TreeOp};
use dhlrs_identity::PublicKey;
use dhlrs_path::Path;
use dhlrs_policy::{Policies, PolicyBindings, ShareWriter, Sibling, added};

use crate::{Attempt, IntentError, IntentErrorKind, Reducer};

type Edited = Result<(), Box<dyn Error + Send + Sync>>;

/// A [`Reducer`] with a tree and a feed of its own. It merges like a store without a root key, and needs no keys, clock or links.
///
/// Each event gets a timestamp just above every timestamp that its replica has seen. A refused edit changes nothing. A
/// clone writes as the same author as the original, so edit only one of the two. The trait `dhlrs::TestDocuments` adds
/// the calls for serde types and lists.
#[derive(Clone, Debug)]
pub struct TestReplica {
    reducer: Reducer,
    bag: Bag,
    feed: FeedId,
    shares: ShareWriter,
    events: BTreeMap<FeedId, Vec<(Event, EventId)>>,
}

#[expect(
    clippy::missing_errors_doc,
    reason = "each edit fails for a bad path, or as in a store"
)]
impl TestReplica {
    /// Creates an empty replica. Replicas that will be merged must each have a different `number`.
    #[must_use]
    pub fn new(number: u8) -> Self {
        Self {
            reducer: Reducer::without_root(),
            bag: Bag::new(),
            feed: FeedId::new(PublicKey::from_bytes([number; 32]), Epoch::default()),
            shares: ShareWriter::new(u64::from(number) + 1),
            events: BTreeMap::new(),
        }
    }

    /// Registers a custom merge policy at this replica, as `StoreOptions::policy` does. Each replica needs it.
    pub fn add_policy(
        &mut self,
        name: &str,
        function: impl Fn(&[Sibling]) -> Option<Value> + Send + Sync + 'static,
    ) -> Edited {
        let mut policies = self.reducer.policies().clone();
        policies.insert(name, function)?;
        self.use_policies(policies);
        Ok(())
    }

    /// Binds a policy to the paths that match a pattern: `last`, `max`, `min`, `first`, `all`, or a custom one. The binding
    /// merges like any other write, and applies to later writes.
    pub fn set_policy(&mut self, pattern: &str, name: &str) -> Edited {
        if !self.reducer.policies().knows(&name.parse()?) {
            return Err(format!(
                "there is no policy `{name}`: take last, max, min, first or all, or add it first"
            )
            .into());
        }
        let attribute = PolicyBindings::attribute(&pattern.parse()?)?;
        self.edit(Edit::SetAttributes {
            path: Path::ROOT,
            attributes: [(attribute, name.into())].into_iter().collect(),
        })
    }

    /// Returns a new replica with the events and the custom policies of this one. It needs a `number` of its own.
    #[must_use]
    pub fn fork(&self, number: u8) -> Self {
        let mut replica = Self::new(number);
        replica.use_policies(self.reducer.policies().clone());
        replica.merge(self);
        replica
    }

    /// Writes a value or an attribute.
    pub fn set(&mut self, path: &str, value: impl Into<Value>) -> Edited {
        self.edit(Edit::set(path.parse()?, value.into()))
    }

    /// Adds to a counter. The adds of all replicas are summed.
    pub fn add(&mut self, path: &str, amount: impl Into<Value>) -> Edited {
        let amount = amount.into();
        let path: Path<'static> = path.parse()?;
        let path = marks::by_numbers(&self.bag, &path).unwrap_or(path);
        let sum = added(self.bag.get(path.as_str()), &amount)?;
        let ops = self.bag.order(&Edit::set(path, sum).into())?;
        self.attempt(|attempt| Ok(attempt.take_add(&ops, &amount, false).map(drop)?))
    }

    /// Removes a bag node and its subtree. Concurrent writes survive, unless they are in a record.
    pub fn remove(&mut self, path: &str) -> Edited {
        self.edit(Edit::Remove {
            path: path.parse()?,
        })
    }

    /// Moves a bag node to another path. The destination's parent must exist.
    pub fn move_to(&mut self, path: &str, to: &str) -> Edited {
        self.edit(Edit::Move {
            path: path.parse()?,
            to: to.parse()?,
            position: None,
        })
    }

    /// Applies any other edit.
    pub fn edit(&mut self, edit: Edit) -> Edited {
        self.transaction(&[edit.into()])
    }

    /// Applies several edits atomically. Each edit sees the result of the earlier edits.
    pub fn transaction(&mut self, edits: &[GuardedEdit]) -> Edited {
        self.write_steps(edits, false).map(drop)
    }

    /// Plans the steps as a store does. Returns the path of the inserted or moved item, or the root path.
    #[doc(hidden)]
    pub fn write_steps(
        &mut self,
        steps: &[GuardedEdit],
        is_literal: bool,
    ) -> Result<Path<'static>, Box<dyn std::error::Error + Send + Sync>> {
        let context = Context {
            is_replica: true,
            is_literal,
            has_policy: &|path| {
                dhlrs_policy::PolicyBindings::of_root(self.bag.root().attributes())
                    .policy_at(path)
                    .is_some()
            },
            seed: self.label_seed(),
            ..Context::default()
        };
        let plan = plan(self.bag(), steps, &context)?;
        self.attempt(|attempt| {
            attempt.write_whole(&plan.whole);
            for (_, edit) in &plan.edits {
                let ops = attempt.bag().order(edit)?;
                attempt.take(&ops)?;
            }
            Ok(())
        })?;
        Ok(plan.item.unwrap_or_default())
    }

    /// The labels of a replica follow those that it has seen, and otherwise sort by the replica's number.
    #[doc(hidden)]
    #[must_use]
    pub fn label_seed(&self) -> LabelSeed<'static> {
        let stamp = self.reducer.greatest_stamp();
        let mut write = [self.number(); 16];
        write[..8].copy_from_slice(&stamp.to_bits().to_be_bytes());
        LabelSeed {
            wall_ms: (stamp.wall_ms() + u64::from(stamp.counter())) << 8 | u64::from(self.number()),
            process: "",
            write,
        }
    }

    #[doc(hidden)]
    pub fn settle(&mut self, path: &Path<'_>, is_all: bool) -> Edited {
        self.write(self.reducer.removed_records().settling_ops(path, is_all))
    }

    /// Merges in all events of `other` that this replica lacks.
    ///
    /// # Panics
    ///
    /// If two replicas with the same number have both written events.
    pub fn merge(&mut self, other: &Self) {
        let mut news = Vec::new();
        for (feed, theirs) in &other.events {
            let own = self.events.get(feed).map_or(&[][..], Vec::as_slice);
            let last_common = own.iter().zip(theirs).next_back();
            assert!(
                last_common.is_none_or(|(a, b)| a.1 == b.1),
                "two replicas with the same number have written"
            );
            news.extend(theirs.iter().skip(own.len()).cloned());
        }
        self.reduce(news);
    }

    /// The tree.
    #[must_use]
    pub const fn bag(&self) -> &Bag {
        &self.bag
    }

    /// The tree as plain JSON, with the children in their order, and without attributes.
    #[must_use]
    pub fn to_json(&self) -> String {
        self.bag.root().to_json().0
    }

    #[doc(hidden)]
    #[must_use]
    pub const fn reducer(&self) -> &Reducer {
        &self.reducer
    }

    /// Returns the replica number that was passed to [`new`](Self::new).
    #[must_use]
    pub fn number(&self) -> u8 {
        self.feed.author.as_bytes()[0]
    }

    fn use_policies(&mut self, policies: Policies) {
        self.reducer.set_policies(policies);
        let revision = self.bag.revision();
        self.reducer.show_shares(&mut self.bag, revision);
    }

    fn attempt(&mut self, edits: impl Fn(&mut Attempt<'_>) -> Edited) -> Edited {
        let mut write = |writes_differences| {
            let mut attempt =
                self.reducer
                    .store_attempt(&self.bag, self.shares, writes_differences);
            edits(&mut attempt)?;
            let shares = attempt.share_writer();
            let later = attempt.take_later_removes();
            let ops = attempt.into_transaction()?;
            self.shares = shares;
            self.write(ops)?;
            later.into_iter().try_for_each(|ops| self.write(ops))
        };
        write(true).or_else(|error| match error.downcast_ref().map(IntentError::kind) {
            Some(IntentErrorKind::TooLarge) => write(false),
            _ => Err(error),
        })
    }

    fn write(&mut self, ops: Vec<TreeOp>) -> Edited {
        let end = self.reducer.end_of(&self.feed);
        let (last, mut id) = end.map_or((0, EventId::NONE), |end| (end.seq, end.id));
        let next = EventDot::new(self.feed, last + 1);
        let past = self.reducer.head.causality.past_of(&next);
        let mut ends = BTreeMap::from_iter(self.reducer.heads());
        ends.extend(self.reducer.ends_to_name(&ops, |dot| past.holds(dot)));
        ends.remove(&self.feed);
        let mut deps = ends
            .into_iter()
            .map(|(feed, end)| Dep {
                dot: EventDot::new(feed, end.seq),
                id: end.id,
            })
            .collect();
        let (mut stamp, mut events) = (self.reducer.greatest_stamp(), Vec::new());
        let places = (last + 1..).zip((0..u16::try_from(ops.len())?).rev());
        for (op, (seq, following)) in ops.into_iter().zip(places) {
            stamp = stamp.next().ok_or("the timestamps are exhausted")?;
            let event = Event {
                dot: EventDot::new(self.feed, seq),
                stamp,
                control: 0,
                deps: std::mem::take(&mut deps),
                following,
                payload: Payload::Tree(op),
            };
            id = id.followed_by(&event.encode()?);
            events.push((event, id));
        }
        self.reduce(events);
        Ok(())
    }

    fn reduce(&mut self, events: Vec<(Event, EventId)>) {
        for (event, id) in &events {
            let feed = self.events.entry(event.dot.feed).or_default();
            feed.push((event.clone(), *id));
        }
        let changes = self
            .reducer
            .reduce(events, [], self.reducer.greatest_stamp().wall_ms());
        let revision = self.bag.revision() + 1;
        self.reducer.show(&changes, &mut self.bag, revision);
    }
}
