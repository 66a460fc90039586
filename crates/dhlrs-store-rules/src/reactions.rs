//! Reactions: the writes and calls of rules, and their outcomes.

use std::collections::BTreeSet;

use dhlrs_bag::{Edit, GuardedEdit, SubscriberId};
use dhlrs_clock::Time;
use dhlrs_path::{Path, Pattern, StoreName};
use dhlrs_rules::{Action, Changes, Outcome, Transaction, Write};
use dhlrs_store_core::kinds::concluded::Concluded;
use dhlrs_store_core::port::{Output, Outputs, Reacting};
use dhlrs_store_core::request::OutgoingId;
use dhlrs_store_core::state::State;
use dhlrs_wire::{Answer, RefusalKind, Reply};

use crate::rule_store::{Happened, RuleStore, WaitingCall};

impl RuleStore {
    /// Whether this process executes the reactions of the rules.
    pub fn reacts(&self) -> bool {
        if let Some(leading) = &self.leading {
            return leading.reacts();
        }
        match &self.options.reacts {
            Some(node) => self.node.as_ref().is_some_and(|own| own.as_str() == node),
            // Other processes may have the same store with the same rules.
            None => !self.reads_replicas(),
        }
    }

    /// Whether reactions may begin. Calls that were logged before are delivered in any case.
    pub(crate) fn may_react(&self) -> bool {
        // The matches of a rule set are skipped only when the whole rule set takes effect.
        let will_skip = !self.absent.is_empty() && matches!(self.next, Some((_, true)));
        self.reacts() && !will_skip
    }

    /// Lets the rules react, except those that depend on the `stale` mirrors.
    pub(crate) fn allow_reactions(&mut self, stale: BTreeSet<StoreName>) {
        let may_react = self.may_react();
        let Some(reasoner) = &mut self.reasoner else {
            return;
        };
        reasoner.set_reacts(may_react);
        if stale != self.stale {
            reasoner.hold(self.analysis.held_reactions(&stale));
            self.stale = stale;
        }
    }

    /// Whether the rules must wait for the outcome of their write before processing a new snapshot. This applies while
    /// a mirror has not supplied its first tree: that tree restarts the rules, which would then repeat the write.
    pub(crate) fn awaits_own_write(&self) -> bool {
        let mut reactions = self.under_way.values();
        !self.absent.is_empty()
            && reactions.any(|reaction| matches!(reaction.action, Action::Write(_)))
    }

    /// Whether the rules read a replicated or a strong store. If so, other processes may have the same facts, and draw the same
    /// conclusions.
    pub fn reads_replicas(&self) -> bool {
        self.wanted
            .iter()
            .any(|store| self.sources.is_replicated(store))
    }

    /// Begins the next reaction. `None`: no reaction is due.
    pub(crate) fn react(
        &mut self,
        state: &mut State,
        now: Time,
        out: &mut Outputs,
    ) -> Option<Concluded> {
        if !self.reacts() {
            return None;
        }
        let (reasoner, time) = (self.reasoner.as_mut()?, self.sources.advance_time(now));
        let Some(reaction) = reasoner.next(time) else {
            // While searching for a reaction, the reasoner may have suspended a rule's reactions, or abandoned a match.
            let step = reasoner
                .has_news()
                .then(|| reasoner.step(time, Changes::new()))?;
            return Some(self.concluded(state, step));
        };
        out.extend(
            reaction
                .logs
                .iter()
                .map(|line| Output::Log(line.to_string())),
        );
        // The search may have logged calls, whose records must be on disk first.
        let news = reasoner.has_news();
        let news = news.then(|| reasoner.step(time, Changes::new()));
        let outgoing = state.next_outgoing_id();
        let concluded = self.concluded(state, news.unwrap_or_default());
        match &reaction.action {
            Action::Write(transaction) => {
                let (edits, reads) = (edits(transaction), self.reads(transaction));
                let causes = reaction.causes.iter();
                let Ok(store) = StoreName::new(&transaction.store) else {
                    return Some(concluded);
                };
                // Use the newest revision up to which the paths in `reads` are unchanged. Rules that wait for another
                // rule store always lag behind a busy store.
                let revision = self.sources.unchanged_upto(&store, &reads).unwrap_or(0);
                out.push(Output::React(Box::new(Reacting::Write {
                    outgoing,
                    store,
                    edits,
                    revision,
                    reads,
                    reason: format!("rule {}", reaction.rule),
                    cause: causes.map(|cause| self.cause_named(cause)).collect(),
                })));
            }
            Action::Call { .. } => {
                if !concluded.edits.is_empty() {
                    self.commit_group = state.commit_groups.number();
                }
                let (commit_group, step) = (self.commit_group, None);
                self.calls.push_back(WaitingCall {
                    outgoing,
                    commit_group,
                    step,
                });
            }
            // The reaction only writes lines to the log, so there is no outcome to wait for.
            _ => return Some(concluded),
        }
        self.under_way.insert(outgoing, reaction);
        Some(concluded)
    }

