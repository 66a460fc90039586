//! Opens links to the meshlogd nodes whose announces the bridge has received.
//!
//! meshlogd opens a link only when it hears an announce, and `rnsd` forwards only about one announce per hour. So the
//! bridge also opens links itself.

use std::collections::HashMap;
use std::time::Duration;

use dhlrs_clock::RetryDelay;
use dhlrs_transport_reticulum::{MeshAddress, MeshLink, MeshListener};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep_until};

/// Maximum number of remembered nodes. The least recently heard node is forgotten first.
const NODES_MAX: usize = 64;
/// How long the bridge waits after an announce for the node to open the link itself. Also the interval between checks
/// of a link.
const LOOK_AFTER: Duration = Duration::from_secs(15);
/// The initial and the maximum delay between connection attempts, in ms.
const PAUSE_MS: (u64, u64) = (30_000, 3_600_000);

struct Known {
    heard: Instant,
    due: Instant,
    pause: RetryDelay,
}

/// Dials one node at a time, and queues the new links.
pub(crate) async fn dial_heard(listener: &MeshListener, links: mpsc::Sender<MeshLink>) {
    let mut nodes: HashMap<MeshAddress, Known> = HashMap::new();
    loop {
        let next = nodes.iter_mut().min_by_key(|(_, node)| node.due);
        let due = async {
            let (address, node) = next?;
            sleep_until(node.due).await;
            Some((*address, node))
        };
        let heard = tokio::select! {
            Some(heard) = listener.heard() => heard.address,
            Some((address, node)) = due => {
                if let Some(link) = node.visit(listener, address).await {
                    let _ = links.send(link).await;
                }
                continue;
            }
            else => return,
        };
        remember(&mut nodes, heard);
    }
}

impl Known {
    async fn visit(&mut self, listener: &MeshListener, address: MeshAddress) -> Option<MeshLink> {
        if listener.is_linked(address) {
            self.pause.reset();
            self.due = Instant::now() + LOOK_AFTER;
            return None;
        }
        let link = listener.connect(address).await;
        self.due = Instant::now() + self.pause.advance();
        link
    }
}

fn remember(nodes: &mut HashMap<MeshAddress, Known>, address: MeshAddress) {
    let heard = Instant::now();
    let due = nodes
        .get(&address)
        .map_or(heard + LOOK_AFTER, |node| node.due.min(heard + LOOK_AFTER));
    nodes.insert(
        address,
        Known {
            heard,
            due,
            pause: RetryDelay::new(PAUSE_MS.0, PAUSE_MS.1),
        },
    );
    if nodes.len() > NODES_MAX
        && let Some((&oldest, _)) = nodes.iter().min_by_key(|(_, node)| node.heard)
    {
        nodes.remove(&oldest);
    }
}
