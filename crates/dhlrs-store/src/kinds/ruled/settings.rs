//! The options of a rule store across restarts. The pace is stored as a root attribute.

use std::num::NonZeroU64;

use dhlrs_bag::{Edit, GuardedEdit, Snapshot, Value, marks};
use dhlrs_path::Path;

use crate::durable::record::Record;
use crate::kinds::Concluded;
use crate::kinds::ruled::{RuleContext, Ruled};

const PACE: &str = "pace";
/// The root attribute with the hash of the last rule text that has reacted here with a pace.
const PACED_TEXT: &str = "paced";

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
        let Some(options) = cx.setup.rule_options() else {
            return concluded;
        };
        self.pace = cx.setup.pace;
        if self.pace != stored {
            concluded.edits.push(attribute(
                PACE,
                self.pace.as_ref().map(NonZeroU64::to_string),
            ));
        }
        if options.reacts != self.options.reacts
            && options.reacts.as_deref() == Some(cx.state.config.node.as_str())
        {
            concluded.warnings.push(
                "this node reacts from now on, also to the current matches that another node has already handled. \
                 To cancel these calls, remove `pending.RULE` with `dhlrs rm`. To prevent them, run `dhlrs rules \
                 load --skip` before you change `reacts`".to_owned());
        }
        if options != self.options {
            cx.state.log(&Record::Rules(options.clone()));
            self.options = options;
        }
        concluded
    }

    /// If the active rule text is paced and reacts for the first time, returns the edit that records this.
    pub(super) fn first_paced_start(&self, tree: &Snapshot) -> Option<GuardedEdit> {
        let hash = format!("{:016x}", self.text_hash);
        let known = match &self.leading {
            Some(leading) => self
                .sources
                .get(&leading.store)?
                .tree
                .get(leading.text_path().as_str()),
            None => tree.root().attribute(PACED_TEXT),
        };
        let is_new = known.and_then(Value::as_text) != Some(&hash);
        (is_new && self.pace.is_some() && self.reacts()).then(|| attribute(PACED_TEXT, Some(hash)))
    }
}

fn attribute(name: &'static str, text: Option<String>) -> GuardedEdit {
    let attributes = marks::attribute(name, text.map_or(Value::Null, Value::from));
    Edit::SetAttributes {
        path: Path::ROOT,
        attributes,
    }
    .into()
}
