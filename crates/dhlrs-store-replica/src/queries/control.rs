//! Requests to a store with a root key: grant or revoke authors, and confirm the record from which the control log
//! continues.

use dhlrs_feed::{Capability, CloseReason, ControlLog, ControlRecord, FeedId, Operations};
use dhlrs_identity::PublicKey;
use dhlrs_store_core::durable::record::Merged;
use dhlrs_store_core::durable::replica::LocalFact;
use dhlrs_store_core::request::Caller;
use dhlrs_store_core::state::State;
use dhlrs_wire::{
    Answer, CONTROL_ROWS_MAX, ControlRequest, ControlRow, ControlStatus, Refusal, RefusalCause,
    RefusalKind, Reply,
};

use crate::exchange::Exchange;
use crate::parts::feeds::Feeds;
use crate::replica::Replica;

pub(super) fn answer_control(
    exchange: &mut Exchange<'_, '_>,
    caller: &Caller,
    request: ControlRequest,
) -> Answer {
    let replica = &mut *exchange.recorder.replica;
    let state = &mut *exchange.recorder.cx.state;
    if let ControlRequest::Show { after } = request {
        let status = control_status(replica, state, after)?;
        return Ok(Reply::Control(Box::new(status)));
    }
    let root = *required_log(&replica.feeds)?.root();
    let keeper = replica.replication.keeper.as_ref();
    let keeper = keeper.ok_or_else(|| {
        let message = format!(
            "this process does not have the root key: send the request to the node that was started with --root-key for {root}"
        );
        Refusal::new(RefusalKind::NotGranted, message)
    })?;
    if !caller.may_decide(&keeper.admins) {
        let message = "only an admin can change the control log: a key that --admin lists, an admin in the --access \
                       file or, without that file, the node's own user. The admin must connect directly";
        return Err(Refusal::new(RefusalKind::NotGranted, message));
    }
    let ends = match &request {
        ControlRequest::Revoke { author } | ControlRequest::Evict { author } => Some(*author),
        _ => None,
    };
    if ends == Some(replica.key()) {
        let message = "this process has the root key, so its own key cannot be revoked or evicted";
        return Err(Refusal::new(RefusalKind::Invalid, message));
    }
    match request {
        ControlRequest::Show { .. } => {}
        ControlRequest::Grant { author, capability } => grant(exchange, author, capability)?,
        ControlRequest::Revoke { author } => revoke(exchange, author)?,
        ControlRequest::Evict { author } => evict(exchange, author)?,
        ControlRequest::Browser { author } if !replica.facts.browsers.contains(&author) => {
            replica.log_fact(state, LocalFact::Browser(author));
        }
        ControlRequest::Browser { .. } => {}
        ControlRequest::Adopt { number, id } => exchange.adopt(number, id)?,
    }
    Ok(Reply::Done)
}

fn grant(
    exchange: &mut Exchange<'_, '_>,
    author: PublicKey,
    capability: Capability,
) -> Result<(), Refusal> {
    if author == *required_log(&exchange.recorder.replica.feeds)?.root() {
        let message = "this is the root key, not a node's key: `dhlrs status` at a node prints the node's key";
        return Err(Refusal::new(RefusalKind::Invalid, message));
    }
    let Some((_, grant)) = exchange.recorder.replica.feeds.newest_grant(&author) else {
        return open_feed_of(exchange, author, capability);
    };
    if grant.close.is_some_and(|close| close.why.is_final()) {
        let message = format!("{author} was revoked permanently: give the node a new key");
        return Err(Refusal::new(RefusalKind::NotGranted, message));
    }
    if grant.close.is_none() && grant.capability == capability {
        return Ok(());
    }
    let is_evicted = grant.close.map(|close| close.why) == Some(CloseReason::Evicted);
    // The author receives the new grant with its next feed, which it requests as soon as it learns that its current
    // feed is closed.
    close_feed_of(exchange, &author, CloseReason::Capability)?;
    let recorder = &mut exchange.recorder;
    let promised = &mut recorder.replica.grants.promised;
    promised.insert(author, capability.clone());
    recorder.log_part(Merged::Promised { author, capability });
    if is_evicted {
        evict(exchange, author)?;
    }
    Ok(())
}

fn evict(exchange: &mut Exchange<'_, '_>, author: PublicKey) -> Result<(), Refusal> {
    // An author without a replica never asks for a feed, so the other replicas would never learn its new grant.
    let promised = &exchange.recorder.replica.grants.promised;
    if let Some(capability) = promised.get(&author).cloned() {
        open_feed_of(exchange, author, capability)?;
    }
    close_feed_of(exchange, &author, CloseReason::Evicted)
}

