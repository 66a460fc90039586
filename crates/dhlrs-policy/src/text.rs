//! The policy `text`, under which concurrent edits of a string merge word by word. Each share is one update of a `yrs`
//! document. Decision 0113 has the reasons.

mod document;
mod share;
mod splices;
mod tokens;

use std::collections::BTreeMap;

use dhlrs_bag::{VALUE_BYTES_MAX, Value};

use self::document::TextDocument;
use self::share::{TextShare, encode};
pub use self::splices::rebase_text;
use self::splices::splices;
use self::tokens::{to_document, to_text};
use crate::functions::MERGED_BYTES_MAX;
use crate::{PolicyError, PolicyErrorKind, ShareLabel, ShareWrite, ShareWriter, Sibling};

/// At this number of shares, or at this total size, a write folds them into one.
const SHARES_MAX: usize = 64;
const SHARES_BYTES_MAX: usize = 1 << 20;
/// A share also has a header of 16 bytes.
const UPDATE_BYTES_MAX: usize = VALUE_BYTES_MAX - 16;
/// A fold whose tombstones and ids exceed this size begins a new generation, which has only the words.
const HISTORY_BYTES_MAX: usize = 128 << 10;
/// So does a write that changes more places than this, because `yrs` passes the text for each of them.
const SPLICES_MAX: usize = 1_000;

/// The well-formed shares of a text, oldest first.
pub(crate) struct TextShares<'a> {
    shares: Vec<Written<'a>>,
    /// The generation of the newest share that needs no other. `None`: there is no such share.
    shown: Option<u64>,
}

struct Written<'a> {
    label: &'a ShareLabel,
    write: &'a Sibling,
    share: TextShare<'a>,
}

impl<'a> TextShares<'a> {
    pub(crate) fn of(writes: &'a [(Option<ShareLabel>, Sibling)]) -> Self {
        let shares = Vec::from_iter(writes.iter().filter_map(|(label, write)| {
            Some(Written {
                label: label.as_ref().filter(|label| label.is_text())?,
                share: TextShare::parse(&write.value)?,
                write,
            })
        }));
        let mut newest_first = shares.iter().rev().map(|own| &own.share);
        let whole = newest_first.find(|share| share.needs.values().all(|end| *end == 0));
        let shown = whole.map(|share| share.generation);
        Self { shares, shown }
    }

    /// Returns the words that the text lacks although they were written, and the text. `None`: no share applies.
    pub(crate) fn read(&self) -> (Vec<Sibling>, Option<Sibling>) {
        let mut generations: BTreeMap<u64, Vec<&Written<'_>>> = BTreeMap::new();
        for own in &self.shares {
            let generation = generations.entry(own.share.generation).or_default();
            generation.push(own);
        }
        let (mut lost, mut shown) = (Vec::new(), None);
        for (generation, shares) in generations {
            let (document, is_applied) = document_of(0, &shares);
            let having = |wanted| {
                let all = shares.iter().zip(&is_applied);
                all.filter_map(move |(own, is)| (*is == wanted).then_some(*own))
            };
            let text = having(true).next_back();
            let text = text.map(|last| sibling(&to_text(&document.text()), last.write));
            if Some(generation) == self.shown {
                shown = text;
            } else {
                lost.extend(text);
            }
            let words = to_text(&String::from_iter(
                having(false).flat_map(|own| own.share.strings.clone()),
            ));
            let last = having(false)
                .next_back()
                .filter(|_| !words.trim().is_empty());
            lost.extend(last.map(|last| sibling(words.trim(), last.write)));
        }
        (lost, shown)
    }

