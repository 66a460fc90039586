//! The requests of a mirror, their answers, and their failures.

use dhlrs_bag::{Bag, Edit, GuardedEdit, Snapshot};
use dhlrs_clock::Time;
use dhlrs_store_core::durable::freshness::UpToDate;
use dhlrs_store_core::durable::lineage::MirroredOrigin;
use dhlrs_store_core::durable::record::Record;
use dhlrs_store_core::edits::messages::packed;
use dhlrs_store_core::kinds::difference::TreeDifference;
use dhlrs_store_core::planted::MirrorFault;
use dhlrs_store_core::port::{Output, Outputs};
use dhlrs_store_core::request::OutgoingId;
use dhlrs_store_core::state::State;
use dhlrs_wire::{
    Answer, ChangedRow, ChangesAnswer, ChangesPage, Incarnation, Reply, Request, Revision,
};

use crate::mirror::{Mirror, PendingAnswer, Phase};

/// The request timeout in ms.
const REQUEST_MS_MAX: u64 = 30_000;

/// The estimated memory overhead in bytes of a row and its edit, excluding their content.
const ROW_BYTES: u64 = 400;

/// The maximum number of bytes of memory for one answer.
const ANSWER_BYTES_MAX: u64 = 4 << 30;

/// The memory for an answer in addition to twice the memory limit.
const ANSWER_SPARE_BYTES: u64 = 64 << 20;

/// One poll, from its first request to the last page of its answer.
#[derive(Debug)]
pub(super) struct Asking {
    /// The request in flight.
    outgoing: OutgoingId,
    /// Monotonic time in ms at which the first request was sent.
    sent_ms: u64,
    /// The pages received so far. `None`: the first request is not answered yet.
    collected: Option<Collected>,
}

/// The origin of a store that has replaced the source. `None`: that store is in memory.
#[derive(Clone, Copy, Debug)]
pub(super) struct Replacement(Option<Incarnation>);

#[derive(Debug)]
struct Collected {
    revision: Revision,
    is_full: bool,
    is_restore: bool,
    has_more: bool,
    up_to_date: UpToDate,
    rows: Vec<ChangedRow>,
    bytes: u64,
}

impl Mirror {
    pub(super) fn ask(&mut self, state: &mut State, now: Time, out: &mut Outputs) {
        let first = Request::Changes {
            path: self.path.clone(),
            since: self.since.filter(|_| !self.lacks_order),
        };
        self.send(state, first, (now.monotonic_ms, None), out);
    }

    /// Ends the backoff after a failure, because a neighbour has connected.
    pub fn hurry(&mut self) {
        if let (Phase::Paused(until_ms), Some(_)) = (&mut self.phase, self.health.present_error()) {
            *until_ms = 0;
            // At the start, every address fails until the links are up.
            if self.health.has_never_answered() {
                self.asks = 0;
            }
        }
    }

    /// Follows the store that has replaced the source, and requests a full copy. Returns whether there is such a store.
    pub fn accept_source(&mut self, state: &mut State) -> bool {
        let Some(Replacement(origin)) = self.replacement.take() else {
            return false;
        };
        state.log_and_replay(Record::MirroredOrigin(origin));
        if matches!(self.phase, Phase::Paused(_) | Phase::Asking(_)) {
            (self.since, self.asks, self.phase) = (None, 0, Phase::Paused(0));
        }
        true
    }

    /// Polls again after a neighbour has disconnected. The pending poll may have been routed through that neighbour,
    /// and would otherwise fail only by timeout.
    pub fn doubt(&mut self) {
        if matches!(&self.phase, Phase::Asking(asking) if asking.collected.is_none()) {
            self.phase = Phase::Paused(0);
        }
    }

    fn send(
        &mut self,
        state: &mut State,
        request: Request,
        (sent_ms, collected): (u64, Option<Collected>),
        out: &mut Outputs,
    ) {
        let Some(target) = self.addresses.get(self.asks).cloned() else {
            self.phase = Phase::Paused(u64::MAX);
            return;
        };
        let (outgoing, timeout_ms) = (state.next_outgoing_id(), REQUEST_MS_MAX);
        self.phase = Phase::Asking(Asking {
            outgoing,
            sent_ms,
            collected,
        });
        out.push(Output::OutgoingRequest {
            outgoing,
            target,
            request,
            timeout_ms,
        });
    }

    /// Removes and returns the pending poll if `outgoing` belongs to it. Otherwise returns `None`.
    fn answered(&mut self, outgoing: OutgoingId) -> Option<Asking> {
        match std::mem::replace(&mut self.phase, Phase::Paused(0)) {
            Phase::Asking(asking) if asking.outgoing == outgoing => Some(asking),
            other => {
                self.phase = other;
                None
            }
        }
    }

