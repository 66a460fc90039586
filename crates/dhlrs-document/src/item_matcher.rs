//! Matches the new items of a list to the old ones. JSON items have no identity, so they are matched by content.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use dhlrs_bag::document::Document;
use dhlrs_bag::{Value, longest_rising};

use crate::digest::{Digest, digest, keyed_digest};
use crate::files;

/// The maximum number of unmatched old items that an edited item is compared with.
const CANDIDATES_MAX: usize = 32;

#[derive(Default)]
pub(crate) struct Pairing {
    /// The index of the old item that each new item continues.
    pub(crate) sources: Vec<Option<usize>>,
    /// The old items whose match, or lack of one, is a guess.
    pub(crate) guessed: BTreeSet<usize>,
    /// Each unmatched old item whose position a new item has taken, with that new item. The two share no telling value.
    pub(crate) in_place: Vec<(usize, usize)>,
}

/// Returns the index of the matching old item for each new item. Prefers an equal item, then an item with the same
/// `id`, then the only item with the same file or text, then a similar item.
#[must_use]
pub fn sources(old: &[&Document], new: &[Document]) -> Vec<Option<usize>> {
    pair(old, new).sources
}

pub(crate) fn pair(old: &[&Document], new: &[Document]) -> Pairing {
    if old.is_empty() {
        return Pairing {
            sources: vec![None; new.len()],
            ..Pairing::default()
        };
    }
    let new = &Vec::from_iter(new)[..];
    let mut pairs = Pairs {
        sources: vec![None; new.len()],
        free: (0..old.len()).collect(),
    };
    let [old_digests, new_digests] =
        [old, new].map(|items| Vec::from_iter(items.iter().map(|item| Some(digest(item)))));
    // Match the common prefix and suffix of the lists first, so that duplicate items pair up by position.
    let forwards = (0..old.len()).zip(0..new.len());
    let backwards = (0..old.len()).rev().zip((0..new.len()).rev());
    let is_equal = |(from, to): &(usize, usize)| old_digests[*from] == new_digests[*to];
    for (from, to) in forwards
        .take_while(is_equal)
        .chain(backwards.take_while(is_equal))
    {
        pairs.join(from, to);
    }
    pairs.join_equal(&old_digests, &new_digests);
    let [old_ids, new_ids] = [old, new].map(|items| Vec::from_iter(items.iter().copied().map(id)));
    pairs.join_equal(&old_ids, &new_ids);
    pairs.join_by_feature(old, new, files::is_description);
    if !pairs.free.is_empty() && old.iter().any(|item| item.has(files::is_description)) {
        return pairs.join_undescribed(old, new);
    }
    pairs.free.retain(|from| old_ids[*from].is_none());
    let edited = pairs.free.clone();
    pairs.join_by_feature(old, new, |part| {
        matches!(part, Document::Scalar(Value::Text(_)))
    });
    // Two rows may have exchanged a text, and not their positions.
    let shared = |from: usize, to: usize| {
        new.get(to)
            .map(|item| fields(item).intersection(&fields(old[from])).count())
    };
    let joined = pairs
        .sources
        .iter()
        .enumerate()
        .filter_map(|(to, from)| Some(((*from)?, to)));
    let doubtful =
        Vec::from_iter(joined.filter(|(from, to)| {
            edited.contains(from) && shared(*from, *from) > shared(*from, *to)
        }));
    let mut guessed = pairs.free.clone();
    let unmatched = pairs.sources.iter().filter(|from| from.is_none()).count();
    // Of equal items, any may be the one that was removed or edited.
    let changed = BTreeSet::from_iter(guessed.iter().map(|from| old_digests[*from]));
    let twins = Vec::from_iter(
        pairs
            .sources
            .iter()
            .flatten()
            .copied()
            .filter(|from| changed.contains(&old_digests[*from])),
    );
    let in_place = pairs.join_similar(old, new);
    let is_one_edit = (guessed.len(), unmatched, pairs.free.len()) == (1, 1, 0);
    if is_one_edit || unmatched == 0 && twins.is_empty() {
        guessed.clear();
    } else {
        guessed.extend(twins);
    }
    guessed.extend(doubtful.into_iter().map(|(from, _)| from));
    Pairing {
        sources: pairs.sources,
        guessed,
        in_place,
    }
}

