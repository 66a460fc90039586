//! The checks of a store, and the refusals that no caller has seen.

use std::collections::VecDeque;
use std::sync::Arc;

use dhlrs_clock::Time;
use dhlrs_wire::access::{Principal, PrincipalKind};
use dhlrs_wire::{Attribution, Problem, ProblemKind, REFUSED_PATHS_MAX, Refusal};

use crate::config::check::Check;
use crate::durable::session::SessionId;

/// The time for which the status reports a refused write of a rule or a trigger.
const REPORTED_MS: u64 = 24 * 3_600_000;

#[derive(Debug, Default)]
pub struct Checks {
    pub list: Vec<Check>,
    pub writer: CheckedWriter,
    /// The caller of the write that is being executed. `None`: the node itself writes.
    pub principal: Option<Arc<Principal>>,
    unseen: Option<Unseen>,
    /// The last refused records of forwards, each with its session and the text of its path.
    forwarded: VecDeque<(SessionId, String, Refusal)>,
}

/// The source of the write that is being executed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CheckedWriter {
    /// The node itself, or a caller that may write the whole store.
    #[default]
    Trusted,
    Scoped,
    Expiry,
}

#[derive(Debug)]
struct Unseen {
    count: u64,
    /// The monotonic time in ms of the last refusal.
    last_ms: u64,
    last: String,
}

impl Checks {
    /// Returns the value of `$user`: the subject of a JWT, or `KIND:NAME` as in the history. A subject that has the second
    /// form gets its kind too, so callers of two kinds never share a value.
    pub(crate) fn user(&self) -> Option<String> {
        let principal = self.principal.as_deref()?;
        let is_kind = |word| PrincipalKind::ALL.iter().any(|kind| kind.as_str() == word);
        let name = principal.name();
        if principal.kind() == PrincipalKind::Jwt
            && !name.split_once(':').is_some_and(|(word, _)| is_kind(word))
        {
            return Some(name.to_owned());
        }
        Attribution::new(Some(principal), None).principal
    }

    /// Records that a check has refused a record of a forward, whose later messages may be in flight already.
    pub fn note_forwarded(&mut self, session: SessionId, record: &str, refusal: &Refusal) {
        if self.earlier_refusal(session, record).is_none() {
            if self.forwarded.len() == REFUSED_PATHS_MAX {
                self.forwarded.pop_front();
            }
            (self.forwarded).push_back((session, record.to_owned(), refusal.clone()));
        }
    }

    pub(crate) fn earlier_refusal(&self, session: SessionId, record: &str) -> Option<&Refusal> {
        let mut refused = self.forwarded.iter();
        let (.., refusal) = refused.find(|(own, path, _)| *own == session && path == record)?;
        Some(refusal)
    }

    /// Records that a check has refused a record of a rule or a trigger.
    pub(crate) fn note_unseen(&mut self, now: Time, refusal: &Refusal) {
        self.unseen = Some(Unseen {
            count: self.recent(now).map_or(0, |unseen| unseen.count) + 1,
            last_ms: now.monotonic_ms,
            last: refusal.message().to_owned(),
        });
    }

    pub fn problem(&self, now: Time) -> Option<Problem> {
        let Unseen { count, last, .. } = self.recent(now)?;
        let message = format!(
            "changes from rules and triggers that failed a check: {count}. The last: {last}"
        );
        Some(Problem::new(ProblemKind::ChangesRefused, message))
    }

    fn recent(&self, now: Time) -> Option<&Unseen> {
        let unseen = self.unseen.as_ref();
        unseen.filter(|unseen| now.monotonic_ms < unseen.last_ms + REPORTED_MS)
    }
}
