//! Runs the functions that rules call. Each call runs in a task of this process, and a panic is returned as an error.

use std::collections::BTreeMap;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use dhlrs_bag::Value;
use dhlrs_bag::formats::text_to_json;
use dhlrs_engine::Input;
use dhlrs_expr::{Fields, FunctionOptions, Outcome, argument_to_json};
use dhlrs_path::StoreName;
use dhlrs_store::OutgoingId;
use futures_util::future::BoxFuture;
use tokio::sync::Semaphore;
use tokio::task::{AbortHandle, Id, JoinSet};
use tokio::time::timeout;
use tracing::{Instrument, debug, info_span};

/// The input that a rule passes to a function.
#[derive(Clone, Debug, PartialEq)]
pub struct FunctionCall {
    /// The idempotency key of the call. A call that is retried after an unknown outcome has the same key.
    pub key: String,
    /// The named arguments, in the order in which the rule lists them.
    pub arguments: Vec<(String, Value)>,
}

/// The error of a failed function call.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct FunctionError {
    message: String,
    retry: Retry,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Retry {
    Never,
    /// The rule store chooses the delay.
    Soon,
    /// The function has requested this delay.
    After(Duration),
    /// Like `Soon`, but the function works for other recipients.
    Unreceived,
}

type Code = dyn Fn(FunctionCall) -> BoxFuture<'static, Result<String, FunctionError>> + Send + Sync;

/// A function that is registered in this process.
#[derive(Clone)]
pub struct Function {
    code: Arc<Code>,
    /// The timeout, the attempts and the order of its calls.
    pub options: FunctionOptions,
    /// Enforces the limit of calls in flight across all rule stores. Each store also enforces the limit separately.
    permits: Arc<Semaphore>,
}

impl FunctionCall {
    pub(crate) fn new(key: String, arguments: Fields) -> Self {
        let arguments = arguments
            .into_iter()
            .map(|(name, value)| (name.to_string(), value));
        Self {
            key,
            arguments: arguments.collect(),
        }
    }

    /// The value of an argument. An object or a nested list is opaque here: read it from [`to_json`](Self::to_json).
    #[must_use]
    pub fn argument(&self, name: &str) -> Option<&Value> {
        let found = self.arguments.iter().find(|(known, _)| known == name);
        found.map(|(_, value)| value)
    }

    /// Returns the id of the call's trace, as 32 hexadecimal digits. The id is derived from the key, so all attempts
    /// are in one trace.
    #[must_use]
    pub fn trace_id(&self) -> String {
        self.hash()[..32].to_owned()
    }

    /// The value of the W3C header `traceparent`, for the requests that the function makes.
    #[must_use]
    pub fn traceparent(&self) -> String {
        let hash = self.hash();
        format!("00-{}-{}-01", &hash[..32], &hash[32..48])
    }

    fn hash(&self) -> String {
        blake3::hash(self.key.as_bytes()).to_string()
    }

    /// Formats the call as one JSON object: `key`, then the arguments.
    #[must_use]
    pub fn to_json(&self) -> String {
        let mut text = format!("{{\"key\":{}", text_to_json(&self.key));
        for (name, value) in &self.arguments {
            text.push(',');
            text.push_str(&text_to_json(name));
            text.push(':');
            text.push_str(&argument_to_json(value));
        }
        text.push('}');
        text
    }
}

impl FunctionError {
    /// A transient error: the call is retried after a pause.
    #[must_use]
    pub fn passing(message: impl Into<String>) -> Self {
        Self {
            message: message.into(),
            retry: Retry::Soon,
        }
    }

    /// A transient error: the call is retried no sooner than after this pause, which is capped at
    /// one day.
    #[must_use]
    pub fn retry_after(message: impl Into<String>, pause: Duration) -> Self {
        Self {
            retry: Retry::After(pause),
            ..Self::passing(message)
        }
    }

    /// A permanent error: retrying the call cannot succeed.
    #[must_use]
    pub fn last(message: impl Into<String>) -> Self {
        Self {
            message: message.into(),
            retry: Retry::Never,
        }
    }

    /// The recipient of this call is absent. The call is retried, and other calls do not pause.
    #[doc(hidden)]
    pub fn unreceived(message: String) -> Self {
        Self {
            message,
            retry: Retry::Unreceived,
        }
    }
}

