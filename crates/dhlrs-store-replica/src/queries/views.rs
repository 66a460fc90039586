//! The named views of a replica: its token, its policies, its conflicts and its unconfirmed events.

use dhlrs_bag::{Attributes, Bag, Bytes, Edit, Name, Snapshot, Tree, Value};
use dhlrs_clock::{Dot, Stamp};
use dhlrs_feed::Dep;
use dhlrs_path::Path;
use dhlrs_policy::PolicyBindings;
use dhlrs_reducer::Reducer;
use dhlrs_store_core::write::order::refusal_of;
use dhlrs_wire::{Read, Refusal, RefusalKind, Selection, Token, views};

use crate::replica::Replica;

/// The maximum size in bytes of the part of a removed record in one row.
const RECORD_PART_BYTES_MAX: usize = 64 << 10;

/// Returns the view called `name` as a tree.
pub(super) fn named_view(
    replica: &Replica,
    bag: &Bag,
    name: &str,
    read: &Read,
) -> Result<Snapshot, Refusal> {
    let mut rows = Rows::default();
    let filled = match name {
        views::TOKEN => token(replica).and_then(|token| rows.push(bytes(token.as_bytes()), [])),
        views::REACHED => has_reached(replica, read).and_then(|has| rows.push(has.into(), [])),
        views::POLICIES => list_policies(&replica.reducer, bag, &mut rows),
        views::CONFLICTS | views::CONFLICT_COUNT => {
            return conflicts_view(&replica.reducer, bag, name, read);
        }
        views::CONFLICTS_CUT => return cut_view(replica.reducer.lacks_conflicts_upto()),
        views::FILE_CONFLICTS_VERSION => {
            let version = replica.reducer.file_conflicts_version();
            rows.push(version.cast_signed().into(), [])
        }
        views::UNCONFIRMED => {
            let events = i64::try_from(replica.own.unconfirmed(&replica.feeds)).unwrap_or(i64::MAX);
            let mut ends = replica.own.confirmed_ends(&replica.feeds);
            let is_known = ends.any(|(_, end)| end > 0);
            rows.push(events.into(), [(views::KNOWN, is_known.into())])
        }
        _ => Err(Refusal::new(
            RefusalKind::Unsupported,
            format!("there is no view {name}"),
        )),
    };
    filled.map(|()| rows.bag.snapshot())
}

fn token(replica: &Replica) -> Result<Token, Refusal> {
    let ends: Vec<_> = match replica.is_rooted() {
        true => replica.reducer.frontier().into_iter().collect(),
        false => replica.reducer.heads().collect(),
    };
    let message = format!(
        "this store has {} feeds, which is too many for one token",
        ends.len()
    );
    Token::new(replica.id, ends).ok_or_else(|| Refusal::new(RefusalKind::TooLarge, message))
}

fn has_reached(replica: &Replica, read: &Read) -> Result<bool, Refusal> {
    let invalid = |message: &str| Refusal::new(RefusalKind::Invalid, message);
    let given = read.arguments.get(views::TOKEN_ARGUMENT);
    let token = Token::from_bytes(given.and_then(Value::as_bytes).unwrap_or_default());
    let token = token.map_err(|error| invalid(&error.to_string()))?;
    if token.store() != replica.id {
        return Err(invalid("the token belongs to another store"));
    }
    Ok(token.ends().iter().all(|(feed, end)| {
        let (dot, id) = (Dot::new(*feed, end.seq), end.id);
        replica.reducer.reduced_upto(feed) >= end.seq
            && replica.reducer.is_on_chain(&Dep { dot, id })
    }))
}

fn list_policies(reducer: &Reducer, bag: &Bag, rows: &mut Rows) -> Result<(), Refusal> {
    for (pattern, policy) in PolicyBindings::of_root(bag.root().attributes()).iter() {
        let is_known = reducer.policies().knows(policy);
        let attributes = [
            (views::PATH, pattern.as_str().into()),
            (views::KNOWN, is_known.into()),
        ];
        rows.push(policy.as_str().into(), attributes)?;
    }
    Ok(())
}

