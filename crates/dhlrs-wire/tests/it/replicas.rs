//! Messages about replicated stores. Every field is used at least once.

use dhlrs_clock::{Dot, Stamp};
use dhlrs_feed::{Capability, CloseReason, Epoch, EventDot, EventId, FeedId, Operations, StoreId};
use dhlrs_identity::PublicKey;
use dhlrs_wire::{
    AuthorStanding, ControlRequest, ControlRow, ControlStanding, ControlStatus, DraftCause,
    EventAction, EventRow, EventVerdict, FeedPeer, FeedRow, FeedStanding, FeedsStatus,
    HistoryCursor,
};

use crate::samples::{label, name};

pub(crate) fn stamp() -> Stamp {
    Stamp::new(1_700_000_000_123, 7).unwrap()
}

pub(crate) fn feed() -> FeedId {
    let epoch = Epoch::stamped(stamp(), 0x0102_0304_0506_0708);
    FeedId::new(PublicKey::from_bytes([4; 32]), epoch)
}

pub(crate) fn dot() -> EventDot {
    Dot::new(feed(), 300)
}

pub(crate) fn cursor() -> HistoryCursor {
    HistoryCursor {
        stamp: stamp(),
        dot: dot(),
    }
}

pub(crate) fn event_row(action: EventAction) -> EventRow {
    EventRow {
        dot: dot(),
        stamp: stamp(),
        following: 3,
        action,
        path: "orders.o1".to_owned(),
        value: Some("paid".into()),
        verdict: EventVerdict::Void,
    }
}

pub(crate) fn event_rows() -> Vec<EventRow> {
    let actions = [
        EventAction::Create,
        EventAction::Set,
        EventAction::SetAttribute {
            name: name("colour"),
        },
        EventAction::Move {
            to: "drafts".to_owned(),
        },
        EventAction::Rename { label: label("o2") },
        EventAction::Reorder,
        EventAction::Remove,
        EventAction::Clear,
        EventAction::Emit {
            kind: "till.count".into(),
        },
        EventAction::Seen,
    ];
    let verdicts = [
        EventVerdict::Reduced,
        EventVerdict::Void,
        EventVerdict::Waiting,
    ];
    let rows = actions.into_iter().zip(verdicts.into_iter().cycle());
    rows.map(|(action, verdict)| EventRow {
        verdict,
        value: matches!(action, EventAction::Set).then(|| 3.into()),
        ..event_row(action)
    })
    .collect()
}

pub(crate) fn feed_row(standing: FeedStanding) -> FeedRow {
    FeedRow {
        feed: feed(),
        held: 300,
        reduced: 290,
        head: EventId::from_bytes([6; 32]),
        stamp: stamp(),
        lag: 12,
        standing,
        future: 4,
        void: 5,
        wall_ms: 1_700_000_000_000,
    }
}

pub(crate) fn feeds_status() -> FeedsStatus {
    let standings = [
        FeedStanding::Open,
        FeedStanding::Closed,
        FeedStanding::Forked,
    ];
    FeedsStatus {
        store: StoreId::new("field", None),
        own: Some(feed()),
        state_hash: [8; 32],
        feeds: 3,
        events: 900,
        drafts: 2,
        pending_bytes: 1 << 20,
        is_full: true,
        clock_ahead_ms: Some(-90_000),
        control: Some(control_standing()),
        refused: 11,
        rows: standings.map(feed_row).into(),
        next: Some(feed()),
        peers: vec![FeedPeer {
            node: "b/main".parse().unwrap(),
            key: PublicKey::from_bytes([5; 32]),
            is_known: true,
            ahead: 12,
            behind: 2,
        }],
    }
}

pub(crate) fn control_requests() -> impl Iterator<Item = ControlRequest> {
    let author = PublicKey::from_bytes([8; 32]);
    let requests = [
        ControlRequest::Show {
            after: Some(feed()),
        },
        ControlRequest::Grant {
            author,
            capability: capability(),
        },
        ControlRequest::Revoke { author },
        ControlRequest::Evict { author },
        ControlRequest::Browser { author },
        ControlRequest::Adopt {
            number: 12,
            id: EventId::from_bytes([6; 32]),
        },
    ];
    requests.into_iter()
}

fn capability() -> Capability {
    Capability {
        prefix: vec![label("teams")],
        operations: Operations::CREATE.and(Operations::WRITE),
        depth_max: 9,
        feed_bytes_max: Some(1 << 30),
    }
}

fn control_standing() -> ControlStanding {
    ControlStanding {
        root: PublicKey::from_bytes([3; 32]),
        number: 12,
        reduced: 11,
        mark: 10,
        author: AuthorStanding::Waits,
    }
}

pub(crate) fn control_status() -> ControlStatus {
    ControlStatus {
        standing: control_standing(),
        head: EventId::from_bytes([6; 32]),
        wall_ms: 1_700_000_000_000,
        is_keeper: true,
        may_write: false,
        forked_at: Some(9),
        asks: 2,
        rows: vec![ControlRow {
            feed: feed(),
            capability: capability(),
            bytes_left: Some(7),
            marked: 50,
            is_awaited: true,
            close: Some((60, CloseReason::Evicted)),
        }],
        next: Some(feed()),
    }
}

#[test]
fn causes_of_drafts_keep_the_numbers_that_logs_hold() {
    let causes = [
        DraftCause::Restored,
        DraftCause::Overtaken,
        DraftCause::Forked,
        DraftCause::ClockMended,
        DraftCause::Evicted,
        DraftCause::Revoked,
        DraftCause::Regranted,
        DraftCause::NotGranted,
        DraftCause::LostBranch,
    ];
    for (number, cause) in (0_u8..).zip(causes) {
        assert_eq!(dhlrs_codec::encode(&cause, 1).unwrap(), [number]);
    }
}
