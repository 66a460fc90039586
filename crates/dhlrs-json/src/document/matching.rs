//! Matches the new items of a list to the old ones. JSON items have no identity, so they are matched by content.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use dhlrs_bag::formats::value_to_json;
use dhlrs_bag::{Value, longest_rising};

use super::Document;

/// The maximum number of unmatched old items that an edited item is compared with.
const CANDIDATES_MAX: usize = 32;

pub(super) type Digest = [u8; 32];

/// Returns the index of the matching old item for each new item. Prefers an equal item, then an item with the same
/// `id`, then a similar item.
#[must_use]
pub fn sources(old: &[&Document], new: &[Document]) -> Vec<Option<usize>> {
    if old.is_empty() {
        return vec![None; new.len()];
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
    pairs.free.retain(|from| old_ids[*from].is_none());
    pairs.join_similar(old, new);
    pairs.sources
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

    /// Matches edited items. An item matches if it lies between the same neighbours as before, and keeps either its
    /// index or half of its fields.
    fn join_similar(&mut self, old: &[&Document], new: &[&Document]) {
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
                    if is_in_place || shared > 0 && 2 * shared >= all {
                        likely.push((std::cmp::Reverse(shared), from.abs_diff(place), from, to));
                    }
                }
            }
            likely.sort_unstable();
            likely
                .into_iter()
                .for_each(|(.., from, to)| self.join(from, to));
            (old_start, new_start) = (old_end + 1, new_end + 1);
        }
    }
}

/// Returns the members of a record, each with its weight. A string identifies a record more often than a number does.
fn fields(item: &Document) -> BTreeSet<(Digest, usize)> {
    let Document::Object(members) = item else {
        return BTreeSet::new();
    };
    let field = |key: &str, member| {
        let digest = *blake3::keyed_hash(&digest(member), key.as_bytes()).as_bytes();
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

pub(super) fn id(item: &Document) -> Option<Digest> {
    let Document::Object(members) = item else {
        return None;
    };
    members
        .iter()
        .find(|(key, _)| key.as_str() == "id")
        .map(|(_, id)| digest(id))
}

/// Hashes an item. Ignores key order and the difference between `1.0` and `1`, because JavaScript preserves neither.
pub(super) fn digest(item: &Document) -> Digest {
    let mut hasher = blake3::Hasher::new();
    match item {
        Document::Scalar(value) => hasher
            .update(b"=")
            .update(value_to_json(value).trim_end_matches(".0").as_bytes()),
        Document::List(items) => items.iter().fold(hasher.update(b"["), |hasher, item| {
            hasher.update(&digest(item))
        }),
        Document::Object(_) => fields(item)
            .iter()
            .fold(hasher.update(b"{"), |hasher, (field, _)| {
                hasher.update(field)
            }),
    };
    *hasher.finalize().as_bytes()
}
