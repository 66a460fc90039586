//! The leaders of this node's strong stores. A client saves a hop if it writes directly to the leader.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use axum::http::HeaderName;
use axum::response::Response;
use dhlrs_node_core::NodeHandle;
use dhlrs_path::StoreAddress;
use tokio::time::Instant;

use crate::mutex::lock;
use crate::request::target::encoded;
use crate::response::with_header;

const LEADER: HeaderName = HeaderName::from_static("dhlrs-leader");
/// How long a report of a member is cached.
const KNOWN_TIME_MAX: Duration = Duration::from_millis(250);

#[derive(Debug, Default)]
pub(crate) struct Leaders(Mutex<Known>);

#[derive(Debug, Default)]
struct Known {
    /// When the node was last asked. `None`: never.
    asked: Option<Instant>,
    /// Whether the node is known to have no strong store. A running node cannot gain a strong store.
    is_no_member: bool,
    /// The percent-encoded name of the leader, for each store that another member leads.
    by_store: BTreeMap<String, String>,
}

impl Leaders {
    /// Adds the leader's name to the response to a write that this node has forwarded.
    pub(crate) async fn name_in(
        &self,
        answer: Response,
        node: &NodeHandle,
        store: &StoreAddress,
    ) -> Response {
        if store.node() != node.name() {
            return answer;
        }
        self.refresh(node).await;
        match lock(&self.0).by_store.get(store.store().as_str()) {
            Some(leader) => with_header(answer, LEADER, leader.clone()),
            None => answer,
        }
    }

    async fn refresh(&self, node: &NodeHandle) {
        {
            let mut known = lock(&self.0);
            if known.is_no_member || known.asked.is_some_and(|at| at.elapsed() < KNOWN_TIME_MAX) {
                return;
            }
            known.asked = Some(Instant::now());
        }
        let Ok(report) = Box::pin(node.status_of(None)).await else {
            return;
        };
        let others = report.stores.iter().filter_map(|store| {
            let leader = store.cluster.as_ref()?.leader.as_ref()?;
            (leader != node.name()).then(|| (store.name.clone(), encoded(leader.as_str())))
        });
        let mut known = lock(&self.0);
        known.by_store = others.collect();
        known.is_no_member = report
            .stores
            .iter()
            .all(|store| store.authority != "strong");
    }
}
