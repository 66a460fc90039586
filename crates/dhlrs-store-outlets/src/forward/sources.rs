//! The sources of the forwards into this store: when each was last heard, its problems, and the records moved for it.
//!
//! Each source is logged as the cursor of a topic that does not exist. The cursor's revision is the wall time of the last
//! contact, so that a message updates it without decoding the rest.

use dhlrs_path::{NodeName, Path, StoreAddress};
use dhlrs_store_core::durable::cursor::{ForwardId, TopicCursor};
use dhlrs_store_core::durable::gap::{from_cursor, to_cursor};
use dhlrs_store_core::durable::record::Record;
use dhlrs_store_core::edits::cause::named;
use dhlrs_store_core::state::State;
use dhlrs_store_core::state::head::Head;
use dhlrs_wire::{
    ArchivedRecords, BacklogReport, GapNotice, Incarnation, MovedRecords, Problem, ProblemKind,
    SenderId, SourceReport,
};
use serde::{Deserialize, Serialize};

use crate::forward::Forwards;
use crate::forward::probe::PROBE_MS;

/// The maximum number of sources that a store keeps.
const SOURCES_KEPT_MAX: usize = 10_000;
/// The maximum number of sources in the status of a store.
const SOURCES_LISTED_MAX: usize = 2_000;
/// The maximum number of records that a source has claimed. A change to a forgotten one moves it.
const CLAIMED_RECORDS_MAX: usize = 1_024;
/// The maximum size of each text of a source.
const TEXT_BYTES_MAX: usize = 200;
/// The time of a contact is logged once in this many ms.
const HEARD_STEP_MS: u64 = 60_000;
/// The time in ms without contact after which a source is silent. An idle source has missed two probes by then.
const SILENT_MS: u64 = 2 * PROBE_MS + PROBE_MS / 2;
/// The time of the last contact of a source that an admin has dismissed.
const DISMISSED: u64 = 0;
/// The beginning of the id of each source. The sender's id and a hash of its target path follow.
const SOURCE_TAG: [u8; 4] = *b"from";
/// The beginning of the id under which a source keeps its copy of the [`MovedRecords`].
const MOVES_TAG: [u8; 4] = *b"move";

#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Source {
    /// The source's address and pattern. Empty: it has sent no notice yet.
    name: String,
    target: String,
    problems: Vec<String>,
    /// Whether the idle source sends nothing, so that only the route to its node shows that it is alive.
    is_quiet: bool,
    /// The incarnation of the source that has last archived a record. `None`: the forward has archived none.
    incarnation: Option<Incarnation>,
    /// Bag nodes with a lower revision come from earlier sources.
    /// 0: the source owns all records.
    pub(crate) first_revision: u64,
    /// The hashed paths of records that are this source's, whatever their revisions say. The latest is last.
    claims: Vec<[u8; 8]>,
    pub(crate) moves: MovedRecords,
}

pub(super) fn is_of_source(id: &ForwardId) -> bool {
    id.starts_with(&SOURCE_TAG) || id.starts_with(&MOVES_TAG)
}

pub(crate) fn source_id(sender: SenderId, path: &Path<'_>) -> ForwardId {
    let mut id = named("dhlrs source 1", path.as_str());
    id[..4].copy_from_slice(&SOURCE_TAG);
    id[4..10].copy_from_slice(&sender);
    id
}

/// Returns the cursors whose ids have this beginning.
fn cursors<'a>(
    head: &'a Head,
    start: &'a [u8],
) -> impl Iterator<Item = (&'a ForwardId, &'a TopicCursor)> {
    let mut first = [0; 16];
    first[..start.len()].copy_from_slice(start);
    let later = head.topics.range(first..);
    later.take_while(move |(id, _)| id.starts_with(start))
}

/// Returns each source that is not dismissed, with its id and the time of its last contact.
fn listed(head: &Head) -> impl Iterator<Item = (ForwardId, u64, Source)> {
    let heard = cursors(head, &SOURCE_TAG).filter(|(_, cursor)| cursor.revision != DISMISSED);
    heard.filter_map(|(id, cursor)| Some((*id, cursor.revision, from_cursor(cursor).ok()?)))
}

/// Records a contact of a source. Returns whether the store knows the source.
pub(crate) fn note_heard(state: &mut State, sender: SenderId, wall_ms: u64) -> bool {
    let mut start = [0; 10];
    start[..4].copy_from_slice(&SOURCE_TAG);
    start[4..].copy_from_slice(&sender);
    let Some((&id, _)) = cursors(&state.head, &start).next() else {
        return false;
    };
    if let Some(cursor) = state.head.topics.get_mut(&id) {
        let before = std::mem::replace(&mut cursor.revision, wall_ms.max(1));
        if before == DISMISSED || before / HEARD_STEP_MS != wall_ms / HEARD_STEP_MS {
            let cursor = cursor.clone();
            log(state, id, cursor);
        }
    }
    true
}