struct Pairs {
    sources: Vec<Option<usize>>,
    free: BTreeSet<usize>,
}

impl Pairs {
    fn join(&mut self, from: usize, to: usize) {
        if self.sources[to].is_none() && self.free.remove(&from) {
            self.sources[to] = Some(from);
        }
    }

    fn join_equal(&mut self, old: &[Option<Digest>], new: &[Option<Digest>]) {
        let mut by_digest: BTreeMap<_, VecDeque<usize>> = BTreeMap::new();
        for &from in self.free.iter().filter(|from| old[**from].is_some()) {
            by_digest.entry(old[from]).or_default().push_back(from);
        }
        for (to, digest) in new.iter().enumerate() {
            if self.sources[to].is_none()
                && let Some(from) = by_digest.get_mut(digest).and_then(VecDeque::pop_front)
            {
                self.join(from, to);
            }
        }
    }

    /// Matches the remaining items as if they had no descriptions of files: a new item may have null for its file.
    fn join_undescribed(mut self, old: &[&Document], new: &[&Document]) -> Pairing {
        let mut old = Vec::from_iter(old.iter().map(|item| files::undescribed(item)));
        let mut new = Vec::from_iter(new.iter().map(|item| files::undescribed(item)));
        // Each matched pair gets a content of its own, and so stays between its neighbours.
        for (to, from) in self.sources.drain(..).enumerate() {
            if let Some(from) = from {
                new[to] = Document::Scalar(format!("\0{from}").into());
                old[from] = new[to].clone();
            }
        }
        pair(&Vec::from_iter(&old), &new)
    }

    /// Matches items that share a feature which no other old item has, if neither has another such partner.
    fn join_by_feature(
        &mut self,
        old: &[&Document],
        new: &[&Document],
        is_feature: fn(&Document) -> bool,
    ) {
        if self.free.is_empty() || !self.sources.contains(&None) {
            return;
        }
        let mut owners = BTreeMap::new();
        for (from, item) in old.iter().enumerate() {
            for feature in features(item, is_feature) {
                owners
                    .entry(feature)
                    .and_modify(|owner| *owner = None)
                    .or_insert(Some(from));
            }
        }
        // For each old item, its only partner. `None`: it has several, or its partner has.
        let mut partners = BTreeMap::new();
        for to in (0..new.len()).filter(|to| self.sources[*to].is_none()) {
            let found = features(new[to], is_feature)
                .into_iter()
                .filter_map(|feature| *owners.get(&feature)?);
            let found = BTreeSet::from_iter(found.filter(|from| self.free.contains(from)));
            for from in &found {
                partners
                    .entry(*from)
                    .and_modify(|partner| *partner = None)
                    .or_insert((found.len() == 1).then_some(to));
            }
        }
        for (from, partner) in partners {
            if let Some(to) = partner {
                self.join(from, to);
            }
        }
    }

