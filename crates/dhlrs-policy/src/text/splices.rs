//! Compares texts token by token. A comparison by characters would merge `16` and `25` into a plausible `26`.

use std::collections::BTreeMap;
use std::ops::Range;

use similar::{Algorithm, DiffOp, capture_diff_slices};

use super::tokens::{Tokens, separated, to_document, to_text};

/// One edit of a document: it removes some bytes, and inserts a string after them.
#[derive(Debug)]
pub(super) struct Splice {
    pub(super) removed: Range<usize>,
    pub(super) inserted: String,
}

/// Returns the edits that give the document `old` the tokens of `new`, in ascending order.
pub(super) fn splices(old: &str, new: &str) -> Vec<Splice> {
    let (old, new) = (Tokens::of(old), Tokens::of(new));
    Vec::from_iter(differences(&old, &new).map(|(replaced, tokens)| {
        let mut removed = old.places[replaced.start].start..old.places[replaced.end].start;
        let mut inserted = separated(tokens);
        // The new tokens go before the end of the old ones' place, and so before a concurrent insertion after them.
        let last = old.places[replaced]
            .last()
            .filter(|last| last.end < removed.end);
        if let Some(last) = last.filter(|_| !tokens.is_empty()) {
            removed.end = last.end;
            inserted.pop();
        }
        Splice { removed, inserted }
    }))
}

/// Returns `stored` with the edits that lead from `base` to `saved`. An edit that both have made applies once.
#[must_use]
pub fn rebase_text(base: &str, saved: &str, stored: &str) -> String {
    let documents = [base, saved, stored].map(to_document);
    let [base, saved, stored] = documents.each_ref().map(|document| Tokens::of(document));
    let mut is_removed = vec![false; base.texts.len()];
    // At one index, new tokens precede the tokens that replace the next one.
    let mut insertions: BTreeMap<(usize, bool), Vec<&str>> = BTreeMap::new();
    for (replaced, tokens) in differences(&base, &stored).chain(differences(&base, &saved)) {
        let earlier = insertions
            .entry((replaced.start, !replaced.is_empty()))
            .or_default();
        if !earlier.starts_with(tokens) {
            earlier.extend(tokens.strip_prefix(&earlier[..]).unwrap_or(tokens));
        }
        is_removed[replaced].fill(true);
    }
    let mut merged = Vec::new();
    for (at, token) in base.texts.iter().enumerate() {
        merged.extend(
            [false, true]
                .iter()
                .filter_map(|replaces| insertions.remove(&(at, *replaces)))
                .flatten(),
        );
        merged.extend((!is_removed[at]).then_some(*token));
    }
    merged.extend(insertions.into_values().flatten());
    to_text(&separated(&merged))
}

/// Returns each range of old tokens that has changed, with the tokens that take its place.
fn differences<'a, 'b>(
    old: &Tokens<'_>,
    new: &'a Tokens<'b>,
) -> impl Iterator<Item = (Range<usize>, &'a [&'b str])> + use<'a, 'b> {
    let (old_texts, new_texts) = (&old.texts[..], &new.texts[..]);
    // Words are matched first. Otherwise a line break could stay in place of a word, which would then be written again.
    let (old_words, new_words) = (old.words(), new.words());
    let words = equal_pairs(&old_words.1, &new_words.1)
        .map(|(from, to)| (old_words.0[from], new_words.0[to]));
    let mut changes = Vec::new();
    for (old, new) in gaps(words, old_texts.len(), new_texts.len()) {
        let (from, to) = (&old_texts[old.clone()], &new_texts[new]);
        if from != to {
            let inner = gaps(equal_pairs(from, to), from.len(), to.len());
            changes.extend(
                inner.map(|(from, new)| (old.start + from.start..old.start + from.end, &to[new])),
            );
        }
    }
    changes.into_iter()
}

/// Returns the indexes of a longest common subsequence.
fn equal_pairs(old: &[&str], new: &[&str]) -> impl Iterator<Item = (usize, usize)> + use<> {
    let ops = capture_diff_slices(Algorithm::Myers, old, new).into_iter();
    ops.filter(|op| matches!(op, DiffOp::Equal { .. }))
        .flat_map(|op| op.old_range().zip(op.new_range()))
}

/// Returns the ranges between ascending pairs of indexes, unless both are empty.
fn gaps(
    pairs: impl Iterator<Item = (usize, usize)>,
    old_len: usize,
    new_len: usize,
) -> impl Iterator<Item = (Range<usize>, Range<usize>)> {
    let ends = pairs.chain([(old_len, new_len)]);
    let ranges = ends.scan((0, 0), |next, (old, new)| {
        let (from, to) = std::mem::replace(next, (old + 1, new + 1));
        Some((from..old, to..new))
    });
    ranges.filter(|(old, new)| !old.is_empty() || !new.is_empty())
}
