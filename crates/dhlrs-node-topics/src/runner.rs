//! Runs the task of a topic, and begins a new session with its broker after each failure.

use dhlrs_node_core::internal::TopicUse;
use dhlrs_transport::{Backoff, TransportErrorKind};
use dhlrs_wire::PartPhase;
use tokio::time::sleep;
use tracing::{info, warn};

use crate::consuming;
use crate::publishing;
use crate::task::{End, Progress, TopicTask};

impl TopicTask {
    /// Runs until the node stops, or until another process has taken the topic over.
    pub(crate) async fn run(mut self) {
        if self.is_paused {
            let state = "paused, because the node was started without this topic";
            let _ = (self.report(&mut Progress::default(), PartPhase::Paused, state)).await;
            return;
        }
        let _ = match self.shared.acknowledged.contains_key(&self.store) {
            true => self.work_while_leading().await,
            false => self.work().await,
        };
    }

    /// Begins a new session after each failure. Returns `Ok` if the topic is no longer to be used.
    pub(crate) async fn work(&self) -> Result<(), End> {
        let mut backoff = Backoff::new(self.seed);
        let mut progress = Progress::default();
        let mut logged_failure = None;
        loop {
            let before = progress.records;
            let end = match self.used_for {
                TopicUse::Changes(publication) => {
                    publishing::run(self, publication, &mut progress).await
                }
                TopicUse::Commands => consuming::run(self, &mut progress).await,
                TopicUse::Messages | TopicUse::State => {
                    End::Stopped("the URL does not refer to an MQTT broker".to_owned())
                }
                #[cfg(feature = "replicated")]
                TopicUse::Replicas => crate::replicating::run(self, &mut progress).await,
                #[cfg(not(feature = "replicated"))]
                TopicUse::Replicas => End::Stopped("the store is not replicated".to_owned()),
            };
            if progress.records > before {
                backoff.reset();
                if logged_failure.take().is_some() {
                    info!(store = %self.store, topic = %self.url, "the topic works again");
                }
            }
            let state = match &end {
                End::Node | End::Deposed => return Err(end),
                End::Again => {
                    "reading the topic again, because another program has changed it".to_owned()
                }
                End::Broker(error) => format!("waiting for the broker: {error}"),
                End::Store(why) => format!("waiting for the store: {why}"),
                End::Stopped(why) => format!("stopped: {why}"),
            };
            let phase = match end {
                End::Stopped(_) => PartPhase::Stopped,
                _ => PartPhase::Waiting,
            };
            self.report(&mut progress, phase, &state).await?;
            let (kind, why) = match end {
                End::Node | End::Deposed => return Err(end),
                // Another producer may be writing to the topic continuously.
                End::Again => (TransportErrorKind::Unavailable, None),
                End::Broker(error) => (error.kind(), Some(error.to_string())),
                End::Store(why) => (TransportErrorKind::Unavailable, Some(why)),
                End::Stopped(why) => {
                    let used_for = match self.used_for {
                        TopicUse::Changes(_) | TopicUse::State => "published",
                        TopicUse::Commands | TopicUse::Messages => "consumed",
                        TopicUse::Replicas => "used",
                    };
                    warn!(store = %self.store, topic = %self.url, "the topic is no longer {used_for}: {why}");
                    return Ok(());
                }
            };
            // Avoid flooding the log with repeated failures.
            if let Some(why) = why.filter(|why| logged_failure.as_ref() != Some(why)) {
                warn!(store = %self.store, topic = %self.url, error = %why, "cannot use the topic, trying again");
                logged_failure = Some(why);
            }
            sleep(backoff.after(kind)).await;
        }
    }
}
