//! Request sessions: each write is applied once, in the order in which its source has numbered the writes.
//!
//! Log records open and close sessions, and the record of a write holds its counter and its answer. So the table is the
//! same after a restart. If there are too many sessions, the session to evict depends only on these records, never on a
//! clock.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use dhlrs_path::NodeName;

use crate::config::FORWARDS_MAX;
use crate::durable::answer::only_skipped;
use crate::durable::session::{Opener, Session, SessionId, SessionImage};

/// The maximum number of answers kept for one session.
pub const SESSION_ANSWERS_MAX: usize = 1_024;
/// A session remembers for this many writes that a batch has skipped edits. That exceeds the window of a forward, which
/// must learn of each refusal even if it has lost the answers.
const SESSION_SKIPS_WRITES_MAX: usize = 20_000;
/// The maximum number of sessions per source: the source's own sessions, and the sessions of its forwards to this
/// store. If the session of a forward is dropped, the forward sends its unanswered messages twice.
pub const SOURCE_SESSIONS_MAX: usize = 4 + 2 * FORWARDS_MAX;
/// The maximum number of sessions opened through one neighbour.
pub const NEIGHBOUR_SESSIONS_MAX: usize = 1_024;
/// The maximum number of sessions per store.
pub const STORE_SESSIONS_MAX: usize = 10_000;
/// The maximum number of bytes of kept answers in all sessions together. Over the limit, the longest idle sessions lose
/// their answers first.
pub const STORE_ANSWER_BYTES_MAX: usize = 64 << 20;

/// The result of checking a request's counter.
#[derive(Debug, PartialEq, Eq)]
pub enum Verdict {
    /// The request has the next expected counter, and must be validated.
    Next,
    /// The request was applied before. This is its answer, and the commit group that the answer is released with.
    Kept { answer: Vec<u8>, commit_group: u64 },
    /// The request was applied before, and its answer is no longer kept.
    Forgotten,
    /// An earlier counter is missing, or the counter is 0.
    OutOfOrder { expected: u64 },
    /// The source has no such session.
    Unknown,
}

/// All sessions of a store.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Sessions {
    by_id: BTreeMap<SessionId, Session>,
    by_use: BTreeMap<u64, SessionId>,
    by_source: BTreeMap<String, usize>,
    by_neighbour: BTreeMap<[u8; 32], usize>,
    uses: u64,
    answer_bytes: usize,
    /// The sessions that were open during a power cut, which may have lost acknowledged counters.
    pub(crate) interrupted: BTreeSet<SessionId>,
}

impl Sessions {
    pub fn len(&self) -> usize {
        self.by_id.len()
    }

    /// Checks `counter` in a session of `source`. `O(log n)`.
    pub fn validate(&self, session: &SessionId, source: &NodeName, counter: u64) -> Verdict {
        let Some(session) = self.of(session, source) else {
            return Verdict::Unknown;
        };
        let expected = session.last_counter + 1;
        if counter == expected {
            return Verdict::Next;
        }
        if counter > expected || counter == 0 {
            return Verdict::OutOfOrder { expected };
        }
        let back = usize::try_from(session.last_counter - counter).unwrap_or(usize::MAX);
        match session.answers.iter().nth_back(back) {
            Some((commit_group, answer)) if !answer.is_empty() => Verdict::Kept {
                answer: answer.clone(),
                commit_group: *commit_group,
            },
            _ => Verdict::Forgotten,
        }
    }

    /// Whether `source` has opened this session.
    pub fn knows(&self, session: &SessionId, source: &NodeName) -> bool {
        self.of(session, source).is_some()
    }

    fn of(&self, session: &SessionId, source: &NodeName) -> Option<&Session> {
        let session = self.by_id.get(session)?;
        (session.opener.source == source.as_str()).then_some(session)
    }

