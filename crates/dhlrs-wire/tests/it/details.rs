//! Outcomes and notes, on the wire and in their released forms.

use dhlrs_wire::{
    AnyReply, Envelope, Incarnation, Message, Note, NoteKind, Opaque, Refusal, RefusalKind,
    ReplacedBag, Reply, Revision, WriteOutcome, Written,
};

fn outcome() -> WriteOutcome {
    let mut outcome = WriteOutcome::at(Revision {
        incarnation: Incarnation(1),
        number: 7,
    });
    outcome.changed = Some(true);
    outcome.skipped = 1;
    outcome.refusals = vec![Refusal::new(RefusalKind::Exists, "taken")];
    outcome.replaced = vec![ReplacedBag::new("a.b".to_owned(), 2)];
    outcome.notes = vec![Note::new(NoteKind::Dots, &"a".parse().unwrap(), "split")];
    outcome
}

#[test]
fn a_caller_that_has_not_asked_gets_the_released_reply() {
    let Envelope::Plain(Message::Reply { result, .. }) =
        Envelope::answer(1, Ok(AnyReply::Written(outcome())))
    else {
        panic!("not a plain reply")
    };
    let Reply::Written(written) = *result.unwrap() else {
        panic!("not a write")
    };
    assert!(written.refusals().map(Refusal::message).eq(["taken"]));
    assert!(
        written
            .replaced()
            .eq(["a.b was a bag: the value replaced 2 nodes in it"])
    );

    let mut known = outcome();
    known.changed = None;
    known.notes.clear();
    assert_eq!(WriteOutcome::from(written), known);
}

#[test]
fn a_receipt_is_no_refusal() {
    let mut keyed = WriteOutcome::at(outcome().revision);
    keyed.receipt = Some("12".to_owned());
    assert_eq!(WriteOutcome::from(Written::from(keyed.clone())), keyed);
}

#[test]
fn a_note_of_a_later_version_keeps_its_words() {
    let Envelope::Opaque(Opaque::Reply { mut body, .. }) =
        Envelope::detailed_answer(1, Ok(AnyReply::Written(outcome())))
    else {
        panic!("no details")
    };
    assert_eq!(AnyReply::decode(&body), Some(AnyReply::Written(outcome())));

    let name = body.windows(4).position(|bytes| bytes == b"dots").unwrap();
    body[name] = b'l';
    let mut later = outcome();
    later.notes[0].kind = NoteKind::Other;
    assert_eq!(AnyReply::decode(&body), Some(AnyReply::Written(later)));
}
