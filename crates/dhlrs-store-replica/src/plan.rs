//! Converts an intent to the payloads of local events, without changing any state.

mod forwarded;
mod policy_bags;
mod removals;

use dhlrs_bag::{Bag, Change, Edit, NodeId, Op, Value};
use dhlrs_feed::{FeedId, Payload, TRANSACTION_EVENTS_MAX, TreeOp};
use dhlrs_policy::{PolicyErrorKind, ShareWriter};
use dhlrs_reducer::{Attempt, IntentError, IntentErrorKind, Replacements, TRANSACTION_BYTES_MAX};
use dhlrs_store_core::state::State;
use dhlrs_store_core::write::order::{Edits, Ground, Ordered, Stands, order, refusal_of};
use dhlrs_store_core::write::size_limit::Room;
use dhlrs_trigger::Lost;
use dhlrs_wire::{Extra, Intent, OtherEvent, Refusal, RefusalKind, WritePurpose};

use crate::parts::grants::{CallerGrant, below, not_allowed};
use crate::plan::forwarded::Joined;
use crate::plan::policy_bags::check_new_bags;
use crate::plan::removals::{begins_rewrite, later_events, settling_events};
use crate::repeats::is_recent;
use crate::replica::Replica;

/// The transactions of an intent, which the replica may write.
#[derive(Debug)]
pub(crate) struct Plan {
    pub(crate) ordered: Ordered,
    pub(crate) transactions: Vec<Vec<Payload>>,
    /// The number of last transactions that only make the removal of records whole.
    pub(crate) later_removes: usize,
    /// Ops that only remove overlays. They do not become events.
    pub(crate) local: Vec<Op>,
    pub(crate) replacements: Replacements,
    /// The unchanged values whose time is saved instead of an event.
    pub(crate) repeats: Vec<(NodeId, Value)>,
    /// The writer of shares after these transactions.
    pub(crate) share_writer: ShareWriter,
    /// The bytes that count towards the caller's grant.
    pub(crate) caller_bytes: u64,
    /// If set, the transactions are saved as drafts that follow the end of this closed feed. `None`: the transactions
    /// are written normally.
    pub(crate) saved_behind: Option<FeedId>,
}

/// An intent that is to become the next revision.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Planner<'a> {
    pub(crate) intent: &'a Intent,
    /// The grant of the caller. `None`: only this process's grant applies.
    pub(crate) grant: Option<&'a CallerGrant>,
    pub(crate) revision: u64,
    /// The wall clock in ms.
    pub(crate) now_ms: u64,
    pub(crate) room: Room,
    /// A random number, used as the share tag and as part of the feed id if the process needs a new tag or feed.
    pub(crate) random: u64,
    /// Whether replaced bags are written as differences. If not, they are cleared.
    pub(crate) writes_differences: bool,
}

