//! The reactions that a subscriber can request.

use std::fmt;

use dhlrs_bag::{GuardedEdit, SubscriberId, Text};
use dhlrs_path::StoreAddress;

use crate::error::{SubscribeError, SubscribeErrorKind};
use crate::event::Event;
use crate::target::Subscription;
use crate::triggers::SUBSCRIPTIONS_MAX;

/// The maximum number of edits that one call of a subscriber may emit. If a call emits more, the call counts as failed,
/// and none of its reactions is executed.
pub const EMISSIONS_MAX: usize = 1024;

/// Whether an event propagates to the enclosing bags.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Flow {
    /// The event propagates.
    Continue,
    /// Stops the event: later subscribers of the same bag, and subscribers of the enclosing bags, are not notified.
    /// Subscribers of patterns and branches are still notified. Only the subscriber of a bag can stop an event.
    Stop,
}

/// The store to which an emitted edit is sent.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Destination {
    /// The store that produced the event. In a replicated store, the edit is applied only if this process made the
    /// triggering write. So if every replica has the same subscriber, exactly one replica reacts.
    Here,
    /// The store that produced the event, regardless of which replica made the change. Use it in the single process
    /// that reacts on behalf of all replicas.
    HereForAll,
    /// The store at this address, in any process.
    Store(StoreAddress),
}

impl From<StoreAddress> for Destination {
    fn from(store: StoreAddress) -> Self {
        Self::Store(store)
    }
}

/// An edit requested by a subscriber.
#[derive(Debug, Clone, PartialEq)]
pub struct Emission {
    /// The store to which the edit is sent.
    pub to: Destination,
    /// The requested edit.
    pub edit: GuardedEdit,
    /// The reason, which subscribers of the resulting change see.
    pub reason: Option<Text>,
    /// The chain of subscribers that caused the edit: the event's own chain, followed by the emitting subscriber.
    pub cause: Vec<SubscriberId>,
}

pub(crate) type Callback = Box<dyn FnMut(&Event<'_>, &mut Reactions) -> Flow + Send>;

/// The actions that a subscriber requests in response to one event. They are executed after the dispatch, except that
/// unsubscribing takes effect immediately. If the subscriber panics or reports a failure, no action is executed.
pub struct Reactions {
    pub(crate) emissions: Vec<(Destination, GuardedEdit, Option<Text>)>,
    pub(crate) subscribed: Vec<(SubscriberId, Subscription, Callback)>,
    pub(crate) unsubscribed: Vec<SubscriberId>,
    pub(crate) failure: Option<Box<str>>,
    pub(crate) ids: Ids,
    // The number of existing subscriptions, excluding subscriptions created by these reactions.
    pub(crate) subscriptions: usize,
}

impl Reactions {
    pub(crate) fn new(ids: Ids, subscriptions: usize) -> Self {
        Self {
            emissions: Vec::new(),
            subscribed: Vec::new(),
            unsubscribed: Vec::new(),
            failure: None,
            ids,
            subscriptions,
        }
    }

    /// Requests an edit at the destination `to`.
    pub fn emit(&mut self, to: impl Into<Destination>, edit: impl Into<GuardedEdit>) {
        self.emissions.push((to.into(), edit.into(), None));
    }

    /// Requests an edit in the store that produced the event.
    pub fn emit_here(&mut self, edit: impl Into<GuardedEdit>) {
        self.emit(Destination::Here, edit);
    }

    /// Requests an edit in the store that produced the event, even if another replica made the triggering write. Only
    /// one process should call this method: N processes would make N edits.
    pub fn emit_here_for_all(&mut self, edit: impl Into<GuardedEdit>) {
        self.emit(Destination::HereForAll, edit);
    }

    /// Requests an edit, with a reason.
    pub fn emit_because(
        &mut self,
        to: impl Into<Destination>,
        edit: impl Into<GuardedEdit>,
        reason: impl Into<Text>,
    ) {
        self.emissions
            .push((to.into(), edit.into(), Some(reason.into())));
    }

    /// Subscribes a callback, starting with the revision after the event's revision.
    ///
    /// # Errors
    ///
    /// Returns `TooMany` if [`SUBSCRIPTIONS_MAX`] would be exceeded.
    pub fn on(
        &mut self,
        subscription: impl Into<Subscription>,
        callback: impl FnMut(&Event<'_>, &mut Reactions) -> Flow + Send + 'static,
    ) -> Result<SubscriberId, SubscribeError> {
        if self.subscriptions + self.subscribed.len() >= SUBSCRIPTIONS_MAX {
            return Err(SubscribeError::new(SubscribeErrorKind::TooMany));
        }
        let (id, _) = self.ids.next();
        self.subscribed
            .push((id, subscription.into(), Box::new(callback)));
        Ok(id)
    }

    /// Unsubscribes a subscriber immediately. A subscriber may remove itself, or a subscriber that this dispatch has
    /// not called yet.
    pub fn off(&mut self, subscriber: SubscriberId) {
        self.subscribed.retain(|(id, ..)| *id != subscriber);
        self.unsubscribed.push(subscriber);
    }

    /// Reports that the subscriber has failed, with the reason. The writer and the other subscribers are not affected.
    pub fn fail(&mut self, why: impl fmt::Display) {
        self.failure.get_or_insert_with(|| why.to_string().into());
    }
}

impl fmt::Debug for Reactions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Reactions")
            .field("emissions", &self.emissions)
            .field("subscribed", &self.subscribed.len())
            .field("unsubscribed", &self.unsubscribed)
            .field("failure", &self.failure)
            .finish_non_exhaustive()
    }
}

/// Generates subscriber ids: 8 bytes that identify the store, and an 8-byte counter.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Ids {
    pub(crate) space: u64,
    pub(crate) count: u64,
}

impl Ids {
    pub(crate) fn next(&mut self) -> (SubscriberId, u64) {
        self.count += 1;
        (self.name(self.count), self.count)
    }

    pub(crate) fn name(&self, key: u64) -> SubscriberId {
        let number = u128::from(self.space) << 64 | u128::from(key);
        SubscriberId(number.to_be_bytes())
    }

    /// Returns the key of a subscriber of this store.
    pub(crate) fn key(&self, id: SubscriberId) -> Option<u64> {
        let number = u128::from_be_bytes(id.0);
        let is_ours = (number >> 64) as u64 == self.space;
        is_ours.then_some(number as u64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limit_of_subscriptions_holds_for_answers_too() {
        let ids = Ids { space: 1, count: 0 };
        let mut then = Reactions::new(ids, SUBSCRIPTIONS_MAX - 1);
        let idle = |_: &Event<'_>, _: &mut Reactions| Flow::Continue;
        let anywhere = || Subscription::from("**".parse::<dhlrs_path::Pattern>().unwrap());
        assert!(then.on(anywhere(), idle).is_ok());
        let refused = then.on(anywhere(), idle).unwrap_err();
        assert_eq!(refused.kind(), SubscribeErrorKind::TooMany);
    }
}
