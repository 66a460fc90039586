//! Executes the messages of a forward to an archive, and moves the records of earlier sources out of their way.

use std::slice::from_ref;

use dhlrs_bag::{Edit, GuardedEdit, Label, MsgId};
use dhlrs_clock::Time;
use dhlrs_path::Path;
use dhlrs_store_core::request::Caller;
use dhlrs_store_core::write::apply::Validated;
use dhlrs_store_core::write::commit::log_validated;
use dhlrs_store_outlets::{
    Obstacles, Source, archived, find_obstacles, may_be_moved, record_of, unmovable, with_moves,
};
use dhlrs_wire::{Answer, Extra, Intent, RefusalKind};

use crate::machine::writing::Writer;

/// Like [`Writer::execute`]. If the intent is a message to an archive, first moves the differing records of
/// earlier sources out of its way, and refuses its edits of those that stay.
///
/// The moves are a write of their own. If a crash loses only the message, its retry finds nothing more to move.
pub(crate) fn execute_request(
    writer: &mut Writer<'_>,
    now: Time,
    caller: &Caller,
    intent: &Intent,
    session: Option<MsgId>,
) -> Answer {
    let Some((id, records)) = archived(intent) else {
        return writer.execute(now, caller, intent, session);
    };
    let mut source = Source::of(&writer.state.head, &id);
    source.meet(&writer.state.head, records);
    source.save(writer.state, id, now.wall_ms);
    let mut message = intent.clone();
    let Obstacles { moves, mut refused } = find_obstacles(
        &writer.state.head,
        caller,
        &mut source,
        records,
        &mut message.edits,
    );
    let are_moved = moves.is_empty() || move_records(writer, now, caller, intent, &moves).is_ok();
    for own @ (path, sibling) in &moves {
        if !are_moved && let Err(refusal) = move_records(writer, now, caller, intent, from_ref(own))
        {
            if refusal.kind() == RefusalKind::Unavailable {
                source.save(writer.state, id, now.wall_ms);
                return Err(refusal);
            }
            refused.insert(path.clone(), unmovable(path, &refusal.without_edit()));
            continue;
        }
        source.note_move(sibling);
        if may_be_moved(&writer.state.head.bag, path) {
            source.claim(path);
        }
    }
    source.save(writer.state, id, now.wall_ms);
    if !refused.is_empty() {
        let is_refused = |edit| refused.contains_key(&record_of(edit, records));
        let mut verdicts = intent.edits.iter().map(is_refused);
        message.edits.retain(|_| verdicts.next() != Some(true));
    }
    if let Some(refusal) = refused.values().next().filter(|_| message.edits.is_empty()) {
        let validated = Validated::refused(refusal.clone(), session);
        for record in validated.records.into_iter().flatten() {
            log_validated(writer.state, record);
        }
        return validated.result;
    }
    let answer = writer.execute_rest(now, caller, &message, session, Vec::from_iter(refused));
    with_moves(&writer.state.head, intent, answer)
}

/// Moves all records or none.
fn move_records(
    writer: &mut Writer<'_>,
    now: Time,
    caller: &Caller,
    message: &Intent,
    moves: &[(Path<'static>, Path<'static>)],
) -> Answer {
    let rename = |(path, sibling): &(Path<'static>, Path<'static>)| {
        let label = Label::new(sibling.last()?.label()?).ok()?;
        let path = path.clone();
        Some(GuardedEdit::from(Edit::Rename { path, label }))
    };
    let intent = Intent {
        edits: moves.iter().filter_map(rename).collect(),
        atomic: true,
        extras: vec![Extra::Literal],
        ..message.clone()
    };
    writer.execute(now, caller, &intent, None)
}