    /// Starts the calls whose records are on disk. If a leader executes the reactions, the records must also be
    /// committed.
    pub fn begin_calls(&mut self, state: &mut State, now: Time, out: &mut Outputs) {
        self.warn_of_lacking_workers(out);
        if let Some(leading) = &mut self.leading {
            let mut confirmation = None;
            for call in self
                .calls
                .iter_mut()
                .rev()
                .take_while(|call| call.step.is_none())
            {
                call.step = Some(*confirmation.get_or_insert_with(|| leading.confirm()));
            }
            leading.send_steps(state, out);
        }
        let is_committed =
            |step| (self.leading.as_ref()).is_none_or(|own| own.reacts() && own.is_committed(step));
        while let Some(WaitingCall {
            outgoing,
            commit_group,
            step,
        }) = self.calls.front().copied()
            && (commit_group <= state.commit_groups.released() || state.commit_groups.is_idle())
            && is_committed(step.unwrap_or(0))
        {
            self.calls.pop_front();
            self.calls_began_ms.insert(outgoing, now.monotonic_ms);
            let Some(Action::Call {
                function,
                key,
                arguments,
            }) = self
                .under_way
                .get(&outgoing)
                .map(|reaction| &reaction.action)
            else {
                continue;
            };
            out.push(Output::React(Box::new(Reacting::Call {
                outgoing,
                function: function.to_string(),
                key: key.to_string(),
                arguments: arguments.clone(),
            })));
        }
    }

    pub(crate) fn note_call_time(&mut self, now: Time, outgoing: OutgoingId, outcome: &Outcome) {
        let action = self
            .under_way
            .get(&outgoing)
            .map(|reaction| &reaction.action);
        if let (Some(began_ms), Some(Action::Call { function, .. })) =
            (self.calls_began_ms.remove(&outgoing), action)
            // No worker has fetched such a call.
            && *outcome != Outcome::Unavailable
        {
            let times = self.call_times.entry(function.to_string()).or_default();
            times.calls += 1;
            times.failures += u64::from(!matches!(outcome, Outcome::Answered { .. }));
            times.last_ms = now.monotonic_ms.saturating_sub(began_ms);
            times.total_ms += times.last_ms;
            times.max_ms = times.max_ms.max(times.last_ms);
        }
    }

    /// Handles the answer to a reaction's write, or to a write of records.
    pub fn answered(
        &mut self,
        now: Time,
        (outgoing, result): (OutgoingId, &Answer),
        out: &mut Outputs,
    ) {
        if (self.leading.as_mut()).is_some_and(|own| own.answered(now, (outgoing, result), out)) {
            return;
        }
        if !self.under_way.contains_key(&outgoing) {
            return;
        }
        let outcome = match result {
            Ok(Reply::Written(written)) => Outcome::Written {
                revision: written.revision.number,
            },
            Ok(_) => Outcome::Unavailable,
            Err(refusal) => match refusal.kind() {
                RefusalKind::PreconditionFailed => Outcome::Changed,
                RefusalKind::Unavailable
                | RefusalKind::Overloaded
                | RefusalKind::Timeout
                | RefusalKind::NoStore => Outcome::Unavailable,
                RefusalKind::StoreFull => Outcome::Full {
                    why: refusal.message().into(),
                },
                _ => Outcome::Refused {
                    why: refusal.to_string().into(),
                },
            },
        };
        self.settled(outgoing, outcome);
    }

    /// Queues the outcome of a reaction for the rules.
    pub fn settled(&mut self, outgoing: OutgoingId, outcome: Outcome) {
        self.hear(Happened::Settled(outgoing, outcome));
    }

    /// Returns the paths on which a write depends: the paths whose change may end the match, and the paths that are
    /// written.
    fn reads(&self, transaction: &Transaction) -> Vec<Pattern> {
        let written = transaction.writes.iter().filter_map(|write| match write {
            Write::Put { path, .. } => Some(path.as_str()),
            _ => None,
        });
        let named = transaction.reads.iter().map(|id| id.as_str());
        let mut places: Vec<String> = named.chain(written).map(ToOwned::to_owned).collect();
        // The match also depends on the absence of facts, or on conclusions from other facts. Every fact in that store
        // is therefore a dependency, including facts that are read through other rules.
        if transaction.reads_more {
            let lineages = self
                .sources
                .bases()
                .map(|basis| &basis.lineage)
                .chain([&self.analysis.lineage]);
            let read = lineages
                .flat_map(|lineage| &lineage.places)
                .filter(|(store, _)| transaction.store == store.as_str());
            places.extend(read.map(|(_, pattern)| pattern.to_string()));
        }
        let below = places
            .iter()
            .map(|place| Pattern::parse(&format!("{place}.**")));
        below.filter_map(Result::ok).collect()
    }

    fn cause_named(&self, name: &str) -> SubscriberId {
        let other = || name.parse::<dhlrs_rules::Key>().ok();
        match self.rules.values().any(|rule| rule == name) {
            true => self.cause_of(name),
            false => other().map_or_else(|| self.cause_of(name), |id| SubscriberId(*id.as_bytes())),
        }
    }
}

/// Returns the edits of a transaction. Each value is written to the path from which its field is read.
fn edits(transaction: &Transaction) -> Vec<GuardedEdit> {
    let mut edits = Vec::new();
    let set = |path: &Path<'_>, field: &Path<'_>, value: &dhlrs_bag::Value| {
        let path = path.join(field).ok()?;
        Some(Edit::set(path, value.clone()))
    };
    for write in &transaction.writes {
        match write {
            Write::Put { path, fields } if fields.is_empty() => edits.push(Edit::Set {
                path: path.clone(),
                content: None,
                attributes: None,
                position: None,
                overwrite: false,
            }),
            Write::Put { path, fields } => {
                let fields = fields.iter();
                edits.extend(fields.filter_map(|(field, value)| set(path, field, value)));
            }
            Write::Set { id, field, value } => {
                let path = Path::parse(id).ok();
                edits.extend(path.and_then(|path| set(&path, field, value)));
            }
            Write::Remove { id } => {
                let path = Path::parse(id).ok().map(Path::into_owned);
                edits.extend(path.map(|path| Edit::Remove { path }));
            }
        }
    }
    edits.into_iter().map(GuardedEdit::from).collect()
}
