//! An owned or a replicated store in memory, which takes the edits of the planner.

use dhlrs_bag::document::{Action, Document, Placement};
use dhlrs_bag::{Bag, Change, Content, Edit, GuardedEdit};
use dhlrs_document::{Context, plan};
use dhlrs_json::document::content_json;
use dhlrs_reducer::TestReplica;
use serde_json::Value as Json;

#[derive(Clone, Debug)]
pub(crate) struct Store {
    /// `None`: the store is owned.
    pub(crate) replica: Option<TestReplica>,
    owned: Bag,
}

impl Store {
    pub(crate) fn new(replica: Option<u8>) -> Self {
        Self {
            replica: replica.map(TestReplica::new),
            owned: Bag::new(),
        }
    }

    pub(crate) fn bag(&self) -> &Bag {
        self.replica.as_ref().map_or(&self.owned, TestReplica::bag)
    }

    /// The document at a path. The JSON writer and serde have to agree on it.
    pub(crate) fn json(&self, path: &str) -> Json {
        let Some(node) = self.bag().node(&path.parse().unwrap()) else {
            return Json::Null;
        };
        let content = node
            .value()
            .cloned()
            .map_or_else(|| node.branch().into(), Content::Value);
        let json = serde_json::from_str(&content_json(&content, node.attributes())).unwrap();
        assert_eq!(node.to_type::<Json>().unwrap(), json);
        json
    }

    pub(crate) fn write(&mut self, path: &str, action: Action) -> Vec<Change> {
        self.run(&[step(path, action)], false).unwrap()
    }

    pub(crate) fn run(
        &mut self,
        steps: &[GuardedEdit],
        is_literal: bool,
    ) -> Result<Vec<Change>, String> {
        let context = Context {
            is_replica: self.replica.is_some(),
            is_literal,
            seed: self
                .replica
                .as_ref()
                .map(TestReplica::label_seed)
                .unwrap_or_default(),
            ..Context::default()
        };
        let edits = plan(self.bag(), steps, &context)
            .map_err(|error| error.message)?
            .into_edits();
        let mut bag = self.bag().clone();
        let changes = bag.edit_all(&edits).map_err(|error| error.to_string())?;
        match &mut self.replica {
            Some(replica) => drop(replica.write_steps(&edits, true).unwrap()),
            None => self.owned = bag,
        }
        Ok(changes)
    }
}

pub(crate) fn step(path: &str, action: Action) -> GuardedEdit {
    Edit::document(path.parse().unwrap(), action).into()
}

pub(crate) fn removal(path: &str) -> GuardedEdit {
    let path = path.parse().unwrap();
    Edit::Remove { path }.into()
}

pub(crate) fn set(json: &Json, is_typed: bool) -> Action {
    let placement = Placement {
        is_typed,
        ..Placement::default()
    };
    Action::Set(document(json, is_typed), placement)
}

pub(crate) fn document(json: &Json, is_typed: bool) -> Document {
    match is_typed {
        true => Document::from_type(json).unwrap(),
        false => Document::parse(&json.to_string()).unwrap(),
    }
}