impl Planner<'_> {
    pub(crate) fn plan(&self, replica: &Replica, state: &mut State) -> Result<Plan, Refusal> {
        let given = Edits::of(self.intent);
        let Some(joined) = Joined::of(self.intent) else {
            return self.plan_edits(replica, state, given);
        };
        let edits = Edits {
            edits: &joined.edits,
            ..given
        };
        // A combined edit is refused as a whole, even if most of its parts would succeed separately.
        let whole = (self
            .writes_differences
            .then(|| self.plan_edits(replica, state, edits)))
        .and_then(Result::ok)
        .filter(|plan| plan.ordered.skipped == 0);
        let cleared = joined.cleared_shares(&replica.reducer, &state.head.bag, whole.is_some());
        let mut plan = whole.map_or_else(|| self.plan_edits(replica, state, given), Ok)?;
        plan.replacements.cleared_shares.extend(cleared);
        Ok(plan)
    }

    fn plan_edits(
        &self,
        replica: &Replica,
        state: &mut State,
        edits: Edits<'_>,
    ) -> Result<Plan, Refusal> {
        let membership = replica.membership();
        let removes_whole = !begins_rewrite(edits);
        let State {
            head,
            config,
            continues_shares,
            saves_drafts,
            ..
        } = state;
        let (saved_behind, last_capability) = saves_drafts
            .then(|| membership.awaits_feed())
            .flatten()
            .unzip();
        let capability = self
            .grant
            .map(|grant| &grant.capability)
            .or(last_capability);
        let shares = match saved_behind {
            // The tree does not include earlier additions that were saved as drafts, so no addition can continue an
            // existing share.
            Some(_) => ShareWriter::new(self.random),
            None => replica.shares.writer_or_new(replica.key(), self.random),
        };
        let is_of_caller = self.intent.is_of_caller();
        let mut trial = Trial {
            replica,
            now_ms: self.now_ms,
            is_of_caller,
            is_computed: self.intent.extras.contains(&Extra::Literal),
            repeats: Vec::new(),
            attempt: replica
                .reducer
                .store_attempt(&head.bag, shares, self.writes_differences)
                .removing_whole(removes_whole)
                .of_caller(is_of_caller)
                .granted(capability.or_else(|| membership.capability())),
            confirms: self.intent.extras.contains(&Extra::Confirm),
            local: Vec::new(),
        };
        trial.attempt.write_whole(Extra::whole_paths(edits.extras));
        if *continues_shares {
            trial.attempt = trial.attempt.continuing_shares(feed_of_shares(replica));
        }
        let ordered = order(
            &mut trial,
            &mut head.materialised,
            &config.bindings,
            edits,
            self.revision,
            self.room,
        )?;
        let later = trial.attempt.take_later_removes();
        let later_removes = later.len();
        let markers = trial.attempt.take_text_markers();
        let Trial {
            attempt,
            local,
            repeats,
            ..
        } = trial;
        let emitted = &self.intent.emitted;
        let (share_writer, replacements) = (attempt.share_writer(), attempt.replacements().clone());
        // A single edit may become several transactions, as a long sort does.
        let atomic = edits.atomic && (ordered.parts > 1 || !emitted.is_empty());
        let transactions = match atomic {
            true => vec![attempt.into_transaction().map_err(not_events)?],
            false => attempt.into_transactions(),
        };
        let transactions = with_emitted(transactions, emitted, atomic)?;
        let mut transactions = below(membership.capability(), transactions);
        let settling = settling_events(&replica.reducer, edits.extras);
        transactions.extend(settling.into_iter().map(|event| vec![event]));
        transactions.extend(markers.into_iter().map(|op| vec![Payload::Tree(op)]));
        transactions.extend(later_events(later)?);
        let mut transactions = below(capability, transactions);
        if WritePurpose::of(self.intent.reason.as_deref()) == WritePurpose::QuietRestore {
            let (kind, bytes) = (dhlrs_reducer::RESTORE_KIND.into(), Vec::new());
            let mark = Payload::Other { kind, bytes };
            // Only a grant for the whole store may suppress the reactions at other replicas.
            let grants = [capability, last_capability, membership.capability()];
            let is_allowed = grants.iter().flatten().all(|grant| grant.allows(&mark));
            for transaction in transactions.iter_mut().filter(|_| is_allowed) {
                if transaction.len() < TRANSACTION_EVENTS_MAX {
                    transaction.push(mark.clone());
                }
            }
        }
        let caller_bytes = match self.grant {
            Some(grant) => grant.check(&head.bag, &transactions, &replica.grants.caller_bytes)?,
            None => 0,
        };
        if let Some(last_capability) = last_capability {
            let mut payloads = transactions.iter().flatten();
            if let Some(refused) = payloads.find(|own| !last_capability.allows(own)) {
                let refusal = not_allowed("this process", &head.bag, last_capability, refused);
                return Err(refusal);
            }
        } else if !transactions.is_empty() {
            membership.may_write(&config.name, &head.bag, &transactions)?;
        }
        Ok(Plan {
            ordered,
            transactions,
            later_removes,
            local,
            replacements,
            repeats,
            share_writer,
            caller_bytes,
            saved_behind,
        })
    }
}

/// Returns the feed whose counter shares (per-writer totals) a new addition may update. `None`: there is no such
/// feed, or one of our drafts may rewrite those shares.
fn feed_of_shares(replica: &Replica) -> Option<FeedId> {
    let feed = replica.own.feed().or(replica.own.continued);
    feed.filter(|_| !replica.has_own_drafts())
}

/// Tries edits on a fork of the tree. Their actual changes are known only when their events are applied to the tree.
#[derive(Debug)]
struct Trial<'a> {
    attempt: Attempt<'a>,
    replica: &'a Replica,
    now_ms: u64,
    is_of_caller: bool,
    /// Whether a planner has computed the edits from a tree or a larger document, so that an unchanged value means nothing.
    is_computed: bool,
    repeats: Vec<(NodeId, Value)>,
    /// Whether a set operation also writes a value that is unchanged.
    confirms: bool,
    local: Vec<Op>,
}

