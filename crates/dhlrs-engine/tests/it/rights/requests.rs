//! Requests of every variant, each with the right that the manual demands for it.

use dhlrs_bag::{Attributes, Branch, Edit, GuardedEdit, Position, Precondition, ResolverRef, Row};
use dhlrs_blob::BlobId;
use dhlrs_clock::Stamp;
use dhlrs_path::Path;
use dhlrs_wire::access::AdminRequest;
use dhlrs_wire::{
    BacklogAction, BlobRequest, ControlRequest, DraftsRequest, Extra, HistoryRequest, Intent,
    Kinds, LiveSearch, PageCursor, Read, ReadTree, Request as R, Search, Selection, View, Watch,
};

use super::net::{FAR, OTHER, intent, key, set};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Extent {
    Path,
    Store,
    AllStores,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Need {
    AnyLine,
    Reads(Extent),
    Writes(Extent),
    NoLimit,
    Admin,
}

pub(super) const VARIANTS: usize = 42;

/// A new variant needs a number here, and so a request in [`all`].
pub(super) fn variant(request: &R) -> usize {
    match request {
        R::Write { .. } => 0,
        R::PruneBlobs { .. } => 1,
        R::Names { .. } => 2,
        R::Changes { .. } => 3,
        R::NextChanges(_) => 4,
        R::Writes(_) => 5,
        R::Drain { .. } => 6,
        R::IsResolved { .. } => 7,
        R::Search(_) => 8,
        R::Admin(_) => 9,
        R::OpenSession => 10,
        R::CloseSession { .. } => 11,
        R::Read(_) => 12,
        R::NextPage(_) => 13,
        R::EndRead { .. } => 14,
        R::Refresh { .. } => 15,
        R::Watch(_) => 16,
        R::Status { .. } => 17,
        R::Feeds { .. } => 18,
        R::Drafts(_) => 19,
        R::History(_) => 20,
        R::Checkpoint => 21,
        R::Control(_) => 22,
        R::CompactionCheckpoint { .. } => 23,
        R::Blob(_) => 24,
        R::TimeToLive { .. } => 25,
        R::ExpiringPaths { .. } => 26,
        R::Backlogs { .. } => 27,
        R::WatchSearch(_) => 28,
        R::SearchAgain(_) => 29,
        R::Attributions(_) => 30,
        R::Lock(_) => 31,
        R::Roster(_) => 32,
        R::IsReplica => 33,
        R::Gap(_) => 34,
        R::ChangeLog(_) => 35,
        R::SignedAttributions(_) => 36,
        R::Probe(_) => 37,
        R::AcceptSource => 38,
        R::Rights(_) => 39,
        R::File { .. } => 40,
        R::Stores(_) => 41,
    }
}

pub(super) fn path(text: &str) -> Path<'static> {
    text.parse().unwrap()
}

pub(super) fn read(selection: Selection, tree: ReadTree) -> R {
    R::Read(Box::new(Read {
        selection,
        depth: 9,
        view: View::Resolve,
        arguments: Attributes::new(),
        tree,
    }))
}

pub(super) fn watch(selection: Selection) -> R {
    R::Watch(Box::new(Watch {
        selection,
        from: None,
        kinds: Kinds::default(),
        credit: 1_000,
        node: None,
    }))
}

pub(super) fn moved(from: &str, to: &str) -> Edit {
    Edit::Move {
        path: path(from),
        to: path(to),
        position: None,
    }
}

fn write(edit: Edit) -> R {
    R::write(intent([0; 16], edit))
}

