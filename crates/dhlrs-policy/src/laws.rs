//! The laws that a policy must obey, checked on histories generated from seeds.
//!
//! A history consists of the writes of several replicas to one cell. Each write records which writes its author had
//! seen. Sequence numbers have gaps where other cells were written. Timestamps respect causality, and are often equal
//! across authors.

use core::fmt::{self, Debug};

use dhlrs_clock::{Dot, Stamp, VersionVector};

use crate::{Effect, Merge, Meta, Reading};

/// How many histories [`merge_laws!`](crate::merge_laws) runs.
pub const HISTORIES: u64 = 1_000;

const REPLICAS: u64 = 4;
/// The maximum number of writes in a history before the settled point, and again after it.
const WRITES_MAX: u64 = 8;

/// One of the laws.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Law {
    /// A cell that was never written reads as absent.
    BeginsAbsent,
    /// Applying the same writes in any causal order produces the same encoding and the same value.
    AnyOrder,
    /// A duplicate write changes nothing, and reports no change.
    Twice,
    /// If `apply` reports no change, the cell reads as before.
    Unchanged,
    /// A join contains the writes of both states, and is commutative, associative and idempotent.
    Join,
    /// Compaction has no visible effect, whenever it happens.
    Compaction,
}

/// A policy violates a law.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub struct BrokenLaw {
    law: Law,
    seed: u64,
}

impl BrokenLaw {
    /// The violated law.
    #[must_use]
    pub fn law(&self) -> Law {
        self.law
    }

    /// The seed of the history that violates the law.
    #[must_use]
    pub fn seed(&self) -> u64 {
        self.seed
    }
}

impl fmt::Display for BrokenLaw {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let what = match self.law {
            Law::BeginsAbsent => {
                "a cell that was never written has a value, but must read as absent"
            }
            Law::AnyOrder => "the same writes in another causal order give a different result",
            Law::Twice => "a duplicate write changes the result",
            Law::Unchanged => "`apply` reports no change, but the cell's value has changed",
            Law::Join => "a join gives a different result than applying the writes of both sides",
            Law::Compaction => "a compacted state gives a different result",
        };
        write!(
            f,
            "the merge policy breaks a law: {what} (seed {})",
            self.seed
        )
    }
}

/// Generates a test that a policy obeys the laws. The arguments are the test name, the policy, and a function that
/// builds a write's content from a number.
///
/// ```
/// use dhlrs_policy::{Siblings, merge_laws};
///
/// merge_laws!(siblings_keep_the_laws, Siblings::new(), |n| n % 3);
/// # fn main() {}
/// ```
#[macro_export]
macro_rules! merge_laws {
    ($name:ident, $policy:expr, $op:expr) => {
        #[test]
        fn $name() -> Result<(), $crate::laws::BrokenLaw> {
            let policy = $policy;
            for seed in 0..$crate::laws::HISTORIES {
                $crate::laws::check(&policy, $op, seed)?;
            }
            Ok(())
        }
    };
}

/// Runs all laws on the history of one seed.
///
/// # Errors
///
/// Returns the first law that the policy violates.
pub fn check<P>(policy: &P, op: impl Fn(u64) -> P::Op, seed: u64) -> Result<(), BrokenLaw>
where
    P: Merge<u64>,
    P::Value: PartialEq + Debug,
{
    let mut random = Random(seed);
    let history = History::new(&mut random, op);
    let trial = Trial { policy, seed };
    trial.begins_absent()?;
    for _ in 0..4 {
        trial.any_order(&history, &mut random)?;
        trial.join(&history, &mut random)?;
        trial.compaction(&history, &mut random)?;
    }
    Ok(())
}

struct Write<O> {
    dot: Dot<u64>,
    stamp: Stamp,
    past: VersionVector<u64>,
    op: O,
}

/// Writes in causal order. Each write from index `settled` on has seen all writes before that index.
struct History<O> {
    writes: Vec<Write<O>>,
    settled: usize,
}

