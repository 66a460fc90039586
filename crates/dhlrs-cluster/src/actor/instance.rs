//! One running actor: its lock, its state and its methods.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use dhlrs_bag::Content;
use futures_util::FutureExt;
use tokio::time::timeout;

use crate::actor::context::{SCOPE, Scope};
use crate::actor::host::{Hosted, Hosts};
use crate::actor::mailbox::Mailbox;
use crate::actor::stored::{Stored, load_on_trial};
use crate::actor::{Actor, ActorAnswer, ActorCall, ActorId};
use crate::error::{ClusterError, ClusterErrorKind};
use crate::lock::Place;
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
        let Some(held) = Place::new(self.process.clone(), &self.id.lock_name())?
            .try_lock()
            .await?
        else {
            return Ok(());
        };
        let (mut stored, mut state) = Stored::load::<A>(held, &self.id.name)?;
        // Watch only the session. Checking the claim after every change of the store would add a
        // cost per actor.
        while let Some(Ok(Some(letter))) = stored
            .held
            .claim
            .while_alive(timeout(IDLE_TIME_MAX, self.mailbox.next()))
            .await
        {
            let _work = self.hosts.begin_work();
            let result = match letter.call.may_begin(self.process.phase()) {
                true => self
                    .execute(&mut stored, &mut state, &letter.call)
                    .await
                    .map(ActorAnswer::Done),
                false => Ok(ActorAnswer::NotHere),
            };
            self.mailbox.note_done();
            match result {
                Ok(answer) => letter.answer(answer),
                Err(error) => {
                    letter.fail(&error);
                    break;
                }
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
        let scope = Scope {
            hosts: self.hosts.clone(),
            hosted: self.hosted.clone(),
            actor: self.id.clone(),
            mailbox: self.mailbox.clone(),
            callers: call.callers.clone(),
        };
        let method = state
            .dispatch(&call.method, &call.arguments)
            .ok_or_else(|| refuse("does not exist at its host"))?;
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
        let content = Content::from_type(&*state)?;
        if !stored.is_changed(&content) {
            stored.confirm().await?;
            return Ok(result);
        }
        if let Some(Err(why)) = load_on_trial::<A>(&content) {
            return Err(refuse(&format!(
                "has produced a state that could not be loaded again, so the previous state is kept: {why}"
            )));
        }
        stored.save::<A>(content).await?;
        Ok(result)
    }
}
