//! Runs a task for each store that needs one, while stores come and go.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use dhlrs_path::StoreName;
use tokio::sync::{Semaphore, watch};
use tokio::time::sleep;

use crate::api::attachments::fetcher::Fetcher;
use crate::api::node_handle::NodeHandle;
use crate::mailbox::shared::Published;
use crate::supervisor::Tasks;

/// The pause before the next search for new stores grows by 1 ms for this many stores.
const STORES_PER_PAUSE_MS: usize = 50;
/// The number of stores whose policies are bound at once.
const BINDING_STORES_MAX: usize = 16;

/// Binds the policies of the stores of templates, and fetches their attachments if the template asks for that.
pub async fn serve_templates(node: NodeHandle) {
    let templates = &node.shared.templates;
    let fetching = templates
        .given
        .iter()
        .filter(|own| own.options(own.prefix.start()).fetches_attachments);
    let fetching = Vec::from_iter(fetching.map(|own| &own.prefix));
    if fetching.is_empty() && templates.given.iter().all(|own| own.bindings.is_empty()) {
        return;
    }
    let fetches = |name: &StoreName| {
        fetching.iter().any(|prefix| prefix.matches(name.as_str())) && templates.of(name).is_some()
    };
    let is_wanted = |name: &StoreName, published: &Published| {
        fetches(name) || node.lacking_bindings(name, published).is_some()
    };
    let turns = Arc::new(Semaphore::new(BINDING_STORES_MAX));
    let serve = |store: StoreName| {
        let (node, turns, fetches) = (node.clone(), turns.clone(), fetches(&store));
        async move {
            let turn = turns.acquire().await;
            // After a failure, the next use of the store binds the policies.
            if node.has_store(&store) {
                let _ = node.use_store(&store).await;
            }
            drop(turn);
            if fetches {
                Fetcher::new(node, store).run().await;
            }
        }
    };
    for_each_store(&node, "a store of a template", is_wanted, serve).await;
}

/// Starts `task` once for each wanted store. It ends when the node stops.
pub async fn for_each_store<F: Future + Send + 'static>(
    node: &NodeHandle,
    part: &'static str,
    is_wanted: impl Fn(&StoreName, &Published) -> bool,
    task: impl Fn(StoreName) -> F,
) {
    let mut stores = node.shared.published.subscribe();
    let mut running = BTreeMap::<StoreName, watch::Receiver<Published>>::new();
    let mut tasks = Tasks::new(&node.shared.supervisor);
    loop {
        // The channel of a removed store is closed. Its name may be in use again.
        running.retain(|_, published| published.has_changed().is_ok());
        for (store, published) in stores.borrow_and_update().iter() {
            if is_wanted(store, &published.borrow()) && !running.contains_key(store) {
                running.insert(store.clone(), published.clone());
                tasks.task(part, task(store.clone()));
            }
        }
        let pause_ms = stores.borrow().len() / STORES_PER_PAUSE_MS;
        if stores.changed().await.is_err() {
            return;
        }
        if pause_ms > 0 {
            sleep(Duration::from_millis(pause_ms as u64)).await;
        }
    }
}
