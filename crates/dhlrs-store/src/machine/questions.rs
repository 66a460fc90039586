//! Answers the polls of mirrors.

use dhlrs_clock::Time;
use dhlrs_path::Path;
use dhlrs_store_core::planted::MirrorFault;
use dhlrs_store_core::port::{Output, Outputs};
use dhlrs_store_core::request::{Caller, RequestId};
use dhlrs_store_core::serving::questions::{Question, RegionRows};
use dhlrs_store_core::state::State;
use dhlrs_wire::{ChangesAnswer, Incarnation, Refusal, RefusalKind, Reply, Revision, WritePurpose};

use crate::kinds::Kind;
use crate::kinds::strong::read_barrier::Held;
use crate::machine::upstream::Upstreams;
use crate::serving::Serving;
#[cfg(feature = "rules")]
use dhlrs_store_rules::has_stopped_rule;

/// The changes that answer a poll.
struct Changed {
    rows: RegionRows,
    /// The revision that the rows lead to.
    revision: u64,
    is_restore: bool,
}

/// Answers polls from the published tree, or keeps them until it changes.
pub(crate) struct Polls<'a> {
    pub(crate) state: &'a State,
    pub(crate) serving: &'a mut Serving,
    pub(crate) kind: &'a mut Kind,
}

impl Polls<'_> {
    const fn upstreams(&self) -> Upstreams<'_> {
        Upstreams::new(self.state, self.serving, self.kind)
    }

    pub(crate) fn take_question(
        &mut self,
        now: Time,
        id: RequestId,
        caller: Caller,
        (path, since): (Path<'static>, Option<Revision>),
        out: &mut Outputs,
    ) {
        let refuse = |kind, message: String| Output::Answer {
            id,
            result: Err(Refusal::new(kind, message)),
        };
        if !path.labels_only() || path.query().is_some() {
            let message = format!("{path}: the path of a mirror must consist of labels");
            return out.push(refuse(RefusalKind::Invalid, message));
        }
        let watches_max = self.serving.watches.len_max;
        if self.serving.watches.len() + self.serving.questions.waiting.len() >= watches_max {
            let message =
                format!("the store has reached its limit of {watches_max} watches and mirrors");
            return out.push(refuse(RefusalKind::Overloaded, message));
        }
        self.serving.warn_of_derived(Some(&path), out);
        self.serving.questions.is_polled = true;
        let mut question = Question {
            caller,
            path,
            since,
            came_ms: now.monotonic_ms,
        };
        if self.why_no_answer(now, &question).is_some()
            || !self
                .changed_rows(&question)
                .is_some_and(|changed| changed.rows.is_done())
        {
            return self.end_wait(now, id, question, out);
        }
        question.since = Some(self.state.revision());
        self.serving.questions.waiting.insert(id, question);
    }

    /// Answers the polls that have waited for long enough.
    pub(crate) fn end_due_waits(&mut self, now: Time, out: &mut Outputs) {
        while (self.serving.questions.next_deadline_ms()).is_some_and(|at| at <= now.monotonic_ms)
            && let Some((id, question)) = self.serving.questions.waiting.pop_first()
        {
            self.end_wait(now, id, question, out);
        }
    }

    /// Answers a mirror's poll. A strong store first confirms that it has all committed writes.
    pub(crate) fn end_wait(
        &mut self,
        now: Time,
        id: RequestId,
        question: Question,
        out: &mut Outputs,
    ) {
        let held_ms = now.monotonic_ms.saturating_sub(question.came_ms);
        match self.kind.strong_mut() {
            Some(own) => own
                .confirming
                .hold(id, Held::Question(question, held_ms), out),
            None => self.answer_question(now, id, (question, held_ms), out),
        }
    }

    pub(crate) fn answer_question(
        &mut self,
        now: Time,
        id: RequestId,
        (question, held_ms): (Question, u64),
        out: &mut Outputs,
    ) {
        let mirrors = self.upstreams().mirrors_behind(&question.path);
        if let Some(why) = self.why_no_answer(now, &question) {
            let reply = Reply::NoChangesYet { why, mirrors };
            return out.push(Output::Answer {
                id,
                result: Ok(reply),
            });
        }
        let changed = self.changed_rows(&question);
        let published = &self.state.published;
        let number = changed
            .as_ref()
            .map_or(published.revision, |own| own.revision);
        let answer = ChangesAnswer {
            revision: Revision {
                number,
                ..self.state.revision()
            },
            has_more: number < published.revision,
            is_restore: changed.as_ref().is_some_and(|own| own.is_restore),
            origin: self.origin(),
            is_strong: self.kind.strong().is_some(),
            is_refilled: self.upstreams().is_refilled(now, &question.path),
            is_full: changed.is_none(),
            held_ms,
            age_ms: self
                .upstreams()
                .up_to_date_at(&question.path)
                .map_or(0, |time| time.age_ms(now)),
            mirrors,
            page: {
                let full = || RegionRows::full(published.tree.clone(), question.path);
                let rows = changed.map_or_else(full, |own| own.rows);
                self.serving
                    .reads
                    .first_changes(now, &question.caller, rows)
            },
        };
        let reply = Reply::Changes(Box::new(answer));
        out.push(Output::Answer {
            id,
            result: Ok(reply),
        });
    }

    /// Returns the changes since the poll's revision, up to the next beginning or end of a restore. `None`: the mirror
    /// needs a full copy.
    fn changed_rows(&self, question: &Question) -> Option<Changed> {
        let since = question.since.filter(|since| {
            since.number <= self.state.published.revision && self.state.head.has_revision(*since)
        })?;
        let skipped = usize::from(MirrorFault::SinceTooHigh.is_planted());
        let published = &self.state.published;
        let ends = self.serving.questions.restores.iter().flatten();
        let ends = ends
            .map(|(revision, tree)| (*revision, tree))
            .filter(|end| end.0 > since.number);
        let mut from = since.number;
        for (revision, tree) in ends.chain([(published.revision, &published.tree)]) {
            let mut is_restore = true;
            let revisions = self.serving.watches.after(from)?.skip(skipped);
            let revisions = revisions
                .take_while(|own| own.meta.revision <= revision)
                .inspect(|own| {
                    is_restore &=
                        WritePurpose::of(own.meta.reason.as_deref()) == WritePurpose::QuietRestore;
                });
            let rows = RegionRows::changed(tree.clone(), &question.path, revisions);
            if !rows.is_done() || revision == published.revision {
                return Some(Changed {
                    rows,
                    revision,
                    is_restore,
                });
            }
            from = revision;
        }
        None
    }

    /// Returns the incarnation by which a mirror recognises this store. `None`: the store has no log.
    fn origin(&self) -> Option<Incarnation> {
        let head = &self.state.head;
        self.state
            .config
            .logged
            .then(|| head.lineage.origin.unwrap_or(head.incarnation()))
    }

    /// Returns why a mirror must not copy the published tree, or `None` if copying is allowed.
    fn why_no_answer(&self, now: Time, question: &Question) -> Option<String> {
        let address = &self.state.address;
        let why = match &*self.kind {
            _ if !self.state.is_open() => return Some(self.state.why_unavailable()),
            Kind::Mirror(_) if !self.kind.is_complete(self.state) => {
                "is a mirror without a complete copy"
            }
            #[cfg(feature = "rules")]
            Kind::RuleStore(_) if !self.kind.is_complete(self.state) => {
                "has rules that have not started yet"
            }
            Kind::Strong(_) if !self.kind.is_complete(self.state) => "waits for its first members",
            #[cfg(feature = "rules")]
            Kind::RuleStore(_) if has_stopped_rule(&self.state.published.tree) => {
                "has a rule that is stopped"
            }
            _ => &self.upstreams().why_not_current(now, question)?,
        };
        Some(format!("{address} {why}"))
    }
}

/// Lets a mirror follow the store that has replaced its source.
pub(crate) fn accept_source(state: &mut State, kind: &mut Kind, id: RequestId, out: &mut Outputs) {
    let Kind::Mirror(mirror) = &mut *kind else {
        let message = format!("store {} is not a mirror", state.config.name);
        let result = Err(Refusal::new(RefusalKind::Invalid, message));
        return out.push(Output::Answer { id, result });
    };
    if state.takes_more(id, out) {
        let result = if mirror.accept_source(state) {
            Ok(Reply::Done)
        } else {
            let message = "there is nothing to accept: no other store has answered in place of the mirror's source";
            Err(Refusal::new(RefusalKind::Invalid, message))
        };
        state.commit_groups.answer(id, result);
    }
}
