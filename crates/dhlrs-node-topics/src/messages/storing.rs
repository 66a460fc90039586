//! Executes the writes of consumers. Each message is one write.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use dhlrs_bag::{Bag, Edit, GuardedEdit};
use dhlrs_document::{Context, plan};
use dhlrs_node_core::WriteBuilder;
use dhlrs_path::Path;
use dhlrs_transport::{Backoff, IncomingMessage, TransportErrorKind};
use dhlrs_wire::PartPhase;
use futures_util::future::{OptionFuture, join_all};
use tokio::time::sleep;

use super::consumer::{Consumer, Retention};
use crate::consuming::is_final;
use crate::task::End;

/// The cause of one write, with the index of its consumer.
pub(super) struct Job<'a>(pub(super) usize, pub(super) Cause<'a>);

pub(super) enum Cause<'a> {
    Message(&'a IncomingMessage, Retention),
    /// The replay lacks a record.
    Lacking {
        path: &'a Path<'static>,
        may_remove: bool,
    },
}

/// Repeats the writes until their stores have taken or refused each. The connection stays open for commands.
pub(super) async fn store(consumers: &mut [Consumer], mut jobs: &[Job<'_>]) -> Result<(), End> {
    let mut backoff = Backoff::new(0);
    while !jobs.is_empty() {
        let (done, failure) = attempt(consumers, jobs).await?;
        jobs = &jobs[done..];
        if let Some(why) = failure {
            let row = &mut consumers[jobs[0].0].row;
            let state = format!("waiting for the store: {why}");
            row.task.warn_once(&state);
            row.report(PartPhase::Waiting, &state).await?;
            sleep(backoff.after(TransportErrorKind::Unavailable)).await;
        }
    }
    Ok(())
}

/// Sends the first writes together, so that they share a sync. Returns the number of finished jobs, and the reason if the
/// next one has failed.
async fn attempt(
    consumers: &mut [Consumer],
    jobs: &[Job<'_>],
) -> Result<(usize, Option<String>), End> {
    let writes = plan_writes(consumers, jobs).await?.into_iter();
    let results = join_all(writes.map(async |write| {
        Ok(OptionFuture::from(write?.map(IntoFuture::into_future))
            .await
            .and_then(Result::err))
    }));
    let mut done = 0;
    for (Job(index, cause), result) in jobs.iter().zip(results.await) {
        let row = &mut consumers[*index].row;
        let refusal: Option<String> = match result {
            Ok(Some(error)) => {
                row.task.check_lead().await?;
                if !is_final(&error) {
                    return Ok((done, Some(error.to_string())));
                }
                Some(error.message().to_owned())
            }
            result => result.err(),
        };
        if let Cause::Message(message, retention) = cause {
            row.count(*retention != Retention::Replayed);
            row.progress.counts.repeats += u64::from(message.is_repeated);
        }
        if let Some(why) = refusal {
            row.refuse(cause.subject(), "stored", &why).await;
        }
        done += 1;
    }
    Ok((done, None))
}

/// Returns the write or the refusal of each job, up to one that depends on the outcome of an earlier one.
async fn plan_writes(
    consumers: &mut [Consumer],
    jobs: &[Job<'_>],
) -> Result<Vec<Result<Option<WriteBuilder>, String>>, End> {
    let (mut trees, mut written, mut writes) = (BTreeMap::new(), BTreeSet::new(), Vec::new());
    for Job(index, cause) in jobs {
        let consumer = &mut consumers[*index];
        let tree = match trees.entry(consumer.row.task.store.clone()) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => new.insert(Bag::from(consumer.row.tree().await?)),
        };
        let (planned, is_acknowledged) = match cause {
            Cause::Message(message, retention) => (
                consumer.plan(message, *retention, tree),
                message.id.is_some(),
            ),
            Cause::Lacking { path, may_remove } => {
                (consumer.plan_lacking(path, *may_remove, tree), true)
            }
        };
        let record = (*index, cause.subject());
        if planned.reads_record && written.contains(&record) {
            break;
        }
        let edits = planned
            .edits
            .map(|edits| Some(edits).filter(|edits| !edits.is_empty()));
        match &edits {
            Ok(Some(edits)) if consumer.is_nested => foresee(edits, tree),
            // A broken message leaves a text, which the next one may replace as well.
            Ok(Some(_))
                if !planned.reads_record
                    || matches!(cause, Cause::Message(_, Retention::Replayed)) =>
            {
                written.insert(record);
            }
            _ => {}
        }
        writes.push(edits.map(|edits| Some(consumer.write(edits?, is_acknowledged))));
    }
    Ok(writes)
}

impl Cause<'_> {
    fn subject(&self) -> &str {
        match self {
            Self::Message(message, _) => &message.topic,
            Self::Lacking { path, .. } => path.as_str(),
        }
    }
}

/// Applies a write to the copy of a tree, on which the next message of the batch is planned. The store reports any refusal.
fn foresee(edits: &[Edit], tree: &mut Bag) {
    let steps = Vec::from_iter(edits.iter().cloned().map(GuardedEdit::from));
    if let Ok(plan) = plan(tree, &steps, &Context::default()) {
        _ = tree.edit_all(&plan.into_edits());
    }
}