#[rustfmt::skip]
pub(super) fn all() -> Vec<(Need, R)> {
    use {Extent::{AllStores, Path, Store}, Need::{Admin, AnyLine, NoLimit, Reads, Writes}};
    let (mine, cursor) = (|| path("top.mine"), PageCursor { read: 1, page: 1 });
    let view = |name: &str| read(Selection::Path(mine()), ReadTree::Reduced(name.parse().unwrap()));
    let id = BlobId { hash: "ab".repeat(32).parse().unwrap(), size_bytes: 1 };
    let resolver = Some(ResolverRef { name: "file".parse().unwrap(), parameters: Attributes::new(), cache_time_ms: Default::default(), read_only: Default::default() });
    let row = Row { depth: 0, label: "r".parse().unwrap(), value: Some(1.into()), attributes: Attributes::new(), resolver: resolver.clone() };
    let touch = |position, overwrite| write(Edit::Set { path: mine(), content: None, attributes: None, position, overwrite });
    let mut all = vec![
        (AnyLine, R::Status { is_detailed: false }),
        (AnyLine, R::Roster("main".parse().unwrap())),
        (AnyLine, R::Status { is_detailed: true }),
        (AnyLine, R::Names { keys: vec![key(FAR), key(OTHER)] }),
        (Admin, R::Admin(Box::new(AdminRequest::List))),
        (Admin, R::Backlogs { action: BacklogAction::Repair, target: None }),
        (Admin, R::Backlogs { action: BacklogAction::Dismiss, target: None }),
        (Reads(Path), R::Backlogs { action: BacklogAction::Show, target: None }),
        (Reads(Path), R::IsReplica),
        (Reads(AllStores), R::Stores(Box::new(dhlrs_wire::StoresWanted { prefix: "o*".parse().unwrap(), path: mine(), after: None }))),
        (Reads(Path), R::NextPage(cursor)),
        (Reads(Path), R::NextChanges(cursor)),
        (Reads(Path), R::EndRead { read: 1 }),
        (Reads(Path), R::Feeds { after: None }),
        (Reads(Path), view("dhlrs:token")),
        (Reads(Store), view("dhlrs:conflicts")),
        (Reads(AllStores), view("why")),
        (Reads(Path), read(Selection::Path(mine()), ReadTree::Past(Stamp::ZERO))),
        (Reads(Path), read(Selection::Path(mine()), ReadTree::Revision(1.into()))),
        (Reads(Store), read(Selection::Path(mine()), ReadTree::Restorable(None))),
        (Reads(Store), read(Selection::Path(mine()), ReadTree::LastChanges)),
        (Reads(Store), read(Selection::Path(path("top.mine.#parent")), ReadTree::Present)),
        (Reads(Path), R::History(Box::new(HistoryRequest { path: mine(), siblings: false, before: None, limit: 99 }))),
        (Reads(Store), R::History(Box::new(HistoryRequest { path: mine(), siblings: true, before: None, limit: 99 }))),
        (Reads(Store), R::Attributions(Vec::new())),
        (Reads(Path), R::ChangeLog(Box::new(dhlrs_wire::ChangeLogRequest { pattern: "top.mine.**".parse().unwrap(), times_ms: (0, 9), before: None, limit: 9 }))),
        (Reads(Store), R::SignedAttributions(dhlrs_wire::AttributionsWanted { authors: Vec::new(), bytes_max: 9 })),
        (Reads(Store), R::Drafts(DraftsRequest::List { after: None })),
        (Reads(Store), R::Control(Box::new(ControlRequest::Show { after: None }))),
        (Reads(Store), R::CompactionCheckpoint { mark: 1, piece: None }),
        (Reads(Store), R::Blob(Box::new(BlobRequest::Piece { id, index: 0, fetch: true }))),
        (Reads(Store), R::PruneBlobs { dry_run: true }),
        (Writes(Path), R::OpenSession),
        (Writes(Path), R::Probe(Box::new(dhlrs_wire::ForwardProbe { forward: [1; 8], sender: [1; 6], seen: None }))),
        (Writes(Store), R::AcceptSource),
        (Reads(Store), R::Rights(None)),
        (Admin, R::Rights(Some(Box::new(dhlrs_wire::access::ClusterRights::default().change_to(&[], ""))))),
        (Writes(Path), R::CloseSession { session: [1; 16] }),
        (Writes(Store), R::Blob(Box::new(BlobRequest::Revive(id)))),
        (Writes(Store), R::Blob(Box::new(BlobRequest::Put { id, index: 0, bytes: vec![1] }))),
        (Writes(Path), R::File { path: mine(), request: Box::new(BlobRequest::Put { id, index: 0, bytes: vec![1] }) }),
        (Reads(Path), R::File { path: mine(), request: Box::new(BlobRequest::Outline { id, fetch: true }) }),
        (Writes(Store), R::PruneBlobs { dry_run: false }),
        (Writes(Store), R::Drafts(DraftsRequest::Drop)),
        (Writes(Store), R::Checkpoint),
        (Writes(Store), R::Control(Box::new(ControlRequest::Revoke { author: key(FAR) }))),
        (Writes(Store), touch(Some(Position::First), false)),
        (Writes(Store), touch(None, true)),
        (NoLimit, R::Drain { is_wanted: true }),
        (NoLimit, write(Edit::SetResolver { path: mine(), resolver, content: None, attributes: None, position: None })),
        (NoLimit, write(Edit::Merge { path: mine(), branch: Branch::from_rows(vec![row]).unwrap() })),
    ];
    for (extent, top) in [(Path, "top.mine"), (Store, "top.other"), (Store, "top.mine2"), (Store, "top")] {
        all.extend(reads(top).map(|request| (Reads(extent), request)));
        all.extend(writes(top).map(|request| (Writes(extent), request)));
        all.push((Writes(extent), R::Gap(Box::new(dhlrs_wire::GapNotice { path: path(top), source: "plant/**".to_owned(), incarnation: dhlrs_wire::Incarnation(1), cause: None, is_repairing: false, sender: [1; 6], problems: Vec::new(), dismissed_moves: 0, sends_probes: true }))));
    }
    all.push((Writes(Store), write(Edit::Rename { path: mine(), label: "taken".parse().unwrap() })));
    all
}

