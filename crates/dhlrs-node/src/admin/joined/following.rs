//! Keeps the stores of an invited node equal to its rights. A change of those ends its link, so it asks on each new one.

use std::time::Duration;

use dhlrs_path::NodeName;
use dhlrs_wire::access::{AdminReply, AdminRequest, Welcome};
use dhlrs_wire::{AuthorStanding, ProblemKind};
use tokio::time::{sleep, timeout};

use super::Joined;
use crate::admin::stores::RunningStores;

/// The pause between two questions on one link. They find a store that the inviter has opened after it gave the right.
const PAUSE: Duration = Duration::from_secs(60);
const RADIO_PAUSE: Duration = Duration::from_secs(6 * 3_600);
/// After a failure, the pause is so many times shorter.
const RETRIES_PER_PAUSE: u32 = 12;
/// The longest time for which a first start waits for its grants.
const FIRST_GRANTS_WAIT: Duration = Duration::from_secs(3);
const FIRST_GRANTS_PAUSE: Duration = Duration::from_millis(20);

impl Joined {
    /// Waits a moment for the grants of the stores that are not `stored`, so that the first write is not refused.
    pub(crate) async fn await_first_grants(&self, stores: &RunningStores, stored: &[String]) {
        let granted = async {
            for store in &self.stores {
                let is_new =
                    store.is_writable && !stored.iter().any(|name| name == store.name.as_str());
                let handle = stores.handle(&store.name);
                while is_new
                    && handle
                        .control()
                        .await
                        .is_ok_and(|control| control.standing.author == AuthorStanding::NotGranted)
                {
                    sleep(FIRST_GRANTS_PAUSE).await;
                }
            }
        };
        let _ = timeout(FIRST_GRANTS_WAIT, granted).await;
    }

    /// Runs until the node stops.
    pub(crate) async fn follow(mut self, stores: RunningStores) {
        let (url, mut neighbours) = (self.url.to_string(), stores.node.shared.neighbours.clone());
        let usual = if self.url.scheme() == "rns" {
            RADIO_PAUSE
        } else {
            PAUSE
        };
        loop {
            let answer = neighbours.borrow().answers.get(&url).cloned();
            let pause = match &answer {
                Some((Some(inviter), _)) if !self.ask(&stores, &inviter.name, usual).await => {
                    usual / RETRIES_PER_PAUSE
                }
                _ => usual,
            };
            let linked = neighbours.wait_for(|now| now.answers.get(&url) != answer.as_ref());
            if let Ok(Err(_)) = timeout(pause, linked).await {
                return;
            }
        }
    }

    /// Returns whether all is in order.
    async fn ask(&mut self, stores: &RunningStores, inviter: &NodeName, timeout: Duration) -> bool {
        let outcome = match stores
            .node
            .administer(inviter, AdminRequest::Welcome, timeout)
            .await
        {
            Ok(AdminReply::Welcome(welcome)) => self.take(stores, welcome).await,
            // The status has the problem of the link. An inviter that trusts the key without a line has nothing to say.
            other => return !other.is_err_and(|error| error.is_outage()),
        };
        let message = outcome
            .as_ref()
            .err()
            .map(|why| format!("the stores from {inviter} are incomplete: {why}"));
        stores
            .node
            .shared
            .report_problem(ProblemKind::JoinIncomplete, String::new(), message)
            .await;
        outcome.is_ok()
    }

    async fn take(&mut self, stores: &RunningStores, welcome: Welcome) -> Result<(), String> {
        let mut failure = welcome
            .lacks_grant
            .then(|| "the root key's node cannot write a grant yet".to_owned());
        let mut open = Vec::new();
        for store in welcome.stores {
            if !self.stores.contains(&store)
                && let Err(error) = stores.add(&store.name, true, store.root, true).await
            {
                failure = Some(error.to_string());
            } else {
                open.push(store);
            }
        }
        let mut next = self.clone();
        next.take_stores(open);
        if next.stores != self.stores {
            next.save().await.map_err(|error| error.to_string())?;
            self.stores.clone_from(&next.stores);
            let applying = stores.node.shared.with_engine(move |engine| {
                for joined in next.stores {
                    if let Some(store) = engine.store_mut(&joined.name) {
                        store.set_read_only(!joined.is_writable);
                    }
                }
            });
            applying.await.map_err(|error| error.to_string())?;
        }
        failure.map_or(Ok(()), Err)
    }
}
