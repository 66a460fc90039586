//! Lookups in the attributions that the driver has stored, and their exchange between replicas. All calls block.
//!
//! The note of another author's span is its [`SignedAttribution`], so that this replica can pass it on.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use dhlrs_codec as codec;
use dhlrs_feed::StoreId;
use dhlrs_identity::PublicKey;
use dhlrs_wire::{
    ATTRIBUTION_BYTES_MAX, AttributedEvents, Attribution, AttributionsWanted, HistoryCursor,
    PAGE_BYTES_MAX, Refusal, RefusalKind, SignedAttribution,
};

use crate::config::Keys;
use crate::port::attribution::{AttributedSpan, AttributionSource};
use crate::state::attributions::{decoded, hash_of, undecodable};

/// The maximum size in bytes of an encoded [`SignedAttribution`] without its attribution.
const SIGNED_HEAD_BYTES_MAX: usize = 132;

/// Finds the notes of one author. Lookups in ascending order read each file once.
pub struct SpanReader<'a> {
    source: &'a dyn AttributionSource,
    author: Option<PublicKey>,
    /// The timestamps that `spans` covers.
    stamps: Range<u64>,
    /// Sorted by feed and by last timestamp.
    spans: Vec<AttributedSpan>,
}

/// The attributions of one replica.
#[derive(Clone, Debug)]
pub struct ReplicaAttributions {
    pub source: Arc<dyn AttributionSource>,
    pub keys: Keys,
    /// Each key with which this replica has written. It has several after a restore without its private key.
    pub authors: Vec<PublicKey>,
    pub store: StoreId,
}

impl<'a> SpanReader<'a> {
    /// Without an `author`, the reader finds the notes of this node's writes.
    pub const fn new(source: &'a dyn AttributionSource, author: Option<PublicKey>) -> Self {
        Self {
            source,
            author,
            stamps: 0..0,
            spans: Vec::new(),
        }
    }

    pub fn note(&mut self, feed: u64, stamp: u64) -> Result<Option<&[u8]>, Refusal> {
        let key = |span: &AttributedSpan| (span.feed, *span.stamps.end());
        if !self.stamps.contains(&stamp) {
            let (spans, next) = self
                .source
                .read(self.author.as_ref(), stamp)
                .map_err(unreadable)?;
            self.stamps = stamp..next.unwrap_or(u64::MAX);
            self.spans = spans;
            self.spans.sort_by_key(key);
        }
        let at = self.spans.partition_point(|span| key(span) < (feed, stamp));
        let span = self.spans.get(at);
        let span = span.filter(|span| span.feed == feed && span.stamps.contains(&stamp));
        Ok(span.map(|span| &*span.note))
    }
}

impl ReplicaAttributions {
    /// Returns the timestamp of another author's last event whose attribution is stored. 0: none is stored.
    ///
    /// # Errors
    ///
    /// The files cannot be read.
    pub fn last_stamp(&self, author: &PublicKey) -> Result<u64, String> {
        let (spans, _) = self.source.read(Some(author), u64::MAX)?;
        Ok(spans
            .iter()
            .map(|span| *span.stamps.end())
            .max()
            .unwrap_or(0))
    }

    /// Stores the attributions that follow the timestamp of their author in `last`, and advances that timestamp. Those of
    /// other authors are ignored.
    ///
    /// # Errors
    ///
    /// A signature is wrong, and nothing was stored; or the files cannot be written.
    pub fn keep(
        &self,
        received: Vec<SignedAttribution>,
        last: &mut BTreeMap<PublicKey, u64>,
    ) -> Result<(), String> {
        if !received
            .iter()
            .all(|one| one.is_valid(&*self.keys.verifier, &self.store))
        {
            return Err("they are not signed by the author of their events".to_owned());
        }
        for group in received.chunk_by(|one, next| one.author == next.author) {
            let author = group[0].author;
            let Some(last) = last.get_mut(&author) else {
                continue;
            };
            let (mut spans, mut end) = (Vec::new(), *last);
            for signed in group {
                let (from, to) = signed.span.stamps;
                if to > end {
                    let note = codec::encode(signed, SIGNED_HEAD_BYTES_MAX + ATTRIBUTION_BYTES_MAX);
                    spans.push(AttributedSpan {
                        feed: signed.span.feed,
                        stamps: from.clamp(end + 1, to)..=to,
                        note: note.map_err(|error| error.to_string())?.into(),
                        continues: false,
                    });
                    end = to;
                }
            }
            self.source.append(&author, spans)?;
            *last = end;
        }
        Ok(())
    }

    /// Returns one attribution for each event. It is empty if the files have none.
    pub fn find(&self, events: &[HistoryCursor]) -> Result<Vec<Attribution>, Refusal> {
        let mut order = Vec::from_iter(events.iter().enumerate());
        order.sort_by_key(|(_, event)| (event.dot.feed.author, event.stamp));
        let mut found = vec![Attribution::default(); events.len()];
        for group in
            order.chunk_by(|(_, one), (_, next)| one.dot.feed.author == next.dot.feed.author)
        {
            let other = Some(group[0].1.dot.feed.author).filter(|key| !self.authors.contains(key));
            let mut reader = SpanReader::new(&*self.source, other);
            for (at, event) in group {
                found[*at] = match reader.note(hash_of(&event.dot.feed), event.stamp.to_bits())? {
                    Some(note) if other.is_none() => decoded(note)?,
                    // Another author may have signed any bytes, which must not hide the rest of the history.
                    Some(note) => decoded(&signed_of(note)?.span.attribution).unwrap_or_default(),
                    None => continue,
                };
            }
        }
        Ok(found)
    }

