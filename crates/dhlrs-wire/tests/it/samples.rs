//! A message of every kind, with every field in use somewhere.

use dhlrs_bag::{
    AttributeChange, Attributes, Branch, BranchBuilder, Bytes, ChangeKind, Content, Decimal, Edit,
    GuardedEdit, Label, List, Meta, MsgId, Name, NodeId, Position, Precondition, ResolverRef, Row,
    Shown, SortField, SortKey, SubscriberId, Timestamp, Value,
};
use dhlrs_blob::{Outline, PIECE_BYTES};
use dhlrs_clock::Stamp;
use dhlrs_identity::PublicKey;
use dhlrs_path::Path;
use dhlrs_wire::{
    BlobReply, BlobRequest, ChangesPage, Delivery, Draft, DraftCause, Drafts, DraftsApplied,
    DraftsRequest, EventAction, Extra, ForwardStatus, HistoryPage, HistoryRequest, Incarnation,
    Intent, Kinds, LineReport, Message, MessageCounts, Note, NoteKind, OtherEvent, Page,
    PageCursor, PartPhase, PeerStatus, Problem, ProblemKind, Problems, Read, ReadRow, ReadTree,
    Refusal, RefusalKind, ReplacedBag, Reply, Request, RequestMessage, Revision, RevisionFrom,
    Route, RouteStatus, Selection, SliceMessage, Status, StoreStatus, TopicStatus, View, Watch,
    WatchedChange, WatchedChanges, WriteOutcome,
};

use crate::replicas::{
    control_requests, control_status, cursor, event_row, event_rows, feed, feeds_status, stamp,
};

const MSG_ID: MsgId = MsgId {
    session: [7; 16],
    counter: 300,
};

pub(crate) fn revision(number: u64) -> Revision {
    Revision {
        incarnation: Incarnation(0x0123_4567_89ab_cdef),
        number,
    }
}

pub(crate) fn path(text: &str) -> Path<'static> {
    Path::parse(text).unwrap().into_owned()
}

pub(crate) fn label(text: &str) -> Label {
    Label::new(text).unwrap()
}

pub(crate) fn name(text: &str) -> Name {
    Name::new(text).unwrap()
}

fn values() -> Vec<Value> {
    vec![
        Value::Null,
        Value::Bool(true),
        Value::Int(-300),
        Value::Float(f64::NAN),
        "a text, with ünïcode\nand lines".into(),
        Value::Bytes(Bytes::new(&[0, 255, 7])),
        Value::Timestamp(Timestamp::from_ns(-1)),
        Value::Decimal(Decimal::new(-150, 2).unwrap()),
        Value::List(List::new(vec![1.into(), Value::Null, "x".into()]).unwrap()),
    ]
}

fn attributes() -> Attributes {
    Attributes::from_iter([(name("size"), 3.into()), (name("colour"), "red".into())])
}

fn resolver() -> ResolverRef {
    ResolverRef {
        cache_time_ms: -1,
        read_only: true,
        parameters: attributes(),
        ..ResolverRef::new(name("remote"))
    }
}

fn branch() -> Branch {
    let mut branch = BranchBuilder::new();
    let mut bag = Row::bag(0, label("orders"));
    bag.resolver = Some(resolver());
    bag.attributes = Attributes::from_iter(values().into_iter().map(|v| (name(v.type_name()), v)));
    branch.push(bag).unwrap();
    for (at, value) in values().into_iter().enumerate() {
        let leaf = Row::value(1, label(&format!("o.{at}")), value);
        branch.push(leaf).unwrap();
    }
    branch.finish()
}

