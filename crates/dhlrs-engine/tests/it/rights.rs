//! Limited keys.

mod net;
mod requests;

use std::collections::BTreeSet;

use dhlrs_bag::{ChangeKind, Edit};
use dhlrs_wire::access::AdminRequest;
use dhlrs_wire::{Answer, Delivery, ProblemKind, ReadTree, RefusalKind, Reply, Request, Selection};
use net::{FAR, GATE, GUEST, Net, OTHER, OTHER_NAME, intent, set};
use requests::{Extent, Need, moved, path, read, watch};

fn refusal(answer: &Answer) -> Option<RefusalKind> {
    answer.as_ref().err().map(|refusal| refusal.kind())
}

/// Sends all requests to both stores at both processes, and compares the refusals with `may`.
fn try_all(line: &str, may: impl Fn(Need, usize, &str) -> bool) -> Net {
    let mut net = Net::new("guest/main", line);
    for (to, store) in [
        (GATE, "open"),
        (GATE, "closed"),
        (FAR, "open"),
        (FAR, "closed"),
    ] {
        for (need, mut request) in requests::all() {
            if let Request::Write(intent) = &mut request {
                intent.msg_id.session = net.session(GUEST, to, store);
            }
            let named = (!matches!(need, Need::AnyLine | Need::Admin)).then_some(store);
            let answer = net.ask(GUEST, to, named, request.clone());
            let is_refused = matches!(
                refusal(&answer),
                Some(RefusalKind::Denied | RefusalKind::NoRoute)
            );
            assert_eq!(
                !is_refused,
                may(need, to, store),
                "`{line}` at {to}/{store}: {request:?}: {answer:?}"
            );
        }
    }
    net.wait();
    net
}

#[test]
fn the_requests_have_every_variant() {
    let found = BTreeSet::from_iter(
        requests::all()
            .iter()
            .map(|(_, request)| requests::variant(request)),
    );
    assert!(found.into_iter().eq(0..requests::VARIANTS));
}

#[test]
fn outside_its_places_a_key_changes_and_receives_nothing() {
    let before = Net::new("guest/main", " read open");
    for (right, nodes) in [
        ("read", ""),
        ("read", "nodes"),
        ("write", ""),
        ("write", "nodes"),
    ] {
        for (extent, place) in [
            (Extent::Path, "open/top.mine"),
            (Extent::Store, "open"),
            (Extent::AllStores, ""),
        ] {
            let (line, writes) = (format!(" {right} {nodes} {place}"), right == "write");
            let net = try_all(&line, |need, to, store| {
                let has = |needed| extent >= needed && (store == "open" || place.is_empty());
                (to == GATE || !nodes.is_empty())
                    && match need {
                        Need::AnyLine => true,
                        Need::Reads(needed) => has(needed),
                        Need::Writes(needed) => writes && has(needed),
                        Need::NoLimit => line.trim() == "write nodes",
                        Need::Admin => false,
                    }
            });
            assert!(net.has_received("visible"), "{line}");
            assert_eq!(
                net.has_received("PATH-SECRET"),
                extent > Extent::Path,
                "{line}"
            );
            assert_eq!(
                net.has_received("STORE-SECRET"),
                extent > Extent::Store,
                "{line}"
            );
            assert_eq!(net.has_received(OTHER_NAME), !nodes.is_empty(), "{line}");
            for (needed, store, top) in [
                (Extent::Path, "open", "top.mine"),
                (Extent::Store, "open", "top.taken"),
                (Extent::AllStores, "closed", ""),
            ] {
                assert_eq!(
                    net.tree(FAR, store, top) != before.tree(FAR, store, top),
                    writes && extent >= needed,
                    "{line}: {store}/{top}"
                );
            }
            for top in ["top.other", "top.mine2", "top.n"]
                .into_iter()
                .filter(|_| !writes || extent == Extent::Path)
            {
                assert_eq!(
                    net.tree(FAR, "open", top),
                    before.tree(FAR, "open", top),
                    "{line}"
                );
            }
        }
    }
}

#[test]
fn an_invitation_has_no_right_and_an_admin_has_all_at_its_neighbour() {
    let invited = try_all(
        " invited-until=2200-01-01T00:00:00Z write nodes open",
        |_, _, _| false,
    );
    assert!(!invited.has_received("SECRET") && !invited.has_received("visible"));
    let mut net = try_all(" admin", |need, to, _| need != Need::Admin || to == GATE);
    let through_an_admin = net.ask(
        OTHER,
        GATE,
        None,
        Request::Admin(Box::new(AdminRequest::List)),
    );
    assert_eq!(refusal(&through_an_admin), Some(RefusalKind::Denied));
}

#[test]
fn a_watch_shows_neither_the_other_end_of_a_move_nor_the_bag_around() {
    for at in [GATE, FAR] {
        let mut net = Net::new("guest/main", " read nodes open/top.mine absent");
        net.ask(
            GUEST,
            at,
            Some("open"),
            watch(Selection::Path(path("top.mine"))),
        )
        .unwrap();
        for edit in [
            moved("top.mine.a", "top.SECRET"),
            moved("top.SECRET", "top.mine.b"),
            set("top?note", "SECRET"),
            moved("top", "SECRET"),
            moved("SECRET", "top"),
            set("top", "SECRET"),
            Edit::Remove { path: path("top") },
        ] {
            net.write(at, "open", edit);
        }
        let absent = net.ask(GUEST, at, Some("absent"), Request::Feeds { after: None });
        assert_eq!(refusal(&absent), Some(RefusalKind::NoStore));
        assert!(!net.has_received("SECRET"), "{:?}", net.deliveries);
        let changes = net.deliveries.iter().flat_map(|delivery| match delivery {
            Delivery::Changes(piece) => &piece.changes,
            other => panic!("{other:?}"),
        });
        let seen = Vec::from_iter(changes.map(|change| (change.kind, change.path.as_str())));
        assert_eq!(
            seen[..4],
            [
                (ChangeKind::Remove, "top.mine.a"),
                (ChangeKind::Insert, "top.mine.b"),
                (ChangeKind::Remove, "top"),
                (ChangeKind::Insert, "top")
            ]
        );
    }
}