    /// Returns the next attributions of each wanted author. It reads at most two files for each.
    pub fn signed(&self, wanted: &AttributionsWanted) -> Result<Vec<SignedAttribution>, Refusal> {
        let mut page = SignedPage::new(&self.keys, self.store, wanted);
        for (author, after) in &wanted.authors {
            let other = Some(*author).filter(|key| *key != self.keys.signer.public_key());
            let mut next = after.checked_add(1).filter(|_| !page.is_full());
            while let Some(stamp) = next {
                let mut spans;
                (spans, next) = self
                    .source
                    .read(other.as_ref(), stamp)
                    .map_err(unreadable)?;
                spans.retain(|span| span.stamps.end() > after);
                spans.sort_by_key(|span| *span.stamps.end());
                next = next.filter(|_| spans.is_empty());
                match other {
                    Some(_) => {
                        let signed = spans.iter().map(|span| signed_of(&span.note));
                        page.extend(signed.collect::<Result<Vec<_>, _>>()?.into_iter());
                    }
                    None => page.sign(spans.iter()),
                }
            }
        }
        Ok(page.attributions)
    }
}

/// The answer to an [`AttributionsWanted`].
pub struct SignedPage<'a> {
    keys: &'a Keys,
    store: StoreId,
    left_bytes: usize,
    pub attributions: Vec<SignedAttribution>,
}

impl<'a> SignedPage<'a> {
    pub fn new(keys: &'a Keys, store: StoreId, wanted: &AttributionsWanted) -> Self {
        Self {
            keys,
            store,
            left_bytes: (wanted.bytes_max as usize).min(PAGE_BYTES_MAX),
            attributions: Vec::new(),
        }
    }

    /// Adds spans of this node's writes, until the page is full.
    pub fn sign<'s>(&mut self, spans: impl Iterator<Item = &'s AttributedSpan>) {
        let (signer, store) = (&*self.keys.signer, self.store);
        self.extend(spans.map(|span| {
            let events = AttributedEvents {
                feed: span.feed,
                stamps: (*span.stamps.start(), *span.stamps.end()),
                attribution: span.note.to_vec(),
            };
            SignedAttribution::new(signer, &store, events)
        }));
    }

    fn extend(&mut self, mut signed: impl Iterator<Item = SignedAttribution>) {
        while !self.is_full()
            && let Some(one) = signed.next()
        {
            let bytes = SIGNED_HEAD_BYTES_MAX + one.span.attribution.len();
            self.left_bytes = self.left_bytes.saturating_sub(bytes);
            self.attributions.push(one);
        }
    }

    const fn is_full(&self) -> bool {
        self.left_bytes == 0
    }
}

fn signed_of(note: &[u8]) -> Result<SignedAttribution, Refusal> {
    codec::decode(note, SIGNED_HEAD_BYTES_MAX + ATTRIBUTION_BYTES_MAX).map_err(undecodable)
}

fn unreadable(why: String) -> Refusal {
    let message = format!("the store's directory `attributions` cannot be read: {why}");
    Refusal::new(RefusalKind::Unavailable, message)
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use dhlrs_identity::{Ed25519Signer, Ed25519Verifier, SecretKey, Signer};

    use super::*;

    /// The appended spans.
    #[derive(Debug, Default)]
    struct Appended(Mutex<Vec<AttributedSpan>>);

    impl AttributionSource for Appended {
        fn read(
            &self,
            _: Option<&PublicKey>,
            _: u64,
        ) -> Result<(Vec<AttributedSpan>, Option<u64>), String> {
            Ok((self.0.lock().unwrap().clone(), None))
        }

        fn append(&self, _: &PublicKey, spans: Vec<AttributedSpan>) -> Result<(), String> {
            self.0.lock().unwrap().extend(spans);
            Ok(())
        }
    }

    #[test]
    fn an_attribution_counts_only_as_signed_by_its_author_for_this_store() {
        let [own, author, relay] =
            [1, 2, 3].map(|seed| Ed25519Signer::new(SecretKey::from_bytes([seed; 32])));
        let [store, other_store] = ["ward", "till"].map(|name| StoreId::new(name, None));
        let keys = Keys {
            signer: Arc::new(own),
            verifier: Arc::new(Ed25519Verifier),
        };
        let files = ReplicaAttributions {
            authors: vec![keys.signer.public_key()],
            source: Arc::new(Appended::default()),
            keys,
            store,
        };
        let span = AttributedEvents {
            feed: 1,
            stamps: (5, 9),
            attribution: vec![0, 0],
        };
        let true_one = SignedAttribution::new(&author, &store, span.clone());
        let altered = |change: fn(&mut AttributedEvents)| {
            let mut signed = true_one.clone();
            change(&mut signed.span);
            signed
        };
        let forgeries = [
            SignedAttribution {
                author: author.public_key(),
                ..SignedAttribution::new(&relay, &store, span.clone())
            },
            SignedAttribution::new(&author, &other_store, span),
            altered(|span| span.stamps.1 = 99),
            altered(|span| span.feed = 2),
            altered(|span| span.attribution.push(0)),
        ];
        let mut last = BTreeMap::from([(author.public_key(), 0)]);
        for forgery in forgeries {
            assert!(files.keep(vec![forgery], &mut last).is_err());
        }
        assert_eq!(files.last_stamp(&author.public_key()), Ok(0));
        files
            .keep(vec![true_one.clone(), true_one.clone()], &mut last)
            .unwrap();
        let wanted = AttributionsWanted {
            authors: vec![(author.public_key(), 0)],
            bytes_max: 999,
        };
        assert_eq!(files.signed(&wanted).unwrap(), [true_one]);
    }
}
