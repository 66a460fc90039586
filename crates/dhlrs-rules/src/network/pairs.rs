//! Joins left tuples with right facts.

use std::collections::BTreeSet;

use dhlrs_expr::equal;
use foldhash::fast::FixedState;
use hashbrown::{HashMap, HashSet};

use super::{
    groups::Groups,
    memory::{Entry, Memory},
    node::{Delta, Grouping, JoinKey, Pair, Slots},
    room::TUPLE_BYTES,
    table::{Slot, Table},
    view::View,
};
use crate::PAIRS_MAX;

/// The limit that a node has exceeded.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Exploded {
    /// The node would exceed its limit on tuples.
    Matches,
    /// The node exceeded its limit on pairs compared in one step.
    Pairs,
    /// The node would need more memory than is left.
    Memory,
}

/// The output that a node has emitted, kept so that it can be retracted.
pub(crate) struct Given {
    /// The number of tuples emitted and not yet retracted.
    pub(crate) held: u64,
    /// The maximum number of tuples that the node may hold.
    pub(crate) held_max: u64,
    /// The maximum of [`Node::bytes`](super::node::Node::bytes).
    pub(crate) bytes_max: u64,
    /// Whether [`Delta::clears`] may be used to retract all tuples at once.
    pub(crate) may_clear: bool,
}

impl Given {
    // Returns whether the whole output can be retracted at once. If one input of a join is empty, no tuple can remain,
    // so the removed tuples need not be listed.
    fn clears(&self, is_empty: bool) -> bool {
        self.may_clear && self.held > 0 && is_empty
    }

    fn check_tuples(&self, tuples: u64) -> Result<(), Exploded> {
        if tuples > self.held_max {
            return Err(Exploded::Matches);
        }
        self.check_bytes(tuples.saturating_mul(TUPLE_BYTES))
    }

    pub(crate) const fn check_bytes(&self, bytes: u64) -> Result<(), Exploded> {
        if bytes > self.bytes_max {
            return Err(Exploded::Memory);
        }
        Ok(())
    }
}

/// Index changes that a node has not seen yet. An index is updated before the nodes that read it.
struct Unseen {
    new: HashSet<Slot, FixedState>,
    gone: Memory,
}

fn has_time(view: &View<'_>) -> Result<(), Exploded> {
    match view.pairs.get() <= PAIRS_MAX {
        true => Ok(()),
        false => Err(Exploded::Pairs),
    }
}

// Tuples contain only a few facts, so a loop is faster than a call to `memcpy`.
fn push_joined(out: &mut Slots, tuple: &[Slot], fact: Slot) {
    tuple.iter().for_each(|slot| out.push(*slot));
    out.push(fact);
}

impl Pair {
    fn left_hash(&self, view: &View<'_>, tuple: &[Slot]) -> Option<u32> {
        view.join_hash(self.keys.iter().map(|(left, _)| left), tuple)
    }

    fn right_hash(&self, view: &View<'_>, fact: Slot) -> Option<u32> {
        view.join_hash(self.keys.iter().map(|(_, right)| right), &[fact])
    }

    fn fits(&self, view: &View<'_>, left: &[Slot], fact: Slot) -> bool {
        view.pairs.set(view.pairs.get() + 1);
        let right = [fact];
        let (a, b) = (view.tuple(left), view.tuple(&right));
        let are_equal = |(left, right): &(JoinKey, JoinKey)| {
            a.read_key(left, |left| b.read_key(right, |right| equal(left, right)))
        };
        let mut both = view.tuple(left);
        both.last = fact;
        self.keys.iter().all(are_equal) && both.passes(&self.tests)
    }

