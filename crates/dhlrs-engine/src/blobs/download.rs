//! A blob that is being fetched from other processes.
//!
//! All reachable processes are asked whether they have the blob, the nearest first. The first process that has the blob
//! is asked for the outline, and then for one piece after the other, as far as local requests need them. A source that
//! fails, or sends data that does not match the blob's hash, is dropped, and the next source continues at the same
//! position.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use dhlrs_blob::{BlobId, Outline};
use dhlrs_path::{NodeName, Path, StoreAddress};
use dhlrs_wire::{BlobReply, Refusal, RefusalKind};

use crate::requests::origin::QueryKind;

/// Maximum number of processes that are asked at the same time whether they have the blob.
const FINDS_MAX: usize = 16;
/// Maximum number of pieces that are requested ahead of the pieces on disk. At 256 KiB a piece, 1 MiB.
const PIECES_AHEAD_MAX: u32 = 4;

/// The part of the blob that a request waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Wanted {
    Outline,
    Piece(u32),
}

/// An instruction from a download to the engine.
#[derive(Debug, PartialEq)]
pub(crate) enum Step {
    /// Send a query to a process.
    Query(NodeName, QueryKind),
    /// Prepare the disk for a blob with this outline.
    Begin(Outline),
    /// Write a piece to the disk: its index and its bytes.
    Keep(u32, Vec<u8>),
    /// Answer a request with a piece that is on disk. The fields are the request id and the piece's index.
    Read(u64, u32),
    /// Answer a request.
    Answer(u64, Result<BlobReply, Refusal>),
    /// Warn the operator that a process has sent data that does not match the blob's hash.
    WarnOfMismatch(NodeName, &'static str),
    /// The download is complete or has failed: remove it.
    End,
}

#[derive(Debug)]
pub(crate) struct Download {
    id: BlobId,
    /// The store and the path from which a mirror fetches the blob. `None`: the store is not a mirror.
    pub(crate) original: Option<(StoreAddress, Path<'static>)>,
    /// Processes that were not asked yet, the nearest first.
    left: VecDeque<NodeName>,
    /// Processes that were asked whether they have the blob, and have not answered.
    finding: BTreeSet<NodeName>,
    /// Processes that have the blob. The first process is asked for the outline and the pieces.
    sources: VecDeque<NodeName>,
    is_outline_asked: bool,
    /// Whether the first source has sent a valid piece. Until then it is asked for one piece at a time, so that a source of
    /// invalid data costs no more than one piece.
    has_proven: bool,
    outline: Option<Outline>,
    /// Number of pieces on disk. `None`: the disk is not prepared yet.
    kept: Option<u32>,
    /// Index of the next piece to write to the disk.
    next: u32,
    /// Indexes of the pieces that were requested from the first source and have not arrived.
    asked: BTreeSet<u32>,
    /// Pieces that arrived out of order, keyed by index.
    early: BTreeMap<u32, Vec<u8>>,
    /// Requests that wait for the outline.
    wants_outline: Vec<u64>,
    /// Requests that wait for a piece, keyed by piece index.
    wants_pieces: BTreeMap<u32, Vec<u64>>,
    /// The refusal that requests get if no source is left. `None`: no process has the blob.
    trouble: Option<Refusal>,
}

impl Download {
    /// `candidates` are the processes that may have the blob, the nearest first.
    pub(crate) fn new(id: BlobId, candidates: impl IntoIterator<Item = NodeName>) -> Self {
        Self {
            id,
            original: None,
            left: candidates.into_iter().collect(),
            finding: BTreeSet::new(),
            sources: VecDeque::new(),
            is_outline_asked: false,
            has_proven: false,
            outline: None,
            kept: None,
            next: 0,
            asked: BTreeSet::new(),
            early: BTreeMap::new(),
            wants_outline: Vec::new(),
            wants_pieces: BTreeMap::new(),
            trouble: None,
        }
    }

