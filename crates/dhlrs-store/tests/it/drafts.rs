//! Nothing that was acknowledged is lost: what is voided is listed, written again or dropped.

use dhlrs_bag::{Edit, GuardedEdit};
use dhlrs_wire::{Draft, DraftCause, Drafts, DraftsApplied, DraftsRequest, Reply, Request};

use crate::bench::{Bench, local, path, set};
use crate::feeds::feeds;
use crate::mesh::Mesh;

fn ask(bench: &mut Bench, request: DraftsRequest) -> Drafts {
    match bench.ask(local(), Request::Drafts(request)).unwrap() {
        Reply::Drafts(drafts) => *drafts,
        other => panic!("{other:?}"),
    }
}

pub(crate) fn list(bench: &mut Bench) -> Vec<Draft> {
    match ask(bench, DraftsRequest::List { after: None }) {
        Drafts::List { rows, next: None } => rows,
        other => panic!("{other:?}"),
    }
}

pub(crate) fn count(bench: &mut Bench) -> usize {
    list(bench).len()
}

pub(crate) fn apply(bench: &mut Bench, newer: bool) -> DraftsApplied {
    match ask(bench, DraftsRequest::Apply { newer }) {
        Drafts::Applied(applied) => applied,
        other => panic!("{other:?}"),
    }
}

/// A running machine was cloned, and both clones wrote `b`. A third machine wrote `b` concurrently. All replicas now know of
/// the fork, and the clones' writes are drafts.
pub(crate) fn forked() -> Mesh {
    withdrawn(&[], vec![vec![set("b", 1)]], Some(set("b", 3)))
}

/// The first of three replicas was cloned while it ran, so that these edits are void. The third one has written `meanwhile`
/// without knowing of them.
pub(crate) fn withdrawn(
    before: &[GuardedEdit],
    writes: Vec<Vec<GuardedEdit>>,
    meanwhile: Option<GuardedEdit>,
) -> Mesh {
    let mut mesh = Mesh::of(3);
    mesh.clone_first();
    for edit in before.iter().chain([&set("a", 1)]) {
        for node in &mut mesh.nodes[..2] {
            node.write(vec![edit.clone()]).unwrap();
        }
    }
    mesh.link(0, 2);
    mesh.settle();
    mesh.cut(0, 2);
    mesh.nodes[1].set("clone", 1);
    for edits in writes {
        mesh.nodes[0].write(edits).unwrap();
    }
    if let Some(edit) = meanwhile {
        mesh.nodes[2].write(vec![edit]).unwrap();
    }
    mesh.link(0, 2);
    mesh.settle();
    mesh.link(1, 2);
    mesh.settle();
    mesh
}

#[test]
fn the_attachment_of_a_draft_is_named_until_the_draft_is_dropped() {
    let hash = "d7".repeat(32);
    let attach = |hash: &str| set("photo?blob", hash);
    let later = "e8".repeat(32);
    let mut mesh = withdrawn(&[], vec![vec![attach(&hash)]], Some(attach(&later)));
    let node = &mut mesh.nodes[0];
    let named = |node: &mut Bench| -> Vec<String> {
        let named = node.store.named_blobs().unwrap();
        named.iter().map(ToString::to_string).collect()
    };
    assert_eq!(named(node), [hash, later.clone()]);
    ask(node, DraftsRequest::Drop);
    assert_eq!(named(node), [later]);
}

#[test]
fn void_writes_are_listed_and_reapplied() {
    let mut mesh = forked();
    let drafts = list(&mut mesh.nodes[0]);
    let told: Vec<_> = drafts
        .iter()
        .map(|draft| {
            assert_eq!(draft.cause, DraftCause::Forked);
            let event = &draft.event;
            (
                event.action.name(),
                event.path.as_str(),
                event.value.clone(),
            )
        })
        .collect();
    assert_eq!(told, [("create", "b", None), ("set", "b", Some(1.into()))]);
    assert_eq!(mesh.nodes[0].shown("b").as_deref(), Some("3"));

    let applied = apply(&mut mesh.nodes[0], true);
    assert_eq!((applied.applied, applied.left_out), (0, 2));
    let why = applied.first_left_out[0].message();
    assert!(why.starts_with("b was changed since"), "{why}");
    let applied = apply(&mut mesh.nodes[0], false);
    assert_eq!((applied.applied, applied.left_out), (2, 0));
    assert_eq!(applied.revision, mesh.nodes[0].revision());
    assert_eq!(list(&mut mesh.nodes[0]), []);
    mesh.settle();
    mesh.assert_equal();
    assert_eq!(mesh.nodes[1].shown("b").as_deref(), Some("1"));
}

#[test]
fn drafts_outlive_a_restart_until_they_are_dropped() {
    let mut mesh = forked();
    let drafts = list(&mut mesh.nodes[0]);
    assert_eq!(drafts.len(), 2);
    mesh.restart(0);
    assert_eq!(list(&mut mesh.nodes[0]), drafts);
    let dropped = ask(&mut mesh.nodes[0], DraftsRequest::Drop);
    assert_eq!(dropped, Drafts::Dropped { drafts: 2 });
    mesh.restart(0);
    assert_eq!(list(&mut mesh.nodes[0]), []);
    assert_eq!(mesh.nodes[0].shown("b").as_deref(), Some("3"));
    let again = ask(&mut mesh.nodes[0], DraftsRequest::Drop);
    assert_eq!(again, Drafts::Dropped { drafts: 0 });
}

