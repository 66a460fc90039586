//! Plays histories at replicas, and checks an invariant after each step.

use std::collections::BTreeMap;
use std::error::Error;
use std::fmt::Debug;
use std::marker::PhantomData;

use dhlrs_json::TestDocuments;
use dhlrs_policy::{Sibling, Value};
use dhlrs_reducer::TestReplica;
use proptest::strategy::Strategy;
use proptest::test_runner::{Config, TestCaseError, TestError, TestRunner};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::{
    Counterexample, CounterexampleKind as Kind, History, HistoryStep, REPLICAS, histories,
};

type Edited = Result<(), Box<dyn Error + Send + Sync>>;

/// A document of the type `T` that all replicas share, and its merge policies.
#[derive(Debug)]
pub struct MergeTest<T> {
    path: String,
    initial: TestReplica,
    /// The first mistake in the set-up, which fails each run.
    mistake: Option<String>,
    document: PhantomData<fn() -> T>,
}

/// A replica, and the edits that have reached it, by their places in the history.
struct Player<'h, E> {
    replica: TestReplica,
    edits: BTreeMap<usize, &'h E>,
}

#[expect(
    clippy::missing_errors_doc,
    reason = "`CounterexampleKind` lists the cases"
)]
impl<T: Serialize + DeserializeOwned + Debug> MergeTest<T> {
    /// Begins a test in which each replica has `initial` at `path`.
    #[must_use]
    pub fn new(path: &str, initial: &T) -> Self {
        let test = Self {
            path: path.to_owned(),
            initial: TestReplica::new(0),
            mistake: None,
            document: PhantomData,
        };
        test.prepare(|replica| replica.set_from(path, initial))
    }

    /// Binds a built-in policy to the values that match a pattern: `last`, `max`, `min`, `first` or `all`. The pattern
    /// begins at the root, as in a store.
    #[must_use]
    pub fn policy(self, pattern: &str, name: &str) -> Self {
        let path = self.path.clone();
        self.prepare(|replica| {
            let parsed: dhlrs_path::Pattern = pattern.parse()?;
            if !parsed.intersects_subtree(&path.parse()?) {
                return Err(format!("the pattern `{pattern}` matches nothing in the document: it must begin with `{path}`").into());
            }
            replica.set_policy(pattern, name)
        })
    }

    /// Binds your own policy, as [`policy`](Self::policy) does. It gets the distinct concurrent values, the oldest first.
    /// If it returns `None` or panics, the values stay in conflict, and the document has a list of them.
    #[must_use]
    pub fn custom_policy(
        self,
        pattern: &str,
        merge: impl Fn(&[Sibling]) -> Option<Value> + Send + Sync + 'static,
    ) -> Self {
        let name = format!(
            "custom{}",
            self.initial.reducer().policies().own_names().count()
        );
        self.prepare(|replica| replica.add_policy(&name, merge))
            .policy(pattern, &name)
    }

    /// Tests 256 random histories, or as many as `PROPTEST_CASES` says. `apply` changes a replica's document, which is then saved
    /// as by `update` in a store. After each step, `invariant` gets the document of the changed replica, and the edits that
    /// have reached this replica.
    pub fn check<E: Clone + Debug>(
        &self,
        edits: impl Strategy<Value = E>,
        apply: impl Fn(&mut T, &E),
        invariant: impl Fn(&T, &[&E]) -> bool,
    ) -> Result<(), Counterexample<E>> {
        let update = |replica: &mut TestReplica, edit: &E| {
            replica.update(&self.path, |document: Option<T>| {
                let mut document = document?;
                apply(&mut document, edit);
                Some(document)
            })
        };
        self.check_calls(edits, update, invariant)
    }

    /// Like [`check`](Self::check), for edits that need other calls than `update`, such as `add` or `move_item`.
    pub fn check_calls<E: Clone + Debug>(
        &self,
        edits: impl Strategy<Value = E>,
        apply: impl Fn(&mut TestReplica, &E) -> Edited,
        invariant: impl Fn(&T, &[&E]) -> bool,
    ) -> Result<(), Counterexample<E>> {
        let run = |history: &History<E>| self.run(history, &apply, &invariant).map(drop);
        run(&History { steps: Vec::new() })?;
        let config = Config {
            failure_persistence: None,
            ..Config::default()
        };
        let outcome = TestRunner::new(config).run(&histories(edits), |history| {
            run(&history).map_err(|_| TestCaseError::fail(""))
        });
        match outcome {
            Ok(()) => Ok(()),
            Err(TestError::Abort(reason)) => Err(Counterexample::new(Kind::Setup, reason)),
            Err(TestError::Fail(reason, history)) if !reason.message().is_empty() => {
                Err(Counterexample { history, ..Counterexample::new(Kind::Panicked, format!("the test panicked: {reason}")) })
            }
            Err(TestError::Fail(_, history)) => Err(run(&history).err().unwrap_or_else(|| Counterexample {
                history,
                ..Counterexample::new(Kind::Diverged, "a history fails only sometimes: edits, policies and invariants must be pure")
            })),
        }
    }