fn edits() -> Vec<GuardedEdit> {
    let positions = ["<", ">", "#3", "#-1", "<a", ">a.b", "<#0", ">#2"];
    let placed = positions.map(|place| Edit::Set {
        path: path("a.#2.b~00112233445566778899aabbccddeeff"),
        content: Some(Content::Value(3.into())),
        attributes: Some(attributes()),
        position: Some(place.parse::<Position>().unwrap()),
        overwrite: true,
    });
    let others = [
        Edit::set(path("orders"), branch()),
        Edit::SetAttributes {
            path: path(""),
            attributes: attributes(),
        },
        Edit::SetResolver {
            path: path("r"),
            resolver: Some(resolver()),
            content: Some(Content::Value(Value::Null)),
            attributes: None,
            position: None,
        },
        Edit::Remove {
            path: path("a?colour"),
        },
        Edit::Move {
            path: path("a.#parent"),
            to: path("b"),
            position: Some(Position::First),
        },
        Edit::Rename {
            path: path("a"),
            label: label("b"),
        },
        Edit::Sort {
            path: path("a"),
            by: SortKey::from(SortField::Attribute(name("size"))),
        },
        Edit::Clear { path: path("a") },
        Edit::Replace {
            path: path("a"),
            branch: Branch::new(),
        },
        Edit::Merge {
            path: path("a"),
            branch: Branch::new(),
        },
        Edit::Invalidate { path: path("a") },
        Edit::Materialise { path: path("a") },
    ];
    let conditions = [
        None,
        Some(Precondition::Missing),
        Some(Precondition::Present),
        Some(Precondition::Revision(u64::MAX)),
    ];
    let edits = placed.into_iter().chain(others);
    edits
        .zip(conditions.into_iter().cycle())
        .map(|(edit, precondition)| GuardedEdit { edit, precondition })
        .collect()
}

pub(crate) fn intent(edits: Vec<GuardedEdit>) -> Intent {
    Intent {
        msg_id: MSG_ID,
        edits,
        atomic: true,
        incarnation: Some(Incarnation(1)),
        reason: Some("moved house".to_owned()),
        stamp: Stamp::new(1_700_000_000_000, 5).unwrap(),
        cause: vec![SubscriberId([1; 16]), SubscriberId([2; 16])],
        emitted: Vec::new(),
        extras: Vec::new(),
    }
}

fn requests() -> Vec<Request> {
    let read = |selection, view| {
        Request::Read(Box::new(Read {
            selection,
            depth: 64,
            view,
            arguments: attributes(),
            tree: match view {
                View::Resolve | View::Listing => ReadTree::Present,
                View::Cached => ReadTree::Reduced("records".parse().unwrap()),
                View::Stored => ReadTree::Past(stamp()),
            },
        }))
    };
    let watch = |selection, from, node| {
        Request::Watch(Box::new(Watch {
            selection,
            from,
            kinds: Kinds(ChangeKind::ALL.into_iter().collect()),
            credit: 1_000,
            node,
        }))
    };
    let orders = || Selection::Path(path("orders.#-1"));
    let names = || Selection::Pattern("**.name".parse().unwrap());
    // An edit each: the tests that go over every bit cost the square of a message.
    let writes = edits().into_iter().map(|edit| intent(vec![edit]));
    let mut requests: Vec<_> = writes
        .map(|intent| Request::Write(Box::new(intent)))
        .collect();
    requests.extend([
        Request::OpenSession,
        Request::CloseSession { session: [9; 16] },
        Request::Write(Box::new(intent(Vec::new()))),
        read(orders(), View::Resolve),
        read(orders(), View::Cached),
        read(names(), View::Stored),
        Request::NextPage(PageCursor {
            read: u64::MAX,
            page: 7,
        }),
        Request::EndRead { read: 1 },
        Request::Refresh { path: path("a.b") },
        watch(orders(), None, Some(NodeId::from_bytes([3; 16]))),
        watch(names(), Some(RevisionFrom::from(revision(4))), None),
        watch(names(), Some(RevisionFrom::from(4)), None),
        Request::Status { is_detailed: true },
        Request::Writes(vec![intent(Vec::new())]),
        Request::write(Intent {
            extras: vec![
                Extra::Confirm,
                Extra::Unchanged {
                    path: path("a.b"),
                    revision: 300.into(),
                },
            ],
            ..intent(Vec::new())
        }),
        Request::PruneBlobs { dry_run: true },
        Request::Changes {
            path: path("a.b"),
            since: Some(revision(3)),
        },
        Request::Feeds { after: None },
        Request::Feeds {
            after: Some(feed()),
        },
        Request::Drafts(DraftsRequest::List {
            after: Some(cursor()),
        }),
        Request::Drafts(DraftsRequest::Apply { newer: true }),
        Request::Drafts(DraftsRequest::Drop),
        Request::History(Box::new(HistoryRequest {
            path: path("orders.o1"),
            siblings: false,
            before: Some(cursor()),
            limit: 300,
        })),
        Request::Checkpoint,
        Request::CompactionCheckpoint {
            mark: 70,
            piece: Some(3),
        },
    ]);
    let control = control_requests().map(|request| Request::Control(Box::new(request)));
    requests.extend(control);
    requests.extend(blob_requests().map(|request| Request::Blob(Box::new(request))));
    let till = OtherEvent::new("till.count", b"{\"coins\":3}".to_vec()).unwrap();
    requests.push(Request::Write(Box::new(Intent {
        emitted: vec![till],
        ..intent(Vec::new())
    })));
    requests
}

