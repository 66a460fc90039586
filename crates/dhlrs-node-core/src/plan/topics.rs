//! The broker topics in the options of the stores.

use dhlrs_path::{Path, Pattern, StoreName};

use crate::config::outlets::is_mqtt;
use crate::config::store_options::StoreOptions;
use crate::error::{NodeError, NodeErrorKind};

/// A topic in the options of a store.
#[derive(Debug)]
pub struct ConfiguredTopic<'a> {
    /// The store that uses the topic.
    pub store: StoreName,
    /// Whether the store is a shard of a cluster.
    pub is_strong: bool,
    /// The bag nodes that the topic covers.
    pub pattern: Pattern,
    /// The URL, which is not validated yet.
    pub url: &'a str,
    /// The purpose of the topic.
    pub used_for: TopicUse,
}

/// The purpose for which a store uses a topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TopicUse {
    /// A publication, identified by its index in the store.
    Changes(usize),
    /// Commands to the store.
    Commands,
    /// The messages of devices, from a broker like MQTT.
    Messages,
    /// Retained messages for devices, at a broker like MQTT.
    State,
    /// The events of the store's replicas.
    Replicas,
}

pub(super) fn topics_of(options: &StoreOptions) -> Result<Vec<ConfiguredTopic<'_>>, NodeError> {
    let store = options.name.clone()?;
    let whole = Pattern::subtree_of(&Path::default())
        .map_err(|error| NodeError::caused_by(NodeErrorKind::Config, error.to_string(), error))?;
    let published = (options.logged_publications().enumerate())
        .map(|(number, (pattern, url))| (pattern.clone(), url.as_str(), TopicUse::Changes(number)));
    let retained = options.publications.iter().filter(|(_, url)| is_mqtt(url));
    let retained = retained.map(|(pattern, url)| (pattern.clone(), url.as_str(), TopicUse::State));
    let consumed = options.consumed.iter().map(|(pattern, url)| {
        let used_for = if is_mqtt(url) {
            TopicUse::Messages
        } else {
            TopicUse::Commands
        };
        (pattern.clone(), url.as_str(), used_for)
    });
    let replicated =
        (options.topics.iter()).map(|url| (whole.clone(), url.as_str(), TopicUse::Replicas));
    Ok(published
        .chain(retained)
        .chain(consumed)
        .chain(replicated)
        .map(|(pattern, url, used_for)| ConfiguredTopic {
            store: store.clone(),
            is_strong: options.kind.cluster().is_some(),
            pattern,
            url,
            used_for,
        })
        .collect())
}
