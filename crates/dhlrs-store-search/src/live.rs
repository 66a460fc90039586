//! Live queries. The store sends a follower one notice when the follower's last result may be outdated, and the
//! follower searches again. So nothing queues up for a slow follower.
//!
//! A stream of results would need its own pagination, flow control and access checks. A follower cannot test changes
//! itself, because only the store knows a record's content before a write.

mod group;
mod query;

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::marks::{self, NumberedPattern};
use dhlrs_bag::{Change, Changes, Label, Snapshot, Tree};
use dhlrs_path::Pattern;
use dhlrs_store_core::port::work::Outcome;
use dhlrs_store_core::port::{Output, Outputs};
use dhlrs_store_core::request::RequestId;
use dhlrs_trigger::{Interests, Kinds, Target};
use dhlrs_wire::{LiveSearch, Refusal, RefusalKind, Search};
use group::Group;
use query::LiveQuery;

use crate::touched::{Touched, TreePair};

/// The maximum number of formula steps for checking one commit group's changes: about 20 ms. Queries that remain
/// unchecked search again.
const COMMIT_GROUP_STEPS_MAX: u64 = 1 << 19;
/// The time in ms between two searches of a query that uses `now`.
const AGEING_MS: u64 = 1_000;

#[derive(Debug, Default)]
pub struct LiveQueries {
    by_token: BTreeMap<u64, LiveQuery>,
    tokens: BTreeMap<RequestId, u64>,
    /// The pattern index, which maps a change to keys of `groups`.
    interests: Interests,
    /// For the groups whose literal prefix has a number: the changes that can move the prefix to another bag.
    lists: Interests,
    groups: BTreeMap<u64, Group>,
    /// The key of each pattern's group: the number of the request that created the group.
    group_keys: BTreeMap<String, u64>,
    /// The tokens of the queries that use `now`.
    ageing: BTreeSet<u64>,
    /// The monotonic time in ms at which those queries are next outdated.
    age_at_ms: u64,
}

impl LiveQueries {
    pub fn len(&self) -> usize {
        self.by_token.len()
    }

    pub fn begin(&mut self, id: RequestId, live: LiveSearch, tree: &Tree) -> Result<(), Refusal> {
        let LiveSearch { token, search } = live;
        let query = LiveQuery::new(id, search, tree)?;
        // A stream can resume before the store has learnt that the previous stream was lost.
        if let Some(lost) = self.by_token.get(&token) {
            self.end(lost.stream);
        }
        let pattern = &query.search.pattern;
        let key = match self.group_keys.get(pattern.as_str()) {
            Some(key) => *key,
            None => self.add_interest(id.0, pattern)?,
        };
        let group = self
            .groups
            .entry(key)
            .or_insert_with(|| Group::new(pattern.clone()));
        group.insert(token, query.equality.clone());
        self.ageing.extend(query.reads_clock.then_some(token));
        self.tokens.insert(id, token);
        self.by_token.insert(token, query);
        Ok(())
    }

    pub fn end(&mut self, id: RequestId) {
        if let Some(token) = self.tokens.remove(&id)
            && let Some(query) = self.by_token.remove(&token)
            && let Some(&key) = self.group_keys.get(query.search.pattern.as_str())
            && let Some(group) = self.groups.get_mut(&key)
        {
            self.ageing.remove(&token);
            group.remove(token, query.equality);
            if group.all().next().is_none() {
                self.groups.remove(&key);
                self.group_keys.remove(query.search.pattern.as_str());
                self.interests.remove(key);
                self.lists.remove(key);
            }
        }
    }

    /// Whether `token` belongs to a live query for `search`. The caller's rights were checked for a specific search, so
    /// a token is valid only with that search.
    pub fn has(&self, token: u64, search: &Search) -> bool {
        self.by_token
            .get(&token)
            .is_some_and(|query| query.search == *search)
    }

    pub(crate) fn matches(&self, token: u64) -> Option<Vec<Label>> {
        self.by_token.get(&token)?.matches()
    }

    pub(crate) fn begin_search(&mut self, token: u64, id: RequestId, tree: &Snapshot) {
        if let Some(query) = self.by_token.get_mut(&token) {
            query.begin_search(id, tree);
            let pattern = &query.search.pattern;
            if let Some(&key) = self.group_keys.get(pattern.as_str())
                && let Some(lists) = lists_of(pattern, tree)
            {
                self.lists.remove(key);
                // This index has no more keys than `interests`, so it has room.
                _ = self.lists.insert(key, lists, Kinds::ALL);
            }
        }
    }