fn outline() -> Outline {
    Outline::new(PIECE_BYTES as u64 + 3, vec![[1; 32], [2; 32]]).unwrap()
}

fn blob_requests() -> impl Iterator<Item = BlobRequest> {
    let id = outline().id();
    let (index, fetch, bytes) = (1, true, vec![1, 2, 255]);
    let requests = [
        BlobRequest::Find(id),
        BlobRequest::Outline { id, fetch },
        BlobRequest::Piece { id, index, fetch },
        BlobRequest::Offer(outline()),
        BlobRequest::Put { id, index, bytes },
    ];
    requests.into_iter()
}

fn blob_replies() -> impl Iterator<Item = BlobReply> {
    let replies = [
        BlobReply::Found,
        BlobReply::Outline(outline()),
        BlobReply::Piece(vec![3, 4, 255]),
        BlobReply::Deflated(vec![75, 4, 0]),
        BlobReply::Held { pieces: 300 },
    ];
    replies.into_iter()
}

pub(crate) fn refusal_kinds() -> Vec<RefusalKind> {
    vec![
        RefusalKind::NoRoute,
        RefusalKind::NoStore,
        RefusalKind::Timeout,
        RefusalKind::Denied,
        RefusalKind::TooLarge,
        RefusalKind::PreconditionFailed,
        RefusalKind::Missing,
        RefusalKind::Exists,
        RefusalKind::Cycle,
        RefusalKind::ThroughScalar,
        RefusalKind::BadPosition,
        RefusalKind::Invalid,
        RefusalKind::ResolverGuard,
        RefusalKind::UnderOverlay,
        RefusalKind::Resolver,
        RefusalKind::Unavailable,
        RefusalKind::UnknownSession,
        RefusalKind::OutOfOrder { expected: 9 },
        RefusalKind::AlreadyApplied {
            revision: revision(8),
        },
        RefusalKind::SnapshotExpired,
        RefusalKind::Compacted {
            oldest: revision(2),
        },
        RefusalKind::HopLimit,
        RefusalKind::Loop,
        RefusalKind::Overloaded,
        RefusalKind::Unsupported,
        RefusalKind::StoreFull,
        RefusalKind::ClockAhead { until_ms: 1 },
        RefusalKind::NoBlob,
        RefusalKind::BlobsFull,
        RefusalKind::NotGranted,
    ]
}