impl<O> History<O> {
    fn new(random: &mut Random, op: impl Fn(u64) -> O) -> Self {
        let mut history = Self {
            writes: Vec::new(),
            settled: 0,
        };
        let mut known: Vec<(VersionVector<u64>, u64)> = Vec::new();
        known.resize_with(REPLICAS as usize, Default::default);
        let mut seqs = [0; REPLICAS as usize];
        for is_late in [false, true] {
            for _ in 0..=random.below(WRITES_MAX) {
                let at = random.below(REPLICAS) as usize;
                if random.below(3) == 0 {
                    let from = known[random.below(REPLICAS) as usize].clone();
                    known[at].0.join(&from.0);
                    known[at].1 = known[at].1.max(from.1);
                    continue;
                }
                seqs[at] += 1 + random.below(2);
                let dot = Dot::new(at as u64, seqs[at]);
                let (past, clock) = &mut known[at];
                *clock += 1 + random.below(2);
                history.writes.push(Write {
                    dot,
                    stamp: Stamp::new(*clock, 0).unwrap_or_default(),
                    past: past.clone(),
                    op: op(random.next()),
                });
                past.advance(dot);
            }
            if !is_late {
                history.settled = history.writes.len();
                let mut all = known.iter().flat_map(|(seen, _)| seen.iter());
                let all: VersionVector<u64> =
                    all.by_ref().map(|(at, seq)| Dot::new(*at, *seq)).collect();
                let clock = known.iter().map(|(_, clock)| *clock).max().unwrap_or(0);
                known.fill((all, clock));
            }
        }
        history
    }

    /// A random subset of the writes from `from` on, in causal order.
    fn some(&self, random: &mut Random, from: usize, take: impl Fn(usize) -> bool) -> Vec<usize> {
        let mut waiting: Vec<usize> = (from..self.writes.len()).filter(|at| take(*at)).collect();
        let mut order = Vec::new();
        while !waiting.is_empty() {
            let is_next = |at: &usize| !waiting.iter().any(|other| self.precedes(*other, *at));
            let next: Vec<usize> = waiting.iter().copied().filter(is_next).collect();
            let next = next[random.below(next.len() as u64) as usize];
            waiting.retain(|at| *at != next);
            order.push(next);
        }
        order
    }

    fn all(&self, random: &mut Random) -> Vec<usize> {
        self.some(random, 0, |_| true)
    }

    /// A causally closed subset of the history, as a replica could hold it.
    fn part(&self, random: &mut Random, from: usize) -> Vec<usize> {
        let whole = self.some(random, from, |_| true);
        let count = random.below(whole.len() as u64 + 1) as usize;
        whole[..count].to_vec()
    }

    fn precedes(&self, before: usize, after: usize) -> bool {
        let (before, after) = (&self.writes[before], &self.writes[after]);
        let is_own = before.dot.feed == after.dot.feed && before.dot.seq < after.dot.seq;
        is_own || after.past.contains(&before.dot)
    }

    fn stable(&self) -> VersionVector<u64> {
        self.writes[..self.settled]
            .iter()
            .map(|write| write.dot)
            .collect()
    }
}

struct Trial<'p, P> {
    policy: &'p P,
    seed: u64,
}

