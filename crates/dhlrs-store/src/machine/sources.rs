//! The store as a source for the rules of other stores.

use dhlrs_store_core::planted::MirrorFault;
use dhlrs_store_core::port::{Output, Outputs, Revised, Source};
use dhlrs_store_core::state::State;

use crate::kinds::{Kind, KindName};
use crate::machine::writing::Writer;
use crate::serving::Serving;

/// Hands the published tree to the rules of other stores, if any read this store.
pub(crate) fn show(
    state: &State,
    serving: &Serving,
    kind: &Kind,
    revised: Vec<Revised>,
    out: &mut Outputs,
) {
    if serving.readers.is_read(&state.config.name)
        && let Some(mut source) = source(state, serving, kind)
    {
        source.revised.extend(revised);
        out.push(Output::Shown(Box::new(source)));
    }
}

pub(crate) fn source(state: &State, serving: &Serving, kind: &Kind) -> Option<Source> {
    let is_ready = kind.is_complete(state)
        || kind.mirror().is_some() && MirrorFault::IncompleteIsEmpty.is_planted();
    let (published, states) = (&state.published, &serving.readers.states);
    (state.is_open() && is_ready).then(|| Source {
        up_to_date: published.standing.up_to_date,
        states: kind
            .has_rules()
            .then(|| states.published(published.revision).cloned().collect()),
        is_replicated: match kind {
            #[cfg(feature = "rules")]
            Kind::RuleStore(own) => own.reads_replicas(),
            kind => matches!(kind.name(), KindName::Replicated | KindName::Strong),
        },
        is_replaying: kind.strong().is_some_and(|strong| !strong.has_caught_up),
        revised: serving.readers.backlog.to_vec(),
        ..state.published_source()
    })
}

/// Notifies the rules that the other stores of the process have changed.
pub(crate) fn note_process(serving: &Serving, kind: &mut Kind) {
    #[cfg(feature = "rules")]
    if let Kind::RuleStore(rule_store) = &mut *kind {
        rule_store.note_process(&serving.readers);
    }
}

pub(crate) fn show_released(writer: &mut Writer<'_>, mut revised: Vec<Revised>, out: &mut Outputs) {
    writer.serving.readers.catch_up.goes_on =
        lacks_history(writer.state, writer.serving, writer.kind);
    let keeps = keeps_backlog(writer.state, writer.serving, writer.kind);
    if keeps {
        let backlog = &mut writer.serving.readers.backlog;
        revised.drain(..).for_each(|own| backlog.push(own));
    }
    show(writer.state, writer.serving, writer.kind, revised, out);
    writer
        .serving
        .readers
        .states
        .note_shown(writer.state.published.revision, keeps);
    if !keeps {
        writer.serving.readers.backlog = Default::default();
    }
}

/// Whether some rules may not have received the backlog yet.
fn keeps_backlog(state: &State, serving: &Serving, kind: &Kind) -> bool {
    serving.readers.awaits_readers || kind.has_rules() && !kind.is_complete(state)
}

/// Notifies the rules of other stores when a step, or the end of a catch-up, has produced no revision.
pub(crate) fn show_without_revision(writer: &mut Writer<'_>, out: &mut Outputs) {
    let readers = &writer.serving.readers;
    if readers.catch_up.goes_on && !lacks_history(writer.state, writer.serving, writer.kind)
        || readers.states.has_unshown(writer.state.published.revision)
    {
        show_released(writer, Vec::new(), out);
    }
}

/// Whether the published tree lacks history that a neighbour is delivering.
fn lacks_history(state: &State, serving: &Serving, kind: &Kind) -> bool {
    // The catch-up ends only when the first revision after the old history is published, because that revision may
    // end matches that began in the old history.
    let is_unpublished = state.published.revision <= serving.readers.catch_up.revision
        && state.published.revision < state.head.revision;
    serving.readers.catch_up.revision > 0 && (is_unpublished || kind.is_catching_up())
}
