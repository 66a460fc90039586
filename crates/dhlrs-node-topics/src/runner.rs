//! Runs the task of a topic, and begins a new session with its broker after each failure.

use dhlrs_node_core::internal::TopicUse;
use dhlrs_transport::{Backoff, TransportErrorKind::Unavailable};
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
            let Err(end) = match self.used_for {
                TopicUse::Changes(publication) => {
                    publishing::run(self, publication, &mut progress).await
                }
                TopicUse::Commands => consuming::run(self, &mut progress).await,
                TopicUse::Messages | TopicUse::State => {
                    Err(End::Stopped("the URL must name an MQTT broker".into()))
                }
                #[cfg(feature = "replicated")]
                TopicUse::Replicas => crate::replicating::run(self, &mut progress).await,
                #[cfg(not(feature = "replicated"))]
                TopicUse::Replicas => Err(End::Stopped("the store is not replicated".into())),
            };
            if progress.records > before {
                backoff.reset();
                if logged_failure.take().is_some() {
                    info!(store = %self.store, topic = %self.url, "the topic works again");
                }
            }
            let (kind, awaited, why) = match end {
                End::Node | End::Deposed => return Err(end),
                // Another producer may be writing to the topic continuously.
                End::Again => (Unavailable, "", None),
                End::Broker(error) => (error.kind(), "broker", Some(error.to_string())),
                End::Store(why) => (Unavailable, "store", Some(why)),
                End::Stopped(why) => {
                    let state = format!("stopped: {why}");
                    (self.report(&mut progress, PartPhase::Stopped, &state)).await?;
                    let used_for = match self.used_for {
                        TopicUse::Changes(_) | TopicUse::State => "published",
                        TopicUse::Commands | TopicUse::Messages => "consumed",
                        TopicUse::Replicas => "used",
                    };
                    warn!(store = %self.store, topic = %self.url, "the topic is no longer {used_for}: {why}");
                    return Ok(());
                }
            };
            let state = match &why {
                Some(why) => format!("waiting for the {awaited}: {why}"),
                None => "reading the topic again, because another program has changed it".into(),
            };
            (self.report(&mut progress, PartPhase::Waiting, &state)).await?;
            // Avoid flooding the log with repeated failures.
            if let Some(why) = why.filter(|why| logged_failure.as_ref() != Some(why)) {
                warn!(store = %self.store, topic = %self.url, error = %why, "cannot use the topic, trying again");
                logged_failure = Some(why);
            }
            sleep(backoff.after(kind)).await;
        }
    }
}