    /// Returns the download of a mirror, which asks only its source.
    pub(crate) fn of_mirror(id: BlobId, original: Option<(StoreAddress, Path<'static>)>) -> Self {
        Self {
            sources: original
                .iter()
                .map(|(store, _)| store.node().clone())
                .collect(),
            original,
            ..Self::new(id, [])
        }
    }

    pub(crate) fn is_wanted(&self) -> bool {
        !self.wants_outline.is_empty() || !self.wants_pieces.is_empty()
    }

    /// Adds a request that waits for a part of the blob.
    pub(crate) fn want(&mut self, request: u64, wanted: Wanted, steps: &mut Vec<Step>) {
        match (wanted, self.kept) {
            (Wanted::Outline, Some(_)) if let Some(outline) = &self.outline => {
                let reply = BlobReply::Outline(outline.clone());
                return steps.push(Step::Answer(request, Ok(reply)));
            }
            (Wanted::Outline, _) => self.wants_outline.push(request),
            (Wanted::Piece(index), Some(_)) if index < self.next => {
                return steps.push(Step::Read(request, index));
            }
            (Wanted::Piece(index), _) => self.wants_pieces.entry(index).or_default().push(request),
        }
        self.go_on(steps);
    }

    /// Removes a request that no longer waits.
    pub(crate) fn forget(&mut self, request: u64) {
        self.wants_outline.retain(|waiting| *waiting != request);
        self.wants_pieces.retain(|_, waiting| {
            waiting.retain(|waiting| *waiting != request);
            !waiting.is_empty()
        });
    }

    /// Handles the result of a query to another process: an answer, a refusal or a timeout.
    pub(crate) fn answered(
        &mut self,
        from: &NodeName,
        kind: QueryKind,
        result: Result<BlobReply, Refusal>,
        steps: &mut Vec<Step>,
    ) {
        match (kind, result) {
            (QueryKind::Find, result) => {
                self.finding.remove(from);
                match result {
                    Ok(BlobReply::Found) => self.sources.push_back(from.clone()),
                    Err(refusal) if may_pass(refusal.kind()) => {
                        let message =
                            format!("{from} has not answered whether it has the blob: {refusal}");
                        self.note(Refusal::new(RefusalKind::Unavailable, message));
                    }
                    _ => {}
                }
            }
            (_, Err(refusal)) => self.leave(from, refusal),
            (QueryKind::Outline, Ok(reply)) => match reply {
                BlobReply::Outline(outline) if outline.id() == self.id => {
                    if self.outline.is_none() {
                        self.outline = Some(outline.clone());
                        steps.push(Step::Begin(outline));
                    }
                }
                _ => self.accuse(
                    from,
                    "an outline that does not match the blob's hash",
                    steps,
                ),
            },
            (QueryKind::Piece(index), Ok(reply)) => {
                let outline = self.outline.as_ref();
                match reply {
                    BlobReply::Piece(bytes)
                        if outline.is_some_and(|outline| outline.fits(index, &bytes)) =>
                    {
                        self.asked.remove(&index);
                        self.has_proven |= self.sources.front() == Some(from);
                        if index >= self.next {
                            self.early.insert(index, bytes);
                        }
                        self.hand_over(steps);
                    }
                    _ => self.accuse(from, "a piece that does not match the blob's hash", steps),
                }
            }
        }
        self.go_on(steps);
    }

    /// Whether a process is known to have the blob.
    pub(crate) fn has_source(&self) -> bool {
        !self.sources.is_empty()
    }

    /// Retries a query over a new route, because the answer will not arrive over the old route.
    pub(crate) fn retry(&mut self, from: &NodeName, kind: QueryKind, steps: &mut Vec<Step>) {
        match kind {
            QueryKind::Find => steps.push(Step::Query(from.clone(), kind)),
            // A source that was dropped is not asked again.
            _ if self.sources.front() != Some(from) => {}
            QueryKind::Outline => self.is_outline_asked = false,
            QueryKind::Piece(index) => {
                self.asked.remove(&index);
            }
        }
        self.go_on(steps);
    }

    /// Handles the result of preparing the disk. `held` is the number of pieces already on disk, or the disk's refusal.
    pub(crate) fn begun(&mut self, held: Result<u32, Refusal>, steps: &mut Vec<Step>) {
        let held = match held {
            Ok(held) => held,
            Err(refusal) => return self.fail(&refusal, steps),
        };
        self.kept = Some(held);
        self.next = held;
        if let Some(outline) = &self.outline {
            for request in std::mem::take(&mut self.wants_outline) {
                let reply = BlobReply::Outline(outline.clone());
                steps.push(Step::Answer(request, Ok(reply)));
            }
        }
        self.read_what_is_held(steps);
        self.end_if_whole(steps);
        self.go_on(steps);
    }

    /// Handles the result of writing piece `index`. `held` is the number of pieces now on disk, or the disk's error.
    pub(crate) fn kept(&mut self, index: u32, held: Result<u32, Refusal>, steps: &mut Vec<Step>) {
        let held = match held {
            Ok(held) => held,
            Err(refusal) => return self.fail(&refusal, steps),
        };
        self.kept = Some(held);
        if held <= index {
            // The blob's file was restarted meanwhile, so the disk has fewer pieces than were written.
            self.next = held;
            self.asked.clear();
            self.early.clear();
        } else if held > self.next {
            // Another upload of the same blob has written further pieces.
            self.next = held;
            self.early = self.early.split_off(&held);
            self.read_what_is_held(steps);
            self.hand_over(steps);
        }
        self.end_if_whole(steps);
        self.go_on(steps);
    }

    fn go_on(&mut self, steps: &mut Vec<Step>) {
        if !self.is_wanted() {
            return;
        }
        let Some(source) = self.sources.front().cloned() else {
            while self.finding.len() < FINDS_MAX
                && let Some(candidate) = self.left.pop_front()
            {
                self.finding.insert(candidate.clone());
                steps.push(Step::Query(candidate, QueryKind::Find));
            }
            if self.finding.is_empty() {
                let refusal = self.trouble.take().unwrap_or_else(|| self.nobody());
                self.fail(&refusal, steps);
            }
            return;
        };
        let Some(outline) = &self.outline else {
            if !std::mem::replace(&mut self.is_outline_asked, true) {
                steps.push(Step::Query(source, QueryKind::Outline));
            }
            return;
        };
        let Some(kept) = self.kept else { return };
        let pieces = outline.piece_count();
        for request in self.wants_pieces.split_off(&pieces).into_values().flatten() {
            let message =
                format!("the requested piece is out of range: the blob has {pieces} pieces");
            let refusal = Refusal::new(RefusalKind::Invalid, message);
            steps.push(Step::Answer(request, Err(refusal)));
        }
        let wanted = self.wants_pieces.last_key_value();
        let end = wanted.map_or(0, |(index, _)| index + 1);
        let ahead = match self.has_proven {
            true => kept.saturating_add(PIECES_AHEAD_MAX),
            false => self.next + 1,
        };
        for index in self.next..end.min(ahead) {
            if !self.early.contains_key(&index) && self.asked.insert(index) {
                steps.push(Step::Query(source.clone(), QueryKind::Piece(index)));
            }
        }
    }

    /// Writes the pieces that are next in order to the disk, and answers the requests that wait for them.
    fn hand_over(&mut self, steps: &mut Vec<Step>) {
        while let Some(bytes) = self.early.remove(&self.next) {
            for request in self.wants_pieces.remove(&self.next).into_iter().flatten() {
                let reply = BlobReply::Piece(bytes.clone());
                steps.push(Step::Answer(request, Ok(reply)));
            }
            steps.push(Step::Keep(self.next, bytes));
            self.next += 1;
        }
    }

    fn read_what_is_held(&mut self, steps: &mut Vec<Step>) {
        let others = self.wants_pieces.split_off(&self.next);
        for (index, requests) in std::mem::replace(&mut self.wants_pieces, others) {
            steps.extend(
                requests
                    .into_iter()
                    .map(|request| Step::Read(request, index)),
            );
        }
    }

    fn end_if_whole(&mut self, steps: &mut Vec<Step>) {
        let pieces = self.outline.as_ref().map(Outline::piece_count);
        if self.kept == pieces && !self.is_wanted() {
            steps.push(Step::End);
        }
    }

    fn accuse(&mut self, from: &NodeName, what: &'static str, steps: &mut Vec<Step>) {
        // A source that was dropped was already reported.
        if self.sources.contains(from) {
            steps.push(Step::WarnOfMismatch(from.clone(), what));
            let message = format!("{from} sent {what}, and no other reachable node has the blob");
            self.leave(from, Refusal::new(RefusalKind::NoBlob, message));
        }
    }

    /// Drops a source. Its unanswered queries go to the next source.
    fn leave(&mut self, source: &NodeName, why: Refusal) {
        if self.sources.front() == Some(source) {
            self.asked.clear();
            self.is_outline_asked = false;
            self.has_proven = false;
        }
        self.sources.retain(|other| other != source);
        self.note(why);
    }

    /// Stores the refusal to return if no source is left. A temporary refusal takes precedence over a permanent
    /// refusal.
    fn note(&mut self, trouble: Refusal) {
        let may_come = |refusal: &Refusal| may_pass(refusal.kind());
        if may_come(&trouble) || !self.trouble.as_ref().is_some_and(may_come) {
            self.trouble = Some(trouble);
        }
    }

    /// Ends the download, and refuses all requests that wait for it.
    pub(crate) fn fail(&mut self, refusal: &Refusal, steps: &mut Vec<Step>) {
        let pieces = std::mem::take(&mut self.wants_pieces);
        let outline = std::mem::take(&mut self.wants_outline);
        for request in outline.into_iter().chain(pieces.into_values().flatten()) {
            steps.push(Step::Answer(request, Err(refusal.clone())));
        }
        steps.push(Step::End);
    }

    fn nobody(&self) -> Refusal {
        let message = format!("no reachable node has the blob {}", self.id.hash);
        Refusal::new(RefusalKind::NoBlob, message)
    }
}

/// Whether the same query may get another answer later.
const fn may_pass(kind: RefusalKind) -> bool {
    matches!(
        kind,
        RefusalKind::Timeout
            | RefusalKind::Unavailable
            | RefusalKind::Overloaded
            | RefusalKind::NoRoute
    )
}
