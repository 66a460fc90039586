//! The gaps that the sources of forwards have reported to this store. An admin marks a gap here, and its source finds the
//! mark with its next notice. So the target needs no rights at the source.
//!
//! Like [`Gaps`](dhlrs_store_core::durable::gap::Gaps), each gap is logged as the cursor of a topic that does not exist.

use dhlrs_path::{Path, StoreAddress, StoreName};
use dhlrs_store_core::durable::cursor::ForwardId;
use dhlrs_store_core::durable::gap::{from_cursor, to_cursor};
use dhlrs_store_core::durable::record::Record;
use dhlrs_store_core::edits::cause::named;
use dhlrs_store_core::error::StoreError;
use dhlrs_store_core::state::State;
use dhlrs_store_core::state::head::Head;
use dhlrs_wire::{
    BacklogAction, BacklogReport, GapNotice, Incarnation, Problem, ProblemKind, Refusal,
    RefusalKind,
};
use serde::{Deserialize, Serialize};

/// The maximum number of gaps that a store lists. With its own outlets, they fit one answer.
const GAPS_MAX: usize = 1_200;
/// The maximum size of each text of a gap.
const TEXT_BYTES_MAX: usize = 300;
/// The beginning of the id of each gap.
const TAG: [u8; 6] = *b"gap-in";

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct IncomingGap {
    source: String,
    incarnation: Incarnation,
    target: String,
    cause: String,
    is_repairing: bool,
    /// The action that the source has not begun yet. `None`: no admin has marked the gap.
    mark: Option<BacklogAction>,
}

pub(super) fn is_incoming(id: &ForwardId) -> bool {
    id.starts_with(&TAG)
}

fn decoded(head: &Head) -> impl Iterator<Item = Result<(ForwardId, IncomingGap), StoreError>> {
    let cursors = head.topics.iter().filter(|(id, _)| is_incoming(id));
    cursors.map(|(id, cursor)| Ok((*id, from_cursor(cursor)?)))
}

/// Returns a warning for each gap that cannot be decoded. The store gives these warnings when it opens.
pub(super) fn decoding_warnings(head: &Head) -> impl Iterator<Item = String> {
    let errors = decoded(head).filter_map(Result::err);
    errors.map(|error| {
        format!("a gap that a forward has reported to this store is not listed: {error}")
    })
}

/// Returns all gaps, except those of the [`decoding_warnings`].
fn all(head: &Head) -> impl Iterator<Item = (ForwardId, IncomingGap)> {
    decoded(head).flatten()
}

/// Returns the gaps that are not dismissed.
pub(super) fn open(head: &Head) -> impl Iterator<Item = (ForwardId, IncomingGap)> {
    all(head).filter(|(_, gap)| gap.mark != Some(BacklogAction::Dismiss))
}

/// Lists or removes a gap, and returns its mark.
pub(crate) fn take_notice(
    state: &mut State,
    own: &StoreAddress,
    notice: &GapNotice,
) -> Result<Option<BacklogAction>, Refusal> {
    let id = gap_id(&notice.source, &notice.path);
    // A gap that cannot be decoded has had its warning, and this notice replaces it.
    let stored = state.head.topics.get(&id);
    let known: Option<IncomingGap> = stored.and_then(|cursor| from_cursor(cursor).ok());
    let Some(cause) = notice.cause.as_deref().map(short) else {
        if known.is_some() {
            state.log_and_replay(Record::TopicEnded { publication: id });
        }
        return Ok(None);
    };
    if known.is_none() {
        make_room(state)?;
    }
    let gap = IncomingGap {
        source: short(&notice.source),
        incarnation: notice.incarnation,
        target: short(&own.clone().at(notice.path.clone()).to_string()),
        // The admin has not seen a gap with another cause, or of another source.
        mark: known
            .as_ref()
            .filter(|known| {
                known.cause == cause
                    && notice.incarnation.continues(known.incarnation)
                    && !notice.is_repairing
            })
            .and_then(|known| known.mark),
        cause,
        is_repairing: notice.is_repairing,
    };
    if known.as_ref() != Some(&gap) {
        gap.log(id, state);
    }
    Ok(gap.mark)
}

/// Removes the gap that a source has reported under a former spelling of its pattern.
pub(super) fn forget(state: &mut State, source: &str, path: &Path<'_>) {
    let publication = gap_id(source, path);
    if state.head.topics.contains_key(&publication) {
        state.log_and_replay(Record::TopicEnded { publication });
    }
}

fn gap_id(source: &str, path: &Path<'_>) -> ForwardId {
    let mut id = named("dhlrs incoming gap 1", format!("{source}\n{path}"));
    id[..TAG.len()].copy_from_slice(&TAG);
    id
}

/// A dismissed gap makes room, because its source may be gone for good.
fn make_room(state: &mut State) -> Result<(), Refusal> {
    if state
        .head
        .topics
        .keys()
        .filter(|id| is_incoming(id))
        .count()
        < GAPS_MAX
    {
        return Ok(());
    }
    let dismissed = all(&state.head).find(|(_, gap)| gap.mark == Some(BacklogAction::Dismiss));
    let (publication, _) = dismissed.ok_or_else(|| {
        Refusal::new(
            RefusalKind::Overloaded,
            format!("the store has reached its limit of {GAPS_MAX} reported gaps"),
        )
    })?;
    state.log_and_replay(Record::TopicEnded { publication });
    Ok(())
}

fn short(text: &str) -> String {
    text[..text.floor_char_boundary(TEXT_BYTES_MAX)].to_owned()
}

impl IncomingGap {
    pub(super) fn mark(&mut self, id: ForwardId, action: BacklogAction, state: &mut State) {
        self.mark = Some(action);
        self.log(id, state);
    }

    pub(super) fn awaits_repair(&self) -> bool {
        self.is_repairing || self.mark == Some(BacklogAction::Repair)
    }

    fn log(&self, publication: ForwardId, state: &mut State) {
        state.log_and_replay(Record::Topic {
            publication,
            cursor: to_cursor(self),
        });
    }

    pub(super) fn report(&self) -> BacklogReport {
        let mut report = BacklogReport::default();
        report.pattern.clone_from(&self.source);
        report.target.clone_from(&self.target);
        report.has_gap = self.mark != Some(BacklogAction::Dismiss);
        report
    }

    pub(super) fn problem(&self, store: &StoreName) -> Problem {
        let Self {
            source,
            target,
            cause,
            ..
        } = self;
        let remedy = if self.is_repairing {
            "The source is repairing the gap".to_owned()
        } else if self.mark.is_some() {
            "The source will repair the gap when it next contacts this store".to_owned()
        } else {
            format!(
                "`dhlrs forward repair //{store} --to TARGET` asks the source to repair the gap"
            )
        };
        Problem::new(
            ProblemKind::ForwardGap,
            format!("{source} -> {target}: {cause}. {remedy}"),
        )
    }
}
