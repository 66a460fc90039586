//! The calls of a storm with their outcomes, and the checks of them. It knows nothing of how a cluster works.

use std::collections::BTreeSet;
use std::fmt;

use porcupine_rs::{Model, Operation, check_operations};

pub(super) const KEYS: u64 = 3;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Call {
    /// Each value is written by one call only. With `expected`, the key must have that value.
    Put {
        key: u64,
        value: u64,
        expected: Option<u64>,
    },
    Get {
        key: u64,
        found: Option<u64>,
    },
    /// Writes the number under the lock.
    Add {
        to: u64,
        token: u64,
    },
    Push(u64),
    Ack(u64),
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Outcome {
    Applied,
    NotApplied,
    Unknown,
}

#[derive(Debug)]
struct Noted {
    call: Call,
    outcome: Outcome,
    began: u64,
    ended: u64,
}

#[derive(Debug, Default)]
pub(super) struct History {
    /// Orders all notes, and makes unique values.
    clock: u64,
    calls: Vec<Noted>,
    faults: Vec<(u64, String)>,
    /// The incarnations in which each key was written. A second group would have another.
    pub(super) incarnations: BTreeSet<(u64, u64)>,
}

/// The state after the storm.
pub(super) struct End {
    pub(super) number: u64,
    /// The jobs that are ready or dead.
    pub(super) jobs: Vec<u64>,
}

impl History {
    pub(super) fn tick(&mut self) -> u64 {
        self.clock += 1;
        self.clock
    }

    pub(super) fn note(&mut self, fault: String) {
        self.faults.push((self.clock, fault));
    }

    pub(super) fn begin(&mut self, call: Call) -> usize {
        let (began, outcome) = (self.tick(), Outcome::Unknown);
        self.calls.push(Noted {
            call,
            outcome,
            began,
            ended: 0,
        });
        self.calls.len() - 1
    }

    pub(super) fn end(&mut self, place: usize, outcome: Outcome) {
        let ended = self.tick();
        (self.calls[place].outcome, self.calls[place].ended) = (outcome, ended);
    }

    pub(super) fn note_read(&mut self, began: u64, key: u64, found: Option<u64>) {
        let (call, outcome, ended) = (Call::Get { key, found }, Outcome::Applied, self.tick());
        self.calls.push(Noted {
            call,
            outcome,
            began,
            ended,
        });
    }

    fn with(&self, outcome: Outcome) -> impl Iterator<Item = Call> {
        self.calls
            .iter()
            .filter(move |own| own.outcome == outcome)
            .map(|own| own.call)
    }

    /// Returns the number of acknowledged calls.
    pub(super) fn check(&self, end: &End) -> usize {
        for key in 0..KEYS {
            assert!(self.is_linearizable(key), "key {key} is not linearizable");
            assert!(
                self.incarnations.iter().filter(|own| own.0 == key).count() <= 1,
                "two groups have taken writes"
            );
        }
        self.check_lock(end.number);
        self.check_queue(&end.jobs);
        self.with(Outcome::Applied).count()
    }

    fn is_linearizable(&self, wanted: u64) -> bool {
        let is_seen = |value| {
            self.with(Outcome::Applied).any(|own| {
                own == Call::Get {
                    key: wanted,
                    found: Some(value),
                }
            })
        };
        let counts = |own: &&Noted| match (own.call, own.outcome) {
            (Call::Put { key, .. } | Call::Get { key, .. }, Outcome::Applied) => key == wanted,
            // An unknown write that no read has seen may as well not have happened.
            (Call::Put { key, value, .. }, Outcome::Unknown) => key == wanted && is_seen(value),
            _ => false,
        };
        let operations = self
            .calls
            .iter()
            .filter(counts)
            .map(|own| Operation::<Register> {
                client_id: None,
                call_time: own.began as i64,
                return_time: if own.outcome == Outcome::Unknown {
                    i64::MAX
                } else {
                    own.ended as i64
                },
                op: own.call,
                metadata: None,
            });
        check_operations(&operations.collect::<Vec<_>>())
    }

    fn check_lock(&self, number: u64) {
        let adds = |outcome| {
            self.with(outcome).filter_map(|call| {
                if let Call::Add { to, token } = call {
                    Some((to, token))
                } else {
                    None
                }
            })
        };
        let mut applied: Vec<_> = adds(Outcome::Applied).collect();
        applied.sort_unstable();
        assert!(
            applied.is_sorted_by(|a, b| a.0 < b.0 && a.1 < b.1),
            "an update is lost, or a token fell: {applied:?}"
        );
        assert!(
            applied.last().is_none_or(|last| last.0 <= number),
            "the number is {number}"
        );
        let possible: BTreeSet<_> = adds(Outcome::Unknown)
            .chain(applied)
            .map(|(to, _)| to)
            .collect();
        assert!(
            (1..=number).all(|to| possible.contains(&to)),
            "a refused add was applied"
        );
    }

    fn check_queue(&self, left: &[u64]) {
        let count = |call, outcome| self.with(outcome).filter(|own| *own == call).count();
        for own in &self.calls {
            let Call::Push(job) = own.call else { continue };
            let found = count(Call::Ack(job), Outcome::Applied)
                + left.iter().filter(|own| **own == job).count();
            let allowed = match own.outcome {
                Outcome::Applied if count(Call::Ack(job), Outcome::Unknown) == 0 => 1..=1,
                Outcome::NotApplied => 0..=0,
                _ => 0..=1,
            };
            assert!(
                allowed.contains(&found),
                "job {job} is acknowledged or left {found} times"
            );
        }
    }
}

#[derive(Clone, Debug)]
struct Register;

impl Model for Register {
    type State = Option<u64>;
    type Op = Call;
    type Metadata = ();

    fn init() -> Option<u64> {
        None
    }

    fn step(state: &Option<u64>, call: &Call) -> (bool, Option<u64>) {
        match *call {
            Call::Put {
                value, expected, ..
            } => (expected.is_none() || expected == *state, Some(value)),
            Call::Get { found, .. } => (found == *state, *state),
            _ => (false, *state),
        }
    }
}

impl fmt::Display for History {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{:?}", self.faults)?;
        self.calls.iter().try_for_each(|own| {
            writeln!(
                f,
                "{}..{} {:?} {:?}",
                own.began, own.ended, own.call, own.outcome
            )
        })
    }
}

#[test]
fn a_read_of_an_overwritten_value_is_not_linearizable() {
    let mut history = History::default();
    for value in [1, 2] {
        let place = history.begin(Call::Put {
            key: 0,
            value,
            expected: None,
        });
        history.end(place, Outcome::Applied);
    }
    assert!(history.is_linearizable(0));
    let began = history.tick();
    history.note_read(began, 0, Some(1));
    assert!(!history.is_linearizable(0));
}