    pub fn take_answer(
        &mut self,
        state: &mut State,
        now: Time,
        outgoing: OutgoingId,
        answer: Answer,
        out: &mut Outputs,
    ) {
        let Some(asking) = self.answered(outgoing) else {
            return;
        };
        let done = match answer {
            Ok(reply) => self.take_changes(state, now, asking, reply, out),
            Err(refusal) => Err(refusal.message().to_owned()),
        };
        if let Err(error) = done {
            self.fail(now, error, out);
        }
    }

    fn take_changes(
        &mut self,
        state: &mut State,
        now: Time,
        asking: Asking,
        reply: Reply,
        out: &mut Outputs,
    ) -> Result<(), String> {
        let Asking {
            sent_ms, collected, ..
        } = asking;
        let taken = match (reply, collected) {
            (Reply::Changes(mut answer), None) => self
                .note_upstream(state, std::mem::take(&mut answer.mirrors))
                .and_then(|()| self.note_origin(state, &answer, out))
                .and_then(|()| {
                    let at_ms = sent_ms.saturating_add(answer.held_ms).min(now.monotonic_ms);
                    let age_ms =
                        answer.age_ms * u64::from(!MirrorFault::SourceAgeIgnored.is_planted());
                    let is_later = |since: Revision| {
                        answer.revision.incarnation.continues(since.incarnation)
                            && since.number <= answer.revision.number
                    };
                    match answer.is_full || self.since.is_some_and(is_later) {
                        true => Ok((
                            Collected::new(&answer, UpToDate::aged(at_ms, age_ms)),
                            answer.page,
                        )),
                        false => Err(unfit()),
                    }
                }),
            (Reply::ChangesPage(page), Some(collected)) => Ok((collected, page)),
            (Reply::NoChangesYet { why, mirrors }, None) => {
                self.note_upstream(state, mirrors).and(Err(why))
            }
            _ => Err(unfit()),
        };
        let (collected, ChangesPage { rows, next }) = taken?;
        if rows.is_empty() && next.is_some() {
            return Err(unfit());
        }
        let next = next.map(Request::NextChanges);
        self.collect(state, (sent_ms, collected), (rows, next), out)
    }

    /// Adds the rows of a page, and requests the next page. After the last page, compares all rows with head.
    fn collect(
        &mut self,
        state: &mut State,
        (sent_ms, mut collected): (u64, Collected),
        (rows, next): (Vec<ChangedRow>, Option<Request>),
        out: &mut Outputs,
    ) -> Result<(), String> {
        collected.bytes += rows
            .iter()
            .map(|row| row.encoded_bytes() as u64 + ROW_BYTES)
            .sum::<u64>();
        if collected.bytes > ANSWER_BYTES_MAX {
            return Err(format!(
                "the source's answer exceeds the limit of {ANSWER_BYTES_MAX} bytes: mirror a part of the store"
            ));
        }
        let room_bytes = state.memory.store_bytes_max.unwrap_or(u64::MAX);
        if collected.bytes.saturating_sub(ANSWER_SPARE_BYTES) / 2 > room_bytes {
            return Err(lacks_room());
        }
        self.health.note_rows(rows.len());
        collected.rows.extend(rows);
        if let Some(next) = next {
            self.send(state, next, (sent_ms, Some(collected)), out);
            return Ok(());
        }
        let Collected {
            revision,
            is_full,
            is_restore,
            has_more,
            up_to_date,
            rows,
            bytes,
        } = collected;
        let tree = state.head.bag.snapshot();
        let mut difference = TreeDifference::new(&tree);
        if is_full {
            difference.remove_around(&self.path);
        }
        for mut row in rows {
            if let ChangedRow::Missing(path) | ChangedRow::Top { path, .. } = &mut row {
                *path = path
                    .to_labels()
                    .filter(|own| own.starts_with(&self.path))
                    .ok_or_else(unfit)?;
            }
            difference.take(row).ok_or_else(unfit)?;
        }
        let edits = difference.edits();
        if tree.memory_bytes() + bytes > room_bytes && outgrows(&tree, &edits, room_bytes) {
            return Err(lacks_room());
        }
        let is_afresh = self
            .since
            .is_some_and(|since| !revision.incarnation.continues(since.incarnation));
        if is_afresh
            && let Some(lost) = edits
                .iter()
                .find(|guarded| matches!(guarded.edit, Edit::Remove { .. }))
        {
            out.push(Output::Warning(format!(
                "the mirror removes data that its source no longer has, such as `{}`: the source has started \
                 afresh, was restored, or is another store. To keep such data, use a forward with `keep`", lost.edit.path())));
        }
        let intents = packed(edits);
        self.health.answered(is_full, !intents.is_empty());
        if MirrorFault::AgeTooEarly.is_planted() && state.published.standing.is_complete {
            let mut source = Box::new(state.published_source());
            source.up_to_date = Some(up_to_date);
            out.push(Output::Shown(source));
        }
        self.phase = Phase::Writing(PendingAnswer {
            is_logged: is_full || !intents.is_empty(),
            intents: intents.into(),
            is_restore,
            has_more,
            revision,
            up_to_date,
        });
        Ok(())
    }

