//! The law of documents: after random edits through each interface, each interface reads what a plain model has.
//!
//! It runs one seed for each kind of store, and 20 with `DHLRS_LONG=1`. `DHLRS_SEED=7` runs only that seed.
//! `clients/js-replica/test/law.test.js` does the same for a browser.

mod changes;
mod interfaces;
mod keys;
mod model;
mod rust_document;
mod scripts;

use dhlrs_process_testkit::{PATIENCE, Random, repetitions};
use serde_json::Value as Json;

use self::changes::{Change, Generator};
use self::interfaces::{Call, Interface, Interfaces};
use self::model::{Kind, Node, Step, View, at_mut, only_hashes};
use self::rust_document::RustDocument;
use crate::Result;
use crate::case::Case;
use crate::model::RECORD;
use crate::store::{Site, Store};
use crate::waiting::{ensure, until};

/// The changes of one run.
const CHANGES: usize = 60;
/// A TTL that outlasts a run.
const TTL_MS: u64 = 3_600_000;

#[test]
fn documents_obey_the_law_in_an_owned_store() {
    holds(Store::Owned);
}

#[test]
fn documents_obey_the_law_in_a_replicated_store() {
    holds(Store::Replicated);
}

#[test]
fn documents_obey_the_law_in_a_store_with_a_root() {
    holds(Store::Rooted);
}

#[test]
fn documents_obey_the_law_in_a_strong_store() {
    holds(Store::Strong);
}

/// With `DHLRS_SEED`, runs only that seed.
fn holds(store: Store) {
    let first = 100 * store as u64;
    let seeds = match std::env::var("DHLRS_SEED") {
        Ok(seed) => vec![seed.parse().unwrap()],
        Err(_) => Vec::from_iter(first..first + repetitions(1, 20)),
    };
    for seed in seeds {
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let runtime = runtime.enable_all().build().unwrap();
        let result = runtime.block_on(Box::pin(run(store, seed)));
        assert!(result.is_ok(), "DHLRS_SEED={seed}: {}", result.unwrap_err());
    }
}

async fn run(store: Store, seed: u64) -> Result {
    let mut site = Site::start(Case::plain(store)).await?;
    let mut generator = Generator::new(store, seed);
    let mut law = Law {
        interfaces: Interfaces::start(&site).await?,
        model: generator.record(),
        random: Random::new(seed),
    };
    let first = Call::new("set", RECORD.to_owned(), law.model.json(View::Tagged));
    law.interfaces.call(Interface::Http, &first).await?;
    for number in 0..CHANGES {
        let change = generator.change(&law.model);
        let before = law.model.json(View::Tagged);
        let (interface, call) = Box::pin(law.draw_call(&change)).await?;
        let done = Box::pin(law.execute(interface, &call, &change)).await;
        done.map_err(|error| {
            format!("change {number}\n{change:?}\nof {before}\nby {interface:?}, {call:?}\n{error}")
        })?;
    }
    site.sync().await?;
    site.stop_all().await?;
    site.start_all().await?;
    for member in site.members() {
        let found =
            until(async || Ok(member.store.get_into::<RustDocument>(RECORD).await?)).await?;
        same(
            "a copy after a restart",
            &found.unwrap_or_default().0,
            &law.model.json(View::Rust),
        )?;
    }
    Ok(())
}

struct Law {
    interfaces: Interfaces,
    model: Node,
    random: Random,
}

impl Law {
    /// Chooses an interface, and one of its calls that makes the change.
    async fn draw_call(&mut self, change: &Change) -> Result<(Interface, Call)> {
        let value = self.value_of(change).await?;
        loop {
            let interface = self.random.pick(&self.interfaces.present);
            let call = match self
                .random
                .pick(&["direct", "direct", "patch", "set", "update", "save"])
            {
                "direct" => Some(self.direct(change, value.clone())),
                "patch" => self.patch(change, &value),
                op => self.whole(interface, op, change, &value).await?,
            };
            if let Some(call) = call.filter(|call| interface.has(call)) {
                return Ok((interface, call));
            }
        }
    }

    /// The JSON of the new content. A file is copied by its description.
    async fn value_of(&mut self, change: &Change) -> Result<Json> {
        let (Change::Set(_, node) | Change::Insert(_, _, node)) = change else {
            return Ok(Json::Null);
        };
        if !matches!(node.kind, Kind::File(_)) {
            return Ok(node.json(View::Tagged));
        }
        let nodes = self.model.nodes();
        let (steps, _) = nodes
            .into_iter()
            .find(|(_, own)| own.kind == node.kind)
            .unwrap();
        let path = self.path(&steps);
        self.interfaces.get(Interface::Http, path).await
    }

    fn direct(&mut self, change: &Change, value: Json) -> Call {
        let path = self.path(change.steps());
        match change {
            Change::Set(..) => Call::new("set", path, value),
            Change::Remove(_) => Call::new("remove", path, value),
            Change::Insert(_, None, _) => Call::new("append", path, value),
            Change::Insert(_, Some(at), _) => Call::new("insert", path, value).at(*at),
            Change::Move(_, to) => Call::new("move", path, value).at(*to),
            Change::Attach(_, text) => Call::new("attach", path, text.as_str().into()),
            Change::Expire(_) => Call::new("expire", path, TTL_MS.into()),
        }
    }

