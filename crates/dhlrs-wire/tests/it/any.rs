//! The one type for all requests keeps the bytes of the released ones, and knows the facts about each.

use dhlrs_bag::{Edit, Label, Value};
use dhlrs_wire::{
    AnyReply, AnyRequest, ChangesPage, DraftsRequest, Envelope, ExtendedReply, ExtendedRequest,
    Extra, Opaque, PageCursor, Request, RequestMessage,
};

use crate::samples::{intent, path, request};

fn head() -> RequestMessage<()> {
    match Opaque::decode(&request(Request::Status).encode().unwrap()) {
        Some(Opaque::Request { head, .. }) => *head,
        _ => unreachable!(),
    }
}

fn bytes(request: AnyRequest) -> Vec<u8> {
    Envelope::request(head(), request)
        .unwrap()
        .encode()
        .unwrap()
}

#[test]
fn plain_requests_keep_their_bytes_and_levels() {
    let write = Request::Write(Box::new(intent(Vec::new())));
    for plain in [write, Request::OpenSession, Request::Topics] {
        let any = AnyRequest::from(plain.clone());
        assert_eq!(any.facts().level, plain.level());
        assert_eq!(bytes(any), request(plain).encode().unwrap());
    }
}

#[test]
fn extended_requests_keep_their_bytes_and_facts() {
    for released in [
        ExtendedRequest::Write {
            intent: Box::new(intent(Vec::new())),
            extras: vec![Extra::Confirm],
        },
        ExtendedRequest::PruneBlobs { dry_run: true },
        ExtendedRequest::PruneBlobs { dry_run: false },
        ExtendedRequest::Names { keys: Vec::new() },
        ExtendedRequest::Changes {
            path: path("a.b"),
            since: None,
        },
        ExtendedRequest::NextChanges(PageCursor { read: 7, page: 2 }),
        ExtendedRequest::Writes(vec![intent(Vec::new())]),
    ] {
        let (any, body) = (
            AnyRequest::from(released.clone()),
            released.encode().unwrap(),
        );
        assert_eq!(any.facts().level, released.level());
        assert_eq!(any.facts().is_write(), released.is_write());
        assert_eq!(AnyRequest::decode(&body).as_ref(), Some(&any));
        let head = Box::new(head());
        assert_eq!(bytes(any), Opaque::Request { head, body }.encode().unwrap());
    }
}

#[test]
fn extended_replies_keep_their_bytes() {
    for released in [
        ExtendedReply::PrunedBlobs(Default::default()),
        ExtendedReply::Names(Vec::new()),
        ExtendedReply::ChangesPage(ChangesPage {
            rows: Vec::new(),
            next: None,
        }),
        ExtendedReply::NoChangesYet {
            why: "it opens".to_owned(),
            is_behind: true,
            mirrors: Vec::new(),
        },
        ExtendedReply::Written(Vec::new()),
    ] {
        let (body, any) = (released.encode().unwrap(), AnyReply::from(released));
        assert_eq!(AnyReply::decode(&body).as_ref(), Some(&any));
        let expected = Opaque::Reply { id: 9, body }.encode().unwrap();
        assert_eq!(Envelope::answer(9, Ok(any)).encode().unwrap(), expected);
    }
}

#[test]
fn an_extended_write_that_would_be_an_invalid_plain_one_stays_opaque() {
    let mut intent = Box::new(intent(Vec::new()));
    intent.reason = Some("x".repeat(300));
    let write = ExtendedRequest::Write {
        intent,
        extras: Vec::new(),
    };
    assert_eq!(AnyRequest::decode(&write.encode().unwrap()), None);
}

#[test]
fn a_write_touches_its_sources_destinations_guards_and_counters() {
    let edits = [
        Edit::Move {
            path: path("open.o1"),
            to: path("done"),
            position: None,
        },
        Edit::Rename {
            path: path("users.ann"),
            label: Label::new("eve").unwrap(),
        },
    ];
    let mut intent = Box::new(intent(Vec::new()));
    (intent.edits, intent.emitted) = (edits.map(Into::into).to_vec(), Vec::new());
    let extras = vec![
        Extra::Unchanged {
            path: path("stock"),
            revision: 3.into(),
        },
        Extra::Add {
            path: path("count"),
            amount: Value::from(1),
        },
    ];
    let write = AnyRequest::Write { intent, extras };
    let expected = [
        "open.o1",
        "done",
        "users.ann",
        "users.eve",
        "stock",
        "count",
    ];
    assert_eq!(write.facts().paths(), expected.map(path));
    assert!(write.facts().is_write() && write.facts().needs_leader());
}

#[test]
fn drafts_touch_the_whole_store_and_a_status_nothing() {
    assert_eq!(
        AnyRequest::Drafts(DraftsRequest::Drop).facts().paths(),
        [path("")]
    );
    assert!(AnyRequest::Status.facts().paths().is_empty());
}