    /// Records which store answers at the first address. Fails if it has replaced a store on disk, of which the mirror may
    /// have the only copy.
    fn note_origin(
        &mut self,
        state: &mut State,
        answer: &ChangesAnswer,
        out: &mut Outputs,
    ) -> Result<(), String> {
        let Some(address) = self.addresses.first().filter(|_| self.asks == 0) else {
            return Ok(());
        };
        // Any member of a cluster answers at `NAME/any`, and the members share only their strong stores.
        let is_one_store = answer.is_strong || address.node().process() != "any";
        let origin = answer.origin.filter(|_| is_one_store);
        self.replacement = None;
        let known = state.head.lineage.mirrored_origin;
        let is_same = match (origin, known) {
            (Some(origin), MirroredOrigin::Log(known)) => origin.continues(known),
            (origin, known) => origin.is_none() && known == MirroredOrigin::Any,
        };
        if is_same {
            return Ok(());
        }
        // A checkpoint of an earlier release has no origin, so the source may report another one after a restart.
        let continues = |since: Revision| answer.revision.incarnation.continues(since.incarnation);
        let has_copy = state.head.bag.root().children().next().is_some();
        let is_guarded = match known {
            // The copy may come from a fallback.
            MirroredOrigin::Unknown => {
                origin.is_some() && self.since.is_some() && self.addresses.len() == 1
            }
            MirroredOrigin::Any => false,
            MirroredOrigin::Log(_) => true,
        };
        if !is_guarded || !has_copy || answer.is_refilled || self.since.is_some_and(continues) {
            // After a crash, only the unknown origin shows that the copy still lacks its order.
            if !self.lacks_order {
                state.log_and_replay(Record::MirroredOrigin(origin));
            }
            return Ok(());
        }
        self.replacement = Some(Replacement(origin));
        if let Some(cursor) = answer.page.next {
            out.push(Output::OutgoingRequest {
                outgoing: state.next_outgoing_id(),
                target: address.clone(),
                request: Request::EndRead { read: cursor.read },
                timeout_ms: REQUEST_MS_MAX,
            });
        }
        Err(format!(
            "the source was replaced by another store, so the mirror holds its copy: start the source with its former \
             data directory, or run `dhlrs mirror //{} --accept` to copy the new store",
            state.config.name
        ))
    }

    /// Records the mirrors upstream of the source. Fails if this mirror is among them.
    fn note_upstream(&mut self, state: &State, mut mirrors: Vec<String>) -> Result<(), String> {
        let (own, named) = (state.address.to_string(), mirrors.len());
        mirrors.retain(|other| *other != own);
        let is_circle = mirrors.len() < named;
        self.upstream = mirrors;
        self.health.is_in_circle = is_circle;
        if !is_circle {
            return Ok(());
        }
        let circle = [std::slice::from_ref(&own), &self.upstream]
            .concat()
            .join(", ");
        Err(format!(
            "stores depend on each other in a cycle, and would keep each other's conclusions alive. The cycle runs \
             through some of these mirrors: {circle}. If no type depends on itself, mirror single types \
             (STORE/TYPE) instead of whole stores"
        ))
    }

    fn fail(&mut self, now: Time, error: String, out: &mut Outputs) {
        let address = self
            .options
            .addresses
            .get(self.asks)
            .map_or("", String::as_str);
        let (pause_ms, warning) = self.health.failed(now, address, error);
        out.extend(warning);
        self.asks = (self.asks + 1) % self.addresses.len().max(1);
        self.phase = Phase::Paused(now.monotonic_ms + pause_ms);
    }
}

impl Collected {
    const fn new(answer: &ChangesAnswer, up_to_date: UpToDate) -> Self {
        Self {
            revision: answer.revision,
            is_full: answer.is_full,
            is_restore: answer.is_restore,
            has_more: answer.has_more,
            up_to_date,
            rows: Vec::new(),
            bytes: 0,
        }
    }
}

/// Whether the edits make the tree larger, and leave it above `room_bytes`. They are tried on a copy.
fn outgrows(tree: &Snapshot, edits: &[GuardedEdit], room_bytes: u64) -> bool {
    let mut copy = Bag::from(tree.clone());
    for edit in edits {
        // The store reports an edit that fails.
        let _ = copy.edit(edit.clone());
    }
    copy.memory_bytes() > room_bytes.max(tree.memory_bytes())
}

fn lacks_room() -> String {
    "the source's data does not fit in the memory limit, so the mirror keeps its present copy: mirror a part of the \
     store, or give the node more memory or a higher --memory-max"
        .to_owned()
}

fn unfit() -> String {
    "the source's answer does not match the mirror's request".to_owned()
}