#[test]
fn the_name_of_another_gives_neither_its_sessions_nor_its_cursors_nor_its_requests() {
    for at in [GATE, FAR] {
        let mut net = Net::new(OTHER_NAME, " write nodes open/top.mine");
        for label in 0..4 {
            net.write(
                at,
                "open",
                set(&format!("top.other.n{label}"), &"SECRET".repeat(20_000)),
            );
        }
        let Ok(Reply::Page(page)) = net.ask(
            OTHER,
            at,
            Some("open"),
            read(Selection::Path(path("top")), ReadTree::Present),
        ) else {
            panic!("no page")
        };
        let write = Request::write(intent(
            net.session(OTHER, at, "open"),
            set("top.mine.a", "b"),
        ));
        for (request, kind) in [
            (
                Request::NextPage(page.next.unwrap()),
                RefusalKind::SnapshotExpired,
            ),
            (write, RefusalKind::UnknownSession),
        ] {
            assert_eq!(
                refusal(&net.ask(GUEST, at, Some("open"), request.clone())),
                Some(kind)
            );
            net.ask(OTHER, at, Some("open"), request).unwrap();
        }
        let answer = net.ask(at, OTHER, None, Request::Status { is_detailed: false });
        assert!(matches!(answer, Ok(Reply::Status(status)) if status.key == net::key(OTHER)));
        assert!(!net.has_received("SECRET"));
    }
}

#[test]
fn a_key_gets_requests_only_under_the_name_in_its_line() {
    for (name, refused) in [
        ("", Some(RefusalKind::NoRoute)),
        ("=else", Some(RefusalKind::NoRoute)),
        ("=guest", None),
    ] {
        let mut net = Net::new("guest/main", &format!("{name} write open"));
        for from in [GATE, FAR] {
            assert_eq!(
                refusal(&net.ask(from, GUEST, None, Request::Status { is_detailed: false })),
                refused
            );
        }
    }
}

#[test]
fn the_events_of_a_reader_are_dropped_and_reported() {
    for (line, is_taken) in [(" read open", false), (" write open", true)] {
        let mut net = Net::new("guest/main", line);
        for store in ["open", "closed"] {
            net.write(GUEST, store, set("new", "guest"));
        }
        net.write(GATE, "open", set("later", "gate"));
        net.wait();
        assert!(net.tree(GUEST, "open", "later").contains("gate"));
        assert_eq!(net.tree(GATE, "open", "new").contains("guest"), is_taken);
        assert_eq!(net.tree(GATE, "closed", "new"), "None");
        let Ok(Reply::Status(report)) =
            net.ask(GATE, GATE, None, Request::Status { is_detailed: true })
        else {
            panic!("no report")
        };
        let has = |kind| {
            report
                .problems
                .listed()
                .iter()
                .any(|problem| problem.kind == kind)
        };
        assert_eq!(
            (
                has(ProblemKind::CopyRefused),
                has(ProblemKind::EventsRefused)
            ),
            (true, !is_taken)
        );
    }
}

#[test]
fn a_withdrawn_right_ends_its_streams_and_its_copy() {
    for rest in [None, Some(" read closed")] {
        let mut net = Net::new("guest/main", " read open");
        net.ask(
            GUEST,
            GATE,
            Some("open"),
            watch(Selection::Path(path("top"))),
        )
        .unwrap();
        net.set_rights(rest);
        net.write(GATE, "open", set("top.a", "afterwards"));
        net.wait();
        assert!(!net.has_received("afterwards"));
    }
}

#[test]
fn the_number_in_a_scope_is_no_position_here_or_behind_a_relay() {
    for (scope, may) in [("STORE-SECRET/l.0", false), ("STORE-SECRET/l", true)] {
        let mut net = Net::new("guest/main", &format!(" write nodes {scope}"));
        for to in [GATE, FAR] {
            let list = dhlrs_bag::List::new(vec!["item".into()]).unwrap();
            net.write(
                to,
                "STORE-SECRET",
                Edit::set(path("l"), dhlrs_bag::Value::from(list)),
            );
            let before = net.tree(to, "STORE-SECRET", "l");
            let item = || Selection::Path(path("l.0"));
            let answer = net.ask(
                GUEST,
                to,
                Some("STORE-SECRET"),
                read(item(), ReadTree::Present),
            );
            assert_eq!(refusal(&answer), (!may).then_some(RefusalKind::Denied));
            let answer = net.ask(GUEST, to, Some("STORE-SECRET"), watch(item()));
            assert_eq!(refusal(&answer) == Some(RefusalKind::Denied), !may);

            let session = net.session(GUEST, to, "STORE-SECRET");
            let write = Request::write(intent(session, set("l.0", "mine")));
            let answer = net.ask(GUEST, to, Some("STORE-SECRET"), write);
            assert_eq!(refusal(&answer), (!may).then_some(RefusalKind::BadPosition));
            assert_eq!(net.tree(to, "STORE-SECRET", "l") != before, may);
        }
    }
}