#[derive(Default)]
pub(crate) struct FunctionTasks {
    functions: BTreeMap<String, Function>,
    tasks: JoinSet<Outcome>,
    running: BTreeMap<Id, Running>,
}

struct Running {
    store: StoreName,
    outgoing: OutgoingId,
    key: String,
    task: AbortHandle,
}

impl FunctionTasks {
    pub(crate) fn new(functions: BTreeMap<String, Function>) -> Self {
        Self {
            functions,
            ..Self::default()
        }
    }

    pub(crate) fn has(&self, name: &str) -> bool {
        self.functions.contains_key(name)
    }

    /// Starts a call of a registered function. Each store limits its calls in flight.
    pub(crate) fn start(
        &mut self,
        (store, outgoing): (StoreName, OutgoingId),
        name: String,
        call: FunctionCall,
    ) {
        let Some(function) = self.functions.get(&name).cloned() else {
            return;
        };
        // A store that reopens starts its pending calls again. A second attempt would let the first land after later calls.
        let mut running = self.running.values_mut();
        if let Some(first) = running.find(|own| own.key == call.key && own.store == store) {
            first.outgoing = outgoing;
            return;
        }
        let key = call.key.clone();
        let span = info_span!(target: "dhlrs::rules", "reaction", %store, function = %name, trace_id = %call.trace_id());
        // Call the function inside the task, so that even a panic before its first `await` is confined to the task.
        let attempt = async move {
            let outcome = function.call(&name, call).await;
            debug!(target: "dhlrs::rules", has_answer = matches!(outcome, Outcome::Answered { .. }), "the call has ended");
            outcome
        };
        let task = self.tasks.spawn(attempt.instrument(span));
        self.running.insert(
            task.id(),
            Running {
                store,
                outgoing,
                key,
                task,
            },
        );
    }

    /// Cancels the calls of the stores for which `is_deposed` is true.
    pub(crate) fn cancel(&self, is_deposed: impl Fn(&StoreName) -> bool) {
        for running in self.running.values().filter(|own| is_deposed(&own.store)) {
            running.task.abort();
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.tasks.is_empty()
    }

    /// Waits for a call to finish. Returns `None` if no call is running. This method is cancel safe.
    pub(crate) async fn next(&mut self) -> Option<Input> {
        loop {
            let (id, outcome) = match self.tasks.join_next_with_id().await? {
                Ok(ended) => ended,
                Err(error) => {
                    let why = if error.is_panic() {
                        "the function panicked"
                    } else {
                        "the node no longer reacts"
                    };
                    let why = why.into();
                    (error.id(), Outcome::NoAnswer { why })
                }
            };
            if let Some(Running {
                store, outgoing, ..
            }) = self.running.remove(&id)
            {
                return Some(Input::Called {
                    store,
                    outgoing,
                    outcome,
                });
            }
        }
    }
}

impl Function {
    /// Wraps the code that answers each call.
    pub fn new<F, R>(options: FunctionOptions, run: F) -> Self
    where
        F: Fn(FunctionCall) -> R + Send + Sync + 'static,
        R: Future<Output = Result<String, FunctionError>> + Send + 'static,
    {
        Self {
            code: Arc::new(move |call| Box::pin(run(call))),
            options,
            permits: Arc::new(Semaphore::new(options.calls_max())),
        }
    }

    async fn call(&self, name: &str, call: FunctionCall) -> Outcome {
        let _permit = self.permits.acquire().await;
        let timeout_ms = self.options.call_ms_max();
        let answer = timeout(Duration::from_millis(timeout_ms), (self.code)(call)).await;
        match answer {
            Ok(Ok(answer)) => Outcome::Answered {
                answer: answer.into(),
            },
            Ok(Err(error)) => {
                let why = error.message.into();
                match error.retry {
                    Retry::Never => Outcome::Refused { why },
                    Retry::Soon => Outcome::NoAnswer { why },
                    Retry::After(pause) => Outcome::RetryAfter {
                        why,
                        pause_ms: crate::clock::ms(pause),
                    },
                    Retry::Unreceived => Outcome::Unreceived { why },
                }
            }
            Err(_) => {
                let why = format!("{name} did not answer within {timeout_ms} ms");
                Outcome::NoAnswer { why: why.into() }
            }
        }
    }
}
