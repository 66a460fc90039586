//! Random histories of three replicas. Each write has a text of its own, which the oracle looks for afterwards.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::{Branch, Edit, GuardedEdit, Position, Value, marks};
use dhlrs_process_testkit::repetitions;
use dhlrs_wire::{ControlRequest, DraftsRequest, Extra, Request, views};
use proptest::prelude::*;
use serde::{Deserialize, Serialize};

use super::{conflict_rows, records_in, removed, restart_from_image, save, settle, text_of, write};
use crate::bench::{Bench, local, path, set};
use crate::kept_conflicts::{compact, view};
use crate::mesh::{Mesh, key};
use crate::rooted::let_the_root_mark;

#[derive(Debug, Serialize, Deserialize)]
struct Order {
    title: String,
    rank: u8,
    remark: Option<Line>,
    lines: Vec<Line>,
}

#[derive(Debug, Serialize, Deserialize)]
struct Line {
    text: String,
    count: u8,
    photo: Option<()>,
}

#[derive(Clone, Copy, Debug)]
enum Verb {
    Create,
    Retitle,
    Remark,
    EditRemark,
    DropRemark,
    Append,
    EditLine,
    Attach,
    Drag,
    MoveLine,
    RemoveLine,
    Remove,
    RemoveAll,
    Confirm,
    Restore,
    Dismiss,
    Meet,
    Mark,
    MissMarks,
    Restart,
}

fn verbs() -> impl Strategy<Value = Verb> {
    use Verb::*;
    proptest::sample::select(vec![
        Create, Create, Retitle, Retitle, Remark, EditRemark, DropRemark, Append, EditLine,
        EditLine, Attach, Drag, MoveLine, RemoveLine, Remove, Remove, RemoveAll, Confirm, Restore,
        Dismiss, Meet, Meet, Meet, Mark, MissMarks, Restart,
    ])
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(repetitions(100, 2_000)))]

    #[test]
    fn each_state_loads_or_has_a_conflict_and_no_edit_is_lost(
        steps in prop::collection::vec((verbs(), 0..3_usize, 0..6_usize), 1..40),
    ) {
        let mut history = History::new();
        for (verb, at, choice) in steps {
            history.step(verb, at, choice);
            history.mesh.nodes.iter_mut().for_each(check_types);
        }
        history.finish();
    }
}

#[test]
fn an_eviction_does_not_empty_a_line_that_was_moved_during_a_removal() {
    for removed_order in [0, 1] {
        let mut history = History::new();
        history.step(Verb::MoveLine, 1, 0);
        history.step(Verb::Meet, 0, 0);
        history.step(Verb::Remove, 2, removed_order);
        history.step(Verb::MissMarks, 0, 0);
        assert!(shown_or_listed(&mut history.mesh.nodes[0]).contains("<3>"));
        history.finish();
    }
}

#[test]
fn a_write_of_an_evicted_replica_does_not_settle_half_a_record() {
    let mut history = History::new();
    history.step(Verb::MoveLine, 0, 1);
    history.step(Verb::Append, 1, 0);
    history.step(Verb::Remove, 2, 0);
    history.step(Verb::MissMarks, 0, 0);
    history.finish();
}

#[test]
fn a_removed_record_keeps_a_replacement_that_has_lost_to_the_remover() {
    let mut history = History::new();
    history.step(Verb::Remark, 0, 0);
    history.step(Verb::DropRemark, 1, 0);
    history.step(Verb::Remove, 1, 0);
    history.finish();
}

#[test]
fn a_removed_record_lists_a_replacement_that_has_lost_to_another_edit() {
    for later in [Verb::Remark, Verb::DropRemark] {
        let mut history = History::new();
        history.step(Verb::Remark, 2, 0);
        history.step(later, 1, 0);
        history.step(Verb::Remove, 0, 0);
        history.finish();
    }
}

struct History {
    mesh: Mesh,
    writes: usize,
    /// The author of each text that no replica has replaced or removed knowingly.
    texts: BTreeMap<String, usize>,
    /// All `concurrent` conflicts that the root-key node has listed.
    concurrent: String,
    has_evicted: bool,
}

impl History {
    fn new() -> Self {
        let mut history = Self {
            mesh: Mesh::with_root(3, None),
            writes: 0,
            texts: BTreeMap::new(),
            concurrent: String::new(),
            has_evicted: false,
        };
        for verb in [Verb::Create, Verb::Append, Verb::Append] {
            (0..2).for_each(|order| history.step(verb, 0, order));
        }
        assert_eq!(history.texts.len(), 6);
        history.mesh.meet(&[1, 0, 2]);
        history
    }

