//! Functions that rules call: code of this process, in tasks whose panics are errors.

use std::collections::BTreeMap;
use std::fmt;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use dhlrs_bag::Value;
use dhlrs_bag::formats::{text_to_json, value_to_json};
use dhlrs_engine::port::Input;
use dhlrs_path::StoreName;
use dhlrs_rules::{CALL_MS_MAX, Fields, Outcome};
use dhlrs_store::ErrandId;
use futures_util::future::BoxFuture;
use tokio::task::{Id, JoinSet};
use tokio::time::timeout;

/// The input that a rule passes to a function.
#[derive(Clone, Debug, PartialEq)]
pub struct FunctionCall {
    /// Identifies the call. A call that is repeated after an unknown outcome has the same key.
    pub key: String,
    /// The arguments by name, in the order of the rule.
    pub arguments: Vec<(String, Value)>,
}

/// Why a function has no answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FunctionError {
    message: String,
    is_final: bool,
    /// The pause that the function has asked for. `None`: the rules choose one.
    pause: Option<Duration>,
}

/// A function's code.
pub(crate) type Function =
    Arc<dyn Fn(FunctionCall) -> BoxFuture<'static, Result<String, FunctionError>> + Send + Sync>;

impl FunctionCall {
    /// The value of an argument.
    #[must_use]
    pub fn argument(&self, name: &str) -> Option<&Value> {
        let found = self.arguments.iter().find(|(known, _)| known == name);
        found.map(|(_, value)| value)
    }

    /// The call as one JSON object: `key`, then the arguments.
    #[must_use]
    pub fn to_json(&self) -> String {
        let mut text = format!("{{\"key\":{}", text_to_json(&self.key));
        for (name, value) in &self.arguments {
            text.push(',');
            text.push_str(&text_to_json(name));
            text.push(':');
            text.push_str(&value_to_json(value));
        }
        text.push('}');
        text
    }
}

impl FunctionError {
    /// The call is made again, after a pause.
    #[must_use]
    pub fn passing(message: impl Into<String>) -> Self {
        Self {
            message: message.into(),
            is_final: false,
            pause: None,
        }
    }

    /// The call is made again, and not before this pause is over. A pause counts as a day at most.
    #[must_use]
    pub fn retry_after(message: impl Into<String>, pause: Duration) -> Self {
        Self {
            pause: Some(pause),
            ..Self::passing(message)
        }
    }

    /// No call like this one will ever succeed.
    #[must_use]
    pub fn last(message: impl Into<String>) -> Self {
        Self {
            message: message.into(),
            is_final: true,
            pause: None,
        }
    }
}

impl fmt::Display for FunctionError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for FunctionError {}

#[derive(Default)]
pub(crate) struct FunctionTasks {
    functions: BTreeMap<String, Function>,
    tasks: JoinSet<Outcome>,
    running: BTreeMap<Id, (StoreName, ErrandId)>,
}

impl FunctionTasks {
    pub(crate) fn new(functions: BTreeMap<String, Function>) -> Self {
        Self {
            functions,
            ..Self::default()
        }
    }

    /// Starts a call. A store has a few under way at a time, so there is no limit here.
    pub(crate) fn start(
        &mut self,
        (store, errand): (StoreName, ErrandId),
        name: String,
        key: String,
        arguments: Fields,
    ) {
        let function = self.functions.get(&name).cloned();
        let arguments = arguments.into_iter();
        let call = FunctionCall {
            key,
            arguments: arguments
                .map(|(name, value)| (name.to_string(), value))
                .collect(),
        };
        // The code runs inside the task from its first line on, so that its panics stay there.
        let task = self.tasks.spawn(async move {
            let Some(function) = function else {
                let why = format!(
                    "this process has no function {name}: start it with --function {name}=PROGRAM"
                );
                return Outcome::NoAnswer { why: why.into() };
            };
            let answer = timeout(Duration::from_millis(CALL_MS_MAX), function(call)).await;
            match answer {
                Ok(Ok(answer)) => Outcome::Answered {
                    answer: answer.into(),
                },
                Ok(Err(error)) => {
                    let why = error.message.into();
                    match (error.is_final, error.pause.map(crate::clock::ms)) {
                        (true, _) => Outcome::Refused { why },
                        (false, Some(pause_ms)) => Outcome::RetryAfter { why, pause_ms },
                        (false, None) => Outcome::NoAnswer { why },
                    }
                }
                Err(_) => {
                    let why = format!("{name} did not answer within {CALL_MS_MAX} ms");
                    Outcome::NoAnswer { why: why.into() }
                }
            }
        });
        self.running.insert(task.id(), (store, errand));
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.tasks.is_empty()
    }

    /// Waits for a call to end; `None` if none runs. Dropping the future loses nothing.
    pub(crate) async fn next(&mut self) -> Option<Input> {
        loop {
            let (id, outcome) = match self.tasks.join_next_with_id().await? {
                Ok(ended) => ended,
                Err(error) => {
                    let why = "the function panicked".into();
                    (error.id(), Outcome::NoAnswer { why })
                }
            };
            if let Some((store, errand)) = self.running.remove(&id) {
                return Some(Input::Called {
                    store,
                    errand,
                    outcome,
                });
            }
        }
    }
}

/// Hides what a function's code really is.
pub(crate) fn function<F, R>(run: F) -> Function
where
    F: Fn(FunctionCall) -> R + Send + Sync + 'static,
    R: Future<Output = Result<String, FunctionError>> + Send + 'static,
{
    Arc::new(move |call| Box::pin(run(call)))
}
