//! Echoes: copies that return to the path from which they were sent. Echoes are dropped, because they may be older than
//! the path's current content.

use dhlrs_bag::{Edit, GuardedEdit, SubscriberId};
use dhlrs_path::{Pattern, StoreName};
use dhlrs_store_core::config::Forward;
use dhlrs_store_core::edits::cause::{self, Role};
use dhlrs_store_core::edits::messages::written_path;
use dhlrs_wire::{Intent, WritePurpose, source_of_reason};

use crate::forward::Forwards;

/// The data needed to recognise the echoes of one forward or publication.
#[derive(Clone, Debug)]
pub(super) struct Sender {
    pub(super) pattern: Pattern,
    pub(super) plain_id: SubscriberId,
}

impl Sender {
    /// Returns the suffix of a cause that starts at this sender. `None`: this sender has not copied the change.
    pub(super) fn route<'a>(&self, cause: &'a [SubscriberId]) -> Option<&'a [SubscriberId]> {
        cause.get(
            cause
                .iter()
                .rposition(|id| cause::is_copy_by(id, &self.plain_id))?..,
        )
    }

    fn covers(&self, edit: &Edit) -> bool {
        self.pattern.intersects_subtree(&written_path(edit))
    }
}

/// Recognises the echoes of a store among the commands of a topic.
#[derive(Clone, Debug, Default)]
pub struct EchoFilter {
    forwards: Vec<Sender>,
    publications: Vec<Sender>,
}

impl EchoFilter {
    /// Whether a command with this cause and this published reason is an echo.
    #[must_use]
    pub fn is_echo(&self, edit: &Edit, cause: &[SubscriberId], reason: Option<&str>) -> bool {
        let returns = |sender: &Sender, is_publication: bool| {
            sender.route(cause).is_some_and(|route| {
                let guess = || !is_answered(route, reason) && (is_publication || is_direct(route));
                sender.covers(edit) && cause::keeps_path(route).unwrap_or_else(guess)
            })
        };
        self.forwards.iter().any(|own| returns(own, false))
            || self.publications.iter().any(|own| returns(own, true))
    }

    /// Lets the store publish a reaction to one of its own published changes. A topic may hold messages with plain ids,
    /// which do not distinguish reactions from copies.
    pub fn mark_answered(&self, cause: &mut [SubscriberId], reason: Option<&str>) {
        for own in &self.publications {
            if own
                .route(cause)
                .is_some_and(|route| is_answered(route, reason))
            {
                let ids = cause
                    .iter_mut()
                    .filter(|id| cause::is_copy_by(id, &own.plain_id));
                ids.for_each(|id| *id = cause::answer_id(*id));
            }
        }
    }
}

impl Forwards {
    pub fn echo_filter(&self) -> EchoFilter {
        EchoFilter {
            forwards: self
                .list
                .iter()
                .map(|own| own.outlet.sender.clone())
                .collect(),
            publications: self
                .publishing
                .iter()
                .map(|own| own.outlet.sender.clone())
                .collect(),
        }
    }

    /// Returns a forward's message with its echoes removed. `None`: the intent contains no echoes.
    pub fn without_echoes(&self, intent: &Intent) -> Option<Intent> {
        // Rules, triggers and the consumers of topics write atomically.
        if intent.atomic {
            return None;
        }
        let returns = |route| cause::keeps_path(route) == Some(true);
        let senders = self.outlets().map(|outlet| &outlet.sender);
        let senders: Vec<&Sender> = senders
            .filter(|sender| sender.route(&intent.cause).is_some_and(returns))
            .collect();
        let is_echo = |edit: &GuardedEdit| senders.iter().any(|own| own.covers(&edit.edit));
        intent.edits.iter().any(is_echo).then(|| {
            let mut rest = intent.clone();
            rest.edits.retain(|edit| !is_echo(edit));
            rest
        })
    }

    /// Returns a warning for the first change that was forwarded from another replica of this store and arrives back at
    /// this replica. The change is not dropped, because the two replicas may have no other connection.
    pub fn replica_echo_warning(&mut self, cause: &[SubscriberId]) -> Option<String> {
        let own = cause::copy_id(SubscriberId([0; 16]), 0, self.replica);
        let route = cause.get(
            cause
                .iter()
                .position(|id| cause::is_same_replicated_store(id, &own))?..,
        )?;
        let returns = route.len() > 1
            && cause::keeps_path(route) == Some(true)
            && self
                .outlets()
                .all(|outlet| outlet.sender.route(route).is_none());
        (returns && !std::mem::replace(&mut self.has_warned_of_replica, true)).then(|| {
            "changes that another replica of this store has forwarded are being forwarded back to this replica, and \
             can undo newer writes: point the returning forward at the replica that sends them"
                .to_owned()
        })
    }
}

/// Whether forwarding a change with this cause would send it back to the address from which a mirror copied it.
pub(super) fn returns_to_original(
    forward: &Forward,
    cause: &[SubscriberId],
    reason: Option<&str>,
) -> bool {
    reason
        .and_then(source_of_reason)
        .is_some_and(|source| source == forward.to.store().to_string())
        && cause::keeps_path(cause) == Some(true)
}

/// Whether a rule or a trigger has reacted on this route. Plain ids do not mark reactions, so with them only
/// the write's reason reveals a rule.
fn is_answered(route: &[SubscriberId], reason: Option<&str>) -> bool {
    let count = |role| {
        route
            .iter()
            .skip(1)
            .filter(|id| Role::of(id) == role)
            .count()
    };
    let is_reaction = WritePurpose::of(reason) == WritePurpose::RuleAction;
    let is_conclusion = reason
        .and_then(source_of_reason)
        .is_some_and(|store| StoreName::new(store).is_ok());
    // A reaction adds an id before its sender's id. A conclusion adds no id.
    count(Role::Answer) > 0
        || is_reaction && count(Role::Unknown) > 1
        || is_conclusion && count(Role::Unknown) > 0
}

/// Whether a route leads to one store and back. On a longer route, a topic may have replaced the reason of a rule.
const fn is_direct(route: &[SubscriberId]) -> bool {
    route.len() <= 2
}
