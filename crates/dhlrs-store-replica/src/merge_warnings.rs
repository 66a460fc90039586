//! Warnings about counters and merge policies that do not work as a user expects.

use std::collections::BTreeSet;

use dhlrs_path::Path;
use dhlrs_policy::PolicyName;
use dhlrs_reducer::Reducer;
use dhlrs_store_core::port::{Output, Outputs};

#[derive(Debug, Default)]
pub(crate) struct MergeWarnings {
    /// The warnings that are not in the log yet.
    due: Vec<String>,
    /// The policies for which this process has already warned about a missing function.
    lacking: BTreeSet<PolicyName>,
    /// The number of copied writes that lost to an existing value under a policy.
    outranked_copies: u64,
}

impl MergeWarnings {
    /// Records the bags that one write has cleared together with their shares.
    pub(crate) fn note_cleared(&mut self, bags: &[Path<'static>]) {
        let [first, others @ ..] = bags else { return };
        let first = if first.is_root() {
            "the root"
        } else {
            first.as_str()
        };
        let others = match others.len() {
            0 => String::new(),
            count => format!(" (and {count} more)"),
        };
        self.due.push(format!(
            "{first}{others} was cleared and rewritten, because the change exceeds a limit or the grant, or moves \
             list items. This bypasses the merge policies of its fields, and a concurrent add can double a counter \
             among them. To avoid this, write its fields one by one"
        ));
    }

    /// Records that a policy preferred the existing value to a write from a forward or a topic. This is normal in a
    /// store that collects maxima, so the warnings become less frequent.
    pub(crate) fn note_outranked_copy(&mut self, path: &Path<'_>) {
        self.outranked_copies += 1;
        if self.outranked_copies.is_power_of_two() {
            self.due.push(format!(
                "a policy keeps the value of {path} and ignores a forwarded value, so this store and the sender \
                 differ at that path. Ignored writes since the start: {}",
                self.outranked_copies
            ));
        }
    }

    pub(crate) fn emit(&mut self, reducer: &Reducer, out: &mut Outputs) {
        out.extend(self.due.drain(..).map(Output::Warning));
        for name in reducer.lacking_policies() {
            if !self.lacking.contains(name) {
                self.lacking.insert(name.clone());
                out.push(Output::Warning(format!(
                    "this process has no function for the policy `{name}`: concurrent values under that policy appear as conflicts here"
                )));
            }
        }
    }
}