    /// Opens a session. If this exceeds a session limit, evicts the session under that limit that has been idle
    /// longest.
    pub fn open(&mut self, id: SessionId, opener: Opener) {
        if self.by_id.contains_key(&id) {
            return;
        }
        if self.by_source.get(&opener.source).copied().unwrap_or(0) >= SOURCE_SESSIONS_MAX {
            self.drop_longest_idle(|session| session.opener.source == opener.source);
        }
        if let Some(key) = &opener.neighbour
            && self.by_neighbour.get(key).copied().unwrap_or(0) >= NEIGHBOUR_SESSIONS_MAX
        {
            self.drop_longest_idle(|session| session.opener.neighbour == opener.neighbour);
        }
        if self.by_id.len() >= STORE_SESSIONS_MAX {
            self.drop_longest_idle(|_| true);
        }
        *self.by_source.entry(opener.source.clone()).or_default() += 1;
        if let Some(key) = opener.neighbour {
            *self.by_neighbour.entry(key).or_default() += 1;
        }
        let used = self.next_use();
        self.by_use.insert(used, id);
        let answers = VecDeque::new();
        self.by_id.insert(
            id,
            Session {
                opener,
                last_counter: 0,
                answers,
                used,
            },
        );
    }

    pub(crate) fn interrupt_all(&mut self) {
        self.interrupted.extend(self.by_id.keys());
    }

    /// Closes a session. Does nothing if there is no such session.
    pub fn close(&mut self, id: &SessionId) {
        let Some(session) = self.by_id.remove(id) else {
            return;
        };
        self.by_use.remove(&session.used);
        self.interrupted.remove(id);
        self.answer_bytes -= session
            .answers
            .iter()
            .map(|(_, answer)| answer.len())
            .sum::<usize>();
        let source = &session.opener.source;
        if let Some(count) = self.by_source.get_mut(source) {
            *count -= 1;
            if *count == 0 {
                self.by_source.remove(source);
            }
        }
        if let Some(key) = &session.opener.neighbour
            && let Some(count) = self.by_neighbour.get_mut(key)
        {
            *count -= 1;
            if *count == 0 {
                self.by_neighbour.remove(key);
            }
        }
    }

    /// Records the answer to `counter`, which was validated in `commit_group`.
    pub fn answered(&mut self, id: &SessionId, counter: u64, answer: Vec<u8>, commit_group: u64) {
        let used = self.next_use();
        let Some(session) = self.by_id.get_mut(id) else {
            return;
        };
        if counter != session.last_counter + 1 {
            return;
        }
        self.by_use.remove(&session.used);
        self.by_use.insert(used, *id);
        session.used = used;
        session.last_counter = counter;
        self.answer_bytes += answer.len();
        session.answers.push_back((commit_group, answer));
        let answers = &mut session.answers;
        if let Some((_, old)) = answers.iter_mut().nth_back(SESSION_ANSWERS_MAX) {
            self.answer_bytes -= old.len();
            *old = only_skipped(old);
            self.answer_bytes += old.len();
        }
        while answers.len() > SESSION_ANSWERS_MAX
            && (answers[0].1.is_empty() || answers.len() > SESSION_SKIPS_WRITES_MAX)
            && let Some((_, dropped)) = answers.pop_front()
        {
            self.answer_bytes -= dropped.len();
        }
        self.forget_answers_over_the_limit(id);
    }

    /// Undoes [`answered`](Self::answered), if `counter` is the last counter of its session.
    pub fn take_back(&mut self, id: &SessionId, counter: u64) {
        let session = self.by_id.get_mut(id);
        let Some(session) = session.filter(|session| session.last_counter == counter) else {
            return;
        };
        session.last_counter -= 1;
        if let Some((_, answer)) = session.answers.pop_back() {
            self.answer_bytes -= answer.len();
        }
    }

    /// Drops answers over the limit, starting with the longest idle sessions. The session in use keeps its answers.
    fn forget_answers_over_the_limit(&mut self, in_use: &SessionId) {
        if self.answer_bytes <= STORE_ANSWER_BYTES_MAX {
            return;
        }
        for id in self.by_use.values() {
            if self.answer_bytes <= STORE_ANSWER_BYTES_MAX {
                return;
            }
            if id == in_use {
                continue;
            }
            if let Some(session) = self.by_id.get_mut(id) {
                let bytes: usize = session.answers.iter().map(|(_, answer)| answer.len()).sum();
                self.answer_bytes -= bytes;
                session.answers.clear();
            }
        }
    }

    fn drop_longest_idle(&mut self, among: impl Fn(&Session) -> bool) {
        let found = self
            .by_use
            .values()
            .find(|id| self.by_id.get(*id).is_some_and(&among));
        if let Some(id) = found.copied() {
            self.close(&id);
        }
    }

