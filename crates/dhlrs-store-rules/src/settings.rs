//! The options of a rule store across restarts, and the moment at which its rules begin to react.

use std::collections::BTreeSet;
use std::num::NonZeroU64;

use dhlrs_bag::{Edit, GuardedEdit, Snapshot, Text, Value, marks};
use dhlrs_path::Path;
use dhlrs_rules::Rules;
use dhlrs_store_core::durable::record::Record;
use dhlrs_store_core::kinds::concluded::Concluded;

use crate::facts;
use crate::rule_store::{ID_ATTRIBUTE, RuleContext, RuleStore};

/// The root attribute with the pace. It is missing if the store has the default.
const PACE: &str = "pace";
/// The root attribute with the hash of the last rule text that has reacted here, or else [`NEW`], [`EMPTY`] or [`MOVED`].
const PACED_TEXT: &str = "paced";
/// The store has not reacted since it was created.
const NEW: &str = "new";
/// The rules of a cluster's new store have found no old data in their first step.
const EMPTY: &str = "empty";
/// The root attribute with the rules that were added since a text last began to react, one in each line.
const ADDED: &str = "added";
/// The store has not reacted since its option `reacts` changed. The earlier value of the option follows this prefix.
const MOVED: &str = "reacts=";

impl RuleStore {
    /// Takes the options of the process, or else the stored ones.
    pub(crate) fn take_options(&mut self, cx: &mut RuleContext<'_>) -> Concluded {
        let mut concluded = Concluded::default();
        let stored = cx
            .state
            .head
            .bag
            .root()
            .attribute(PACE)
            .and_then(|pace| pace.as_text()?.parse().ok());
        self.pace = stored;
        let added = cx
            .state
            .head
            .bag
            .root()
            .attribute(ADDED)
            .and_then(Value::as_text);
        self.added_rules = added.map(|names| names.lines().map(Text::new).collect());
        let is_new = cx.state.head.bag.root().attribute(ID_ATTRIBUTE).is_none();
        if is_new {
            concluded
                .edits
                .push(attribute(PACED_TEXT, Some(NEW.to_owned())));
        }
        let Some(options) = cx.setup.rule_options(&cx.state.config.node) else {
            return concluded;
        };
        self.pace = cx.setup.pace;
        if self.pace != stored {
            concluded.edits.push(attribute(
                PACE,
                self.pace.as_ref().map(NonZeroU64::to_string),
            ));
        }
        if options.reacts != self.options.reacts && !is_new {
            let mark = [MOVED, self.options.reacts.as_deref().unwrap_or_default()].concat();
            concluded.edits.push(attribute(PACED_TEXT, Some(mark)));
        }
        if options != self.options {
            cx.state.log(&Record::Rules(options.clone()));
            self.options = options;
        }
        concluded
    }

    /// Remembers the rules that a new text adds to earlier ones. Returns the edit that saves them.
    pub(crate) fn note_added_rules(
        added: &mut Option<BTreeSet<Text>>,
        old: &Rules,
        new: &Rules,
    ) -> GuardedEdit {
        let names = new.added_since(old).into_iter();
        let names = names.filter(|_| old.names().next().is_some());
        let added = added.get_or_insert_default();
        added.extend(names.cloned());
        let kept = new.names().filter(|name| added.contains(*name));
        attribute(ADDED, Some(Vec::from_iter(kept).join("\n")))
    }

    /// Whether the cluster's leader has reacted with the active text.
    pub(crate) fn leader_has_text(&self) -> bool {
        self.leaders_text() == Some(&self.text_mark())
    }

    fn leaders_text(&self) -> Option<&str> {
        let leading = self.leading.as_ref()?;
        let strong = &self.sources.get(&leading.store)?.tree;
        strong.get(leading.text_path().as_str())?.as_text()
    }

    /// Returns the rules that begin to react, and hold all their existing matches. `None`: the text has reacted before,
    /// or this node does not react.
    pub(crate) fn beginners(&self, tree: &Snapshot, rules: &Rules) -> Option<BTreeSet<Text>> {
        let is_known = match mark(tree) {
            _ if self.leading.is_some() => self.leader_has_text(),
            Some(mark) => mark == self.text_mark(),
            // Earlier releases wrote the attribute only if the store had a pace.
            None => self.added_rules.is_none(),
        };
        if is_known || !self.reacts() {
            return None;
        }
        if self.node_begins(tree, rules) {
            return Some(rules.names().map(Text::new).collect());
        }
        Some(self.added_rules.clone().unwrap_or_default())
    }

    /// Whether the facts are older than the first reaction of this node, or of its cluster.
    pub(crate) fn node_begins(&self, tree: &Snapshot, rules: &Rules) -> bool {
        match mark(tree) {
            _ if self.leaders_text().is_some() => false,
            // Mirrors and the conclusions of other rules may arrive after the first writes, whose matches are not old.
            Some(NEW) => {
                self.ages.oldest().is_none()
                    && self.sources.bases().next().is_none()
                    && !facts::all(rules, rules.types(), &self.sources).is_empty()
            }
            mark if self.leading.is_some() => mark != Some(EMPTY),
            Some(MOVED) => self.reads_replicas(),
            mark => (mark.and_then(|mark| mark.strip_prefix(MOVED)))
                .is_some_and(|before| self.node.as_ref().is_none_or(|own| own.as_str() != before)),
        }
    }

    /// Returns the edits that record the first step of a rule set. A leader records its text in its strong store.
    /// `is_new_text`: the rule set has not reacted here before, as [`beginners`](Self::beginners) has found.
    pub(crate) fn note_beginning(
        &mut self,
        tree: &Snapshot,
        rules: &Rules,
        is_new_text: bool,
    ) -> Vec<GuardedEdit> {
        let next = if self.leading.is_none() {
            is_new_text.then(|| self.text_mark())
        } else if mark(tree) == Some(NEW) {
            // The cluster may elect its leader after the first writes.
            Some(
                if self.node_begins(tree, rules) {
                    MOVED
                } else {
                    EMPTY
                }
                .to_owned(),
            )
        } else {
            None
        };
        let mut edits = Vec::from_iter(next.map(|next| attribute(PACED_TEXT, Some(next))));
        if (self.reacts() || self.leader_has_text()) && self.added_rules.take().is_some() {
            edits.push(attribute(ADDED, None));
        }
        edits
    }

    fn text_mark(&self) -> String {
        format!("{:016x}", self.text_hash)
    }
}

fn mark(tree: &Snapshot) -> Option<&str> {
    tree.root().attribute(PACED_TEXT)?.as_text()
}

pub(crate) fn attribute(name: &'static str, text: Option<String>) -> GuardedEdit {
    let attributes = marks::attribute(name, text.map_or(Value::Null, Value::from));
    Edit::SetAttributes {
        path: Path::ROOT,
        attributes,
    }
    .into()
}