fn status() -> Status {
    let mut problems = Problems::default();
    problems.extend([Problem::new(ProblemKind::NoLeader, "0 of 3")]);
    let key = PublicKey::from_bytes([4; 32]);
    Status {
        node: "base/main".parse().unwrap(),
        key,
        version: "0.1.0".to_owned(),
        protocol: 8,
        commit: None,
        listen: vec!["ws://127.0.0.1:7001".to_owned()],
        transports: vec!["ws".to_owned(), "wss".to_owned()],
        stores: vec![StoreStatus {
            history: None,
            name: "orders".to_owned(),
            authority: "owned".to_owned(),
            state: "open".to_owned(),
            revision: revision(70),
            oldest: 3,
            nodes: 5_000,
            durable: true,
            sessions: 2,
            watches: 1,
            forwards: vec![ForwardStatus {
                pattern: "orders.**".to_owned(),
                store: "c/main/in".parse().unwrap(),
                revision: 69,
                refused: 1,
                state: "running".to_owned(),
                phase: PartPhase::Running,
            }],
            phase: PartPhase::Running,
            cluster: None,
            backlogs: Vec::new(),
            indexes: Vec::new(),
            sources: Vec::new(),
            delaying_compaction: vec!["phone/hill".to_owned()],
            conflicts: Some(2),
        }],
        peers: vec![PeerStatus {
            node: "b/main".parse().unwrap(),
            key,
            state: "connected".to_owned(),
            in_flight: 3,
            phase: PartPhase::Waiting,
            traffic: LineReport {
                is_slow: true,
                sent_bytes: 1,
                received_bytes: 2,
                waiting_bytes: 3,
                piece_bytes: 4,
                advances: 5,
            },
        }],
        routes: vec![RouteStatus {
            node: "c/main".parse().unwrap(),
            via: "b/main".parse().unwrap(),
            hops: 2,
        }],
        refused_frames: 12,
        topics: vec![TopicStatus {
            url: "mqtt://hub/shop".to_owned(),
            counts: Some(MessageCounts {
                messages: 3,
                repeats: 1,
                last: Some(Timestamp::from_ns(7)),
                granted: Some(dhlrs_wire::BrokerGrant {
                    qos: 1,
                    session_s: 60,
                    replayed: 2,
                }),
            }),
            ..Default::default()
        }],
        problems,
        airtime: None,
        history_bytes: Some(9),
        links_max: 1_024,
        streams_max: None,
        unlisted_stores: 0,
        trusted: Vec::new(),
    }
}

pub(crate) fn outcome() -> WriteOutcome {
    let mut outcome = WriteOutcome::at(revision(11));
    outcome.changed = Some(true);
    outcome.receipt = Some("12".to_owned());
    outcome.skipped = 4;
    outcome.refusals = vec![Refusal::new(RefusalKind::Exists, "a.b is there already")];
    outcome.replaced = vec![ReplacedBag::new("a.c".to_owned(), 2)];
    outcome.notes = vec![Note::new(NoteKind::EditsDismissed, &path("a"), "split")];
    outcome
}

fn replies() -> Vec<Reply> {
    let rows = values().into_iter().map(Some).chain([None]);
    let rows = rows.map(|value| ReadRow {
        depth: 1,
        name: "o1".to_owned(),
        resolver: value.is_none().then(resolver),
        value,
        attributes: attributes(),
        revision: 6,
        children: 2,
    });
    let pages = rows.map(|row| {
        Reply::Page(Box::new(Page {
            revision: revision(12),
            rows: vec![row],
            next: Some(PageCursor { read: 5, page: 1 }),
            notes: Vec::new(),
        }))
    });
    let mut replies: Vec<_> = pages.collect();
    replies.extend([
        Reply::Control(Box::new(control_status())),
        Reply::Session { session: [5; 16] },
        Reply::Written(outcome()),
        Reply::Outcomes(vec![Ok(outcome()), Err(Refusal::no_node("a").of_edit(2))]),
        Reply::ChangesPage(ChangesPage {
            rows: Vec::new(),
            next: None,
        }),
        Reply::Page(Box::new(Page {
            revision: revision(0),
            rows: Vec::new(),
            next: None,
            notes: Vec::new(),
        })),
        Reply::Watching {
            from: revision(13),
            node: Some(NodeId::ROOT),
        },
        Reply::Status(Box::new(status())),
        Reply::Done,
        Reply::Feeds(Box::new(feeds_status())),
        Reply::Drafts(Box::new(Drafts::Applied(DraftsApplied {
            revision: revision(12),
            applied: 5,
            left_out: 3,
            first_left_out: vec![Refusal::new(
                RefusalKind::PreconditionFailed,
                "orders.o1 was written since",
            )],
        }))),
        Reply::Drafts(Box::new(Drafts::Dropped { drafts: 8 })),
    ]);
    let causes = [
        DraftCause::Restored,
        DraftCause::Overtaken,
        DraftCause::LostBranch,
        DraftCause::Forked,
        DraftCause::ClockMended,
        DraftCause::Evicted,
        DraftCause::Revoked,
        DraftCause::Regranted,
        DraftCause::NotGranted,
    ];
    // A row each, as with the edits.
    replies.extend(causes.map(|cause| {
        Reply::Drafts(Box::new(Drafts::List {
            rows: vec![Draft {
                event: event_row(EventAction::Set),
                cause,
            }],
            next: Some(cursor()),
        }))
    }));
    replies.extend(event_rows().into_iter().map(|row| {
        Reply::History(Box::new(HistoryPage {
            rows: vec![row],
            next: Some(cursor()),
        }))
    }));
    replies.extend(blob_replies().map(|reply| Reply::Blob(Box::new(reply))));
    replies
}

