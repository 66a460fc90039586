//! Workers: programs that fetch the calls of a function which the process does not define.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_rules::{Reasoner, Rules};

use crate::kinds::Setup;
use crate::kinds::ruled::Ruled;

/// The workers of one function.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Workers {
    /// The number of connected workers.
    pub count: usize,
    /// The number of calls that they can run at once.
    pub calls_max: usize,
}

impl Ruled {
    /// Lets the rules start calls for the present workers.
    pub(crate) fn note_workers(&mut self, setup: &Setup) {
        if let Some(reasoner) = &mut self.reasoner {
            self.workers = set_up_functions(reasoner, None, setup);
            self.is_woken = true;
        }
    }

    /// Returns a problem for each function whose calls wait while it has no worker.
    pub(super) fn lacking_workers(&self, reasoner: &Reasoner) -> Vec<String> {
        let pending = reasoner.pending_calls();
        let waiting =
            pending.filter(|(function, _)| self.workers.get(function.as_str()) == Some(&0));
        let problem = |(function, calls)| {
            format!(
                "function {function} has no worker, and {calls} of its calls wait: start a worker, or define it with \
                 --function {function}=PROGRAM"
            )
        };
        waiting.map(problem).collect()
    }
}

/// Sets the options of each function that has pending calls, or that the active or the `next` rules call. Returns the number
/// of workers for each of these functions that the process does not define.
pub(super) fn set_up_functions(
    reasoner: &mut Reasoner,
    next: Option<&Rules>,
    setup: &Setup,
) -> BTreeMap<String, usize> {
    let mut counts = BTreeMap::new();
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
