//! The dictionary of an event batch: the paths, strings and feeds used so far. Later events refer to these entries by
//! index.

use std::collections::BTreeMap;
use std::hash::BuildHasher;

use dhlrs_bag::{Label, NodeId, Text};
use dhlrs_clock::{Dot, Stamp};
use dhlrs_identity::PublicKey;
use dhlrs_path::LABEL_BYTES_MAX;
use foldhash::fast::FixedState;
use hashbrown::HashTable;

use crate::event::id_map::hash_of_id;
use crate::run::cursor::{Cursor, put_varint};
use crate::{Dep, Epoch, EventId, FeedId, HomePath, HomeStep, RunError};

const STEP_LABEL: u64 = 0;
const STEP_KNOWN_LABEL: u64 = 1;
const STEP_ALIKE_LABEL: u64 = 2;
const STEP_OTHER: u64 = 3;
const OTHER_ANONYMOUS: u64 = 0;
const OTHER_INCARNATION: u64 = 1;
// A label can reuse a prefix of the previous label at the same depth. This is the maximum length of that prefix in
// bytes. The small limit keeps the decoded size proportional to the input.
const ALIKE_BYTES: u64 = 4;

// Initial capacity: enough for a batch of 64 events that each target a different bag node, with room to spare.
const NAMED: usize = 100;

/// The paths, strings and feeds that the events of a batch have used so far. Each batch starts with an empty
/// dictionary.
#[derive(Clone, Debug)]
pub(crate) struct Dictionary {
    paths: Vec<HomePath>,
    /// For each depth, the index of the most recently added path that ends in a label; 0 if there is none.
    beside: Vec<u32>,
    texts: Vec<Text>,
    feeds: Vec<FeedId>,
    /// The timestamp of the last event; before the first event, the wall-clock time of the batch's header.
    pub(crate) stamp: Stamp,
    /// Whether the batch has an event.
    pub(crate) is_begun: bool,
    /// The reverse lookup tables, which only a writer needs. Built on demand, and reset to `None` by a read or
    /// [`Dictionary::go_back`].
    pub(crate) refs: Option<References>,
    hasher: FixedState,
}

/// The index of each path, string and feed in the lists of the dictionary.
#[derive(Clone, Debug, Default)]
pub(crate) struct References {
    paths: HashTable<u32>,
    texts: HashTable<u32>,
    feeds: BTreeMap<FeedId, u32>,
}

/// A saved state of a dictionary, for rolling back.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Watermark {
    paths: usize,
    texts: usize,
    feeds: usize,
    stamp: Stamp,
    is_begun: bool,
}

impl Dictionary {
    /// Creates an empty dictionary. Keep the seed secret from anyone who supplies strings, or they could choose strings
    /// that collide.
    pub(crate) fn new(wall: Stamp, seed: u64) -> Self {
        Self {
            paths: vec![HomePath::root()],
            beside: Vec::new(),
            texts: Vec::new(),
            feeds: Vec::new(),
            stamp: wall,
            is_begun: false,
            refs: None,
            hasher: FixedState::with_seed(seed),
        }
    }

    pub(crate) fn watermark(&self) -> Watermark {
        Watermark {
            paths: self.paths.len(),
            texts: self.texts.len(),
            feeds: self.feeds.len(),
            stamp: self.stamp,
            is_begun: self.is_begun,
        }
    }

    /// Removes all entries added since the watermark.
    pub(crate) fn go_back(&mut self, to: Watermark) {
        self.paths.truncate(to.paths);
        self.texts.truncate(to.texts);
        self.feeds.truncate(to.feeds);
        self.stamp = to.stamp;
        self.is_begun = to.is_begun;
        self.refs = None;
        self.beside.clear();
        for at in 1..self.paths.len() {
            self.note_depth(at);
        }
    }

    /// Adds a path to the list.
    fn name(&mut self, path: HomePath) {
        self.paths.push(path);
        self.note_depth(self.paths.len() - 1);
    }

    fn note_depth(&mut self, at: usize) {
        let Some(path) = self.paths.get(at) else {
            return;
        };
        if let Some((_, HomeStep::Labelled { .. })) = path.home() {
            let depth = path.depth();
            if self.beside.len() <= depth {
                self.beside.resize(depth + 1, 0);
            }
            if let Some(last) = self.beside.get_mut(depth) {
                *last = at as u32;
            }
        }
    }

    /// Returns the most recently added label at this depth, or an empty string if there is none.
    fn label_beside(&self, depth: usize) -> &str {
        let at = self.beside.get(depth).copied().unwrap_or(0);
        let path = self.paths.get(at as usize);
        match path.and_then(|path| path.home()) {
            Some((_, HomeStep::Labelled { label, .. })) => label,
            _ => "",
        }
    }