    /// `None`: a merge patch cannot make this change.
    fn patch(&mut self, change: &Change, value: &Json) -> Option<Call> {
        let (Step::Key(key), bag) = change.steps().split_last()? else {
            return None;
        };
        let replaces = match change {
            Change::Remove(_) => true,
            Change::Set(_, node) => !matches!(node.kind, Kind::Object(_)) && !value.is_null(),
            _ => false,
        };
        let patch = Json::from_iter([(key, value.clone())]);
        replaces.then(|| Call::new("patch", self.path(bag), patch))
    }

    /// Reads the record as a user of the interface would, edits it, and writes all of it back.
    async fn whole(
        &mut self,
        interface: Interface,
        op: &'static str,
        change: &Change,
        value: &Json,
    ) -> Result<Option<Call>> {
        // Rust reads a file as null, so it cannot tell the files of a list apart.
        let is_bare_file = |(steps, node): &(Vec<Step>, &Node)| {
            matches!(
                (steps.last(), &node.kind),
                (Some(Step::Index(_)), Kind::File(_))
            )
        };
        if interface == Interface::Rust && self.model.nodes().iter().any(is_bare_file) {
            return Ok(None);
        }
        let base = self.interfaces.get(interface, RECORD.to_owned()).await?;
        let mut edited = base.clone();
        let (last, bag) = change.steps().split_last().unwrap();
        let bag = at_mut(&mut edited, bag);
        match (change, last) {
            (Change::Set(..), _) => *at_mut(bag, std::slice::from_ref(last)) = value.clone(),
            (Change::Remove(_), Step::Key(key)) => {
                _ = bag.as_object_mut().unwrap().shift_remove(key)
            }
            (Change::Remove(_), Step::Index(at)) => _ = bag.as_array_mut().unwrap().remove(*at),
            (Change::Insert(_, at, _), _) => {
                let list = at_mut(bag, std::slice::from_ref(last));
                let mut items = list.as_array().cloned().unwrap_or_default();
                items.insert(at.unwrap_or(items.len()), value.clone());
                *list = items.into();
            }
            (Change::Move(_, to), Step::Index(from)) => {
                let items = bag.as_array_mut().unwrap();
                let item = items.remove(*from);
                items.insert(*to, item);
            }
            _ => return Ok(None),
        }
        Ok(Some(Call {
            base,
            ..Call::new(op, RECORD.to_owned(), edited)
        }))
    }

    async fn execute(&mut self, interface: Interface, call: &Call, change: &Change) -> Result {
        self.interfaces.call(interface, call).await?;
        let is_direct = call.base.is_null() && call.op != "patch";
        let change = match interface {
            Interface::Rust => change.clone(),
            _ => self.model.with_list_type(change, is_direct),
        };
        self.model.apply(&change, is_direct);
        Box::pin(self.check_reads()).await?;
        Box::pin(self.check_files_and_ttls()).await
    }

    /// Each interface reads the record, and one of them a part of it.
    async fn check_reads(&mut self) -> Result {
        let nodes = self.model.nodes();
        let (steps, part) = &nodes[self.random.below(nodes.len())];
        let (steps, part) = (steps.clone(), (*part).clone());
        let path = self.path(&steps);
        let reader = self.random.pick(&self.interfaces.present);
        let mut reads = vec![(reader, path, &part)];
        let readers = self
            .interfaces
            .present
            .iter()
            .filter(|own| **own != Interface::Transaction);
        reads.extend(readers.map(|reader| (*reader, RECORD.to_owned(), &self.model)));
        for (reader, path, wanted) in reads {
            let place = format!("`{path}`, read by {reader:?},");
            let found = self.interfaces.get(reader, path).await;
            let found = found.map_err(|error| format!("{place} fails: {error}"))?;
            same(&place, &only_hashes(&found), &wanted.json(reader.view()))?;
        }
        Ok(())
    }

    async fn check_files_and_ttls(&mut self) -> Result {
        let model = self.model.clone();
        for (steps, node) in model.nodes() {
            let path = self.path(&steps);
            let store = &self.interfaces.doors.store;
            if let Kind::File(text) = &node.kind {
                let mut content = Vec::new();
                store
                    .fetch(path.as_str(), &mut content)
                    .timeout(PATIENCE)
                    .await?;
                ensure(
                    content == text.as_bytes(),
                    &format!("`{path}` has another file"),
                )?;
            }
            let left = store.time_to_live(path.as_str()).timeout(PATIENCE).await;
            let left = left.map_err(|error| format!("the TTL of `{path}`: {error}"))?;
            ensure(
                left.is_some() == node.expires,
                &format!("`{path}` has the TTL {left:?}"),
            )?;
        }
        Ok(())
    }

    /// Spells each position as `N` or as `#N`.
    fn path(&mut self, steps: &[Step]) -> String {
        steps
            .iter()
            .fold(RECORD.to_owned(), |path, step| match step {
                Step::Key(key) => format!("{path}.{key}"),
                Step::Index(at) => format!("{path}.{}{at}", self.random.pick(&["", "#"])),
            })
    }
}

fn same(place: &str, found: &Json, wanted: &Json) -> Result {
    ensure(
        found == wanted,
        &format!("{place} is\n{found}\nand not\n{wanted}"),
    )
}
