//! Delivers the attached files of a forward. Each write waits until the target has the files that it refers to.
//!
//! Nothing of this is logged: a write that is sent again offers its files again, and the target resumes them.
//!
//! The source pushes, because a target that pulled would need rights at its source, and a route to it. The file goes
//! first, so that no reader sees a record without its file. A large file therefore delays the later changes.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use dhlrs_bag::{Content, Edit};
use dhlrs_blob::{BlobHash, BlobId};
use dhlrs_document::blob_of;
use dhlrs_path::Path;
use dhlrs_store_core::durable::chunk::ForwardPayload;
use dhlrs_store_core::edits::messages::RowPaths;
use dhlrs_store_core::port::Output;
use dhlrs_store_core::request::OutgoingId;
use dhlrs_wire::{Answer, BlobReply, BlobRequest, Extra, Refusal, RefusalKind, Reply, Request};

use crate::forward::report::is_repairing;
use crate::forward::sender::{Sending, TIMEOUT_MS, is_passing};
use crate::forward::{Forwards, OutgoingRequest};

/// The maximum number of files that a forward sends at a time, each with one piece in flight.
const FORWARD_FILES_MAX: usize = 4;
/// After this many failed attempts without a delivered piece, a forward skips each file that fails. An unreachable target
/// does not count.
const FILE_ATTEMPTS_MAX: u32 = 16;
/// The time in ms that a request for an outline or a piece waits for its answer.
const PIECE_TIMEOUT_MS: u64 = 120_000;

#[derive(Debug, Default)]
pub(super) struct Files {
    /// The writes that wait, in their order.
    writes: VecDeque<(OutgoingId, Request)>,
    /// The files of `writes` that have not begun, in their order.
    waiting: VecDeque<Transfer>,
    /// The files in flight, by their current request.
    active: BTreeMap<OutgoingId, Transfer>,
    /// The number of failed attempts since the last delivered piece.
    failures: u32,
    /// Whether a file was skipped during the pending repair or first copy, which therefore must not close the gap.
    has_skipped: bool,
}

#[derive(Debug)]
struct Transfer {
    /// The write that waits for the file.
    write: OutgoingId,
    /// The path at the target.
    path: Path<'static>,
    id: BlobId,
    /// The number of pieces. 0: the outline is not read yet.
    pieces: u32,
    /// The index of the current piece. `None`: the target has not answered the offer yet.
    index: Option<u32>,
    /// Whether the current request goes to the target. If not, it reads the file from this store.
    is_upload: bool,
}