#[test]
fn reapplied_writes_survive_a_restart() {
    let mut mesh = forked();
    apply(&mut mesh.nodes[0], false);
    let (revision, hash) = (
        mesh.nodes[0].revision(),
        feeds(&mut mesh.nodes[0]).state_hash,
    );
    mesh.restart(0);
    assert_eq!(mesh.nodes[0].revision(), revision);
    assert_eq!(feeds(&mut mesh.nodes[0]).state_hash, hash);
    assert_eq!(list(&mut mesh.nodes[0]), []);
    assert_eq!(mesh.nodes[0].shown("b").as_deref(), Some("1"));
}

/// The author is gone. Any replica that had its writes can apply them again, until another write changes the same data.
#[test]
fn a_void_write_of_another_author_is_a_draft_until_its_node_changes() {
    for is_changed in [false, true] {
        let mut mesh = Mesh::with_clone(3);
        mesh.nodes[0].set("b", 1);
        mesh.nodes[1].set("clone", 2);
        mesh.link(0, 2);
        mesh.settle();
        mesh.cut(0, 2);
        mesh.link(1, 2);
        mesh.settle();
        assert_eq!(mesh.nodes[2].shown("b"), None);
        assert_eq!(count(&mut mesh.nodes[2]), 2);
        if is_changed {
            mesh.nodes[2].set("b", 5);
            assert_eq!(count(&mut mesh.nodes[2]), 0);
            continue;
        }
        assert_eq!(apply(&mut mesh.nodes[2], true).applied, 2);
        assert_eq!(mesh.nodes[2].shown("b").as_deref(), Some("1"));
        mesh.link(0, 2);
        mesh.settle();
        mesh.assert_equal();
        assert_eq!(mesh.nodes[1].shown("clone").as_deref(), Some("2"));
    }
}

/// Whether a write that was withdrawn is written again, when the third replica has written `meanwhile`.
#[track_caller]
fn again(write: GuardedEdit, meanwhile: GuardedEdit, is_free: bool) {
    let before = [set("b.x", 1), set("b.y", 1), set("q", 1)];
    let writes = vec![vec![write.clone()]];
    let mut mesh = withdrawn(&before, writes, Some(meanwhile.clone()));
    let is_draft = count(&mut mesh.nodes[0]) > 0;
    assert_eq!(is_draft, !is_free, "{write:?} beside {meanwhile:?}");
    assert_eq!(apply(&mut mesh.nodes[0], true).applied, 0);
    mesh.settle();
    mesh.assert_equal();
}

#[test]
fn a_set_is_reapplied_only_if_the_value_was_not_set_since() {
    again(set("b.x", 9), set("b.x", 5), false);
    again(set("b.x", 9), set("b.y", 5), true);
    again(set("b.x?c", 9), set("b.x", 5), true);
    again(set("b.x?c", 9), set("b.x?c", 5), false);
    again(set("new.x", 9), set("new.y", 5), true);
}

#[test]
fn a_node_removed_since_does_not_come_back() {
    let remove = |at: &str| GuardedEdit::from(Edit::Remove { path: path(at) });
    let clear = |at: &str| GuardedEdit::from(Edit::Clear { path: path(at) });
    again(set("b.x", 9), remove("b.x"), false);
    again(set("b.x", 9), remove("b"), false);
    again(set("b.z", 9), clear("b"), false);
    again(set("b.x", 9), remove("q"), true);
}

#[test]
fn a_move_or_rename_is_reapplied_only_if_none_happened_since() {
    let rename = |at: &str, label: &str| {
        GuardedEdit::from(Edit::Rename {
            path: path(at),
            label: label.parse().unwrap(),
        })
    };
    let shift = |at: &str, to: &str| {
        GuardedEdit::from(Edit::Move {
            path: path(at),
            to: path(to),
            position: None,
        })
    };
    again(rename("b", "c"), rename("b", "d"), false);
    again(rename("b", "c"), set("b.x", 5), true);
    again(shift("b.x", "x"), shift("b.x", "z"), false);
    again(shift("b.x", "x"), set("b.x", 5), true);
}

#[test]
fn a_reapplied_remove_takes_only_data_that_its_author_had_seen() {
    let remove = |at: &str| GuardedEdit::from(Edit::Remove { path: path(at) });
    let clear = |at: &str| GuardedEdit::from(Edit::Clear { path: path(at) });
    again(remove("b"), set("q", 5), true);
    again(remove("b"), set("b.z", 5), false);
    again(remove("b.x"), set("b.z", 5), true);
    again(clear("b"), set("b.x", 5), false);
}

#[test]
fn a_transaction_is_written_again_whole_or_not_at_all() {
    let writes = vec![vec![set("b", 2), set("c", 2)]];
    let mut mesh = withdrawn(&[set("b", 1)], writes, Some(set("b", 5)));
    assert_eq!(count(&mut mesh.nodes[0]), 3);
    assert_eq!(mesh.nodes[0].shown("c"), None);
}