    fn next_use(&mut self) -> u64 {
        self.uses += 1;
        self.uses
    }

    /// Returns every session for a checkpoint, the longest idle first.
    pub(crate) fn images(&self) -> impl Iterator<Item = SessionImage> + '_ {
        self.by_use.values().filter_map(|id| {
            let mut session = self.by_id.get(id)?.clone();
            for (commit_group, _) in &mut session.answers {
                *commit_group = 0;
            }
            Some(SessionImage { id: *id, session })
        })
    }

    /// Restores a session from a checkpoint. Call it for the longest idle session first.
    pub fn restore(&mut self, image: SessionImage) {
        let SessionImage { id, session } = image;
        self.open(id, session.opener.clone());
        if let Some(opened) = self.by_id.get_mut(&id) {
            self.answer_bytes += session
                .answers
                .iter()
                .map(|(_, answer)| answer.len())
                .sum::<usize>();
            opened.last_counter = session.last_counter;
            opened.answers = session.answers;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn opener(source: usize) -> Opener {
        Opener {
            source: format!("m/{source}"),
            neighbour: Some([7; 32]),
        }
    }

    fn id(n: u8) -> SessionId {
        [n; 16]
    }

    impl Sessions {
        fn validated(&self, session: &SessionId, counter: u64) -> Verdict {
            self.validate(session, &"m/1".parse().unwrap(), counter)
        }
    }

    const MAX: u8 = SOURCE_SESSIONS_MAX as u8;

    #[test]
    fn counts_in_order_and_keeps_the_answers() {
        let mut sessions = Sessions::default();
        assert_eq!(sessions.validated(&id(1), 1), Verdict::Unknown);
        sessions.open(id(1), opener(1));
        assert_eq!(sessions.validated(&id(1), 1), Verdict::Next);
        assert_eq!(
            sessions.validated(&id(1), 2),
            Verdict::OutOfOrder { expected: 1 }
        );
        sessions.answered(&id(1), 1, vec![9], 4);
        assert_eq!(
            sessions.validated(&id(1), 1),
            Verdict::Kept {
                answer: vec![9],
                commit_group: 4
            }
        );
        assert_eq!(
            sessions.validated(&id(1), 0),
            Verdict::OutOfOrder { expected: 2 }
        );
    }

    #[test]
    fn forgets_the_oldest_answer_but_not_that_it_was_given() {
        let mut sessions = Sessions::default();
        sessions.open(id(1), opener(1));
        let last = SESSION_ANSWERS_MAX as u64 + 1;
        for counter in 1..=last {
            sessions.answered(&id(1), counter, vec![1], counter);
        }
        assert_eq!(sessions.validated(&id(1), 1), Verdict::Forgotten);
        assert_eq!(
            sessions.validated(&id(1), 2),
            Verdict::Kept {
                answer: vec![1],
                commit_group: 2
            }
        );
    }

    #[test]
    fn one_session_of_a_source_too_many_drops_its_longest_idle() {
        let mut sessions = Sessions::default();
        for n in 1..=MAX {
            sessions.open(id(n), opener(1));
        }
        sessions.answered(&id(1), 1, vec![], 1);
        sessions.open(id(MAX + 1), opener(1));
        assert_eq!(sessions.validated(&id(2), 1), Verdict::Unknown);
        assert_eq!(sessions.validated(&id(1), 2), Verdict::Next);
        assert_eq!(sessions.len(), SOURCE_SESSIONS_MAX);
    }

    #[test]
    fn a_checkpoint_restores_the_table_and_its_order_of_idleness() {
        let mut sessions = Sessions::default();
        for n in 1..=MAX {
            sessions.open(id(n), opener(1));
        }
        sessions.answered(&id(1), 1, vec![3], 1);
        let mut restored = Sessions::default();
        for image in sessions.images() {
            restored.restore(image);
        }
        assert_eq!(
            restored.validated(&id(1), 1),
            Verdict::Kept {
                answer: vec![3],
                commit_group: 0
            }
        );
        for sessions in [&mut sessions, &mut restored] {
            sessions.open(id(MAX + 1), opener(1));
            assert_eq!(sessions.validated(&id(2), 1), Verdict::Unknown);
            assert_eq!(sessions.validated(&id(1), 2), Verdict::Next);
        }
    }
}