    /// Matches edited items. An item matches if it lies between the same neighbours as before, and keeps either half of
    /// its fields, or its index and one value. Returns the pairs that share only the index.
    fn join_similar(&mut self, old: &[&Document], new: &[&Document]) -> Vec<(usize, usize)> {
        let mut in_place = Vec::new();
        if self.free.is_empty() {
            return in_place;
        }
        let old_fields =
            BTreeMap::from_iter(self.free.iter().map(|from| (*from, fields(old[*from]))));
        let joined = self
            .sources
            .iter()
            .enumerate()
            .filter_map(|(to, from)| Some(((*from)?, to)));
        let joined = Vec::from_iter(joined);
        let kept = longest_rising(&joined).into_iter().map(|at| joined[at]);
        let (mut old_start, mut new_start) = (0, 0);
        for (old_end, new_end) in kept.chain([(old.len(), new.len())]) {
            let mut likely = Vec::new();
            for to in (new_start..new_end).filter(|to| self.sources[*to].is_none()) {
                let (ours, place) = (fields(new[to]), old_start + to - new_start);
                let first = place
                    .saturating_sub(CANDIDATES_MAX / 2)
                    .clamp(old_start, old_end);
                for (&from, theirs) in old_fields.range(first..old_end).take(CANDIDATES_MAX) {
                    let shared: usize = ours.intersection(theirs).map(|(_, weight)| weight).sum();
                    let all: usize = theirs.iter().map(|(_, weight)| weight).sum();
                    let is_in_place = from == place && old_end - old_start == new_end - new_start;
                    if shared > 0 && 2 * shared >= all
                        || is_in_place && share_a_value(old[from], new[to])
                    {
                        likely.push((std::cmp::Reverse(shared), from.abs_diff(place), from, to));
                    } else if is_in_place {
                        in_place.push((from, to));
                    }
                }
            }
            likely.sort_unstable();
            likely
                .into_iter()
                .for_each(|(.., from, to)| self.join(from, to));
            (old_start, new_start) = (old_end + 1, new_end + 1);
        }
        in_place.retain(|(from, to)| self.free.contains(from) && self.sources[*to].is_none());
        in_place
    }
}

/// Whether two items have an equal boolean under the same key, at any depth.
pub(crate) fn share_a_flag(old: &Document, new: &Document) -> bool {
    let is_flag = |part: &Document| matches!(part, Document::Scalar(Value::Bool(_)));
    !features(old, is_flag).is_disjoint(&features(new, is_flag))
}

/// Whether two items have an equal value under the same key, at any depth. A null or a boolean says too little
/// about an item.
fn share_a_value(old: &Document, new: &Document) -> bool {
    let is_value = |part: &Document| matches!(part, Document::Scalar(value) if !matches!(value, Value::Null | Value::Bool(_)));
    !features(old, is_value).is_disjoint(&features(new, is_value))
}

/// Returns the chosen parts of an item at any depth, each with its key.
fn features(item: &Document, is_feature: fn(&Document) -> bool) -> BTreeSet<(&str, Digest)> {
    let mut features = BTreeSet::new();
    let mut open = vec![("", item)];
    while let Some((key, part)) = open.pop() {
        match part {
            _ if is_feature(part) => _ = features.insert((key, digest(part))),
            Document::Object(members) => {
                open.extend(members.iter().map(|(key, member)| (key.as_str(), member)))
            }
            Document::List(items) => open.extend(items.iter().map(|item| (key, item))),
            Document::Scalar(_) => {}
        }
    }
    features
}

/// Returns the members of a record, each with its weight. A string identifies a record more often than a number does.
fn fields(item: &Document) -> BTreeSet<(Digest, usize)> {
    let Document::Object(members) = item else {
        return BTreeSet::new();
    };
    let field = |key: &str, member| {
        let digest = keyed_digest(key, member);
        (
            digest,
            if matches!(member, Document::Scalar(Value::Text(_))) {
                3
            } else {
                1
            },
        )
    };
    members
        .iter()
        .map(|(key, member)| field(key, member))
        .collect()
}

/// Identifies an item in any list: by its `id`, or else by a file that it describes.
pub(crate) fn identity(item: &Document) -> Option<Digest> {
    id(item).or_else(|| Some(features(item, files::is_description).first()?.1))
}

pub(crate) fn id(item: &Document) -> Option<Digest> {
    let Document::Object(members) = item else {
        return None;
    };
    members
        .iter()
        .find(|(key, _)| key.as_str() == "id")
        .map(|(_, id)| digest(id))
}