    #[inline]
    fn refs(&mut self) -> &mut References {
        let (paths, texts, feeds) = (&mut self.paths, &mut self.texts, &self.feeds);
        let hasher = &self.hasher;
        self.refs.get_or_insert_with(
            #[cold]
            || {
                // This is enough for most event batches, so the lists rarely grow.
                paths.reserve(NAMED);
                texts.reserve(NAMED);
                let mut refs = References {
                    paths: HashTable::with_capacity(NAMED),
                    texts: HashTable::with_capacity(NAMED),
                    feeds: BTreeMap::new(),
                };
                for at in 0..paths.len() as u32 {
                    let hash = path_hash_at(paths, at);
                    (refs.paths).insert_unique(hash, at, |at| path_hash_at(paths, *at));
                }
                for at in 0..texts.len() as u32 {
                    let hash = hash_at(hasher, texts, at);
                    (refs.texts).insert_unique(hash, at, |at| hash_at(hasher, texts, *at));
                }
                refs.feeds.extend(feeds.iter().copied().zip(0..));
                refs
            },
        )
    }

    /// Reserves capacity for the paths of a long transaction, assuming about two events per new bag node.
    pub(crate) fn make_room(&mut self, events: usize) {
        let more = events / 2;
        if more > NAMED {
            self.refs();
            self.paths.reserve(more);
            if let Some(refs) = &mut self.refs {
                (refs.paths).reserve(more, |at| path_hash_at(&self.paths, *at));
            }
        }
    }

    fn known_path(&mut self, id: NodeId) -> Option<u64> {
        // Several consecutive events usually refer to the same new bag node.
        if self.paths.last().is_some_and(|last| last.id() == id) {
            return Some(self.paths.len() as u64 - 1);
        }
        self.refs();
        let (paths, refs) = (&self.paths, self.refs.as_ref()?);
        let is_it = |at: &u32| {
            paths
                .get(*at as usize)
                .is_some_and(|listed| listed.id() == id)
        };
        let found = refs.paths.find(hash_of_id(&id), is_it);
        found.map(|at| u64::from(*at))
    }

    /// Returns `Ok` with the index of a known string, or `Err` with the hash of a new string.
    fn place_of_text(&mut self, text: &str) -> Result<u64, u64> {
        let hash = self.hasher.hash_one(text);
        self.refs();
        let (texts, refs) = (&self.texts, self.refs.as_ref().ok_or(hash)?);
        let is_it = |at: &u32| {
            texts
                .get(*at as usize)
                .is_some_and(|listed| **listed == *text)
        };
        let found = refs.texts.find(hash, is_it);
        found.map(|at| u64::from(*at)).ok_or(hash)
    }

    /// Writes a known path as its index. Writes a new path as the index of a known ancestor, followed by the remaining
    /// steps.
    pub(crate) fn put_path(
        &mut self,
        path: &HomePath,
        bytes: &mut Vec<u8>,
    ) -> Result<(), RunError> {
        if let Some(known) = self.known_path(path.id()) {
            put_varint(bytes, known << 1);
            return Ok(());
        }
        // The new bags between the known ancestor and this path. Nearly always empty.
        let mut bags = Vec::new();
        let mut base = 0;
        let mut at = path;
        while let Some((parent, _)) = at.home() {
            if let Some(known) = self.known_path(parent.id()) {
                base = known;
                break;
            }
            bags.push(parent);
            at = parent;
        }
        put_varint(bytes, base << 1 | 1);
        while let Some(bag) = bags.pop() {
            self.put_step(bag, true, bytes)?;
        }
        self.put_step(path, false, bytes)
    }

    pub(crate) fn take_path(&mut self, from: &mut Cursor<'_>) -> Result<HomePath, RunError> {
        let code = from.varint()?;
        let known = usize::try_from(code >> 1).ok();
        let known = known.and_then(|at| self.paths.get(at));
        let mut path = known.cloned().ok_or_else(|| from.malformed())?;
        let mut goes_on = code & 1 == 1;
        while goes_on {
            let (step, more) = self.take_step(path.depth() + 1, from)?;
            path = path.step_down(step).map_err(|_| from.malformed())?;
            self.name(path.clone());
            goes_on = more;
        }
        Ok(path)
    }