/// Lists the source of a notice, and returns the records that were moved for it.
pub(crate) fn take_notice(
    state: &mut State,
    own: &StoreAddress,
    notice: &GapNotice,
    wall_ms: u64,
) -> MovedRecords {
    let id = source_id(notice.sender, &notice.path);
    let mut source = Source::of(&state.head, &id);
    let former = std::mem::replace(&mut source.name, short(&notice.source));
    if former != source.name {
        super::reported_gaps::forget(state, &former, &notice.path);
    }
    source.target = short(&own.clone().at(notice.path.clone()).to_string());
    let kinds = notice.problems.iter();
    source.problems = kinds.map(|kind| kind.name().to_owned()).collect();
    source.is_quiet = !notice.sends_probes;
    dismiss_upto(&mut source.moves, notice.dismissed_moves);
    source.save(state, id, wall_ms);
    source.moves
}

impl Source {
    /// Returns the source with this id. One that is unknown, or cannot be decoded, begins afresh.
    pub fn of(head: &Head, id: &ForwardId) -> Self {
        let cursor = head.topics.get(id);
        cursor.map_or_else(Self::default, |own| from_cursor(own).unwrap_or_default())
    }

    /// Begins a new source, unless the message continues the history of the known one.
    pub fn meet(&mut self, head: &Head, records: &ArchivedRecords) {
        // A forward with a past that this store has not recorded has archived in an earlier release or mode.
        let is_unknown = self.first_revision == 0 && !records.has_past;
        let is_other = |known| !records.incarnation.continues(known);
        if is_unknown || self.incarnation.is_some_and(is_other) {
            self.first_revision = head.next_revision();
            self.claims.clear();
        }
        self.incarnation = Some(records.incarnation);
    }

    fn is_named(&self, name: &str) -> bool {
        name == self.target || name == self.name
    }

    pub(crate) fn has_claimed(&self, record: &Path<'_>) -> bool {
        !self.claims.is_empty() && self.claims.contains(&claim_of(record))
    }

    pub fn claim(&mut self, record: &Path<'_>) {
        if self.claims.len() >= CLAIMED_RECORDS_MAX {
            self.claims.remove(0);
        }
        self.claims.push(claim_of(record));
    }

    pub fn note_move(&mut self, to: &Path<'_>) {
        let moves = &mut self.moves;
        moves.latest = if moves.count == moves.dismissed {
            short(to.as_str())
        } else {
            let all = format!("{to}, {}", moves.latest);
            let mut kept = short(&all);
            if kept.len() < all.len() {
                kept.truncate(kept.rfind(", ").unwrap_or(kept.len()));
            }
            kept
        };
        moves.count += 1;
    }

    /// Records a contact, and logs the source if it has changed.
    pub fn save(&self, state: &mut State, id: ForwardId, wall_ms: u64) {
        let cursor = TopicCursor {
            revision: wall_ms.max(1),
            ..to_cursor(self)
        };
        match state.head.topics.get_mut(&id) {
            Some(known)
                if known.position == cursor.position
                    && known.revision != DISMISSED
                    && known.revision / HEARD_STEP_MS == wall_ms / HEARD_STEP_MS =>
            {
                known.revision = cursor.revision;
                return;
            }
            Some(_) => {}
            None => make_room(state),
        }
        log(state, id, cursor);
    }
}

fn claim_of(record: &Path<'_>) -> [u8; 8] {
    let hash = named("dhlrs claimed record 1", record.as_str());
    hash.first_chunk().copied().unwrap_or_default()
}

/// At the limit, forgets a dismissed source, or else the one with the oldest contact.
fn make_room(state: &mut State) {
    if cursors(&state.head, &SOURCE_TAG).count() >= SOURCES_KEPT_MAX
        && let Some((&publication, _)) =
            cursors(&state.head, &SOURCE_TAG).min_by_key(|(_, cursor)| cursor.revision)
    {
        state.log_and_replay(Record::TopicEnded { publication });
    }
}

fn log(state: &mut State, publication: ForwardId, cursor: TopicCursor) {
    state.log_and_replay(Record::Topic {
        publication,
        cursor,
    });
}

fn short(text: &str) -> String {
    text[..text.floor_char_boundary(TEXT_BYTES_MAX)].to_owned()
}

/// Takes the dismissal of the other end. A count that is too high is of a target that has gone back since.
fn dismiss_upto(moves: &mut MovedRecords, count: u64) {
    if count <= moves.count {
        moves.dismissed = moves.dismissed.max(count);
    }
}

fn moves_id(mut forward: ForwardId) -> ForwardId {
    forward[..4].copy_from_slice(&MOVES_TAG);
    forward
}

/// Returns the moves that the target of one of this store's forwards has last reported.
pub(super) fn own_moves(head: &Head, forward: ForwardId) -> MovedRecords {
    let cursor = head.topics.get(&moves_id(forward));
    cursor.map_or_else(MovedRecords::default, |own| {
        from_cursor(own).unwrap_or_default()
    })
}