    /// Returns the write that changes the text to `new`. `plain` is the text that readers see. With `folds`, the write
    /// replaces all others.
    pub(crate) fn set(
        &self,
        plain: &str,
        new: &str,
        folds: bool,
        writer: &mut ShareWriter,
    ) -> Result<ShareWrite, PolicyError> {
        let is_shown = |own: &&Written<'_>| Some(own.share.generation) == self.shown;
        let shares = Vec::from_iter(self.shares.iter().filter(is_shown));
        let label = writer.begin_text_share();
        let (client, document) = self.own_document(&shares, &label, *writer);
        let old = document
            .as_ref()
            .map_or_else(|| to_document(plain), TextDocument::text);
        let (bytes, new) = (new.len(), to_document(new));
        if bytes > MERGED_BYTES_MAX.max(plain.len()) || new.len() > UPDATE_BYTES_MAX - 32 {
            let message = format!(
                "text too large to merge: {bytes} bytes; the limit is {MERGED_BYTES_MAX}, or less if most words are very short"
            );
            return Err(PolicyError::new(PolicyErrorKind::TooLarge, message));
        }
        let write = |clears, value| ShareWrite {
            clears,
            share: Some(label.clone()),
            value,
        };
        let is_new = document.is_none();
        if is_new && old.is_empty() {
            return Ok(write(true, encode(0, 0, &seed(&new))));
        }
        let afresh = || write(true, encode(id_of(new.as_bytes()), 0, &seed(&new)));
        let splices = splices(&old, &new);
        if splices.len() > SPLICES_MAX {
            return Ok(afresh());
        }
        // The edits of two different plain strings have no words in common.
        let generation = self.shown.filter(|_| !is_new);
        let generation = generation.unwrap_or_else(|| id_of(old.as_bytes()));
        let document = document.unwrap_or_else(|| {
            let document = TextDocument::new(client);
            document.apply(&seed(&old));
            document
        });
        let update = document.edit(&old, splices);
        let bytes: usize = self.shares.iter().map(|own| own.share.update.len()).sum();
        let is_full = self.shares.len() + 1 >= SHARES_MAX || bytes > SHARES_BYTES_MAX;
        let clears = is_new || folds || is_full;
        let update = if clears { document.state() } else { update };
        if update.len() > (new.len() + HISTORY_BYTES_MAX).min(UPDATE_BYTES_MAX) {
            return Ok(afresh());
        }
        Ok(write(clears, encode(generation, client, &update)))
    }

    /// Returns the client id of the next edit, and the document. `None`: no share applies.
    ///
    /// A writer continues a client only from its own last share, so no clock is used twice.
    fn own_document(
        &self,
        shares: &[&Written<'_>],
        next: &ShareLabel,
        writer: ShareWriter,
    ) -> (u64, Option<TextDocument>) {
        let own = self.shares.iter().filter(|own| writer.owns(own.label.id));
        let last = own.max_by_key(|own| own.label.id);
        let last = last.filter(|last| last.share.client != 0);
        let index = last.and_then(|last| shares.iter().position(|own| own.label == last.label));
        if let Some((last, index)) = last.zip(index) {
            let (document, is_applied) = document_of(last.share.client, shares);
            if is_applied[index] {
                return (last.share.client, Some(document));
            }
        }
        let client = id_of(&next.id.to_le_bytes());
        let (document, is_applied) = document_of(client, shares);
        (client, is_applied.contains(&true).then_some(document))
    }
}

/// Returns the words that a share inserts. `None`: the share is malformed.
#[must_use]
pub fn inserted_text(share: &Value) -> Option<String> {
    Some(to_text(&TextShare::parse(share)?.strings.concat()))
}

fn document_of(client: u64, shares: &[&Written<'_>]) -> (TextDocument, Vec<bool>) {
    TextDocument::of(client, &Vec::from_iter(shares.iter().map(|own| &own.share)))
}

/// Returns the first update of a document. It depends only on the text, so two writers that begin with the same text
/// do not double it.
fn seed(text: &str) -> Vec<u8> {
    TextDocument::new(id_of(text.as_bytes())).edit("", splices("", text))
}

/// Returns a number of 48 bits that is not 0.
fn id_of(bytes: &[u8]) -> u64 {
    let hash = blake3::hash(bytes);
    let first = hash.as_bytes().first_chunk().copied().unwrap_or_default();
    (u64::from_le_bytes(first) >> 16).max(1)
}

fn sibling(text: &str, write: &Sibling) -> Sibling {
    let text = &text[..text.floor_char_boundary(VALUE_BYTES_MAX)];
    Sibling::new(text.into(), write.stamp, write.author)
}