    pub(crate) fn end_search(
        &mut self,
        token: u64,
        id: RequestId,
        outcome: Option<&Outcome>,
        tree: &Tree,
        out: &mut Outputs,
    ) {
        if let Some(query) = self.by_token.get_mut(&token)
            && query.end_search(id, outcome, tree)
        {
            out.push(notice(query));
        }
    }

    pub fn next_wake_ms(&self) -> Option<u64> {
        (!self.ageing.is_empty()).then_some(self.age_at_ms)
    }

    pub fn tick(&mut self, now_ms: u64, out: &mut Outputs) {
        if now_ms < self.age_at_ms {
            return;
        }
        self.age_at_ms = now_ms + AGEING_MS;
        for token in &self.ageing {
            if let Some(query) = self.by_token.get_mut(token)
                && query.age()
            {
                out.push(notice(query));
            }
        }
    }

    pub(crate) fn touch_all(&mut self, out: &mut Outputs) {
        out.extend(
            self.by_token
                .values_mut()
                .filter_map(|query| query.touch_all().then(|| notice(query))),
        );
    }

    pub fn follow<'a>(
        &mut self,
        trees: TreePair<'_>,
        revisions: impl Iterator<Item = &'a Changes>,
        out: &mut Outputs,
    ) {
        if self.groups.is_empty() {
            return;
        }
        let mut by_group = BTreeMap::<u64, Vec<&Change>>::new();
        for changes in revisions {
            let of_lists = self.lists.matching(changes);
            for interest in self.interests.matching(changes).into_iter().chain(of_lists) {
                let matching = interest
                    .matching
                    .iter()
                    .filter_map(|at| changes.list.get(*at));
                by_group.entry(interest.key).or_default().extend(matching);
            }
        }
        let mut steps = 0;
        for (key, changes) in by_group {
            let Some(group) = self.groups.get_mut(&key) else {
                continue;
            };
            let has_position = group.numbered.as_ref().is_some_and(|numbered| {
                let mut paths = changes
                    .iter()
                    .flat_map(|change| change.old_path.iter().chain([&change.path]));
                paths.any(|path| {
                    trees
                        .iter()
                        .any(|tree| numbered.list_near(tree, path).is_some())
                })
            });
            let touched = Touched::by(&group.pattern, changes);
            let mut touches_all =
                has_position || touched.is_replaced || touched.is_reordered(trees);
            for path in touched.records.values() {
                touches_all |= steps > COMMIT_GROUP_STEPS_MAX;
                if touches_all {
                    break;
                }
                let records = trees.map(|tree| tree.node(path));
                for token in group.concerned_by(records) {
                    let Some(query) = self.by_token.get_mut(&token) else {
                        continue;
                    };
                    let steps_before = query.steps();
                    let needs_notice = match steps > COMMIT_GROUP_STEPS_MAX {
                        true => query.touch_all(),
                        false => query.touch(trees, path, records),
                    };
                    out.extend(needs_notice.then(|| notice(query)));
                    steps += 1 + query.steps() - steps_before;
                }
            }
            for token in group.all().take_while(|_| touches_all) {
                if let Some(query) = self.by_token.get_mut(&token)
                    && query.touch_all()
                {
                    out.push(notice(query));
                }
            }
        }
    }

    fn add_interest(&mut self, key: u64, pattern: &Pattern) -> Result<u64, Refusal> {
        let around = Pattern::subtree_of(&pattern.literal_prefix())
            .map_err(|error| Refusal::new(RefusalKind::Invalid, error))?;
        let added = self
            .interests
            .insert(key, Target::Pattern(around), Kinds::ALL);
        added.map_err(|error| Refusal::new(RefusalKind::Overloaded, error))?;
        self.group_keys.insert(pattern.as_str().to_owned(), key);
        Ok(key)
    }
}

/// Matches the list in which a number of the pattern's literal prefix is a position, or the place where such a list may
/// appear. `None`: the prefix has no number.
fn lists_of(pattern: &Pattern, tree: &Tree) -> Option<Pattern> {
    let prefix = pattern.literal_prefix();
    match marks::list_along(tree, &prefix) {
        Some(list) => Pattern::subtree_of(&list.path()).ok(),
        None => Some(
            NumberedPattern::new(&prefix.as_str().parse().ok()?)?
                .parents()
                .clone(),
        ),
    }
}

const fn notice(query: &LiveQuery) -> Output {
    Output::Deliver {
        id: query.stream,
        delivery: LiveSearch::NOTICE,
    }
}