    /// Writes the last step of a path, and adds the path to the dictionary. `more` is whether another step follows.
    fn put_step(
        &mut self,
        path: &HomePath,
        more: bool,
        bytes: &mut Vec<u8>,
    ) -> Result<(), RunError> {
        if let Some((_, HomeStep::Labelled { label, .. })) = path.home() {
            check_label(label, bytes)?;
        }
        let put_code = |bytes: &mut Vec<u8>, number: u64, form: u64| {
            put_varint(bytes, number << 3 | form << 1 | u64::from(more));
        };
        match path.home() {
            None => return Ok(()),
            Some((_, HomeStep::Anonymous(random))) => {
                put_code(bytes, OTHER_ANONYMOUS, STEP_OTHER);
                bytes.extend_from_slice(random);
            }
            Some((_, HomeStep::Labelled { label, incarnation })) if *incarnation > 0 => {
                put_code(bytes, OTHER_INCARNATION, STEP_OTHER);
                put_varint(bytes, u64::from(*incarnation));
                self.put_text(&Text::from(label), bytes);
            }
            Some((_, HomeStep::Labelled { label, .. })) => match self.place_of_text(label) {
                Ok(known) => put_code(bytes, known, STEP_KNOWN_LABEL),
                Err(hash) => {
                    let alike = shared_bytes(label, self.label_beside(path.depth()));
                    let rest = label.as_bytes().get(alike..).unwrap_or_default();
                    let length = rest.len() as u64;
                    match alike as u64 {
                        0 => put_code(bytes, length, STEP_LABEL),
                        alike => {
                            put_code(bytes, length * ALIKE_BYTES + alike - 1, STEP_ALIKE_LABEL)
                        }
                    }
                    bytes.extend_from_slice(rest);
                    self.learn(Text::from(label), hash);
                }
            },
        }
        let at = self.paths.len() as u32;
        self.name(path.clone());
        if let Some(refs) = &mut self.refs {
            let hash_of = |at: &u32| path_hash_at(&self.paths, *at);
            (refs.paths).insert_unique(hash_of_id(&path.id()), at, hash_of);
        }
        Ok(())
    }

    /// Reads a path step at the given depth. Returns the step, and whether another step follows.
    fn take_step(
        &mut self,
        depth: usize,
        from: &mut Cursor<'_>,
    ) -> Result<(HomeStep, bool), RunError> {
        let code = from.varint()?;
        let (more, form, number) = (code & 1 == 1, code >> 1 & 3, code >> 3);
        let (text, incarnation) = match (form, number) {
            (STEP_LABEL, length) => (self.take_new_text(length, from)?, 0),
            (STEP_KNOWN_LABEL, at) => (self.known_text(at, from)?, 0),
            (STEP_ALIKE_LABEL, number) => (self.take_alike_text(depth, number, from)?, 0),
            (_, OTHER_ANONYMOUS) => return Ok((HomeStep::Anonymous(from.array()?), more)),
            (_, OTHER_INCARNATION) => {
                let incarnation = from.varint()?;
                let incarnation = u32::try_from(incarnation).map_err(|_| from.malformed())?;
                (self.take_text(from)?, incarnation)
            }
            _ => return Err(from.malformed()),
        };
        let label = Label::new(&text).map_err(|_| from.malformed())?;
        Ok((HomeStep::Labelled { label, incarnation }, more))
    }

    pub(crate) fn put_text(&mut self, text: &Text, bytes: &mut Vec<u8>) {
        match self.place_of_text(text) {
            Ok(known) => put_varint(bytes, known << 1 | 1),
            Err(hash) => {
                put_varint(bytes, (text.len() as u64) << 1);
                bytes.extend_from_slice(text.as_bytes());
                self.learn(text.clone(), hash);
            }
        }
    }

    pub(crate) fn take_text(&mut self, from: &mut Cursor<'_>) -> Result<Text, RunError> {
        match from.varint()? {
            known if known & 1 == 1 => self.known_text(known >> 1, from),
            new => self.take_new_text(new >> 1, from),
        }
    }

    fn take_new_text(&mut self, length: u64, from: &mut Cursor<'_>) -> Result<Text, RunError> {
        if length > LABEL_BYTES_MAX as u64 {
            return Err(from.malformed());
        }
        let bytes = from.take(length as usize)?;
        let text = core::str::from_utf8(bytes).map_err(|_| from.malformed())?;
        let text = Text::new(text);
        self.texts.push(text.clone());
        Ok(text)
    }

    /// Reads a string that shares a prefix with the previous label at the same depth.
    fn take_alike_text(
        &mut self,
        depth: usize,
        number: u64,
        from: &mut Cursor<'_>,
    ) -> Result<Text, RunError> {
        let (length, alike) = (number / ALIKE_BYTES, (number % ALIKE_BYTES) as usize + 1);
        let beside = self.label_beside(depth).as_bytes().get(..alike);
        let beside = beside.ok_or_else(|| from.malformed())?;
        if length > (LABEL_BYTES_MAX - alike) as u64 {
            return Err(from.malformed());
        }
        let length = length as usize;
        let mut bytes = [0; LABEL_BYTES_MAX];
        let parts = beside.iter().chain(from.take(length)?);
        bytes
            .iter_mut()
            .zip(parts)
            .for_each(|(to, from)| *to = *from);
        let text = bytes.get(..alike + length).unwrap_or_default();
        let text = core::str::from_utf8(text).map_err(|_| from.malformed())?;
        let text = Text::new(text);
        self.texts.push(text.clone());
        Ok(text)
    }

