//! Workers: programs that fetch the calls of a function which the process does not define.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::Text;
use dhlrs_rules::{Reasoner, Rules};
use dhlrs_store_core::port::{Output, Outputs};

use crate::rule_store::RuleStore;
use crate::setup::RuleSetup;

/// The workers of one function.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Workers {
    /// The number of connected workers.
    pub count: usize,
    /// The number of calls that they can run at once.
    pub calls_max: usize,
}

impl RuleStore {
    /// Lets the rules start calls for the present workers.
    pub fn note_workers(&mut self, setup: &RuleSetup) {
        if let Some(reasoner) = &mut self.reasoner {
            self.workers = set_up_functions(reasoner, None, setup);
            self.is_woken = true;
        }
    }

    /// Returns a problem for each function whose calls wait while it has no worker.
    pub(crate) fn lacking_workers(&self) -> Vec<String> {
        let is_called = |function: &str| {
            (self.reasoner.iter()).any(|own| {
                own.rules()
                    .called()
                    .into_iter()
                    .any(|name| name == function)
            })
        };
        let problem = |(function, calls): (&Text, usize)| {
            if !is_called(function) {
                return format!(
                    "no rule calls function {function} any more, and {calls} of its calls wait: start a worker for it; or, to let \
                     the present rules call instead, remove `pending.RULE.KEY`, and then the match's record in `fired.RULE`"
                );
            }
            let mut workers = self.workers.iter();
            let idle = workers.find(|(name, count)| **count > 0 && !is_called(name));
            let hint =
                idle.map(|(name, _)| format!("; workers wait for {name}, which no rule calls"));
            format!(
                "function {function} has no worker, and {calls} of its calls wait: start a worker, or define it with \
                 --function {function}=PROGRAM{}",
                hint.unwrap_or_default()
            )
        };
        self.unserved_calls().map(problem).collect()
    }

    /// Logs those problems when they begin, because the name of a function may be misspelt.
    pub(crate) fn warn_of_lacking_workers(&mut self, out: &mut Outputs) {
        let count = self.unserved_calls().count();
        if std::mem::replace(&mut self.unserved_functions, count) < count {
            out.extend(self.lacking_workers().into_iter().map(Output::Warning));
        }
    }

    fn unserved_calls(&self) -> impl Iterator<Item = (&Text, usize)> {
        let pending = self
            .reasoner
            .iter()
            .flat_map(|reasoner| reasoner.pending_calls());
        pending.filter(|(function, _)| self.workers.get(function.as_str()) == Some(&0))
    }
}

/// Sets the options of each function that has pending calls, or that the active or the `next` rules call. Returns the number
/// of workers for each of these functions that the process does not define, and for each function that has workers.
pub(crate) fn set_up_functions(
    reasoner: &mut Reasoner,
    next: Option<&Rules>,
    setup: &RuleSetup,
) -> BTreeMap<String, usize> {
    let connected = setup.workers.iter();
    let mut counts = BTreeMap::from_iter(connected.map(|(name, own)| (name.clone(), own.count)));
    let Some(known) = &setup.functions else {
        return counts;
    };
    let called = next.unwrap_or(reasoner.rules()).called().into_iter();
    let pending = reasoner
        .pending_calls()
        .map(|(function, _)| function.as_str());
    for function in BTreeSet::from_iter(called.chain(pending).map(str::to_owned)) {
        let options = known.get(&function).copied();
        if let Some(defined) = options.filter(|options| !options.is_fetched()) {
            reasoner.set_function_options(&function, defined);
            continue;
        }
        let workers = setup.workers.get(&function).copied().unwrap_or_default();
        reasoner.set_function_options(
            &function,
            options.unwrap_or_default().fetched(workers.calls_max),
        );
        counts.insert(function, workers.count);
    }
    counts
}
