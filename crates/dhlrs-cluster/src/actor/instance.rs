//! One running actor: its lock, its state and its methods.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use dhlrs_bag::{Bag, Content, Precondition};
use dhlrs_path::Path;
use dhlrs_wire::Revision;
use futures_util::FutureExt;
use tokio::time::timeout;

use crate::actor::context::{SCOPE, Scope};
use crate::actor::host::{Hosted, Hosts};
use crate::actor::mailbox::Mailbox;
use crate::actor::{Actor, ActorAnswer, ActorCall, ActorId};
use crate::error::{ClusterError, ClusterErrorKind};
use crate::layout::{ACTORS, Key, only_if, set, value_of};
use crate::lock::{Held, Place, fenced_error};
use crate::process::Process;

/// An actor without a call for this long is stopped.
const IDLE_TIME_MAX: Duration = Duration::from_secs(60);

pub(super) struct Instance {
    pub(super) process: Arc<Process>,
    pub(super) hosts: Arc<Hosts>,
    pub(super) hosted: Arc<Hosted>,
    pub(super) id: ActorId,
    pub(super) mailbox: Arc<Mailbox>,
}

impl Instance {
    /// Runs for as long as this process holds the actor's lock, and its calls succeed.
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
        // Only the session is watched: a look at the claim after each change of the store would cost each actor its share.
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

    /// Runs a method, and writes the state. After an error, the state is not the stored one.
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
                format!("was ended after {deadline:?}; the state is as it was before the call");
            let error = failure(ClusterErrorKind::OutcomeUnknown, &what);
            self.process.warn(error.message());
            return Err(error);
        };
        let result = result
            .map_err(|_| refuse("has panicked; the state is as it was before the call"))??;
        let content = Content::from_type(&*state)?;
        if let Some(why) = obstacle_to_loading::<A>(&content) {
            return Err(refuse(&format!(
                "has made a state that could not be loaded again, so the one before stays: {why}"
            )));
        }
        stored.save(content).await?;
        Ok(result)
    }
}

/// `None`: the content can be loaded, or the store refuses it anyway.
fn obstacle_to_loading<A: Actor>(content: &Content) -> Option<ClusterError> {
    let mut scratch = Bag::new();
    scratch.set("state", content.clone()).ok()?;
    value_of::<A>(scratch.root().child_at(0)?).err()
}

/// The place of an actor's state, and the lock that fences it.
struct Stored {
    held: Held,
    key: Key,
    path: Path<'static>,
    /// A revision at which the store had the actor's state. `None`: it had none.
    revision: Option<Revision>,
}

impl Stored {
    fn load<A: Actor>(held: Held, name: &str) -> Result<(Self, A), ClusterError> {
        let key = Key::of_text(name);
        let path = Path::from_labels([ACTORS, A::NAME, &key.label])?;
        // The local copy has the claim, and thus each write of the holders before.
        let (tree, revision) = held.claim.process.first.copy()?;
        let state: Option<A> = tree.stored_node(&path).map(value_of).transpose()?;
        let revision = state.as_ref().map(|_| revision);
        Ok((
            Self {
                held,
                key,
                path,
                revision,
            },
            state.unwrap_or_default(),
        ))
    }

    /// Fails if somebody else has changed the state.
    async fn save(&mut self, content: Content) -> Result<(), ClusterError> {
        let write = set(
            self.path.clone(),
            Some(content),
            Some(self.key.attributes()?),
        );
        let (store, fence) = (&self.held.claim.process.first.store, self.held.fence());
        let write = match self.revision {
            Some(revision) => store
                .transaction(vec![fence, write.into()])
                .guard(&self.path, revision),
            None => store.transaction(vec![fence, only_if(Precondition::Missing, write)]),
        };
        match write.await.map_err(|error| fenced_error(error, 1)) {
            // The method has run, and may have had effects beside its state. So the call must not simply be repeated.
            Err(error) if error.is_transient() || error.kind() == ClusterErrorKind::Closed => Err(
                ClusterError::caused_by(ClusterErrorKind::OutcomeUnknown, error),
            ),
            written => written.map(|written| self.revision = Some(written.revision)),
        }
    }
}
