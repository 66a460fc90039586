//! Closes a member: it finishes its work, requeues its jobs, hands over its vote, and stops.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use dhlrs_node::Node;
use futures_util::future::join_all;
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use crate::actor::host::Hosts;
use crate::error::ClusterError;
use crate::layout::jobs::taken_jobs;
use crate::mutex::lock;
use crate::process::Process;
use crate::process::claims::{releasing, return_dropped_jobs};
use crate::process::cleanup::do_all;
use crate::process::phase::Phase;
use crate::process::session::{end_session, flush_writes};
use crate::process::shard::RETRY_TIME;

/// The last part of the drain timeout, reserved for stopping Raft and the node.
const STOP_TIME: Duration = Duration::from_millis(800);
/// The node may use 3 s of this time to deliver the writes of its other stores.
const NODE_END_TIME_MAX: Duration = Duration::from_millis(3_500);
/// How long a closing actor host keeps answering calls with a rejection. Some callers may not know yet that the host's
/// session has ended.
const LAST_CALLS_TIME: Duration = Duration::from_millis(200);

/// Runs a member until it is closed, or `failure` completes. `is_closed` yields how long to keep voting so that the
/// other voters keep a quorum.
pub(crate) async fn supervise(
    process: Arc<Process>,
    hosts: Arc<Hosts>,
    node: Arc<Mutex<Option<Node>>>,
    mut tasks: JoinSet<()>,
    failure: impl Future<Output = ClusterError>,
    is_closed: oneshot::Receiver<Duration>,
) {
    let close = async {
        let stay = is_closed.await.unwrap_or_default();
        leave(&process, &hosts, &mut tasks).await;
        let _ = timeout(stay, await_other_voters(&process)).await;
        if let Some(warning) = process
            .shards()
            .find_map(|shard| shard.member.stop_warning())
        {
            process.warn(warning);
        }
    };
    let failure = tokio::select! {
        failure = failure => Some(failure),
        () = close => None,
    };
    tasks.shutdown().await;
    // Before the first session, `new` returns the failure.
    if let Some(failure) = failure
        .as_ref()
        .filter(|_| process.session.borrow().is_some())
    {
        process.warn(&format!("stopped: {failure}"));
    }
    process.end(failure.unwrap_or_else(ClusterError::closed));
    process.session.send_replace(None);
    join_all(process.shards().map(|shard| shard.member.stop())).await;
    hosts.clear();
    let node = lock(&node).take();
    let shutdown = join_all(node.map(Node::shutdown));
    let directories = join_all(
        process
            .shards()
            .map(|shard| shard.member.release_directory()),
    );
    let _ = timeout(NODE_END_TIME_MAX, async {
        tokio::join!(shutdown, directories)
    })
    .await;
}

async fn leave(process: &Process, hosts: &Hosts, tasks: &mut JoinSet<()>) {
    let (began, time) = (Instant::now(), process.drain_timeout);
    let has_hosted = !process.offers.borrow().is_empty();
    process
        .offers
        .send_if_modified(|offers| !std::mem::take(offers).is_empty());
    let _ = timeout(time * 2 / 5, hosts.at_rest()).await;
    process.phase.send_replace(Phase::Leaving);
    process.claims.cancel_pops();
    // Without a quorum, the writes could not commit.
    let status = process.member().status();
    if status.leads || status.leader.is_some() || status.voters_alive * 2 > status.voters {
        let give_up = async {
            let _ = return_jobs(process).await;
            tasks.shutdown().await;
            end_session(process).await
        };
        let _ = timeout_at(
            (began + time * 11 / 20).min(Instant::now() + process.session_timeout),
            give_up,
        )
        .await;
    }
    tasks.shutdown().await;
    if process.claims.has_unreturned_jobs() {
        process.warn("closing before this process's jobs have returned to their queues: each of them loses one try, \
            and the job of a cancelled `pop` may be lost");
    }
    process.session.send_replace(None);
    let last_calls = sleep(if has_hosted {
        LAST_CALLS_TIME
    } else {
        Duration::ZERO
    });
    let hand_over = join_all(process.shards().map(|shard| shard.member.hand_over()));
    let _ = timeout_at(began + time - STOP_TIME, async {
        tokio::join!(hand_over, last_calls)
    })
    .await;
}

/// Requeues the jobs of this process before its session ends. Otherwise the leader would count each job as a failed
/// attempt.
async fn return_jobs(process: &Process) -> Result<(), ClusterError> {
    return_dropped_jobs(process).await;
    if !process.claims.has_taken_jobs() {
        return Ok(());
    }
    let tree = flush_writes(process).await?;
    let jobs = taken_jobs(&tree).filter(|job| process.has_made(job.label().as_str()));
    let chores = jobs
        .filter_map(|job| releasing(process, &tree, &job.path()))
        .collect();
    do_all(process, &process.first, chores).await;
    Ok(())
}

async fn await_other_voters(process: &Process) {
    while process
        .shards()
        .any(|shard| shard.member.has_unclosed_partners())
    {
        sleep(RETRY_TIME).await;
    }
}