    /// The facts of a memory that match a tuple.
    pub(crate) fn facts<'a>(
        &'a self,
        view: &'a View<'a>,
        left: &'a [Slot],
        right: &'a Memory,
    ) -> impl Iterator<Item = Slot> + 'a {
        let hash = self.left_hash(view, left);
        self.facts_with(view, left, hash, right)
    }

    // Looks up the facts by a precomputed hash.
    fn facts_with<'a>(
        &'a self,
        view: &'a View<'a>,
        left: &'a [Slot],
        hash: Option<u32>,
        right: &'a Memory,
    ) -> impl Iterator<Item = Slot> + 'a {
        let entries = hash.into_iter().flat_map(|hash| right.with_hash(hash));
        let facts = entries.map(|entry| right.tuple(entry)[0]);
        facts.filter(move |fact| self.fits(view, left, *fact))
    }

    /// Joins the changes of both inputs. `late` contains facts that are already in the index but reach this node later.
    pub(crate) fn join(
        &self,
        view: &View<'_>,
        (left, right): (&mut Memory, &Memory),
        width: usize,
        (change, late): ((&Delta, &Delta), &[Slot]),
        given: &Given,
    ) -> Result<Delta, Exploded> {
        let mut out = Delta::default();
        if change.0.clears {
            left.clear();
        }
        let tuples = change.0.minus.chunks(width);
        let ended = tuples.filter(|tuple| left.remove(tuple).is_some());
        let ended: Vec<&[Slot]> = ended.collect();
        out.clears = given.clears(left.is_empty() || right.is_empty());
        if !out.clears && !ended.is_empty() {
            let unseen = self.unseen(view, change.1, late);
            for tuple in ended {
                has_time(view)?;
                let old = self.facts(view, tuple, right);
                let old = old.filter(|fact| !unseen.new.contains(fact));
                for fact in old.chain(self.facts(view, tuple, &unseen.gone)) {
                    push_joined(&mut out.minus, tuple, fact);
                }
            }
        }
        for fact in change.1.minus.iter().filter(|_| !out.clears) {
            has_time(view)?;
            self.tuples(view, left, *fact, &mut out.minus);
        }
        let kept = match out.clears {
            true => 0,
            false => given
                .held
                .saturating_sub((out.minus.len() / (width + 1)) as u64),
        };
        let has_room =
            |out: &Delta| given.check_tuples(kept + (out.plus.len() / (width + 1)) as u64);
        // If every fact matches, the number of new tuples is known without building them. This shortcut matters because
        // a rule that exceeded the match limit is retried whenever the rule set changes.
        let tuples = (change.0.plus.len() / width) as u64;
        let all_fit = self.keys.is_empty() && self.tests.is_empty();
        if all_fit {
            given.check_tuples(tuples.saturating_mul(right.len() as u64))?;
        }
        for &fact in &change.1.plus {
            has_time(view)?;
            self.tuples(view, left, fact, &mut out.plus);
            has_room(&out)?;
        }
        for tuple in change.0.plus.chunks(width) {
            has_time(view)?;
            if let Some(hash) = self.left_hash(view, tuple) {
                left.insert(tuple, hash);
                for fact in self.facts_with(view, tuple, Some(hash), right) {
                    push_joined(&mut out.plus, tuple, fact);
                }
                has_room(&out)?;
            }
        }
        Ok(out)
    }

    fn unseen(&self, view: &View<'_>, change: &Delta, late: &[Slot]) -> Unseen {
        let mut gone = Memory::new(1);
        for &fact in &change.minus {
            if let Some(hash) = self.right_hash(view, fact) {
                gone.insert(&[fact], hash);
            }
        }
        let new = change.plus.iter().chain(late).copied().collect();
        Unseen { new, gone }
    }

    // Appends to `out` each tuple that matches `fact`, extended with that fact.
    fn tuples(&self, view: &View<'_>, left: &Memory, fact: Slot, out: &mut Slots) {
        let Some(hash) = self.right_hash(view, fact) else {
            return;
        };
        for entry in left.with_hash(hash) {
            let tuple = left.tuple(entry);
            if self.fits(view, tuple, fact) {
                push_joined(out, tuple, fact);
            }
        }
    }

    /// Passes the tuples for which some fact matches (`exists`), or no fact matches. One matching fact is remembered
    /// per tuple, and a replacement is sought only when that fact is removed.
    ///
    /// With recursive rules, the replacement fact could be derived from the tuple itself. `doubtful` then records the
    /// tuples that lose their fact, and [`fits_again`](Self::fits_again) rechecks them once everything derived from
    /// them is retracted.
    pub(crate) fn lone(
        &self,
        view: &View<'_>,
        (left, right): (&mut Memory, &Memory),
        width: usize,
        change: (&Delta, &Delta),
        (exists, given): (bool, &Given),
        mut doubtful: Option<&mut BTreeSet<Vec<Slot>>>,
    ) -> Result<Delta, Exploded> {
        let mut out = Delta::default();
        if change.0.clears {
            left.clear();
        }
        for tuple in change.0.minus.chunks(width) {
            if let Some(entry) = left.remove(tuple)
                && left.fact(entry).is_some() == exists
            {
                out.minus.extend(tuple);
            }
        }
        if given.clears(left.is_empty()) {
            (out.clears, out.minus) = (true, Slots::new());
        }
        let (none, some) = match exists {
            true => (&mut out.minus, &mut out.plus),
            false => (&mut out.plus, &mut out.minus),
        };
        // Each search resumes where the previous search over the same facts ended. Otherwise a condition such as "no
        // newer reading" would be quadratic in the number of readings.
        let mut last: HashMap<u32, Entry, FixedState> = HashMap::default();
        let mut find = |tuple: &[Slot], hash: Option<u32>| {
            let hash = hash?;
            let begin = last.get(&hash).copied();
            let rest = begin.into_iter().flat_map(|begin| right.from(begin));
            let first = right
                .with_hash(hash)
                .take_while(|entry| Some(*entry) != begin);
            let fact = |entry: Entry| right.tuple(entry)[0];
            let found = rest
                .chain(first)
                .find(|entry| self.fits(view, tuple, fact(*entry)))?;
            last.insert(hash, found);
            Some(fact(found))
        };
        for &fact in &change.1.minus {
            let hash = self.right_hash(view, fact);
            let lost: Vec<Entry> = left.with_fact(fact).collect();
            for entry in lost {
                has_time(view)?;
                let tuple = left.tuple(entry).to_vec();
                let other = match &doubtful {
                    Some(_) => None,
                    None => find(&tuple, hash),
                };
                left.set_fact(entry, hash.unwrap_or_default(), other);
                if other.is_none() {
                    none.extend(&tuple);
                    doubtful.as_mut().map(|doubtful| doubtful.insert(tuple));
                }
            }
        }
        for &fact in &change.1.plus {
            has_time(view)?;
            let hash = self.right_hash(view, fact);
            let entries = hash.into_iter().flat_map(|hash| left.with_hash(hash));
            let fitting: Vec<Entry> = entries
                .filter(|entry| left.fact(*entry).is_none())
                .filter(|entry| self.fits(view, left.tuple(*entry), fact))
                .collect();
            for entry in fitting {
                left.set_fact(entry, hash.unwrap_or_default(), Some(fact));
                some.extend(left.tuple(entry));
            }
        }
        for tuple in change.0.plus.chunks(width) {
            has_time(view)?;
            let hash = self.left_hash(view, tuple);
            let fact = find(tuple, hash);
            // A Null matches nothing. Its hash only selects a list for the tuple.
            left.insert_with(tuple, hash.unwrap_or_default(), fact);
            if fact.is_some() == exists {
                out.plus.extend(tuple);
            }
        }
        Ok(out)
    }

    /// Looks for a replacement for a tuple's removed fact. Returns whether one was found.
    pub(crate) fn fits_again(
        &self,
        view: &View<'_>,
        (left, right): (&mut Memory, &Memory),
        tuple: &[Slot],
    ) -> bool {
        let Some(entry) = left.find(tuple) else {
            return false;
        };
        let hash = self.left_hash(view, tuple);
        let fact = self.facts_with(view, tuple, hash, right).next();
        left.set_fact(entry, hash.unwrap_or_default(), fact);
        fact.is_some()
    }

    /// Updates the groups of each tuple for the added and removed facts.
    pub(crate) fn group(
        &self,
        view: &View<'_>,
        groups: &mut Groups,
        width: usize,
        change: (&Delta, &Delta),
        (grouping, given): (&Grouping, &Given),
        table: &Table,
    ) -> Result<(), Exploded> {
        // Emptied groups are freed only at the end, so a step may need its old memory twice.
        let old_bytes = groups.memory_bytes();
        let has_room =
            |groups: &Groups| given.check_bytes(groups.memory_bytes().saturating_sub(old_bytes));
        let one = |groups: &mut Groups, left: &[Slot], fact: Slot, is_added: bool| {
            let slots = [fact];
            groups.count(left, grouping, view.tuple(&slots), table, is_added);
        };
        let (has_one, takes) = (grouping.by.is_empty(), &grouping.takes);
        for tuple in change.0.minus.chunks(width.max(1)) {
            has_time(view)?;
            if groups.left.remove(tuple).is_some() {
                let facts: Vec<Slot> = self.facts(view, tuple, &groups.right).collect();
                facts
                    .into_iter()
                    .for_each(|fact| one(groups, tuple, fact, false));
                if has_one {
                    groups.keep(tuple, takes, false);
                }
            }
        }
        let changes = [(&change.1.minus, false), (&change.1.plus, true)];
        for (fact, is_added) in changes
            .iter()
            .flat_map(|(facts, is_added)| facts.iter().map(|fact| (*fact, *is_added)))
        {
            has_time(view)?;
            let hash = self.right_hash(view, fact);
            let is_known = match (hash, is_added) {
                (None, _) => false,
                (Some(_), false) => groups.right.remove(&[fact]).is_some(),
                (Some(hash), true) => {
                    groups.right.insert(&[fact], hash);
                    true
                }
            };
            let Some(hash) = hash.filter(|_| is_known) else {
                continue;
            };
            let entries = groups
                .left
                .with_hash(hash)
                .map(|entry| groups.left.tuple(entry));
            let fitting = entries.filter(|tuple| self.fits(view, tuple, fact));
            let fitting: Vec<Vec<Slot>> = fitting.map(<[Slot]>::to_vec).collect();
            fitting
                .iter()
                .for_each(|tuple| one(groups, tuple, fact, is_added));
            has_room(groups)?;
        }
        for tuple in change.0.plus.chunks(width.max(1)) {
            has_time(view)?;
            let hash = self.left_hash(view, tuple).unwrap_or_default();
            groups.left.insert(tuple, hash);
            let facts: Vec<Slot> = self.facts(view, tuple, &groups.right).collect();
            facts
                .into_iter()
                .for_each(|fact| one(groups, tuple, fact, true));
            if has_one {
                groups.keep(tuple, takes, true);
            }
            has_room(groups)?;
        }
        Ok(())
    }
}