impl<P> Trial<'_, P>
where
    P: Merge<u64>,
    P::Value: PartialEq + Debug,
{
    fn broken(&self, law: Law) -> BrokenLaw {
        BrokenLaw {
            law,
            seed: self.seed,
        }
    }

    fn apply(&self, state: &mut P::State, write: &Write<P::Op>) -> Effect {
        let meta = Meta {
            dot: write.dot,
            stamp: write.stamp,
            past: &write.past,
        };
        self.policy.apply(state, &write.op, &meta)
    }

    fn apply_all(&self, state: &mut P::State, history: &History<P::Op>, order: &[usize]) {
        for at in order {
            self.apply(state, &history.writes[*at]);
        }
    }

    fn state_of(&self, history: &History<P::Op>, order: &[usize]) -> P::State {
        let mut state = P::State::default();
        self.apply_all(&mut state, history, order);
        state
    }

    fn are_equal(&self, a: &P::State, b: &P::State) -> bool {
        self.bytes(a) == self.bytes(b) && self.policy.read(a) == self.policy.read(b)
    }

    fn bytes(&self, state: &P::State) -> Vec<u8> {
        let mut bytes = Vec::new();
        self.policy.encode_canonical(state, &mut bytes);
        bytes
    }

    fn begins_absent(&self) -> Result<(), BrokenLaw> {
        match self.policy.read(&P::State::default()) {
            Reading::Absent => Ok(()),
            _ => Err(self.broken(Law::BeginsAbsent)),
        }
    }

    fn any_order(&self, history: &History<P::Op>, random: &mut Random) -> Result<(), BrokenLaw> {
        let whole = self.state_of(history, &history.all(random));
        let mut state = P::State::default();
        let order = history.all(random);
        for (place, at) in order.iter().enumerate() {
            let before = state.clone();
            let effect = self.apply(&mut state, &history.writes[*at]);
            let is_same = self.policy.read(&before) == self.policy.read(&state);
            if effect == Effect::Unchanged && !is_same {
                return Err(self.broken(Law::Unchanged));
            }
            let again = order[random.below(place as u64 + 1) as usize];
            let before = state.clone();
            let effect = self.apply(&mut state, &history.writes[again]);
            if effect != Effect::Unchanged || !self.are_equal(&before, &state) {
                return Err(self.broken(Law::Twice));
            }
        }
        match self.are_equal(&whole, &state) {
            true => Ok(()),
            false => Err(self.broken(Law::AnyOrder)),
        }
    }

    fn join(&self, history: &History<P::Op>, random: &mut Random) -> Result<(), BrokenLaw> {
        let orders = [0; 3].map(|_| history.part(random, 0));
        let [a, b, c] = orders.each_ref().map(|order| self.state_of(history, order));
        let joined = |one: &P::State, other: &P::State| {
            let mut state = one.clone();
            self.policy.join(&mut state, other);
            state
        };
        let both = joined(&a, &b);
        let of = |at: usize| orders[..2].iter().any(|order| order.contains(&at));
        let expected = self.state_of(history, &history.some(random, 0, of));
        let mut all = joined(&both, &c);
        let is_semilattice = self.are_equal(&both, &expected)
            && self.are_equal(&both, &joined(&b, &a))
            && self.are_equal(&all, &joined(&a, &joined(&b, &c)))
            && self.are_equal(&a, &joined(&a, &a))
            && self.are_equal(&both, &joined(&both, &a));
        // Apply the remaining writes to the joined state, and duplicates of the writes that it already has.
        self.apply_all(&mut all, history, &history.all(random));
        let whole = self.state_of(history, &history.all(random));
        match is_semilattice && self.are_equal(&all, &whole) {
            true => Ok(()),
            false => Err(self.broken(Law::Join)),
        }
    }

    fn compaction(&self, history: &History<P::Op>, random: &mut Random) -> Result<(), BrokenLaw> {
        let settled = history.settled;
        let stable = history.stable();
        let base = history.some(random, 0, |at| at < settled);
        let mut base = self.state_of(history, &base);
        let plain = base.clone();
        self.policy.compact(&mut base, &stable);
        let mut is_same = self.are_equal(&base, &plain);
        let tails = [history.part(random, settled), history.part(random, settled)];
        let on = |base: &P::State, tail: &[usize]| {
            let mut state = base.clone();
            self.apply_all(&mut state, history, tail);
            state
        };
        let [mut state, other] = tails.each_ref().map(|tail| on(&base, tail));
        let [mut expected, plain_other] = tails.each_ref().map(|tail| on(&plain, tail));
        is_same &= self.are_equal(&state, &expected);
        self.policy.join(&mut state, &other);
        self.policy.join(&mut expected, &plain_other);
        is_same &= self.are_equal(&state, &expected);
        let rest = history.some(random, settled, |_| true);
        self.apply_all(&mut state, history, &rest);
        is_same &= self.are_equal(&state, &on(&plain, &rest));
        match is_same {
            true => Ok(()),
            false => Err(self.broken(Law::Compaction)),
        }
    }
}

/// SplitMix64 (Steele, Lea, Flood 2014): random enough for tests, and identical on every platform.
struct Random(u64);

impl Random {
    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    fn below(&mut self, limit: u64) -> u64 {
        self.next() % limit
    }
}
