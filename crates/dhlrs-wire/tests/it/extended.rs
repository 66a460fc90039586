//! Extended requests travel where released builds expect a request of a later one.

use dhlrs_wire::{
    EXTRAS_MAX, ExtendedReply, ExtendedRequest, Extra, LEVEL, Message, Opaque, Request,
};

use crate::samples::{intent, path, request};

fn guarded(guards: usize) -> ExtendedRequest {
    let (path, revision) = (path("a.b"), 300.into());
    ExtendedRequest::Write {
        intent: Box::new(intent(Vec::new())),
        extras: vec![Extra::Unchanged { path, revision }; guards],
    }
}

/// The header and the body of a plain write.
fn plain() -> Opaque {
    let write = request(Request::Write(Box::new(intent(Vec::new()))));
    Opaque::decode(&write.encode().unwrap()).unwrap()
}

#[test]
fn a_guarded_write_is_variant_64_with_its_extras_behind_the_intent() {
    let Opaque::Request { head, body: plain } = plain() else {
        unreachable!();
    };
    let body = guarded(1).encode().unwrap();
    // One extra, its variant, the path, no incarnation, and 300 as a varint.
    let extras = [1, 0, 3, b'a', b'.', b'b', 0, 0xac, 2];
    assert_eq!(body, [&[64], &plain[1..], &extras].concat());
    assert_eq!(ExtendedRequest::decode(body.clone()), Some(guarded(1)));
    assert!(guarded(1).level() <= LEVEL);

    let whole = Opaque::Request { head, body };
    let bytes = whole.encode().unwrap();
    assert!(Message::decode(&bytes).is_err());
    assert_eq!(Opaque::decode(&bytes), Some(whole));
}

#[test]
fn other_variants_and_cut_bodies_are_not_misread() {
    let body = guarded(2).encode().unwrap();
    for variant in (0..=u8::MAX).filter(|variant| *variant != 64) {
        let other = [&[variant], &body[1..]].concat();
        assert_eq!(ExtendedRequest::decode(other), None, "{variant}");
        assert_eq!(ExtendedReply::decode(&[0, variant]), None, "{variant}");
    }
    for end in 0..body.len() {
        assert_eq!(ExtendedRequest::decode(body[..end].to_vec()), None, "{end}");
    }
    assert_eq!(ExtendedRequest::decode([&body[..], &[0]].concat()), None);
}

#[test]
fn extras_have_a_limit() {
    let decoded = |guards| ExtendedRequest::decode(guarded(guards).encode().unwrap());
    assert_eq!(decoded(EXTRAS_MAX), Some(guarded(EXTRAS_MAX)));
    assert_eq!(decoded(EXTRAS_MAX + 1), None);
}

#[test]
fn later_variants_have_their_numbers() {
    let confirmed = ExtendedRequest::Write {
        intent: Box::new(intent(Vec::new())),
        extras: vec![Extra::Confirm],
    };
    assert!(confirmed.encode().unwrap().ends_with(&[1, 1]));
    let prune = ExtendedRequest::PruneBlobs { dry_run: true };
    assert_eq!(prune.encode().unwrap(), [65, 1]);
    let names = ExtendedRequest::Names { keys: Vec::new() };
    assert_eq!(names.encode().unwrap(), [66, 0]);
    let pruned = ExtendedReply::PrunedBlobs(Default::default());
    assert_eq!(ExtendedReply::decode(&[0, 64, 0, 0, 0]), Some(pruned));
    let names = ExtendedReply::Names(Vec::new());
    assert_eq!(ExtendedReply::decode(&[0, 65, 0]), Some(names));
}
