//! The options of a rule store across restarts, and the moment at which its rules begin to react.

use std::collections::BTreeSet;
use std::num::NonZeroU64;

use dhlrs_bag::{Edit, GuardedEdit, Snapshot, Text, Value, marks};
use dhlrs_path::Path;
use dhlrs_rules::Rules;

use crate::durable::record::Record;
use crate::kinds::Concluded;
use crate::kinds::ruled::{ID_ATTRIBUTE, RuleContext, Ruled};

/// The root attribute with the pace. It is missing if the store has the default.
const PACE: &str = "pace";
/// The root attribute with the hash of the last rule text that has reacted here, or else [`NEW`] or [`MOVED`].
const PACED_TEXT: &str = "paced";
/// The store has not reacted since it was created.
const NEW: &str = "new";
/// The store has not reacted since its option `reacts` changed. The earlier value of the option follows this prefix.
const MOVED: &str = "reacts=";

impl Ruled {
    /// Takes the options of the process, or else the stored ones.
    pub(super) fn take_options(&mut self, cx: &mut RuleContext<'_>) -> Concluded {
        let mut concluded = Concluded::default();
        let stored = cx
            .state
            .head
            .bag
            .root()
            .attribute(PACE)
            .and_then(|pace| pace.as_text()?.parse().ok());
        self.pace = stored;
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

    /// Remembers the rules that a new text adds to earlier ones.
    pub(super) fn note_added_rules(added: &mut Option<BTreeSet<Text>>, old: &Rules, new: &Rules) {
        let names = new.added_since(old).into_iter();
        let names = names.filter(|_| old.names().next().is_some());
        added.get_or_insert_default().extend(names.cloned());
    }

    /// Returns the rules that begin to react, and hold all their existing matches. `None`: the text has reacted before,
    /// or this node does not react.
    pub(super) fn beginners(&self, tree: &Snapshot, rules: &Rules) -> Option<BTreeSet<Text>> {
        let mark = tree.root().attribute(PACED_TEXT).and_then(Value::as_text);
        let last = match &self.leading {
            Some(leading) => {
                let strong = &self.sources.get(&leading.store)?.tree;
                strong
                    .get(leading.text_path().as_str())
                    .and_then(Value::as_text)
            }
            // Earlier releases wrote the attribute only if the store had a pace.
            None if mark.is_none() && self.added_rules.is_none() => return None,
            None => mark,
        };
        if !self.reacts() || last == Some(&self.text_mark()) {
            return None;
        }
        // A new store may get its leader, its mirrors or the conclusions of other rules after the first writes,
        // whose matches are not old.
        let node_begins = match mark {
            _ if self.leading.is_some() => last.is_none() && mark != Some(NEW),
            Some(NEW) => {
                self.ages.oldest().is_none()
                    && self.sources.bases().next().is_none()
                    && self
                        .sources
                        .iter()
                        .any(|(_, seen)| !seen.tree.root().is_empty())
            }
            Some(MOVED) => self.reads_replicas(),
            _ => (mark.and_then(|mark| mark.strip_prefix(MOVED)))
                .is_some_and(|before| self.node.as_ref().is_none_or(|own| own.as_str() != before)),
        };
        if node_begins {
            return Some(rules.names().map(Text::new).collect());
        }
        Some(self.added_rules.clone().unwrap_or_default())
    }

    /// Returns the edit that records that the active text has reacted. A leader records that in its strong store.
    pub(super) fn end_beginning(&mut self) -> Option<GuardedEdit> {
        self.added_rules = None;
        self.leading
            .is_none()
            .then(|| attribute(PACED_TEXT, Some(self.text_mark())))
    }

    fn text_mark(&self) -> String {
        format!("{:016x}", self.text_hash)
    }
}

pub(super) fn attribute(name: &'static str, text: Option<String>) -> GuardedEdit {
    let attributes = marks::attribute(name, text.map_or(Value::Null, Value::from));
    Edit::SetAttributes {
        path: Path::ROOT,
        attributes,
    }
    .into()
}
