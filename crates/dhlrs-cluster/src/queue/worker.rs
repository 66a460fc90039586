//! The loop of a worker.

use std::fmt;
use std::panic::AssertUnwindSafe;

use futures_util::FutureExt;
use serde::de::DeserializeOwned;

use crate::error::ClusterError;
use crate::process::phase::Phase;
use crate::queue::DQueue;

impl<T: DeserializeOwned> DQueue<T> {
    /// Runs jobs, one at a time, until the cluster is closed. For several at a time, call it in several tasks.
    ///
    /// If the handler returns `Ok`, the job is acknowledged. If it returns an error or panics, the job is
    /// [retried](crate::Taken::retry). The worker outlasts an outage of the cluster, after which a job may run again.
    ///
    /// [`close`](crate::Cluster::close) gives a running handler two fifths of the drain timeout. It then cancels the
    /// handler and requeues the job, which does not count as an attempt.
    ///
    /// ```
    #[doc = example_with_cluster!()]
    /// let uploads = cluster.dqueue::<String>("uploads").await?;
    /// let worker = tokio::spawn(async move { uploads.work(async |file| std::fs::remove_file(file)).await });
    /// cluster.close().await;
    /// worker.await??;
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// The reason why the member has [stopped](crate::Cluster::stopped) without being closed, and the errors of
    /// [`take`](Self::take).
    pub async fn work<E: fmt::Display, F: Future<Output = Result<(), E>>>(
        &self,
        // With `AsyncFnMut`, the compiler cannot prove that a handler that borrows is `Send`.
        mut handler: impl FnMut(T) -> F,
    ) -> Result<(), ClusterError> {
        let process = &self.member.process;
        let mut phase = process.phase.subscribe();
        let jobs = async {
            while process.phase() == Phase::Serving {
                self.run_next(&mut handler).await?;
            }
            Ok(())
        };
        let result = tokio::select! {
            biased;
            _ = phase.wait_for(|phase| *phase == Phase::Leaving) => Ok(()),
            why = process.ended() => Err(why),
            result = jobs => result,
        };
        if process.phase() == Phase::Serving {
            return result;
        }
        // A program may end when its worker returns, so the member must have left by then.
        self.member.stopped().await;
        Ok(())
    }

    async fn run_next<E: fmt::Display, F: Future<Output = Result<(), E>>>(
        &self,
        handler: &mut impl FnMut(T) -> F,
    ) -> Result<(), ClusterError> {
        let process = &self.member.process;
        let (item, job) = self.take().await?.split();
        let _work = self.hosts.begin_work();
        let attempt = async { handler(item).await.map_err(|error| format!("{error:#}")) };
        let ended = match AssertUnwindSafe(attempt).catch_unwind().await {
            Ok(Ok(())) => job.ack().await,
            // The closing member may have caused the failure. The dropped job counts as interrupted.
            _ if process.phase() != Phase::Serving => return Ok(()),
            Ok(Err(error)) => job.retry(error).await,
            Err(_) => job.retry("its handler has panicked").await,
        };
        if let Err(error) = ended {
            process.warn(&format!("a job of {} may run again: {error}", self.path));
        }
        Ok(())
    }
}