fn revoke(exchange: &mut Exchange<'_, '_>, author: PublicKey) -> Result<(), Refusal> {
    let newest = exchange.recorder.replica.feeds.newest_grant(&author);
    let close = newest.and_then(|(_, grant)| grant.close);
    if close.is_some_and(|close| !close.why.is_final()) {
        // The author may ask for another feed. Only an open feed can be revoked, so a feed without any rights is
        // opened first.
        let capability = Capability {
            operations: Operations::NONE,
            ..Capability::default()
        };
        open_feed_of(exchange, author, capability)?;
    }
    close_feed_of(exchange, &author, CloseReason::Revoked)
}

fn open_feed_of(
    exchange: &mut Exchange<'_, '_>,
    author: PublicKey,
    capability: Capability,
) -> Result<(), Refusal> {
    let record = ControlRecord::Open {
        author,
        capability,
        nonce: 0,
    };
    append_record(exchange, record)
}

fn close_feed_of(
    exchange: &mut Exchange<'_, '_>,
    author: &PublicKey,
    why: CloseReason,
) -> Result<(), Refusal> {
    let replica = &*exchange.recorder.replica;
    match replica.feeds.newest_grant(author) {
        Some((feed, grant)) if grant.close.is_none() => {
            let record = replica.ledger().closing_record(feed, None, why);
            append_record(exchange, record)
        }
        Some(_) => Ok(()),
        None => {
            let message = format!("{author} never had a grant");
            Err(Refusal::new(RefusalKind::Missing, message))
        }
    }
}

fn append_record(exchange: &mut Exchange<'_, '_>, record: ControlRecord) -> Result<(), Refusal> {
    let log = required_log(&exchange.recorder.replica.feeds)?;
    if log.is_stopped_by_fork() {
        let message = "the root key was used in two places: if only this node has it now, run `dhlrs control adopt`, \
                       and give each replica on the other side of the fork a new invitation";
        return Err(Refusal::new(RefusalKind::NotGranted, message));
    }
    if !log.may_append() {
        let message = format!(
            "a backup was restored, or the root key was moved here: if no node has a control record later than \
             number {}, run `dhlrs control adopt`",
            log.number()
        );
        let refusal = Refusal::new(RefusalKind::Unavailable, message);
        return Err(refusal.with_cause(RefusalCause::AwaitsAdoption));
    }
    exchange.write_record(record)
}

fn required_log(feeds: &Feeds) -> Result<&ControlLog, Refusal> {
    feeds.control().ok_or_else(Refusal::no_root)
}

/// Returns the status of the control log, with a page of its grants. `O(feeds)`.
fn control_status(
    replica: &Replica,
    state: &State,
    after: Option<FeedId>,
) -> Result<ControlStatus, Refusal> {
    let log = required_log(&replica.feeds)?;
    let set = replica.feeds.set();
    let ledger = replica.ledger();
    let awaited = ledger.blocking_feeds(&ledger.compaction_ends(log));
    let is_later = |feed: &FeedId| after.is_none_or(|after| *feed > after);
    let mut page = log.grants().filter(|(feed, _)| is_later(feed)).peekable();
    // If an author's next feed will have no rights, show that empty capability, so that the author is not listed as
    // a writer.
    let retired = |feed: &FeedId| {
        let promised = replica.grants.promised.get(&feed.author);
        promised.filter(|next| next.operations == Operations::NONE)
    };
    let rows = page.by_ref().take(CONTROL_ROWS_MAX);
    let rows: Vec<ControlRow> = rows
        .map(|(feed, grant)| ControlRow {
            feed: *feed,
            capability: retired(feed).unwrap_or(&grant.capability).clone(),
            bytes_left: set.bytes_left(feed),
            marked: grant.marked.map_or(0, |marked| marked.seq),
            is_awaited: awaited.contains(feed),
            close: (grant.close).map(|close| (close.end.map_or(0, |end| end.seq), close.why)),
        })
        .collect();
    let last = rows.last().map(|row| row.feed);
    let next = page.peek().and(last);
    let standing = replica.membership().control_standing();
    Ok(ControlStatus {
        standing: standing.ok_or_else(|| state.unavailable())?,
        head: log.head().1,
        wall_ms: log.wall_ms(),
        is_keeper: replica.replication.keeper.is_some(),
        may_write: replica.replication.keeper.is_some() && log.may_append(),
        forked_at: log.fork().map(|proof| proof.number()),
        asks: log.asks().count() as u64,
        rows,
        next,
    })
}