fn reads(top: &str) -> [R; 12] {
    let pattern = || format!("{top}.**").parse().unwrap();
    let search = Search {
        pattern: format!("{top}.*").parse().unwrap(),
        filter: None,
        sort: None,
        arguments: Attributes::new(),
        is_descending: false,
        fields: Vec::new(),
        is_shallow: false,
        prefers_json: false,
        counts: true,
        limit: 9,
        purpose: dhlrs_wire::SearchPurpose::Page,
        after: None,
    };
    let live = Box::new(LiveSearch {
        token: 1,
        search: search.clone(),
    });
    [
        read(Selection::Path(path(top)), ReadTree::Present),
        read(Selection::Pattern(pattern()), ReadTree::Present),
        watch(Selection::Path(path(top))),
        watch(Selection::Pattern(pattern())),
        R::WatchSearch(live.clone()),
        R::SearchAgain(live),
        R::Search(Box::new(search)),
        R::Changes {
            path: path(top),
            since: None,
        },
        R::Refresh { path: path(top) },
        R::IsResolved { path: path(top) },
        R::TimeToLive { path: path(top) },
        R::ExpiringPaths {
            path: path(top),
            only_held: false,
            after: None,
        },
    ]
}

fn writes(top: &str) -> [R; 11] {
    let (below, inside) = (format!("{top}.n"), || {
        intent([0; 16], set("top.mine.b", "b"))
    });
    let with = |extra| {
        R::write(dhlrs_wire::Intent {
            extras: vec![extra],
            ..inside()
        })
    };
    let condition = GuardedEdit {
        edit: Edit::SetAttributes {
            path: path(top),
            attributes: Attributes::new(),
        },
        precondition: Some(Precondition::Present),
    };
    [
        with(Extra::Add {
            path: path(&below),
            amount: 1.into(),
        }),
        with(Extra::Expire {
            path: path(top),
            ttl: None,
        }),
        with(Extra::Locked(path(top))),
        R::Lock(Box::new(dhlrs_wire::LockRequest {
            path: path(&format!("{top}.lock")),
            label: "holder-1".to_owned(),
            name: String::new(),
            ttl_ms: 60_000,
            wait_ms: 0,
        })),
        with(Extra::Unchanged {
            path: path(top),
            revision: "1".parse().unwrap(),
        }),
        R::write(Intent {
            edits: vec![condition],
            ..inside()
        }),
        R::Writes(vec![inside(), intent([0; 16], set(&below, "n"))]),
        write(moved(&below, "top.mine.c")),
        write(moved("top.mine.b", &below)),
        write(set(&below, "n")),
        write(Edit::Remove { path: path(&below) }),
    ]
}