/// Keeps the moves that the target of a forward has reported.
pub(super) fn take_moves(state: &mut State, forward: ForwardId, mut moves: MovedRecords) {
    let known = own_moves(&state.head, forward);
    dismiss_upto(&mut moves, known.dismissed);
    moves.latest = short(&moves.latest);
    if moves != known {
        log(state, moves_id(forward), to_cursor(&moves));
    }
}

/// Returns the sources by name. Those that are silent or have problems come first.
pub fn reports(
    head: &Head,
    wall_ms: u64,
    has_route: impl Fn(&NodeName) -> bool,
) -> Vec<SourceReport> {
    let named = listed(head).filter(|(.., source)| !source.name.is_empty());
    let mut reports = Vec::from_iter(named.map(|(_, heard_ms, source)| {
        let node = || {
            Vec::from_iter(source.name.split('/').take(2))
                .join("/")
                .parse()
        };
        let is_linked = source.is_quiet && node().is_ok_and(|node| has_route(&node));
        let heard_ms = if is_linked { wall_ms } else { heard_ms };
        let mut report = SourceReport::default();
        report.source = source.name;
        report.target = source.target;
        report.heard_age_ms = wall_ms.saturating_sub(heard_ms);
        report.is_silent = report.heard_age_ms > SILENT_MS;
        report.problems = source.problems;
        report
    }));
    let is_well = |report: &SourceReport| !report.is_silent && report.problems.is_empty();
    reports.sort_by(|a, b| (is_well(a), &a.source).cmp(&(is_well(b), &b.source)));
    reports.truncate(SOURCES_LISTED_MAX);
    reports
}

impl Forwards {
    /// Returns the problems of moved records, for the forwards of this store and for those into it.
    pub fn move_problems(&self, head: &Head) -> Vec<Problem> {
        let own = self.list.iter().map(|running| &running.outlet);
        let own = own.map(|outlet| (outlet.name(), own_moves(head, outlet.id)));
        let incoming = listed(head).filter(|(.., source)| is_open(&source.moves));
        let incoming =
            incoming.map(|(.., own)| (format!("{} -> {}", own.name, own.target), own.moves));
        let open = own.chain(incoming).filter(|(_, moves)| is_open(moves));
        let problem = |(name, moves): (String, MovedRecords)| {
            let records = match moves.count - moves.dismissed {
                1 => "a different record of an earlier source to".to_owned(),
                count => format!("{count} different records of earlier sources, the latest to"),
            };
            let message = format!("{name}: the archive has moved {records} {}", moves.latest);
            Problem::new(ProblemKind::RecordsMoved, message)
        };
        open.map(problem).collect()
    }

    /// Dismisses moved records, and returns a report for each forward that had some.
    ///
    /// `target` selects forwards by their target, and incoming ones also by their source.
    pub(crate) fn dismiss_moves(
        &self,
        state: &mut State,
        target: Option<&str>,
    ) -> Vec<BacklogReport> {
        let mut reports = Vec::new();
        for outlet in self.list.iter().map(|running| &running.outlet) {
            let mut moves = own_moves(&state.head, outlet.id);
            if is_open(&moves) && target.is_none_or(|target| target == outlet.target) {
                moves.dismissed = moves.count;
                log(state, moves_id(outlet.id), to_cursor(&moves));
                reports.push(report(&outlet.pattern, &outlet.target));
            }
        }
        for (id, heard_ms, mut source) in Vec::from_iter(listed(&state.head)) {
            if is_open(&source.moves) && target.is_none_or(|own| source.is_named(own)) {
                source.moves.dismissed = source.moves.count;
                source.save(state, id, heard_ms);
                reports.push(report(&source.name, &source.target));
            }
        }
        state.commit_groups.require_sync();
        reports.truncate(SOURCES_LISTED_MAX);
        reports
    }
}

/// Takes the sources with this name or target off the list until their next contact, and returns their reports.
pub(crate) fn dismiss(state: &mut State, name: &str) -> Vec<BacklogReport> {
    let chosen = listed(&state.head).filter(|(.., source)| source.is_named(name));
    let mut reports = Vec::new();
    for (id, _, source) in Vec::from_iter(chosen.take(SOURCES_LISTED_MAX)) {
        let cursor = TopicCursor {
            revision: DISMISSED,
            ..to_cursor(&source)
        };
        log(state, id, cursor);
        reports.push(report(&source.name, &source.target));
    }
    reports
}

fn report(pattern: &str, target: &str) -> BacklogReport {
    let mut report = BacklogReport::default();
    pattern.clone_into(&mut report.pattern);
    target.clone_into(&mut report.target);
    report
}

pub(crate) const fn is_open(moves: &MovedRecords) -> bool {
    moves.count > moves.dismissed
}
