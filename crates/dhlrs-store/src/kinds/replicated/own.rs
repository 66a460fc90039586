//! Own events: those of an intent, and those that the replica writes by itself. They are logged and signed, and subscribers
//! are told of them.

use dhlrs_bag::{Changes, Edit, Meta};
use dhlrs_clock::Time;
use dhlrs_feed::{Payload, Run, RunError};
use dhlrs_wire::{Extra, Intent, Refusal};

use crate::durable::record::{OwnChange, Record};
use crate::kinds::replicated::Replicated;
use crate::kinds::replicated::drafts::DraftId;
use crate::kinds::replicated::replica::reduced_at;
use crate::kinds::replicated::writing::{Trial, Wrote, with_emitted};
use crate::kinds::{Covering, Decided};
use crate::serving::resolve::bound::Bound;
use crate::state::Core;
use crate::state::head::Head;
use crate::write::order::{Ordered, order};

/// Stops writes after own events could not be written. The state in memory is invalid then, and the log has to be read
/// again.
pub(crate) fn cannot_write(core: &mut Core, error: &RunError) -> Refusal {
    core.defect = Some(format!("own events cannot be written: {error}"));
    core.unavailable()
}

impl Replicated {
    /// Tries the edits on a fork of the tree, and writes the result as events. Their actual changes are known when the
    /// events are reduced.
    pub(crate) fn order(
        &mut self,
        core: &mut Core,
        now: Time,
        intent: &Intent,
        extras: &[Extra],
        revision: u64,
    ) -> Result<(Ordered, Decided), Refusal> {
        let random = core.random();
        let Head {
            bag, materialised, ..
        } = &mut core.head;
        let (replica, bindings) = (&mut self.replica, &core.config.bindings);
        let (edits, atomic) = (&intent.edits, intent.atomic);
        let mut trial = Trial::new(replica, bag);
        trial.confirms = extras.contains(&Extra::Confirm);
        let mut ordered = order(&mut trial, materialised, bindings, edits, atomic, revision)?;
        // A single edit may become several transactions, as a long sort does.
        let atomic = atomic && (edits.len() > 1 || !intent.emitted.is_empty());
        let (transactions, local) = trial.finish(atomic)?;
        let transactions = with_emitted(transactions, &intent.emitted, atomic)?;
        ordered.changes = bag.apply(&local, revision);
        if transactions.is_empty() {
            return Ok((ordered, Decided::Ops(Vec::new())));
        }
        let transactions = replica.below_grant(transactions);
        replica.may_write(&core.config.name, bag, &transactions)?;
        let now_ms = reduced_at(now);
        let wrote = match replica.write(now, transactions, random) {
            Ok(wrote) => wrote,
            Err(error) => return Err(cannot_write(core, &error)),
        };
        let (changes, lost) = replica.show_own(now_ms, bag, revision);
        ordered.changes.extend(changes);
        ordered.lost = lost;
        let bound = Bound {
            bindings,
            own: materialised,
        };
        let materialised_now: Vec<_> = edits
            .iter()
            .filter_map(|edit| match &edit.edit {
                Edit::Materialise { path } => Some(bound.materialised_at(bag, path)),
                _ => None,
            })
            .flatten()
            .collect();
        materialised.extend(&materialised_now);
        ordered.materialised = materialised_now;
        Ok((ordered, Decided::Events { now_ms, wrote }))
    }

    /// Logs the events of an intent.
    pub(crate) fn persist(
        &mut self,
        core: &mut Core,
        now: Time,
        now_ms: u64,
        wrote: Wrote,
        covering: Covering,
    ) {
        let Covering {
            meta,
            transaction,
            materialised,
            answer,
        } = covering;
        let change = OwnChange {
            meta,
            transaction,
            now_ms,
            begins: wrote.begins,
            written: wrote.written,
            materialised,
            answer,
            applies: Vec::new(),
        };
        self.log_own(core, now, change, wrote.runs);
    }

    /// Logs own events. The runs that were signed for them are sent once they are on disk.
    fn log_own(&mut self, core: &mut Core, now: Time, change: OwnChange, runs: Vec<Run>) {
        core.log(&Record::Own(Box::new(change)));
        for run in runs {
            self.note_unheard(core, now, &run);
            core.tickets.signed(run);
        }
    }

    /// Writes transactions to the own feed that no intent has asked for, and dependencies that they need before them. Logs
    /// them, and tells subscribers of their changes. `applies` are the drafts that these transactions write again. The
    /// revision of `meta` is set here.
    ///
    /// # Errors
    ///
    /// If the replica may not write. Nothing has changed then.
    pub(crate) fn write_own(
        &mut self,
        core: &mut Core,
        now: Time,
        meta: Meta,
        transactions: Vec<Vec<Payload>>,
        applies: Vec<DraftId>,
    ) -> Result<(), Refusal> {
        let random = core.random();
        let transactions = self.replica.below_grant(transactions);
        (self.replica).may_write(&core.config.name, &core.head.bag, &transactions)?;
        let wrote = self.replica.write(now, transactions, random);
        let wrote = wrote.map_err(|error| cannot_write(core, &error))?;
        self.take_in_own(core, now, meta, wrote, applies);
        Ok(())
    }

    /// Shows and logs own events, and tells subscribers of their changes.
    pub(crate) fn take_in_own(
        &mut self,
        core: &mut Core,
        now: Time,
        meta: Meta,
        wrote: Wrote,
        applies: Vec<DraftId>,
    ) {
        let before = core.tree_for_forwards();
        let revision = core.head.next_revision();
        let now_ms = reduced_at(now);
        let bag = &mut core.head.bag;
        let (list, lost) = self.replica.show_own(now_ms, bag, revision);
        self.replica.forget_drafts(applies.iter().copied());
        let meta = Meta {
            revision: match list.is_empty() {
                true => core.head.revision,
                false => revision,
            },
            ..meta
        };
        core.head.revision = meta.revision;
        let change = OwnChange {
            meta: meta.clone(),
            transaction: false,
            now_ms,
            begins: wrote.begins,
            written: wrote.written,
            materialised: Vec::new(),
            answer: None,
            applies,
        };
        self.log_own(core, now, change, wrote.runs);
        let changes = Changes {
            meta,
            list,
            transaction: false,
        };
        core.tell_of(changes, lost, before);
    }

    /// Signs the unsigned events if it is time. Every acknowledged event is signed, so a copy of the disk has no events that
    /// could be signed there in another way.
    pub(crate) fn seal_due(&mut self, core: &mut Core, now: Time) {
        let is_due = match core.config.logged {
            true => core.tickets.is_due(),
            false => {
                let due = self.replica.own.as_ref().and_then(|own| own.writer.due());
                due.is_some_and(|due| now.has_reached(due))
            }
        };
        if is_due {
            self.seal(core, now);
        }
    }

    pub(crate) fn seal(&mut self, core: &mut Core, now: Time) {
        if let Some(sealed) = self.replica.seal(now) {
            self.note_unheard(core, now, &sealed.run);
            core.log(&Record::Sealed(sealed.record));
            core.tickets.signed(sealed.run);
        }
    }
}
