//! Hands the reads that replay the log to the driver: listings of changes, and reads of earlier states.

use dhlrs_store_core::port::Outputs;
use dhlrs_store_core::port::replay::{Listing, ReplayAnswer, ReplayCache};
use dhlrs_store_core::port::viewer::Viewer;
use dhlrs_store_core::request::{Caller, RequestId};
use dhlrs_store_core::serving::past_pages::{past_pages, path_of};
use dhlrs_store_core::state::State;
use dhlrs_wire::access::Principal;
use dhlrs_wire::{ChangeLogRequest, PastPoint, Read, ReadTree, Refusal, RefusalKind, Revision};

use crate::kinds::Kind;
use crate::machine::writing::Writer;
use crate::past::branch::{PastBranch, encode_pages};
use crate::past::change_log::{ChangeLogReader, retried};
use crate::past::search::{PastError, PastLog};
use crate::serving::Serving;

pub(crate) fn read_change_log(
    writer: &mut Writer<'_>,
    id: RequestId,
    (caller, principal): (&Caller, Option<&Principal>),
    request: ChangeLogRequest,
    out: &mut Outputs,
) {
    let store = writer.state.address.clone();
    let top = request.pattern.literal_prefix();
    let listing = Listing {
        viewer: Viewer::of(caller, principal, store.store(), &top),
        store,
        request,
    };
    let reader = if writer.kind.is_replica() {
        Err(Refusal::new(
            RefusalKind::Unsupported,
            "a replicated store has no history of revisions: read its history of events instead",
        ))
    } else {
        change_log_reader(writer.state, writer.serving)
    };
    let incarnation = writer.state.revision().incarnation;
    let replay = reader.map(|reader| {
        move |cache: &mut ReplayCache| {
            let page = reader.list(listing, incarnation, cache);
            page.map(ReplayAnswer::Changes)
        }
    });
    writer.serving.replays.begin(id, caller, replay, out);
}

pub(crate) fn read_past(
    writer: &mut Writer<'_>,
    id: RequestId,
    caller: &Caller,
    read: Read,
    out: &mut Outputs,
) {
    let (replication, revision) = (
        writer.state.config.replication.clone(),
        writer.state.revision(),
    );
    let (present, is_strong) = (
        writer.state.published.tree.clone(),
        writer.kind.strong().is_some(),
    );
    let own_caller = caller.clone();
    let replay = move |reader: &ChangeLogReader| {
        let path = path_of(&read).without_query().into_owned();
        let (files, store) = (reader.log.clone(), reader.store.clone());
        let mut log = PastLog::open(files, store, replication.clone(), path.clone())?;
        log.revision_max = reader.revision_max;
        log.memory_bytes_max = reader.memory_bytes_max;
        log.attributions.clone_from(&reader.attributions);
        let point = match read.tree {
            ReadTree::Past(stamp) => Some(stamp.into()),
            ReadTree::Revision(asked) => Some(asked.into()),
            ReadTree::Restorable(point) => point,
            _ => return Ok((revision, encode_pages(&log.last_changes()?)?)),
        };
        if let Some(PastPoint::Revision(asked)) = point
            && asked.number > revision.number
        {
            let message = format!(
                "the store has no revision {}: its newest is {revision}",
                asked.number
            );
            return Err(Refusal::new(RefusalKind::Invalid, message));
        }
        let state = log
            .state(point)
            .map_err(|error| refusal_of(error, point, revision))?;
        let pages = match read.tree {
            ReadTree::Restorable(_) => encode_pages(&PastBranch::new(&state, &path, is_strong)),
            _ => {
                let trees = (&*present, state.tree().snapshot());
                past_pages(&own_caller, read.clone(), trees, state.revision())
            }
        };
        Ok((state.revision(), pages?))
    };
    let replay = change_log_reader(writer.state, writer.serving).map(|reader| {
        move |_: &mut ReplayCache| {
            let (revision, pages) = retried(|| replay(&reader))?;
            Ok(ReplayAnswer::Pages(revision, pages))
        }
    });
    writer.serving.replays.begin(id, caller, replay, out);
}

fn change_log_reader(state: &State, serving: &Serving) -> Result<ChangeLogReader, Refusal> {
    let (state, reads) = (state, &serving.replays);
    let Some(log) = reads.files.clone() else {
        let message =
            "the store is kept in memory, so it has no history: give its node a data directory";
        return Err(Refusal::new(RefusalKind::Unsupported, message));
    };
    if !state.was_open {
        return Err(state.unavailable());
    }
    Ok(ChangeLogReader {
        store: state.address.clone(),
        log,
        attributions: state.attributions.source.clone(),
        revision_max: Some(state.published.revision),
        memory_bytes_max: reads.spare_bytes.unwrap_or(u64::MAX),
    })
}

/// Whether a read of this tree replays the log. A replica builds the tree at a time from its events.
pub(crate) fn replays_log(kind: &Kind, tree: &ReadTree) -> bool {
    match tree {
        ReadTree::Past(_) => !kind.is_replica(),
        _ => tree.is_of_history(),
    }
}

fn refusal_of(error: PastError, point: Option<PastPoint>, present: Revision) -> Refusal {
    let (oldest, message) = match error {
        PastError::Refused(refusal) => return refusal,
        PastError::Gone { oldest: 0 } if point.is_none() => {
            let message = "no state in the history of the store has this path";
            return Refusal::new(RefusalKind::Missing, message);
        }
        PastError::Gone { oldest } => (
            Revision {
                number: oldest,
                ..present
            },
            format!(
                "the history does not have that state: its oldest state is revision {oldest}, and it may have gaps"
            ),
        ),
        PastError::NoRevision { nearest } => (
            nearest,
            format!("the history does not have that revision: the nearest is {nearest}"),
        ),
    };
    Refusal::new(RefusalKind::Compacted { oldest }, message)
}
