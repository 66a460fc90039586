//! Pattern queries. The walk tracks a set of pattern states, so no subtree is visited twice.

use dhlrs_path::{PATTERN_BYTES_MAX, Path, Pattern, PatternStep, Step};

use crate::list::numbers::position;
use crate::{BagNode, Tree, WalkPosition, marks, slot::View, tree::ROOT_SLOT, walk::Open};

/// The nodes whose path matches a pattern, in pre-order; never the root.
///
/// If only one label can match in a bag, that child is looked up directly. Otherwise the children are scanned.
pub struct Matches<'a> {
    tree: &'a Tree,
    view: View,
    steps: Vec<PatternStep<'a>>,
    open: Vec<Level<'a>>,
}

// A bag whose candidate children are being scanned.
struct Level<'a> {
    states: States,
    candidates: Candidates<'a>,
}

enum Candidates<'a> {
    All(Open<'a>),
    One(Option<u32>),
}

// A pattern of n bytes has at most (n + 1) / 2 steps. The state needs one bit per step, plus one for the end.
const STATE_WORDS: usize = (PATTERN_BYTES_MAX / 2 + 2).div_ceil(64);

/// The set of possible positions in the pattern.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
struct States([u64; STATE_WORDS]);

impl Tree {
    /// Returns the visible nodes, including overlays, whose paths match the pattern. A query at the end of the pattern
    /// is ignored. In a list, a number is a position.
    pub fn query<'a>(&'a self, pattern: &'a Pattern) -> Matches<'a> {
        self.matches(pattern, View::Shown)
    }

    /// Like [`query`](Self::query), but finds the stored bag nodes, and ignores overlays on them and above them. A
    /// number is always a label.
    pub fn stored_query<'a>(&'a self, pattern: &'a Pattern) -> Matches<'a> {
        self.matches(pattern, View::Stored)
    }

    fn matches<'a>(&'a self, pattern: &'a Pattern, view: View) -> Matches<'a> {
        let mut matches = Matches {
            tree: self,
            view,
            steps: pattern.steps().collect(),
            open: Vec::new(),
        };
        let mut states = States::default();
        matches.reach(&mut states, 0);
        matches.enter(ROOT_SLOT, states);
        matches
    }
}

impl<'a> Matches<'a> {
    /// The current position, for resuming later.
    pub fn pause(&self) -> WalkPosition {
        let next = self.open.iter().map(|level| match &level.candidates {
            Candidates::All(open) => open.next_index(self.tree),
            Candidates::One(left) => u64::from(left.is_none()),
        });
        WalkPosition {
            next: next.collect(),
        }
    }

    /// Resumes the query at this position, which must come from a query with the same pattern.
    pub fn resume(mut self, position: &WalkPosition) -> Self {
        let mut bag = ROOT_SLOT;
        let mut open: Vec<Level<'a>> = Vec::new();
        std::mem::swap(&mut open, &mut self.open);
        let Some(mut level) = open.pop() else {
            return self;
        };
        for (number, next) in position.next.iter().enumerate() {
            let inside = match &mut level.candidates {
                Candidates::One(left) if *next > 0 => left.take(),
                Candidates::One(_) => None,
                Candidates::All(open) => {
                    *open = Open::in_list_order(self.tree, bag, self.view, *next);
                    open.child_before(self.tree, bag, self.view, *next)
                }
            };
            let states = level.states;
            self.open.push(level);
            let (Some(inside), true) = (inside, number + 1 < position.next.len()) else {
                return self;
            };
            bag = inside;
            level = self.level(bag, self.after(&states, bag));
        }
        self
    }

    fn enter(&mut self, bag: u32, states: States) {
        let level = self.level(bag, states);
        self.open.push(level);
    }

    fn level(&self, bag: u32, states: States) -> Level<'a> {
        let candidates = match self.only_label(&states) {
            Some(label) => Candidates::One(
                self.tree
                    .child(bag, self.view, label)
                    .or_else(|| self.by_number(bag, label)),
            ),
            None => Candidates::All(Open::in_list_order(self.tree, bag, self.view, 0)),
        };
        Level { states, candidates }
    }

    fn by_number(&self, bag: u32, label: &str) -> Option<u32> {
        let item = marks::by_number(self.tree.seen(bag), label)?;
        (self.view == View::Shown).then_some(item.at)
    }

    fn is_at_position(&self, at: u32, label: &str) -> bool {
        position(label).is_some() && self.by_number(self.tree.slot(at).parent(), label) == Some(at)
    }

    fn only_label(&self, states: &States) -> Option<&str> {
        let mut steps = states.iter().filter_map(|state| self.steps.get(state));
        match (steps.next(), steps.next()) {
            (Some(PatternStep::Label(label)), None) => Some(label),
            _ => None,
        }
    }

    // Returns the pattern states that follow from `states` after this node's label.
    fn after(&self, states: &States, at: u32) -> States {
        let label = self.tree.slot(at).label();
        let mut after = States::default();
        for state in states.iter() {
            match self.steps.get(state) {
                Some(PatternStep::AnyDepth) => self.reach(&mut after, state),
                Some(PatternStep::Any) => self.reach(&mut after, state + 1),
                Some(PatternStep::Label(own))
                    if own.as_ref() == label.as_str() || self.is_at_position(at, own) =>
                {
                    self.reach(&mut after, state + 1);
                }
                _ => {}
            }
        }
        after
    }

    // `**` also matches zero steps.
    fn reach(&self, states: &mut States, state: usize) {
        let mut state = state;
        states.add(state);
        while let Some(PatternStep::AnyDepth) = self.steps.get(state) {
            state += 1;
            states.add(state);
        }
    }
}

