//! The one error that crosses processes: its names are for programs, its text for people.

use std::collections::BTreeSet;

use dhlrs_wire::{Message, Refusal, RefusalCause, RefusalKind};

use crate::samples::{refusal_kinds, refused};

#[test]
fn each_kind_has_a_name_of_its_own_in_snake_case() {
    let kinds = refusal_kinds();
    let names: BTreeSet<_> = kinds.iter().map(|kind| kind.name()).collect();
    assert_eq!(names.len(), kinds.len());
    for (kind, debug) in kinds.iter().map(|kind| (kind, format!("{kind:?}"))) {
        let plain = debug.split(' ').next().unwrap();
        let camel: String = kind
            .name()
            .split('_')
            .flat_map(|word| [word[..1].to_uppercase(), word[1..].to_owned()])
            .collect();
        assert_eq!(camel, plain);
    }
}

#[test]
fn every_kind_has_a_sample() {
    // Encoded, the kinds are counted from 0; the first number that is none ends them.
    let mut bytes = refused(Refusal::new(RefusalKind::NoRoute, ""))
        .encode()
        .unwrap();
    let at = bytes.len() - 5;
    assert_eq!(
        bytes[at..],
        [0; 5],
        "kind, length of the message, flag, cause, edit"
    );
    bytes[at] = refusal_kinds().len().try_into().unwrap();
    let error = Message::decode(&bytes).unwrap_err();
    assert!(error.to_string().contains("variant"), "{error}");
}

#[test]
fn a_refusal_shows_its_message_and_keeps_whether_the_outcome_is_known() {
    let refusal = Refusal::new(RefusalKind::Timeout, "no answer within 5000 ms");
    assert_eq!(refusal.to_string(), "no answer within 5000 ms");
    assert!(!refusal.outcome_unknown());
    let unknown = refusal.with_unknown_outcome();
    let bytes = refused(unknown.clone()).encode().unwrap();
    assert_eq!(Message::decode(&bytes).unwrap(), refused(unknown));
}

#[test]
fn the_cause_and_the_edit_reach_another_process() {
    for (refusal, words, cause) in [
        (
            Refusal::no_node("a.b"),
            "there is no node a.b",
            RefusalCause::NoNode,
        ),
        (
            Refusal::no_reducer("sums", &[]),
            "no reducer sums",
            RefusalCause::NoReducer,
        ),
        (
            Refusal::no_root(),
            "the store has no root",
            RefusalCause::NoRoot,
        ),
        (
            Refusal::cannot_decode("a/b", "it", "too deep"),
            "a/b cannot decode it",
            RefusalCause::CannotDecode,
        ),
        (
            Refusal::bag_with_nodes("a"),
            "a is a bag with nodes in it",
            RefusalCause::BagWithNodes,
        ),
    ] {
        assert!(refusal.message().starts_with(words), "{refusal}");
        assert_eq!(refusal.specific_cause(), Some(cause));
        assert_eq!(received(&refusal).specific_cause(), Some(cause));
    }
    let second = Refusal::new(RefusalKind::Exists, "a: taken").of_edit(1);
    assert_eq!(second.message(), "edit 1: a: taken");

    assert_eq!(received(&second).edit(), Some(1));
    assert_eq!(received(&second).without_edit().message(), "a: taken");
}

#[test]
fn words_that_resemble_a_cause_or_an_edit_are_neither() {
    let refusal = received(&Refusal::new(
        RefusalKind::Invalid,
        "edit 3: a fails the check `b`",
    ));
    assert_eq!((refusal.specific_cause(), refusal.edit()), (None, None));
    assert_eq!(refusal.without_edit(), refusal);
}

/// Request sessions store these numbers.
#[test]
fn kinds_and_causes_keep_their_numbers() {
    use RefusalCause::*;
    let first_byte = |bytes: Result<Vec<u8>, _>| usize::from(bytes.map(|bytes| bytes[0]).unwrap());
    for (number, kind) in refusal_kinds().iter().enumerate() {
        assert_eq!(
            first_byte(dhlrs_codec::encode(kind, 64)),
            number,
            "{kind:?}"
        );
    }
    let causes = [
        NoNode,
        NoReducer,
        NoRoot,
        NotReplicated,
        AwaitsAdoption,
        CannotDecode,
        BagWithNodes,
        ReadOnlyCopy,
        AddToFloat,
        AddToText,
        AddUnderPolicy,
        FailedCheck,
        NotCaughtUp,
        BrowserReplica,
    ];
    for (number, cause) in causes.iter().enumerate() {
        assert_eq!(
            first_byte(dhlrs_codec::encode(cause, 64)),
            number,
            "{cause:?}"
        );
    }
}

fn received(refusal: &Refusal) -> Refusal {
    dhlrs_codec::decode(&dhlrs_codec::encode(refusal, 2_000).unwrap(), 2_000).unwrap()
}