    /// Plays one history, and then merges all replicas. Returns the document on which they agree.
    pub fn run<E: Clone>(
        &self,
        history: &History<E>,
        apply: impl Fn(&mut TestReplica, &E) -> Edited,
        invariant: impl Fn(&T, &[&E]) -> bool,
    ) -> Result<T, Counterexample<E>> {
        if let Some(mistake) = &self.mistake {
            return Err(Counterexample::new(Kind::Setup, mistake));
        }
        let mut whole = history.clone();
        whole.converge();
        let until = |end: usize, error| Counterexample {
            history: History {
                steps: whole.steps[..end].to_vec(),
            },
            ..error
        };
        let mut players: Vec<_> = (1..=REPLICAS)
            .map(|number| Player {
                replica: self.initial.fork(number),
                edits: BTreeMap::new(),
            })
            .collect();
        let mut document = self.checked(&players[0], &invariant)?;
        for (place, step) in whole.steps.iter().enumerate() {
            let checked = play(&mut players, place, step, &apply)
                .and_then(|player| self.checked(player, &invariant));
            document = checked.map_err(|error| until(place + 1, error))?;
        }
        let trees = Vec::from_iter(players.iter().map(|player| player.replica.to_json()));
        if trees.windows(2).any(|pair| pair[0] != pair[1]) {
            let message = format!("replicas with the same edits differ: {}", trees.join(" | "));
            return Err(until(
                whole.steps.len(),
                Counterexample::new(Kind::Diverged, message),
            ));
        }
        Ok(document)
    }

    fn prepare(mut self, change: impl FnOnce(&mut TestReplica) -> Edited) -> Self {
        let mistake = change(&mut self.initial).err();
        self.mistake = self.mistake.or(mistake.map(|error| error.to_string()));
        self
    }

    fn checked<E>(
        &self,
        player: &Player<'_, E>,
        invariant: impl Fn(&T, &[&E]) -> bool,
    ) -> Result<T, Counterexample<E>> {
        let number = player.replica.number();
        let document = player
            .replica
            .get_into(&self.path)
            .and_then(|document| document.ok_or_else(|| "it is missing or null".into()));
        let document = document.map_err(|error| {
            let tree = player.replica.to_json();
            Counterexample::new(
                Kind::Unreadable,
                format!("replica {number} cannot read its document: {error}. Its tree is {tree}"),
            )
        })?;
        if invariant(&document, &Vec::from_iter(player.edits.values().copied())) {
            return Ok(document);
        }
        Err(Counterexample::new(
            Kind::Invariant,
            format!("the invariant does not hold at replica {number}, which has {document:?}"),
        ))
    }
}

/// Returns the changed replica.
fn play<'p, 'h, E>(
    players: &'p mut [Player<'h, E>],
    place: usize,
    step: &'h HistoryStep<E>,
    apply: impl Fn(&mut TestReplica, &E) -> Edited,
) -> Result<&'p Player<'h, E>, Counterexample<E>> {
    let index = |number: &u8| usize::from(number - 1);
    match step {
        HistoryStep::Edit { replica, edit } => {
            let player = &mut players[index(replica)];
            apply(&mut player.replica, edit).map_err(|error| {
                Counterexample::new(
                    Kind::Refused,
                    format!("the edit of replica {replica} has failed: {error}"),
                )
            })?;
            player.edits.insert(place, edit);
            Ok(player)
        }
        HistoryStep::Merge { replica, from } => {
            let [player, other] = players
                .get_disjoint_mut([index(replica), index(from)])
                .map_err(|error| Counterexample::new(Kind::Setup, error))?;
            player.replica.merge(&other.replica);
            player.edits.extend(&other.edits);
            Ok(player)
        }
    }
}