    fn step(&mut self, verb: Verb, at: usize, choice: usize) {
        let mesh = &mut self.mesh;
        match verb {
            Verb::Meet => mesh.meet(&[at, (at + 1) % 3]),
            Verb::Mark => self.linked(&[1, 2][choice % 2..], let_the_root_mark),
            Verb::MissMarks => {
                self.has_evicted = true;
                _ = mesh.decide(ControlRequest::Evict { author: key(2) });
                self.linked(&[2], compact);
            }
            Verb::Restart => restart_from_image(mesh, at),
            _ => self.write(verb, at, choice),
        }
    }

    fn linked(&mut self, others: &[usize], work: fn(&mut Mesh)) {
        others.iter().for_each(|other| self.mesh.link(0, *other));
        work(&mut self.mesh);
        let mut rows = conflict_rows(&mut self.mesh.nodes[0]);
        rows.retain(|row| text_of(row, views::KIND) == "concurrent");
        self.concurrent += &format!("{rows:?}");
        others.iter().for_each(|other| self.mesh.cut(0, *other));
    }

    fn write(&mut self, verb: Verb, at: usize, choice: usize) {
        self.writes += 1;
        let text = format!("<{}>", self.writes);
        self.mesh.nodes.iter_mut().for_each(|node| node.pass_ms(1));
        let node = &mut self.mesh.nodes[at];
        let before = shown_or_listed(node);
        let Some((edits, extras)) = edits(node, verb, choice, self.writes) else {
            return;
        };
        let has_text = format!("{edits:?}").contains(&text);
        let mut records = conflict_rows(node);
        // A hidden value goes when a replica that lists it replaces or removes the winner.
        records.retain(|row| text_of(row, views::KIND) != "replaced");
        let records = format!("{:?}", records_in(records));
        let tree_before = shown(node);
        if write(node, edits, extras) {
            let after = shown_or_listed(node);
            let tree = shown(node);
            self.texts
                .retain(|text, _| !tree_before.contains(text) || tree.contains(text));
            // No other write gives up an overruled edit.
            let is_given_up = |text: &str| {
                matches!(verb, Verb::Dismiss | Verb::Confirm) || !records.contains(text)
            };
            self.texts.retain(|text, _| {
                !before.contains(text) || after.contains(text) || !is_given_up(text)
            });
            self.texts.extend(has_text.then_some((text, at)));
        }
    }

    fn finish(mut self) {
        self.linked(&[1, 2], compact);
        self.mesh.assert_equal();
        self.mesh.nodes.iter_mut().for_each(check_types);
        let has_cut = self
            .mesh
            .nodes
            .iter_mut()
            .any(|node| !view(node, views::CONFLICTS_CUT).is_empty());
        for (text, author) in &self.texts {
            let node = &mut self.mesh.nodes[*author];
            let drafts = format!(
                "{:?}",
                node.ask(
                    local(),
                    Request::Drafts(DraftsRequest::List { after: None })
                )
            );
            // A replica that begins at a compaction point says that it lacks the values which have lost to another value.
            // It cannot list them, and replaces them with their winner.
            let is_excused = has_cut && self.concurrent.contains(text);
            assert!(
                shown_or_listed(node).contains(text) || drafts.contains(text) || is_excused,
                "{text} of {author} is lost"
            );
        }

        let dismissed = removed(&mut self.mesh.nodes[2]);
        write(&mut self.mesh.nodes[2], Vec::new(), settle("", true));
        self.mesh.meet(&[1, 0, 2]);
        // An evicted replica cannot learn that a second removal had seen an edit. It lists the edit until it dismisses it.
        if self.has_evicted {
            for (at, _) in removed(&mut self.mesh.nodes[1]) {
                assert!(
                    dismissed.iter().all(|(path, _)| *path != at),
                    "{at} is still open"
                );
            }
            write(&mut self.mesh.nodes[1], Vec::new(), settle("", true));
        }
        for node in &mut self.mesh.nodes {
            assert_eq!(removed(node), []);
        }
    }
}

