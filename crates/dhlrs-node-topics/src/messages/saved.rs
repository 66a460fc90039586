//! The file in which a data directory keeps its client ids and subscriptions. A broker lists neither.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};

use dhlrs_node_core::internal::text_file;
use dhlrs_node_core::{NodeError, NodeErrorKind};
use dhlrs_storage::file_names::MQTT_SESSIONS;
use serde::{Deserialize, Serialize};
use tokio::sync::Mutex;
use tracing::warn;

use super::client_id;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct SessionState {
    /// The text from which the client ids of the node are derived.
    pub(super) name: String,
    /// The client id at each broker that the node has used.
    clients: BTreeMap<String, String>,
    /// The filters that each session may have, by [`filters_key`].
    pub(super) filters: BTreeMap<String, BTreeSet<String>>,
    /// The sessions of 0.1 that the node has ended. `None`: the directory is younger, and has had none.
    pub(super) ended: Option<BTreeSet<String>>,
}

pub(super) fn filters_key(client: &str, server: &str) -> String {
    format!("{client} {server}")
}

#[derive(Debug)]
pub(crate) struct SavedSessions {
    /// `None`: the node has no data directory.
    file: Option<PathBuf>,
    /// The current state, and the content of the file.
    states: Mutex<[SessionState; 2]>,
}

impl SavedSessions {
    /// Reads the file. A directory without it gets `name`; `is_used` says whether a node has used that directory before.
    pub(crate) fn read(dir: Option<&Path>, name: String, is_used: bool) -> Result<Self, NodeError> {
        let file = dir.map(|dir| dir.join(MQTT_SESSIONS));
        let text = file.as_deref().map(text_file::read).transpose();
        let parse = |text: String| serde_json::from_str::<SessionState>(&text);
        let saved = text.and_then(|text| Ok(text.flatten().map(parse).transpose()?));
        let saved = saved.map_err(|error: io::Error| {
            let message = format!(
                "cannot read the file {MQTT_SESSIONS} of the data directory: {error}. Put it back from a backup, or delete it \
                 to begin new sessions"
            );
            NodeError::caused_by(NodeErrorKind::Corrupt, message, error)
        })?;
        let state = saved.clone().unwrap_or_else(|| SessionState {
            name,
            ended: is_used.then(BTreeSet::new),
            ..SessionState::default()
        });
        Ok(Self {
            file,
            states: Mutex::new([state, saved.unwrap_or_default()]),
        })
    }

    /// Chooses a client id for each new broker among those that this start uses, and returns the ids of all known brokers.
    ///
    /// Two URLs can name one broker. So a new broker gets an id that no other has now, and takes over the session of one that this
    /// start omits.
    pub(super) fn assign_clients(
        &mut self,
        servers: &BTreeSet<String>,
    ) -> BTreeMap<String, String> {
        let [state, _] = self.states.get_mut();
        for server in servers {
            let is_free = |id: &String| {
                servers
                    .iter()
                    .all(|other| state.clients.get(other) != Some(id))
            };
            let mut ids = (0_u32..).map(|number| client_id(&[&state.name, &number.to_string()]));
            let Some(client) = ids
                .find(is_free)
                .filter(|_| !state.clients.contains_key(server))
            else {
                continue;
            };
            let sessions = state
                .clients
                .keys()
                .filter_map(|other| state.filters.get(&filters_key(&client, other)));
            let filters = sessions.flatten().cloned().collect();
            state.filters.insert(filters_key(&client, server), filters);
            state.clients.insert(server.clone(), client);
        }
        state.clients.clone()
    }

    /// Changes the state, and saves it if the file differs. On a full disk, the node goes on with the state in memory.
    pub(super) async fn update<T>(&self, change: impl FnOnce(&mut SessionState) -> T) -> T {
        let mut states = self.states.lock().await;
        let [state, in_file] = &mut *states;
        let result = change(state);
        if let Some(file) = self.file.clone().filter(|_| state != in_file) {
            let text = serde_json::to_string_pretty(state).unwrap_or_default();
            match text_file::save(file, text).await {
                Ok(()) => in_file.clone_from(state),
                Err(error) => warn!("cannot save the file {MQTT_SESSIONS}: {error}"),
            }
        }
        result
    }
}
