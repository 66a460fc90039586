//! A guarded write is refused if anything at or below a bag node has changed.

use dhlrs_bag::{Edit, GuardedEdit, Label, Precondition};
use dhlrs_wire::{Extra, Incarnation, Refusal, RefusalKind, Reply, RevisionFrom};

use crate::bench::{Bench, config, intent, local, path, remote, resolvers, set};

fn remove(at: &str) -> GuardedEdit {
    Edit::Remove { path: path(at) }.into()
}

fn shift(from: &str, to: &str) -> GuardedEdit {
    let (path, to, position) = (path(from), path(to), None);
    Edit::Move { path, to, position }.into()
}

fn rename(at: &str, label: &str) -> GuardedEdit {
    let (path, label) = (path(at), Label::new(label).unwrap());
    Edit::Rename { path, label }.into()
}

fn unchanged(at: &str, revision: impl Into<RevisionFrom>) -> Vec<Extra> {
    let (path, revision) = (path(at), revision.into());
    vec![Extra::Unchanged { path, revision }]
}

/// Sets `done` behind a guard, and lets every ticket reach the disk.
fn guarded(bench: &mut Bench, extras: Vec<Extra>) -> Result<Reply, Refusal> {
    let intent = intent([0; 16], 0, vec![set("done", true)]);
    let id = bench.write_with(local(), intent, extras);
    while bench.out.is_some() {
        bench.sync();
    }
    bench.answer(id).unwrap()
}

/// Where the store finds the changes since the guard's revision.
#[derive(Clone, Copy, Debug, PartialEq)]
enum History {
    Published,
    NotOnDisk,
    Forgotten,
}

/// Whether a guard on `at` holds after these writes. The answer must not depend on the history, nor on whether the branch
/// or the list of changes is the longer one.
#[track_caller]
fn holds(at: &str, writes: &[GuardedEdit], histories: &[History]) -> bool {
    let mut answers = Vec::new();
    for &history in histories {
        for (fields, others) in [(40, 2), (0, 40)] {
            let mut config = config(true);
            if history == History::Forgotten {
                config.limits.window_changes_max = 1;
            }
            let mut bench = Bench::of(config, resolvers());
            for field in 0..fields {
                bench.set(&format!("shop.o1.f{field}"), field);
            }
            for at in [
                "shop.o1.pay.card",
                "shop.o2.note",
                "draft.o1.note",
                "other.n",
                "other.m",
            ] {
                bench.set(at, "old");
            }
            let read = bench.revision();
            bench.at_once = history != History::NotOnDisk;
            let noise = |from: i64| (from..from + others).map(|n| set("other.n", n));
            for edit in noise(0).chain(writes.iter().cloned()).chain(noise(100)) {
                bench.write_with(local(), intent([0; 16], 0, vec![edit]), Vec::new());
            }
            let result = guarded(&mut bench, unchanged(at, read));
            assert_eq!(bench.shown("done").is_some(), result.is_ok());
            let kind = result.err().map(|refusal| refusal.kind());
            assert!(matches!(kind, None | Some(RefusalKind::PreconditionFailed)));
            answers.push(kind.is_none());
        }
    }
    assert!(
        answers.iter().all(|holds| *holds == answers[0]),
        "{writes:?}: {answers:?}"
    );
    answers[0]
}

const ANY: &[History] = &[History::Published, History::NotOnDisk, History::Forgotten];

#[test]
fn a_change_at_any_depth_breaks_the_guard() {
    for writes in [
        vec![set("shop.o1.pay.card", "new")],
        vec![
            set("shop.o1.pay.card", "new"),
            set("shop.o1.pay.card", "old"),
        ],
        vec![set("shop.o1.pay.card?by", "me")],
        vec![set("shop.o1?by", "me")],
        vec![set("shop.o1.pay.cash", 1)],
        vec![remove("shop.o1.pay.card")],
        vec![rename("shop.o1.pay.card", "cheque")],
        vec![shift("shop.o1.pay.card", "other.card")],
        vec![shift("shop.o2.note", "shop.o1.pay.note")],
        vec![remove("shop.o1")],
        vec![remove("shop"), set("shop.o1.pay.card", "old")],
    ] {
        assert!(!holds("shop.o1", &writes, ANY), "{writes:?}");
    }
    assert!(!holds("", &[], ANY), "the root is above all changes");
}

#[test]
fn changes_beside_and_around_the_bag_node_do_not() {
    for writes in [
        vec![],
        vec![set("shop.o1.pay.card", "old")],
        vec![set("shop.o2.note", "new")],
        vec![set("shop.o10.note", "new"), set("new", 1)],
        vec![set("shop?open", true)],
        vec![remove("shop.o2"), rename("draft", "plan")],
    ] {
        assert!(holds("shop.o1", &writes, ANY), "{writes:?}");
    }
}