fn deliveries() -> Vec<Delivery> {
    let changes = ChangeKind::ALL.map(|kind| WatchedChange {
        kind,
        path: path("orders.o1"),
        old_path: Some(path("drafts.o1")),
        old: Shown::Absent,
        new: Shown::Branch { nodes: 1 << 20 },
        attributes: vec![AttributeChange {
            name: name("colour"),
            old: None,
            new: Some("red".into()),
        }],
        index: Some(3),
        autocreated: true,
    });
    let mut changes = Vec::from(changes);
    changes.extend(values().into_iter().map(|value| WatchedChange {
        kind: ChangeKind::Value,
        path: path(""),
        old_path: None,
        old: Shown::Scalar(Value::Null),
        new: Shown::Scalar(value),
        attributes: Vec::new(),
        index: None,
        autocreated: false,
    }));
    let mut deliveries: Vec<_> = changes.into_iter().map(delivery).collect();
    deliveries.extend([
        Delivery::Lagged {
            incarnation: Incarnation(1),
            revisions: 5,
            next: 26,
        },
        Delivery::Ended(Box::new(Refusal::new(
            RefusalKind::Unavailable,
            "orders was closed",
        ))),
    ]);
    deliveries
}

fn delivery(change: WatchedChange) -> Delivery {
    Delivery::Changes(WatchedChanges {
        revision: revision(20),
        meta: Meta {
            revision: 20,
            reason: Some("moved house".into()),
            origin: Some("laptop/cli".parse().unwrap()),
            msg_id: Some(MSG_ID),
            cause: vec![SubscriberId([1; 16])],
            stamp: Some((1_700_000_000_000, 5)),
        },
        transaction: true,
        changes: vec![change],
        more: true,
    })
}

pub(crate) fn request(request: Request) -> Message {
    Message::Request(Box::new(RequestMessage {
        id: 77,
        source: "laptop/cli".parse().unwrap(),
        target: "base/main".parse().unwrap(),
        store: Some("orders".parse().unwrap()),
        hops: 16,
        timeout_ms: 5_000,
        principal: None,
        senders: Vec::new(),
        scopes: Vec::new(),
        request,
    }))
}

pub(crate) fn refused(refusal: Refusal) -> Message {
    Message::Reply {
        id: 77,
        result: Err(Box::new(refusal)),
    }
}

/// At least one message of every kind.
pub(crate) fn messages() -> Vec<Message> {
    let mut messages = vec![
        Message::Announce(vec![Route {
            node: "base/main".parse().unwrap(),
            hops: 15,
        }]),
        Message::Credit {
            id: 1,
            changes: 4_000_000_000,
        },
        Message::Cancel { id: u64::MAX },
        Message::Slice(SliceMessage::Held(Some(300))),
        Message::Gossip {
            store: [3; 32],
            bytes: vec![1, 2, 255],
        },
    ];
    messages.extend(requests().into_iter().map(request));
    messages.extend(replies().into_iter().map(|reply| Message::Reply {
        id: 78,
        result: Ok(Box::new(reply)),
    }));
    let refusals = refusal_kinds().into_iter();
    let refusals = refusals.map(|kind| Refusal::new(kind, "no, because").with_unknown_outcome());
    messages.extend(refusals.map(refused));
    messages.extend(deliveries().into_iter().map(|delivery| Message::Deliver {
        id: 79,
        delivery: Box::new(delivery),
    }));
    messages
}
