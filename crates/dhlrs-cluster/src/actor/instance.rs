//! One running actor: its lock, its state and its methods.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use dhlrs_bag::document::Document;
use futures_util::FutureExt;
use tokio::time::timeout;

use crate::actor::context::{SCOPE, Scope};
use crate::actor::effects::Effects;
use crate::actor::host::{Hosted, Hosts};
use crate::actor::mailbox::Mailbox;
use crate::actor::stored::Stored;
use crate::actor::{Actor, ActorAnswer, ActorCall, ActorId, DELETE, Mismatch};
use crate::error::{ClusterError, ClusterErrorKind};
use crate::layout::values::reload;
use crate::lock::LockBag;
use crate::mutex::lock;
use crate::process::Process;

/// The host stops an actor that receives no call for this long.
const IDLE_TIME_MAX: Duration = Duration::from_secs(60);

pub(super) struct Instance {
    pub(super) process: Arc<Process>,
    pub(super) hosts: Arc<Hosts>,
    pub(super) hosted: Arc<Hosted>,
    pub(super) id: ActorId,
    pub(super) mailbox: Arc<Mailbox>,
}

impl Instance {
    /// Runs for as long as this process holds the actor's lock, and the actor's calls succeed.
    pub(super) async fn run<A: Actor>(self) {
        let failure = self.serve::<A>().await.err();
        self.mailbox.close(
            failure
                .as_ref()
                .filter(|error| error.kind() == ClusterErrorKind::BadValue),
        );
    }

    async fn serve<A: Actor>(&self) -> Result<(), ClusterError> {
        let Some(held) = LockBag::new(self.process.clone(), &self.id.lock_name())?
            .try_lock()
            .await?
        else {
            return Ok(());
        };
        let mut stored = Stored::new::<A>(held, &self.id.name)?;
        let mut loaded = stored.load::<A>();
        // Watch only the session. Checking the claim after every change of the store would add a
        // cost per actor.
        while let Some(Ok(Some(letter))) = stored
            .held
            .claim
            .while_alive(timeout(IDLE_TIME_MAX, self.mailbox.next()))
            .await
        {
            let _work = self.hosts.begin_work();
            let call = &letter.call;
            let result = match &mut loaded {
                _ if !call.may_begin(self.process.phase()) => Ok(ActorAnswer::NotHere),
                // A state that no program can load can still be deleted.
                _ if call.method == DELETE => stored
                    .delete(Vec::new())
                    .await
                    .map(|()| ActorAnswer::Done("null".to_owned())),
                Ok(state) => self
                    .execute(&mut stored, state, call)
                    .await
                    .map(ActorAnswer::Done),
                Err(error) => Err(ClusterError::bad_value(Mismatch(
                    error.message().to_owned(),
                ))),
            };
            self.mailbox.note_done();
            match result {
                Ok(answer) => letter.answer(answer),
                Err(error) if error.get_ref().is_some_and(|cause| cause.is::<Mismatch>()) => {
                    // The caller asks another host at once, so that no other call takes the lock back.
                    drop(stored.held.release().await);
                    letter.pass_on(&error);
                    // A state that cannot be loaded fails the waiting calls too.
                    self.mailbox.close(loaded.is_err().then_some(&error));
                    break;
                }
                Err(error) => {
                    letter.fail(&error);
                    break;
                }
            }
            if stored.is_deleted() {
                break;
            }
        }
        Ok(())
    }

    /// Runs a method, and saves its changes. After an error, the state in memory may differ from
    /// the stored state.
    async fn execute<A: Actor>(
        &self,
        stored: &mut Stored,
        state: &mut A,
        call: &ActorCall,
    ) -> Result<String, ClusterError> {
        let failure = |kind, what: &str| {
            ClusterError::new(
                kind,
                format!("the method {} of the actor {} {what}", call.method, self.id),
            )
        };
        let refuse = |what: &str| failure(ClusterErrorKind::BadValue, what);
        let effects = Arc::default();
        let scope = Scope {
            effects: Arc::clone(&effects),
            hosts: self.hosts.clone(),
            hosted: self.hosted.clone(),
            actor: self.id.clone(),
            mailbox: self.mailbox.clone(),
            callers: call.callers.clone(),
        };
        let method = state
            .dispatch(&call.method, &call.arguments)
            .ok_or_else(|| {
                ClusterError::bad_value(Mismatch(
                    refuse("does not exist in the process that hosts the actor").to_string(),
                ))
            })?;
        let deadline = self.hosted.options.deadline.unwrap_or(Duration::MAX);
        let Ok(result) = timeout(
            deadline,
            SCOPE.scope(scope, AssertUnwindSafe(method).catch_unwind()),
        )
        .await
        else {
            let what =
                format!("was cancelled after {deadline:?}; the state is as it was before the call");
            let error = failure(ClusterErrorKind::OutcomeUnknown, &what);
            self.process.warn(error.message());
            return Err(error);
        };
        let result = result
            .map_err(|_| refuse("has panicked; the state is as it was before the call"))??;
        let mut effects: Effects = std::mem::take(&mut *lock(&effects));
        if let Some(error) = effects.failure.take() {
            return Err(error);
        }
        let is_read_only = A::is_read_only(&call.method);
        if is_read_only && !effects.is_empty() {
            return Err(refuse(
                "is marked #[read_only], so it cannot push a job or delete the actor",
            ));
        }
        if effects.deletes {
            stored.delete(effects.jobs).await?;
            return Ok(result);
        }
        let after = (!is_read_only || stored.has_random_default())
            .then(|| Document::from_type(&*state))
            .transpose()?;
        // A default may depend on the time or on the program's version, so it is stored even if the call has kept it.
        let completes = !stored.is_whole() && A::is_changing(&call.method);
        let Some(after) = after.filter(|after| completes || stored.is_changed(after)) else {
            stored.keep(effects.jobs).await?;
            return Ok(result);
        };
        if let Some(Err(why)) = reload::<A>(&after) {
            return Err(refuse(&format!(
                "has produced a state that could not be loaded again, so the previous state is kept: {why}"
            )));
        }
        stored.save::<A>(after, effects.jobs).await?;
        Ok(result)
    }
}
