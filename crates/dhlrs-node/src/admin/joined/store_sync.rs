//! Keeps an invited node's stores in line with its rights. A change of rights closes the link, so
//! the node queries its inviter on every new link.

use std::time::Duration;

use dhlrs_node_core::internal::RunningStores;
use dhlrs_path::NodeName;
use dhlrs_wire::access::{AdminReply, AdminRequest, Welcome};
use dhlrs_wire::{AuthorStanding, ProblemKind};
use tokio::time::{sleep, timeout};

use super::Joined;

/// The interval between queries on one link. These queries discover stores that the inviter opened after granting
/// access.
const PAUSE: Duration = Duration::from_secs(60);
const RADIO_PAUSE: Duration = Duration::from_secs(6 * 3_600);
/// After a failure, the pause is divided by this number.
const RETRIES_PER_PAUSE: u32 = 12;
/// The maximum time that a node waits for its grants on its first start.
const FIRST_GRANTS_WAIT: Duration = Duration::from_secs(3);
const FIRST_GRANTS_PAUSE: Duration = Duration::from_millis(20);

impl Joined {
    /// Waits a moment for the grants of the stores that are not `stored`, so that the first write is not refused.
    pub(crate) async fn await_first_grants(&self, stores: &RunningStores, stored: &[String]) {
        let granted = async {
            for store in &self.stores {
                let is_new =
                    store.is_writable && !stored.iter().any(|name| name == store.name.as_str());
                let handle = stores.node.local(&store.name);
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
        let (url, mut neighbours) = (
            self.url.to_string(),
            stores.node.shared().neighbours.clone(),
        );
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

    /// Queries the inviter for its stores. Returns `false` if the query should be retried early.
    async fn ask(&mut self, stores: &RunningStores, inviter: &NodeName, timeout: Duration) -> bool {
        let outcome = match stores
            .node
            .administer(inviter, AdminRequest::Welcome, timeout)
            .await
        {
            Ok(AdminReply::Welcome(welcome)) => self.take(stores, welcome).await,
            // The status already reports link problems. An inviter that trusts the key without an
            // access line has no stores to list.
            other => return !other.is_err_and(|error| error.is_outage()),
        };
        let message = outcome
            .as_ref()
            .err()
            .map(|why| format!("the stores from {inviter} are incomplete: {why}"));
        stores
            .node
            .shared()
            .report_problem(ProblemKind::JoinIncomplete, String::new(), message)
            .await;
        outcome.is_ok()
    }

    async fn take(&mut self, stores: &RunningStores, welcome: Welcome) -> Result<(), String> {
        let mut failure = welcome
            .lacks_grant
            .then(|| "the root-key node cannot write a grant yet".to_owned());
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
            let applying = stores.node.shared().with_engine(move |engine| {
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