    fn known_text(&self, at: u64, from: &Cursor<'_>) -> Result<Text, RunError> {
        let at = usize::try_from(at).map_err(|_| from.malformed())?;
        self.texts.get(at).cloned().ok_or_else(|| from.malformed())
    }

    /// Adds a new string, with its hash.
    fn learn(&mut self, text: Text, hash: u64) {
        let at = self.texts.len() as u32;
        self.texts.push(text);
        if let Some(refs) = &mut self.refs {
            let hash_of = |at: &u32| hash_at(&self.hasher, &self.texts, *at);
            refs.texts.insert_unique(hash, at, hash_of);
        }
    }

    /// Writes a feed id as its dictionary index if known, otherwise in full.
    pub(crate) fn put_feed(&mut self, feed: &FeedId, bytes: &mut Vec<u8>) {
        match self.refs().feeds.get(feed).copied() {
            Some(known) => put_varint(bytes, u64::from(known) + 1),
            None => {
                put_varint(bytes, 0);
                put_feed(feed, bytes);
                let at = self.feeds.len() as u32;
                self.refs().feeds.insert(*feed, at);
                self.feeds.push(*feed);
            }
        }
    }

    pub(crate) fn take_feed(&mut self, from: &mut Cursor<'_>) -> Result<FeedId, RunError> {
        match from.length()? {
            0 => {
                let feed = take_feed(from)?;
                self.feeds.push(feed);
                Ok(feed)
            }
            known => self
                .feeds
                .get(known - 1)
                .copied()
                .ok_or_else(|| from.malformed()),
        }
    }

    pub(crate) fn put_dep(&mut self, dep: &Dep, bytes: &mut Vec<u8>) {
        self.put_feed(&dep.dot.feed, bytes);
        put_varint(bytes, dep.dot.seq);
        bytes.extend_from_slice(dep.id.as_bytes());
    }

    pub(crate) fn take_dep(&mut self, from: &mut Cursor<'_>) -> Result<Dep, RunError> {
        let feed = self.take_feed(from)?;
        Ok(Dep {
            dot: Dot::new(feed, from.varint()?),
            id: EventId::from_bytes(from.array()?),
        })
    }
}

/// Refuses the empty label of a tree's root, because readers would reject it.
pub(crate) fn check_label(label: &Label, written: &[u8]) -> Result<(), RunError> {
    match label.is_empty() {
        true => Err(RunError::malformed(written.len())),
        false => Ok(()),
    }
}

fn path_hash_at(paths: &[HomePath], at: u32) -> u64 {
    let path = paths.get(at as usize);
    path.map_or(0, |path| hash_of_id(&path.id()))
}

fn hash_at(hasher: &FixedState, texts: &[Text], at: u32) -> u64 {
    hasher.hash_one(texts.get(at as usize).map_or("", |text| text))
}

/// Returns the length of the prefix that `label` shares with `beside`, or 0 if omitting the prefix saves no space.
fn shared_bytes(label: &str, beside: &str) -> usize {
    let pairs = label.bytes().zip(beside.bytes()).take(ALIKE_BYTES as usize);
    let mut alike = pairs.take_while(|(step, other)| step == other).count();
    while !label.is_char_boundary(alike) {
        alike -= 1;
    }
    // If 4 bytes or more are left, the varint that starts the step needs another byte.
    let more = usize::from(label.len() - alike >= 4);
    if alike > more { alike } else { 0 }
}

/// Writes the author's key, then the epoch.
pub(crate) fn put_feed(feed: &FeedId, bytes: &mut Vec<u8>) {
    bytes.extend_from_slice(feed.author.as_bytes());
    put_epoch(feed.epoch, bytes);
}

pub(crate) fn take_feed(from: &mut Cursor<'_>) -> Result<FeedId, RunError> {
    let author = PublicKey::from_bytes(from.array()?);
    Ok(FeedId::new(author, take_epoch(from)?))
}

pub(crate) fn put_epoch(epoch: Epoch, bytes: &mut Vec<u8>) {
    put_varint(bytes, epoch.number());
    put_varint(bytes, epoch.random());
}

pub(crate) fn take_epoch(from: &mut Cursor<'_>) -> Result<Epoch, RunError> {
    Ok(Epoch::from_parts(from.varint()?, from.varint()?))
}
