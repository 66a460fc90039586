//! The frontier of a replica: the state of all its feeds, as announced to peers.

use core::fmt;

use crate::{CloseProof, EventId, FeedEnd, FeedId, FeedSet, StoreId};

const TAG: &str = "dhlrs 1 feed tag";
const DIGEST: &str = "dhlrs 1 frontier";
const HEAD: &str = "dhlrs 1 head prefix";
const END: &str = "dhlrs 1 feed end";

/// A short identifier of a feed, for peers that already know the feed. Authors can influence their feed ids, so the tag
/// has 16 bytes to prevent deliberate collisions.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct FeedTag(pub(crate) [u8; 16]);

impl FeedTag {
    pub(crate) fn new(store: &StoreId, feed: &FeedId) -> Self {
        let hash = blake3::Hasher::new_derive_key(TAG)
            .update(store.as_bytes())
            .update(feed.author.as_bytes())
            .update(&feed.epoch.number().to_le_bytes())
            .update(&feed.epoch.random().to_le_bytes())
            .finalize();
        Self(first(hash.as_bytes()))
    }
}

impl fmt::Debug for FeedTag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", u128::from_be_bytes(self.0))
    }
}

/// The state of one feed on a replica, as announced to peers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Entry {
    pub(crate) tag: FeedTag,
    pub(crate) seq: u64,
    pub(crate) head: HeadPrefix,
    pub(crate) end: EndByte,
}

/// A few bytes of a salted hash of an id. Each message has its own salt, so a deliberate collision of two ids does not
/// carry over to the next message.
pub(crate) type HeadPrefix = [u8; 4];

pub(crate) fn head_prefix(id: &EventId, salt: u64) -> HeadPrefix {
    let hash = blake3::Hasher::new_derive_key(HEAD)
        .update(&salt.to_le_bytes())
        .update(id.as_bytes())
        .finalize();
    first(hash.as_bytes())
}

/// One byte of a salted hash of the proof that the feed has ended; 0 if there is no proof.
pub(crate) type EndByte = u8;

pub(crate) fn end_byte(proof: Option<&CloseProof>, salt: u64) -> EndByte {
    let Some(proof) = proof else {
        return 0;
    };
    let hash = blake3::Hasher::new_derive_key(END)
        .update(&salt.to_le_bytes())
        .update(&proof.close_at().to_le_bytes())
        .update(&[u8::from(proof.is_fork())])
        .finalize();
    let [byte] = first(hash.as_bytes());
    byte.max(1)
}

impl Entry {
    /// Creates the entry for a feed of which this replica has no events.
    pub(crate) const fn none(tag: FeedTag) -> Self {
        Self {
            tag,
            seq: 0,
            head: [0; 4],
            end: 0,
        }
    }

    /// Creates the entry for a feed that is stored up to `at`. `proof` is the feed's closing proof, if any.
    pub(crate) fn new(tag: FeedTag, at: &FeedEnd, proof: Option<&CloseProof>, salt: u64) -> Self {
        Self {
            tag,
            seq: at.seq,
            head: head_prefix(&at.id, salt),
            end: end_byte(proof, salt),
        }
    }
}

impl FeedSet {
    pub(crate) fn entry(&self, tag: FeedTag, feed: &FeedId, salt: u64) -> Entry {
        let state = self.state(feed);
        state.map_or(Entry::none(tag), |state| {
            Entry::new(tag, &state.end, self.told_proof(feed), salt)
        })
    }

    /// Returns the hash of the frontier, which covers the full ids of all heads. O(feeds). In a store with a root key,
    /// hashes can be compared only between replicas with equal control logs.
    #[must_use]
    pub fn digest(&self) -> [u8; 32] {
        let mut hasher = blake3::Hasher::new_derive_key(DIGEST);
        hasher.update(self.store().as_bytes());
        for (feed, state) in self.compared() {
            hasher.update(feed.author.as_bytes());
            hasher.update(&feed.epoch.number().to_le_bytes());
            hasher.update(&feed.epoch.random().to_le_bytes());
            hasher.update(&state.end.seq.to_le_bytes());
            hasher.update(state.end.id.as_bytes());
            let end = self
                .told_proof(&feed)
                .map(|proof| (proof.close_at(), proof.is_fork()));
            hasher.update(&[u8::from(end.is_some())]);
            if let Some((at, is_fork)) = end {
                hasher
                    .update(&at.to_le_bytes())
                    .update(&[u8::from(is_fork)]);
            }
        }
        *hasher.finalize().as_bytes()
    }
}

/// The first bytes of a hash.
pub(crate) fn first<const N: usize>(hash: &[u8; 32]) -> [u8; N] {
    let mut bytes = [0; N];
    bytes
        .iter_mut()
        .zip(hash)
        .for_each(|(to, from)| *to = *from);
    bytes
}
