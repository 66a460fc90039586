//! The cluster session: a bag node that shows that this process is alive.
//!
//! The process renews the session after a fifth of the session timeout. The process considers the session lost after
//! four fifths of the timeout, measured from when it sent the last acknowledged renewal. The session's TTL is the
//! whole timeout.

use std::sync::Arc;

use dhlrs_bag::{Attributes, BagNode, Edit, List, Snapshot, Value};
use dhlrs_node::StoreHandle;
use dhlrs_path::Path;
use dhlrs_store::cluster_layout::{MEMBER, session_path};
use dhlrs_wire::Ttl;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

use crate::error::{ClusterError, ClusterErrorKind};
use crate::layout::{attributes, random_label, set};
use crate::process::Process;
use crate::process::shard::RETRY_TIME;

const OFFERS: &str = "offers";
/// The member warns when this many new sessions in a row were not acknowledged in time. A normal election can delay a
/// few sessions, so a lower count is not reported.
const LATE_SESSIONS_MAX: u64 = 3;

/// An acknowledged session of this process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Session {
    pub(crate) label: Arc<str>,
}

impl Session {
    /// Returns the current session. Waits while the process has no session.
    pub(crate) async fn of(process: &Process) -> Result<Self, ClusterError> {
        let mut sessions = process.session.subscribe();
        let present = async { sessions.wait_for(Option::is_some).await.ok()?.clone() };
        tokio::select! {
            biased;
            _ = process.ended() => Err(ClusterError::closed()),
            session = present => session.ok_or_else(ClusterError::closed),
        }
    }

    /// Waits until this session is lost.
    pub(crate) async fn lost(&self, process: &Process) {
        let _ = process
            .session
            .subscribe()
            .wait_for(|present| present.as_ref() != Some(self))
            .await;
    }

    fn path(&self) -> Result<Path<'static>, ClusterError> {
        Ok(session_path(&self.label)?)
    }
}

/// Whether the process of this session may run actors of a type.
pub(crate) fn offers(session: BagNode<'_>, actor: &str) -> bool {
    offered(session).any(|offer| offer == actor)
}

/// The types of actors that the process of this session may run.
pub(crate) fn offered(session: BagNode<'_>) -> impl Iterator<Item = &str> {
    let offers = session.attribute(OFFERS).and_then(Value::as_list);
    offers.unwrap_or_default().iter().filter_map(Value::as_text)
}

/// Keeps a session alive, and starts a new session whenever the current session is lost.
pub(crate) async fn keep_session(process: Arc<Process>, store: StoreHandle) {
    let mut lost = None;
    let mut late_sessions = 0;
    loop {
        match begin(&process, &store, lost.as_ref()).await {
            Ok((session, sent)) => {
                late_sessions = 0;
                process.session.send_replace(Some(session.clone()));
                renew(&process, &store, &session, sent).await;
                process.session.send_replace(None);
                if process.claims.has_any() {
                    process.warn("the session of this process is lost, together with its locks and the queue items that it had taken");
                }
                lost = Some(session);
            }
            Err(error) if error.may_pass() => {
                late_sessions += 1;
                if late_sessions == LATE_SESSIONS_MAX {
                    process.warn(&format!(
                        "cannot begin a session, so locks, queues and actors are blocked: \
                         {}. If writes are that slow, raise the session timeout",
                        error.message()
                    ));
                }
                sleep(RETRY_TIME).await;
            }
            Err(error) => {
                process.warn(&format!("cannot begin a session: {error}"));
                sleep(process.session_timeout).await;
            }
        }
    }
}

/// Returns the session, and when its write was sent.
async fn begin(
    process: &Process,
    store: &StoreHandle,
    lost: Option<&Session>,
) -> Result<(Session, Instant), ClusterError> {
    // Wait for a leader first, because a write that waits for a leader would use up the new session's timeout.
    process.member().confirm().await;
    let (session, sent) = (
        Session {
            label: random_label()?.into(),
        },
        Instant::now(),
    );
    let mut edit = set(session.path()?, None, Some(account(process)?));
    if let Edit::Set { overwrite, .. } = &mut edit {
        *overwrite = true;
    }
    let mut edits = vec![edit.into()];
    if let Some(lost) = lost {
        edits.push(Edit::Remove { path: lost.path()? }.into());
    }
    store
        .transaction(edits)
        .with_ttl(session.path()?, Some(ttl_of(process)))
        .timeout(process.session_timeout * 2 / 5)
        .await?;
    Ok((session, sent))
}

/// Renews a session until it is lost.
async fn renew(
    process: &Process,
    store: &StoreHandle,
    session: &Session,
    mut acknowledged: Instant,
) {
    let (interval, lease) = (process.session_timeout / 5, process.session_timeout * 4 / 5);
    let mut offers = process.offers.subscribe();
    // An actor type may have been offered while the session was starting.
    let mut due = match offers.borrow().is_empty() {
        true => acknowledged + interval,
        false => acknowledged,
    };
    loop {
        tokio::select! {
            () = sleep_until(due) => {}
            _ = offers.changed() => {}
        }
        let (sent, deadline) = (Instant::now(), acknowledged + lease);
        let renewal = async {
            let write = store.set_attributes(session.path()?, account(process)?);
            let write = write.with_ttl(session.path()?, Some(ttl_of(process)));
            Ok::<_, ClusterError>(write.if_present().timeout(lease).await?)
        };
        if sent >= deadline {
            return;
        }
        match timeout_at(deadline, renewal).await {
            Ok(Ok(_)) => (acknowledged, due) = (sent, sent + interval),
            Ok(Err(error)) if error.kind() != ClusterErrorKind::Conflict => {
                due = Instant::now() + RETRY_TIME
            }
            _ => return,
        }
    }
}

fn ttl_of(process: &Process) -> Ttl {
    Ttl::new(process.session_timeout, true)
}

fn account(process: &Process) -> Result<Attributes, ClusterError> {
    let offers = process
        .offers
        .borrow()
        .iter()
        .map(|offer| Value::from(*offer))
        .collect();
    attributes([
        (MEMBER, format!("{:016x}", process.member().id()).into()),
        (
            OFFERS,
            Value::List(List::new(offers).map_err(ClusterError::bad_value)?),
        ),
    ])
}

/// Returns the local replica, once it contains all earlier writes of this process, including writes that no caller
/// awaits.
pub(crate) async fn flush_writes(process: &Process) -> Result<Snapshot, ClusterError> {
    let session = process
        .session
        .borrow()
        .clone()
        .ok_or_else(ClusterError::closed)?;
    let written = process
        .first
        .store
        .set_attributes(session.path()?, account(process)?)
        .if_present()
        .await?;
    Ok(process.first.copy_at(written.revision.number).await?.0)
}

/// Removes the session. The leader then removes the session's claims.
pub(crate) async fn end_session(process: &Process) -> Result<(), ClusterError> {
    if let Some(session) = process.session.send_replace(None) {
        process.first.store.remove(session.path()?).await?;
    }
    Ok(())
}