impl<'a> Iterator for Matches<'a> {
    type Item = BagNode<'a>;

    fn next(&mut self) -> Option<BagNode<'a>> {
        loop {
            let level = self.open.last_mut()?;
            let candidate = match &mut level.candidates {
                Candidates::All(open) => open.next(self.tree),
                Candidates::One(left) => left.take(),
            };
            let states = level.states;
            let Some(at) = candidate else {
                self.open.pop();
                continue;
            };
            if self.view == View::Stored && self.tree.slot(at).is_overlay() {
                continue;
            }
            let after = self.after(&states, at);
            let goes_on = after.iter().any(|state| state < self.steps.len());
            if goes_on && self.tree.children(at, self.view).is_some() {
                self.enter(at, after);
            }
            if after.has(self.steps.len()) {
                return Some(self.tree.seen(at));
            }
        }
    }
}

/// A pattern with a number. Changes are matched by label, so a subscriber must know whether the number is a position.
#[derive(Clone, Debug)]
pub struct NumberedPattern {
    /// The steps up to the last number.
    numbered: Pattern,
    /// The steps before the last number.
    parents: Pattern,
}

impl NumberedPattern {
    /// `None`: the pattern has no number.
    pub fn new(pattern: &Pattern) -> Option<Self> {
        let steps = Vec::from_iter(pattern.step_texts());
        let last = steps.iter().rposition(|step| marks::is_number(step))?;
        Some(Self {
            numbered: steps[..=last].join(".").parse().ok()?,
            parents: steps[..last].join(".").parse().ok()?,
        })
    }

    /// Matches the bag nodes below which the last number applies. A list appears through a change at or above them.
    pub const fn parents(&self) -> &Pattern {
        &self.parents
    }

    /// Returns a list above, at or below `within` in which a number of the pattern is a position. Costs as much as the
    /// part of a query that lies below `within`.
    pub fn list_near<'a>(&self, tree: &'a Tree, within: &Path<'_>) -> Option<BagNode<'a>> {
        let matches = tree.query(&self.numbered);
        let mut states = States::default();
        matches.reach(&mut states, 0);
        let within = Vec::from_iter(within.steps());
        matches
            .list_below(ROOT_SLOT, states, &within)
            .map(|at| tree.seen(at))
    }
}

impl Matches<'_> {
    /// The depth of a tree bounds the recursion.
    fn list_below(&self, bag: u32, states: States, within: &[Step<'_>]) -> Option<u32> {
        let mut steps = states
            .iter()
            .filter_map(|state| self.steps.get(state))
            .peekable();
        steps.peek()?;
        if steps.any(|step| matches!(step, PatternStep::Label(label) if marks::is_number(label)))
            && marks::has_positions(self.tree.seen(bag))
        {
            return Some(bag);
        }
        let below = |at| {
            self.list_below(
                at,
                self.after(&states, at),
                within.get(1..).unwrap_or_default(),
            )
        };
        match (within.first(), self.only_label(&states)) {
            (Some(step), _) => below(self.tree.step(bag, self.view, step)?),
            (None, Some(label)) => below(self.tree.child(bag, self.view, label)?),
            (None, None) => self.tree.list(bag, self.view).find_map(below),
        }
    }
}

impl States {
    fn add(&mut self, state: usize) {
        if let Some(word) = self.0.get_mut(state / 64) {
            *word |= 1 << (state % 64);
        }
    }

    fn has(&self, state: usize) -> bool {
        (self.0.get(state / 64)).is_some_and(|word| word & 1 << (state % 64) != 0)
    }

    fn iter(&self) -> impl Iterator<Item = usize> + '_ {
        let words = self.0.iter().enumerate();
        words.flat_map(|(index, word)| {
            let next = |rest: &u64| Some(rest & (rest - 1)).filter(|rest| *rest != 0);
            let remaining = std::iter::successors(Some(*word).filter(|word| *word != 0), next);
            remaining.map(move |rest| index * 64 + rest.trailing_zeros() as usize)
        })
    }
}
