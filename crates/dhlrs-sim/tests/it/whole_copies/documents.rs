//! Random edits of the source's orders, and the text by which two copies of them are compared.

use std::fmt::Write as _;

use dhlrs_bag::document::{Action, Document};
use dhlrs_bag::{BagNode, Edit, Position, marks};
use dhlrs_path::Path;
use dhlrs_sim::{Cluster, Dice, NodeIndex};

use crate::whole_copies::sites::{STORE, Sites};

/// Makes one write. The source refuses some, such as a move of a missing order.
pub(super) fn edit(sites: &mut Sites, dice: &mut Dice) {
    let order = format!("orders.o{}", dice.roll(8));
    let path = |rest: &str| format!("{order}{rest}").parse::<Path<'_>>().unwrap();
    let tree = sites.cluster.published(sites.source, STORE);
    let exists = tree.is_some_and(|tree| tree.node(&path("")).is_some());
    let position = dice.pick(&[Position::First, Position::Last, Position::At(1)]);
    let position = position.unwrap().clone();
    let edit = match if exists { dice.roll(10) } else { 0 } {
        0 => {
            let (total, lines) = (dice.roll(100), lines(dice));
            let json =
                format!(r#"{{"total":{total},"lines":{lines},"to":{{"zip":1,"city":"a"}}}}"#);
            Edit::document(path(""), Action::set(Document::parse(&json).unwrap()))
        }
        1 | 2 => Edit::set(path(".total"), i64::try_from(dice.roll(100)).unwrap()),
        3 => {
            let lines = Document::parse(&lines(dice)).unwrap();
            Edit::document(path(".lines"), Action::Update(lines))
        }
        4 => {
            let list = None;
            Edit::document(path(".lines.#0"), Action::Move { list, position })
        }
        5 => {
            let moved = *dice.pick(&["", ".total", ".to.zip"]).unwrap();
            Edit::Move {
                path: path(moved),
                to: path(moved),
                position: Some(position),
            }
        }
        6 | 7 => {
            let bytes = dice.bits().to_le_bytes().repeat(40);
            let file = format!("{order}.receipt");
            sites.cluster.attach(sites.source, STORE, &file, &bytes);
            return;
        }
        _ => Edit::Remove {
            path: path(dice.pick(&["", ".receipt", ".to", ".lines.#0"]).unwrap()),
        },
    };
    let store = format!("{}/{STORE}", sites.cluster.name(sites.source));
    let edits = vec![edit.into()];
    sites.cluster.write(sites.source, &store, edits, 5_000);
}

fn lines(dice: &mut Dice) -> String {
    let count = dice.roll(4);
    let line = |_| {
        format!(
            r#"{{"id":"p{}","tags":[1,{}]}}"#,
            dice.roll(90),
            dice.roll(3)
        )
    };
    format!("[{}]", Vec::from_iter((0..count).map(line)).join(","))
}

/// Returns a line for each bag node below `top`, in the order that readers see, with its value, attributes and file.
pub(super) fn content(cluster: &Cluster, node: NodeIndex, top: &str) -> String {
    let tree = cluster.published(node, STORE).unwrap();
    let mut pending: Vec<BagNode<'_>> = tree.node(&top.parse().unwrap()).into_iter().collect();
    let mut text = String::new();
    while let Some(own) = pending.pop() {
        pending.extend(Vec::from_iter(marks::children(own)).into_iter().rev());
        let path = own.path().to_string();
        if path == top {
            continue;
        }
        let attributes = own.attributes().iter();
        let mut attributes = Vec::from_iter(attributes.map(|pair| format!("{pair:?}")));
        attributes.sort();
        let file = cluster.file_at(node, STORE, &path);
        let file = file.map(|bytes| blake3::hash(&bytes));
        let (path, value) = (&path[top.len()..], own.stored_value());
        writeln!(text, "{path} {value:?} {attributes:?} {file:?}").unwrap();
    }
    text
}
