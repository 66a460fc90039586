//! Takes over from 0.1, which had a session for each consumer.

use dhlrs_transport::BrokerSession;
use tokio::time::{Duration, sleep};
use tracing::warn;

use super::session::SessionFacts;
use super::subscribing::Subscribing;
use crate::migrate;
use crate::task::End;

/// A session without a subscription is empty after a pause of this length.
const EMPTY_PAUSE: Duration = Duration::from_millis(250);
/// Some brokers refuse a client id by closing the connection, so the attempts must end.
const ATTEMPTS_MAX: usize = 5;
const RETRY_TIME: Duration = Duration::from_secs(2);

/// Subscribes. The messages of the former sessions are stored before and after that, so none falls between the sessions. Returns
/// whether there was such a session.
pub(super) async fn subscribe_after_0_1(
    facts: &SessionFacts,
    steps: &mut Subscribing<'_, '_>,
) -> Result<bool, End> {
    let ended = facts.saved.update(|state| state.ended.clone()).await;
    let is_open = |client: &String| ended.as_ref().is_some_and(|ended| !ended.contains(client));
    let formers = steps.inbox.consumers.iter().filter_map(|consumer| {
        let client = migrate::mqtt_client(&consumer.row.task, &consumer.map).filter(is_open)?;
        Some((client, consumer.map.filter.clone()))
    });
    let (mut opened, mut has_taken_over) = (Vec::new(), false);
    for (client, filter) in Vec::from_iter(formers) {
        let Some(mut former) = open(facts, steps, &client).await? else {
            mark_ended(facts, client).await;
            continue;
        };
        has_taken_over |= former.is_resumed;
        let main = steps.inbox.round_trip().await;
        steps.inbox.swap(&mut former.receiver).await?;
        steps.inbox.drain().await?;
        if main.is_err() {
            // A broker that derives the client id from the login has only one session, which must not end.
            mark_ended(facts, client).await;
            return Err(End::Again);
        }
        steps.inbox.swap(&mut former.receiver).await?;
        opened.push((client, filter, former.receiver));
    }
    steps.subscribe().await?;
    for (client, filter, mut receiver) in opened {
        steps.inbox.swap(&mut receiver).await?;
        steps.inbox.unsubscribe(&[filter]).await?;
        steps
            .inbox
            .await_pause(EMPTY_PAUSE, |inbox| inbox.acknowledged)
            .await?;
        steps.inbox.swap(&mut receiver).await?;
        receiver.end_session().await?;
        mark_ended(facts, client).await;
    }
    Ok(has_taken_over)
}

/// Opens a former session while the main connection works. `None`: the broker does not take this client id.
async fn open(
    facts: &SessionFacts,
    steps: &mut Subscribing<'_, '_>,
    client: &str,
) -> Result<Option<BrokerSession>, End> {
    for attempts_left in (0..ATTEMPTS_MAX).rev() {
        steps.inbox.round_trip().await?;
        match facts.broker()?.open(&facts.server, client).await {
            Ok(former) => return Ok(Some(former)),
            Err(error) if attempts_left > 0 && error.kind().is_transient() => {
                sleep(RETRY_TIME).await
            }
            Err(error) => {
                steps.inbox.round_trip().await?;
                warn!(
                    "cannot open the session {client} of 0.1, so any messages in it are lost: {error}"
                );
                break;
            }
        }
    }
    Ok(None)
}

async fn mark_ended(facts: &SessionFacts, client: String) {
    facts
        .saved
        .update(|state| state.ended.get_or_insert_default().insert(client))
        .await;
}
