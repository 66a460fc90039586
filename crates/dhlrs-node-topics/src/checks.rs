//! Checks the topics of a node against each other, before any store opens.

use dhlrs_node_core::internal::{ConfiguredTopic, TopicUse, UrlParser, message_broker};
use dhlrs_node_core::{NodeError, NodeErrorKind};
use dhlrs_path::{Pattern, StoreName};
use dhlrs_transport::{Registry, TransportUrl};

use crate::messages::levels::{TopicMap, placeholder};
use crate::messages::port::server_of;

pub(crate) type Topic = (StoreName, Pattern, TransportUrl, TopicUse);

/// Validates the topics of this start.
pub(crate) fn running_topics(
    registry: &Registry,
    parse_url: UrlParser,
    configured: Vec<ConfiguredTopic<'_>>,
) -> Result<Vec<Topic>, NodeError> {
    let mut topics = Vec::new();
    for ConfiguredTopic {
        store: name,
        is_strong,
        pattern,
        url: text,
        used_for,
    } in configured
    {
        let url = parse_url(registry, text).map_err(NodeError::connecting)?;
        if message_broker(registry, &url).is_some() {
            let topic = (name, pattern, url, used_for);
            topics.push(at_message_broker(topic, &topics, is_strong)?);
            continue;
        }
        if let Some(name) = pattern.step_texts().find_map(placeholder) {
            let message =
                format!("{url}: only MQTT has placeholders: write `*` instead of {{{name}}}");
            return Err(NodeError::new(NodeErrorKind::Config, message));
        }
        if url.history() && matches!(used_for, TopicUse::Replicas) {
            let message =
                format!("{url}: only a published or consumed topic supports the option ?history");
            return Err(NodeError::new(NodeErrorKind::Config, message));
        }
        let bare = |url: &TransportUrl| {
            url.with_topic(url.topic().unwrap_or_default())
                .map(TransportUrl::without_also)
                .ok()
        };
        if topics
            .iter()
            .any(|(_, _, known, _)| bare(known) == bare(&url))
        {
            let message = format!(
                "{url} is specified twice: a topic can have only one use, so give each pattern and each store its own topic"
            );
            return Err(NodeError::new(NodeErrorKind::Config, message));
        }
        // The store records its read position under the topic's name.
        let is_same = |(store, _, known, its): &(StoreName, Pattern, TransportUrl, TopicUse)| {
            let both = matches!((its, used_for), (TopicUse::Commands, TopicUse::Commands));
            both && *store == name && known.path() == url.path()
        };
        if topics.iter().any(is_same) {
            let message = format!(
                "{url}: store {name} consumes commands from a topic of this name already: give one of the topics another name"
            );
            return Err(NodeError::new(NodeErrorKind::Config, message));
        }
        topics.push((name, pattern, url, used_for));
    }
    Ok(topics)
}

/// Returns the topics of the stores that are not `running`. Their brokers need not be supported by this build.
pub(crate) fn paused_topics(
    configured: Vec<ConfiguredTopic<'_>>,
    running: &[Topic],
) -> Result<Vec<Topic>, NodeError> {
    let mut paused = Vec::new();
    for given in configured {
        let url: TransportUrl = given.url.parse().map_err(NodeError::connecting)?;
        let is_published =
            |used_for: &TopicUse| matches!(used_for, TopicUse::Changes(_) | TopicUse::State);
        let is_same = |other: &Topic| {
            (&other.0, &other.1, &other.2) == (&given.store, &given.pattern, &url)
                && is_published(&other.3) == is_published(&given.used_for)
        };
        if !running.iter().any(is_same) {
            paused.push((given.store, given.pattern, url, given.used_for));
        }
    }
    Ok(paused)
}

/// Validates the use of a topic at an MQTT broker. The shards of a cluster publish different records of one pattern.
fn at_message_broker(
    (store, pattern, url, used_for): Topic,
    others: &[Topic],
    is_sharded: bool,
) -> Result<Topic, NodeError> {
    let wrong = |why: &str| NodeError::new(NodeErrorKind::Config, format!("{url}: {why}"));
    let used_for = match used_for {
        TopicUse::Commands | TopicUse::Messages => TopicUse::Messages,
        TopicUse::State => TopicUse::State,
        _ => {
            return Err(wrong(
                "MQTT keeps no log, so it cannot carry the events of a store",
            ));
        }
    };
    let map = TopicMap::new(&pattern, &url).map_err(|why| wrong(&why))?;
    let is_published = used_for == TopicUse::State;
    if is_published && map.is_deep() {
        return Err(wrong(
            "each match is one retained message, so the pattern must not have `**`: write it as in \
            'fleet/desired.{id}=mqtt://HOST/dev/{id}/desired', or send commands with a --function",
        ));
    }
    let alike = others
        .iter()
        .filter(|other| other.3 == used_for && server_of(&other.2) == server_of(&url));
    for (its_store, its_pattern, its_url, _) in alike {
        let its_map = TopicMap::new(its_pattern, its_url).map_err(|why| wrong(&why))?;
        if *its_store == store && its_map == map {
            return Err(wrong("it is specified twice for one pattern"));
        }
        let is_shard = is_sharded && its_map == map;
        if is_published && map.shares_topics_with(&its_map) && !is_shard {
            return Err(wrong(&format!(
                "{its_store}/{its_pattern} publishes to the same topics, so each would clear the \
                messages of the other: give each its own topics"
            )));
        }
    }
    Ok((store, pattern, url, used_for))
}