#[test]
fn a_path_that_has_come_to_name_another_bag_node_breaks_the_guard() {
    let swap = [remove("shop"), rename("draft", "shop")];
    assert!(!holds(
        "shop.o1",
        &swap,
        &[History::Published, History::NotOnDisk]
    ));
    assert!(
        !holds("other.#=old", &[], ANY),
        "the first match has got another value"
    );
    assert!(holds("shop.o2.#=old", &[], ANY));
    assert!(!holds("shop.#0", &[remove("shop.o1")], ANY));
    assert!(holds("shop.#0", &[set("shop.o2.note", "new")], ANY));
}

#[test]
fn a_revision_that_the_store_has_not_had_is_refused() {
    let mut bench = Bench::logged();
    let number = bench.set("a", 1);
    let incarnation = Some(Incarnation(bench.revision().incarnation.0 ^ 1));
    let other = guarded(
        &mut bench,
        unchanged(
            "a",
            RevisionFrom {
                incarnation,
                number,
            },
        ),
    );
    assert!(
        other
            .unwrap_err()
            .message()
            .contains("is not in the history")
    );

    let mut edit = set("a", 2);
    edit.precondition = Some(Precondition::Revision(number + 1));
    let by_guard = guarded(&mut bench, unchanged("a", number + 1)).unwrap_err();
    for refusal in [by_guard, bench.write(vec![edit]).unwrap_err()] {
        assert_eq!(refusal.kind(), RefusalKind::PreconditionFailed);
        assert_eq!(
            refusal.message(),
            "the store has not reached revision 2, it is at 1: read again"
        );
    }
    guarded(&mut bench, unchanged("a", number)).unwrap();
}

#[test]
fn a_guarded_write_is_validated_once_and_uses_its_counter() {
    let mut bench = Bench::logged();
    let session = bench.open_session();
    let read = bench.set("a.n", 1);
    let send = |bench: &mut Bench, counter, value: i64| {
        let intent = intent(session, counter, vec![set("a.n", value)]);
        let id = bench.write_with(remote(), intent, unchanged("a", read));
        bench.answer(id).unwrap()
    };
    let (first, second) = (send(&mut bench, 1, 2), send(&mut bench, 2, 3));
    assert!(first.is_ok() && second.is_err());
    bench.restart();
    assert_eq!(send(&mut bench, 1, 2), first);
    assert_eq!(send(&mut bench, 2, 3), second);
    assert_eq!(send(&mut bench, 3, 4), second, "the change is still known");
    assert_eq!(bench.shown("a.n").as_deref(), Some("2"));
}

fn requiring(precondition: Precondition, mut edit: GuardedEdit) -> GuardedEdit {
    edit.precondition = Some(precondition);
    edit
}

#[test]
fn the_revision_of_an_edit_covers_the_fields_of_its_record() {
    for edit in [
        set("o1", 0),
        remove("o1"),
        shift("o1", "o2"),
        rename("o1", "o2"),
    ] {
        let mut bench = Bench::logged();
        let read = bench.set("o1.pay.card", "old");
        let changed = bench.set("o1.pay.card", "new");
        let stale = requiring(Precondition::Revision(read), edit.clone());
        let refusal = bench.write(vec![set("done", true), stale]).unwrap_err();
        assert_eq!(refusal.kind(), RefusalKind::PreconditionFailed);
        assert_eq!(bench.revision().number, changed);

        // The transaction's own edit of a field is no conflict.
        let fresh = requiring(Precondition::Revision(changed), edit);
        bench.write(vec![set("o1.pay.card", "own"), fresh]).unwrap();
    }
}

#[test]
fn a_batch_skips_only_the_edit_whose_record_has_changed() {
    let mut bench = Bench::logged();
    bench.set("o1.n", 1);
    let read = Precondition::Revision(bench.set("o2.n", 1));
    bench.set("o1.n", 2);
    let edits = ["o1", "o2"].map(|record| requiring(read, remove(record)));
    let mut batch = intent([0; 16], 0, edits.into());
    batch.atomic = false;
    bench.write_with(local(), batch, Vec::new());
    assert!(bench.shown("o1.n").is_some());
    assert!(bench.shown("o2.n").is_none());
}

#[test]
fn a_busy_field_does_not_stop_the_removal_of_a_clean_up_but_a_new_child_does() {
    let mut bench = Bench::logged();
    let read = Precondition::OwnRevision(bench.set("o1.n", 1));
    bench.set("o1.n", 2);
    bench.write(vec![requiring(read, remove("o1"))]).unwrap();

    let read = Precondition::OwnRevision(bench.set("o1.n", 1));
    bench.set("o1.holder", 2);
    bench
        .write(vec![requiring(read, remove("o1"))])
        .unwrap_err();
}
