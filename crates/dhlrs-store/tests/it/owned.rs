//! An owned store refuses operations that need a replicated store, and the refusal explains the remedy.

use dhlrs_wire::{DraftsRequest, HistoryRequest, Intent, OtherEvent, RefusalKind, Request};

use crate::bench::{Bench, counted, intent, local, path, remote, set};

#[test]
fn requests_about_feeds_are_unsupported() {
    let mut bench = Bench::logged();
    let history = HistoryRequest {
        path: path("a"),
        siblings: false,
        before: None,
        limit: 1,
    };
    for request in [
        Request::Feeds { after: None },
        Request::Drafts(DraftsRequest::Drop),
        Request::History(Box::new(history)),
    ] {
        let refused = bench.ask(local(), request).unwrap_err();
        assert_eq!(refused.kind(), RefusalKind::Unsupported);
        let message = refused.message();
        assert!(message.contains("into a replicated store"), "{message}");
    }
}

#[test]
fn an_event_of_another_kind_is_refused_and_uses_its_counter() {
    let mut bench = Bench::logged();
    let session = bench.open_session();
    let emitted = vec![OtherEvent::new("till.count", vec![1]).unwrap()];
    let intent = Intent {
        emitted,
        ..intent(session, 1, vec![set("a", 1)])
    };
    let refused = bench
        .ask(remote(), Request::Write(Box::new(intent)))
        .unwrap_err();
    assert_eq!(refused.kind(), RefusalKind::Invalid);
    assert!(refused.message().contains("into a replicated store"));
    assert_eq!(bench.shown("a"), None);
    let next = counted(session, 2, vec![set("a", 2)]);
    assert!(bench.ask(remote(), next).is_ok());
}