/// Returns the tree [`views::CONFLICTS`] or [`views::CONFLICT_COUNT`].
pub(super) fn conflicts_view(
    reducer: &Reducer,
    bag: &Tree,
    name: &str,
    read: &Read,
) -> Result<Snapshot, Refusal> {
    let mut rows = Rows::default();
    if name == views::CONFLICTS {
        list_conflicts(reducer, bag, read, &mut rows)?;
    } else {
        let count = reducer.conflicts_below(bag, &Path::ROOT).len();
        rows.push((count as i64).into(), [])?;
    }
    Ok(rows.bag.snapshot())
}

/// Returns the tree [`views::CONFLICTS_CUT`] or [`views::HISTORY_CUT`].
pub(super) fn cut_view(cut: Option<Stamp>) -> Result<Snapshot, Refusal> {
    let mut rows = Rows::default();
    if let Some(stamp) = cut {
        rows.push(stamp.to_bits().cast_signed().into(), [])?;
    }
    Ok(rows.bag.snapshot())
}

fn list_conflicts(
    reducer: &Reducer,
    bag: &Tree,
    read: &Read,
    rows: &mut Rows,
) -> Result<(), Refusal> {
    let Selection::Path(path) = &read.selection else {
        return Err(Refusal::new(
            RefusalKind::Invalid,
            "listing conflicts requires a path",
        ));
    };
    let path = path.without_query();
    let conflicts = reducer.conflicts_below(bag, &path);
    if conflicts.is_empty() && bag.stored_node(&path).is_none() {
        return Err(Refusal::new(
            RefusalKind::Missing,
            format!("{path} is missing"),
        ));
    }
    for (entry, (path, conflict)) in (0_i64..).zip(conflicts) {
        let mut common = vec![
            (views::PATH, Value::from(path.as_str())),
            (views::KIND, conflict.kind.name().into()),
            (views::ENTRY, entry.into()),
        ];
        common.extend(
            conflict
                .attribute
                .map(|name| (views::ATTRIBUTE, name.as_str().into())),
        );
        for (at, sibling) in conflict.values.into_iter().enumerate() {
            let own = [
                (views::AUTHOR, bytes(sibling.author.as_bytes())),
                (views::STAMP, sibling.stamp.to_bits().cast_signed().into()),
            ];
            let file = conflict.files.get(at).cloned().unwrap_or_default();
            rows.push_with(file, sibling.value, common.iter().cloned().chain(own))?;
        }
        if let Some(record) = conflict.record {
            let encoded = dhlrs_codec::encode(&record, usize::MAX)
                .map_err(|error| Refusal::new(RefusalKind::TooLarge, error))?;
            common.push((views::RECORD, true.into()));
            for part in encoded.chunks(RECORD_PART_BYTES_MAX) {
                rows.push(bytes(part), common.clone())?;
            }
        }
    }
    Ok(())
}

fn bytes(bytes: &[u8]) -> Value {
    Value::Bytes(Bytes::new(bytes))
}

/// A tree whose children have the labels 0, 1, 2 and so on.
#[derive(Default)]
struct Rows {
    bag: Bag,
    count: u64,
}

impl Rows {
    fn push(
        &mut self,
        value: Value,
        attributes: impl IntoIterator<Item = (&'static str, Value)>,
    ) -> Result<(), Refusal> {
        self.push_with(Attributes::new(), value, attributes)
    }

    fn push_with(
        &mut self,
        more: Attributes,
        value: Value,
        attributes: impl IntoIterator<Item = (&'static str, Value)>,
    ) -> Result<(), Refusal> {
        let named = |(name, value)| Some((Name::new(name).ok()?, value));
        let attributes: Attributes = attributes
            .into_iter()
            .filter_map(named)
            .chain(more)
            .collect();
        let edit = Edit::Set {
            path: Path::ROOT
                .child(&self.count.to_string())
                .unwrap_or_default(),
            content: Some(value.into()),
            attributes: Some(attributes),
            position: None,
            overwrite: false,
        };
        self.count += 1;
        self.bag
            .edit(edit)
            .map(drop)
            .map_err(|error| refusal_of(&error))
    }
}