impl Ground for Trial<'_> {
    fn bag(&self) -> &Bag {
        self.attempt.bag()
    }

    fn prepare(&mut self, edit: &Edit, ops: &[Op]) -> Result<(), Refusal> {
        if self.is_of_caller {
            check_new_bags(self.attempt.bag(), ops)?;
        }
        if self.confirms {
            return self.attempt.confirm(edit, ops).map_err(not_events);
        }
        let is_meant = self.is_of_caller && !self.is_computed;
        match is_meant
            .then(|| self.attempt.repetition(edit, ops))
            .flatten()
        {
            Some(own) if is_recent(self.replica, &own, self.now_ms) => {
                self.repeats.push((own.node, own.value))
            }
            Some(own) => self.attempt.repeat(own),
            None => {}
        }
        Ok(())
    }

    fn take(
        &mut self,
        ops: &[Op],
        stands: Stands<'_>,
        _: u64,
        _: &mut Lost,
    ) -> Result<Vec<Change>, Refusal> {
        let taken = match stands {
            Stands {
                adds: Some(amount),
                is_last,
                ..
            } => self.attempt.take_add(ops, amount, is_last),
            Stands {
                is_last: true,
                may_part,
                ..
            } => self.attempt.take_last(ops, may_part).map(|()| Vec::new()),
            Stands { may_part: true, .. } => self.attempt.take_apart(ops),
            Stands { .. } => self.attempt.take(ops),
        };
        let changes = taken.map_err(not_events)?;
        let local = ops.iter().filter(|op| matches!(op, Op::Invalidate { .. }));
        self.local.extend(local.cloned());
        Ok(changes)
    }

    /// Nothing to do: the fork is dropped together with the edits.
    fn take_back(&mut self) {}

    fn is_final(&self) -> bool {
        false
    }
}

/// Returns the events of an intent: the events for its edits, then its non-tree events. With `atomic`, they form one
/// transaction.
///
/// # Errors
///
/// [`TooLarge`](RefusalKind::TooLarge) if the events do not fit one transaction.
fn with_emitted(
    transactions: Vec<Vec<TreeOp>>,
    emitted: &[OtherEvent],
    atomic: bool,
) -> Result<Vec<Vec<Payload>>, Refusal> {
    let mut transactions: Vec<Vec<Payload>> = transactions
        .into_iter()
        .filter(|ops| !ops.is_empty())
        .map(|ops| ops.into_iter().map(Payload::Tree).collect())
        .collect();
    let others = emitted.iter().map(|event| {
        let (kind, bytes) = event.clone().into_parts();
        Payload::Other { kind, bytes }
    });
    if !atomic {
        transactions.extend(others.map(|event| vec![event]));
        return Ok(transactions);
    }
    let mut transaction = transactions.pop().unwrap_or_default();
    transaction.extend(others);
    let payload_bytes: usize = emitted.iter().map(|event| event.payload().len()).sum();
    let too_large = |found: usize, what: &str, limit: usize| {
        let message = format!("{found} {what} in one transaction, limit {limit}");
        Err(Refusal::new(RefusalKind::TooLarge, message))
    };
    if transaction.len() > TRANSACTION_EVENTS_MAX {
        return too_large(transaction.len(), "events", TRANSACTION_EVENTS_MAX);
    }
    if payload_bytes > TRANSACTION_BYTES_MAX {
        let what = "bytes of emitted events";
        return too_large(payload_bytes, what, TRANSACTION_BYTES_MAX);
    }
    Ok(match transaction.is_empty() {
        true => Vec::new(),
        false => vec![transaction],
    })
}

fn not_events(error: IntentError) -> Refusal {
    if let Some(edit) = error.as_edit() {
        return refusal_of(edit);
    }
    let of_policy = error.as_policy();
    let kind = match error.kind() {
        _ if of_policy.is_some_and(|own| own.kind() == PolicyErrorKind::Taken) => {
            RefusalKind::Exists
        }
        IntentErrorKind::TooLarge | IntentErrorKind::TooDeep => RefusalKind::TooLarge,
        IntentErrorKind::ConflictsFull => RefusalKind::StoreFull,
        IntentErrorKind::Resolver => RefusalKind::ResolverGuard,
        _ => RefusalKind::Invalid,
    };
    let cause = of_policy.and_then(dhlrs_store_core::write::order::cause_of_add);
    Refusal::new(kind, error).with_cause(cause)
}
