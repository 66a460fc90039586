//! Finds the state of 0.1: its sessions at MQTT brokers.

use crate::messages::client_id;
use crate::messages::levels::TopicMap;
use crate::task::TopicTask;

/// Returns the client id that 0.1 had for a `--consume`. 0.1 had no placeholders.
pub(crate) fn mqtt_client(task: &TopicTask, map: &TopicMap) -> Option<String> {
    let (node, pattern) = (task.node().to_string(), map.plain_pattern()?);
    Some(client_id(&[
        &node,
        task.store.as_str(),
        &pattern,
        &map.filter,
    ]))
}