/// `None`: the replica shows nothing that the verb applies to.
fn edits(
    node: &mut Bench,
    verb: Verb,
    choice: usize,
    number: usize,
) -> Option<(Vec<GuardedEdit>, Vec<Extra>)> {
    let conflict = removed(node).pop();
    let tree = node.store.published();
    let text = &*format!("<{number}>");
    let line = Line {
        text: text.to_owned(),
        count: 1,
        photo: None,
    };
    let order = format!("orders.o{}", choice % 2);
    let found = |at: &str| Some(tree.node(&path(at))?.path().to_string());
    // A program cannot edit an order that it cannot load. A new field in it would settle its conflict.
    let loads = |at: &str| {
        tree.node(&path(at).head(2))
            .is_some_and(|order| order.to_type::<Order>().is_ok())
    };
    let field = |at: &str| found(at).filter(|at| loads(at));
    let own = |rest: &str| field(&format!("{order}{rest}"));
    let chosen = |rest: &str| own(&format!(".lines.#{}{rest}", choice / 3));
    let new_item = |list: String| format!("{list}.00000000-0000-0000-0000-{number:012}");
    let remove = |at: String| super::remove(&at);
    let shift = |from: String, to: String| {
        Edit::Move {
            path: path(&from),
            to: path(&to),
            position: Some(Position::First),
        }
        .into()
    };
    let edit = match verb {
        Verb::Create if found(&order).is_some() => return None,
        Verb::Create => {
            let lines = format!("{order}.lines");
            let mark = Edit::SetAttributes {
                path: path(&lines),
                attributes: marks::attribute(marks::SHAPE, "list"),
            };
            let new = Order {
                title: text.to_owned(),
                rank: 1,
                remark: None,
                lines: Vec::new(),
            };
            return Some((
                vec![save(&order, &new), set(&lines, Branch::new()), mark.into()],
                Vec::new(),
            ));
        }
        Verb::Retitle => set(&own(".title")?, text),
        Verb::Remark => save(&own(".remark")?, &line),
        Verb::EditRemark => set(&own(".remark.text")?, text),
        Verb::DropRemark => set(&own(".remark")?, Value::Null),
        Verb::Append => super::append(&new_item(own(".lines")?), &line),
        Verb::EditLine => set(&chosen(".text")?, text),
        Verb::Attach => set(&format!("{}?blob", chosen(".photo")?), text),
        Verb::Drag => shift(chosen("")?, chosen("")?),
        Verb::MoveLine => shift(
            chosen("")?,
            new_item(field(&format!("orders.o{}.lines", 1 - choice % 2))?),
        ),
        Verb::RemoveLine => remove(chosen("")?),
        Verb::Remove => remove(found(&order)?),
        Verb::RemoveAll => remove(found("orders")?),
        Verb::Confirm => {
            let whole = tree
                .node(&path(&order))
                .filter(|order| order.to_type::<Order>().is_ok())?;
            return Some((vec![set(&order, whole.branch())], vec![Extra::Confirm]));
        }
        Verb::Restore => {
            let (at, record) = conflict.filter(|(at, _)| found(at).is_none())?;
            if record.is_inner {
                field(path(&at).parent()?.as_str())?;
            }
            let mut extras = settle(&at, false);
            extras.push(Extra::Literal);
            return Some((vec![record.to_edit(path(&at)).into()], extras));
        }
        Verb::Dismiss => return Some((Vec::new(), settle(&conflict?.0, true))),
        Verb::Meet | Verb::Mark | Verb::MissMarks | Verb::Restart => return None,
    };
    Some((vec![edit], Vec::new()))
}

fn shown(node: &Bench) -> String {
    format!("{:?}", node.store.published().root().branch())
}

fn shown_or_listed(node: &mut Bench) -> String {
    format!(
        "{} {:?} {:?}",
        shown(node),
        conflict_rows(node),
        removed(node)
    )
}

fn check_types(node: &mut Bench) {
    let is_cut = !view(node, views::CONFLICTS_CUT).is_empty();
    let listed = BTreeSet::from_iter(
        conflict_rows(node)
            .iter()
            .map(|row| text_of(row, views::PATH)),
    );
    let orders = node.store.published().node(&path("orders"));
    for order in orders.iter().flat_map(|orders| orders.children()) {
        if let Err(error) = order.to_type::<Order>() {
            let at = order.path();
            assert!(
                is_cut
                    || listed
                        .iter()
                        .any(|conflict| conflict.starts_with(at.as_str())),
                "{at}: {error}: {}",
                order.to_json().0
            );
        }
    }
}