impl Sending<'_> {
    /// Sends a request to the target. A write waits for its files, and for earlier writes.
    pub(super) fn send_after_files(&mut self, outgoing: OutgoingId, request: Request) {
        let intents = match &request {
            Request::Write(intent) => std::slice::from_ref(&**intent),
            Request::Writes(intents) => intents.as_slice(),
            _ => return self.send_to_target(outgoing, request),
        };
        let files = &mut self.running.files;
        for guarded in intents.iter().flat_map(|intent| &intent.edits) {
            visit_files(&guarded.edit, |path, id| {
                let path = path.clone();
                files.waiting.push_back(Transfer {
                    write: outgoing,
                    path,
                    id,
                    pieces: 0,
                    index: None,
                    is_upload: false,
                });
            });
        }
        files.writes.push_back((outgoing, request));
        self.pump_files();
    }

    fn send_to_target(&mut self, outgoing: OutgoingId, request: Request) {
        let target = self.running.forward.to.store().clone();
        self.out.push(Output::OutgoingRequest {
            outgoing,
            target,
            request,
            timeout_ms: TIMEOUT_MS << self.running.mending.timeouts,
        });
    }

    /// Begins the next files, and sends the writes whose files have arrived.
    fn pump_files(&mut self) {
        while self.running.files.active.len() < FORWARD_FILES_MAX
            && let Some(transfer) = self.running.files.waiting.pop_front()
        {
            let request = BlobRequest::Outline {
                id: transfer.id,
                fetch: true,
            };
            self.continue_file(transfer, request);
        }
        loop {
            let Files {
                writes,
                waiting,
                active,
                ..
            } = &mut self.running.files;
            let mut unfinished = active.values().chain(waiting.front());
            let Some((outgoing, request)) =
                writes.pop_front_if(|(write, _)| unfinished.all(|file| file.write != *write))
            else {
                return;
            };
            self.send_to_target(outgoing, request);
        }
    }

    fn continue_file(&mut self, mut transfer: Transfer, request: BlobRequest) {
        transfer.is_upload = matches!(request, BlobRequest::Offer(_) | BlobRequest::Put { .. });
        let request = Box::new(request);
        let (target, request) = if transfer.is_upload {
            let path = transfer.path.clone();
            (
                self.running.forward.to.store().clone(),
                Request::File { path, request },
            )
        } else {
            (self.state.address.clone(), Request::Blob(request))
        };
        let outgoing = self.state.next_outgoing_id();
        self.outgoing_requests
            .insert(outgoing, (self.place, OutgoingRequest::File));
        self.running.files.active.insert(outgoing, transfer);
        self.out.push(Output::OutgoingRequest {
            outgoing,
            target,
            request,
            timeout_ms: PIECE_TIMEOUT_MS,
        });
    }

    pub(super) fn file_answered(&mut self, outgoing: OutgoingId, result: Answer) {
        let files = &mut self.running.files;
        let Some(mut transfer) = files.active.remove(&outgoing) else {
            return;
        };
        let id = transfer.id;
        let reply = result.map(|reply| match reply {
            Reply::Blob(reply) => Some(*reply),
            _ => None,
        });
        match (reply, transfer.index) {
            (Ok(Some(BlobReply::Outline(outline))), None) if !transfer.is_upload => {
                transfer.pieces = outline.piece_count();
                self.continue_file(transfer, BlobRequest::Offer(outline));
            }
            (Ok(Some(BlobReply::Piece(bytes))), Some(index)) if !transfer.is_upload => {
                self.continue_file(transfer, BlobRequest::Put { id, index, bytes });
            }
            (Ok(Some(BlobReply::Held { pieces: index })), sent) if Some(index) > sent => {
                if sent.is_some() {
                    files.failures = 0;
                }
                if index < transfer.pieces {
                    transfer.index = Some(index);
                    self.continue_file(
                        transfer,
                        BlobRequest::Piece {
                            id,
                            index,
                            fetch: true,
                        },
                    );
                }
            }
            (Ok(_), _) => {
                let refusal = Refusal::new(
                    RefusalKind::Unavailable,
                    "the target has lost pieces of a file",
                );
                self.file_failed(&transfer, &refusal);
            }
            (Err(refusal), _) => self.file_failed(&transfer, &refusal),
        }
        self.pump_files();
    }

    /// After a temporary refusal, the waiting writes fail, so that they are retried. Otherwise the file is skipped.
    fn file_failed(&mut self, transfer: &Transfer, refusal: &Refusal) {
        let running = &mut *self.running;
        let counts = !transfer.is_upload || refusal.kind() == RefusalKind::Unavailable;
        if is_passing(refusal.kind()) && !(counts && running.files.failures >= FILE_ATTEMPTS_MAX) {
            running.files.failures += u32::from(counts);
            for (outgoing, purpose) in self.withdraw_writes() {
                self.answered(outgoing, purpose, Err(refusal.clone()));
            }
            return;
        }
        if !running.files.has_skipped && !running.outlet.gaps.leftovers.lacks_files {
            let (name, path) = (running.outlet.name(), &transfer.path);
            running.outlet.warnings.push(format!(
                "{name}: the file of {path} is not delivered: {refusal}"
            ));
        }
        let mut writes = running.files.writes.iter_mut();
        let intents = match writes.find(|(write, _)| *write == transfer.write) {
            Some((_, Request::Write(intent))) => std::slice::from_mut(&mut **intent),
            Some((_, Request::Writes(intents))) => intents.as_mut_slice(),
            _ => &mut [],
        };
        for intent in intents {
            if !intent.extras.contains(&Extra::SkippedFiles) {
                intent.extras.insert(0, Extra::SkippedFiles);
            }
        }
        running.files.has_skipped = true;
        self.keep_file_gap();
    }

    /// Abandons the files, and returns the writes that have waited for them.
    pub(super) fn withdraw_writes(&mut self) -> Vec<(OutgoingId, OutgoingRequest)> {
        let files = &mut self.running.files;
        files.waiting.clear();
        files.active.clear();
        let writes = files.writes.drain(..);
        writes
            .filter_map(|(outgoing, _)| {
                Some((outgoing, self.outgoing_requests.remove(&outgoing)?.1))
            })
            .collect()
    }

    /// Opens the gap for skipped files, also if a comparison has just closed it.
    pub(super) fn keep_file_gap(&mut self) {
        let (files, outlet) = (&mut self.running.files, &mut self.running.outlet);
        outlet.gaps.leftovers.lacks_files |= files.has_skipped;
        files.has_skipped &= is_repairing(&outlet.gaps);
    }
}

impl Forwards {
    /// Adds the files that the forwards have yet to deliver. `O(backlogs)`.
    pub fn add_queued_files(&self, named: &mut BTreeSet<BlobHash>) -> Result<(), Refusal> {
        for running in &self.list {
            let entries = running.outlet.backlog.entries().ok_or_else(|| {
                let name = running.outlet.name();
                let message = format!("the backlog of {name} is on disk, and may refer to attachments: prune after its delivery");
                Refusal::new(RefusalKind::Unavailable, message)
            })?;
            let payloads = entries.filter_map(|entry| entry.decode::<ForwardPayload>().ok()?);
            for guarded in payloads.flat_map(|payload| payload.messages).flatten() {
                visit_files(&guarded.edit, |_, id| _ = named.insert(id.hash));
            }
            let files = &running.files;
            named.extend(
                files
                    .waiting
                    .iter()
                    .chain(files.active.values())
                    .map(|file| file.id.hash),
            );
        }
        Ok(())
    }
}

/// Calls `visit` with the path and the file of each bag node that an edit attaches a file to.
fn visit_files(edit: &Edit, mut visit: impl FnMut(&Path<'static>, BlobId)) {
    let (attributes, branch) = match edit {
        Edit::Set {
            attributes,
            content: Some(Content::Branch(branch)),
            ..
        } => (attributes.as_ref(), Some(branch)),
        Edit::Set { attributes, .. } => (attributes.as_ref(), None),
        Edit::SetAttributes { attributes, .. } => (Some(attributes), None),
        Edit::Merge { branch, .. } | Edit::Replace { branch, .. } => (None, Some(branch)),
        _ => return,
    };
    if let Some(id) = attributes.and_then(blob_of) {
        visit(&edit.path().borrowed().into_owned(), id);
    }
    let rows = branch.map_or(&[][..], |branch| branch.rows());
    if rows.iter().all(|row| blob_of(&row.attributes).is_none()) {
        return;
    }
    let mut row_paths = RowPaths::new(edit.path());
    for row in rows {
        if let (Some(path), Some(id)) = (row_paths.to(row), blob_of(&row.attributes)) {
            visit(path, id);
        }
    }
}
