//! The two messages of meshlog's exchange.

use std::collections::BTreeMap;

use dhlrs_transport_reticulum::RESOURCE_BYTES_MAX;

use crate::event::Event;
use crate::json::Json;

/// For the token of each author, the number of its last event.
pub(crate) type Frontier = BTreeMap<String, u64>;

#[derive(Debug)]
pub(crate) enum Message {
    Frontier(Frontier),
    /// `None` stands for a malformed event.
    Events(Vec<Option<Event>>),
}

impl Message {
    /// `None`: it is malformed, or too large.
    pub(crate) fn parse(bytes: &[u8]) -> Option<Self> {
        let json = Json::parse(Some(bytes).filter(|bytes| bytes.len() <= RESOURCE_BYTES_MAX)?)?;
        match (json.get("t")?.text_token()?, json.get("f"), json.get("e")) {
            (r#""frontier""#, Some(Json::Object(feeds)), _) => {
                let feeds = feeds.iter();
                let feeds = feeds.map(|(author, seq)| Some(((*author).to_owned(), seq.number()?)));
                feeds.collect::<Option<_>>().map(Self::Frontier)
            }
            (r#""events""#, _, Some(Json::List(events))) => {
                let mut events: Vec<_> = events.iter().map(Event::of).collect();
                // One note of malformed events is enough, and a message can hold half a million.
                events.dedup_by(|a, b| a.is_none() && b.is_none());
                Some(Self::Events(events))
            }
            _ => None,
        }
    }
}

pub(crate) fn frontier_message(frontier: &Frontier) -> String {
    let feeds = frontier
        .iter()
        .map(|(author, seq)| format!("{author}:{seq}"));
    let feeds = feeds.collect::<Vec<_>>().join(",");
    format!(r#"{{"t":"frontier","f":{{{feeds}}}}}"#)
}

pub(crate) fn events_message(lines: &[String]) -> String {
    format!(r#"{{"t":"events","e":[{}]}}"#, lines.join(","))
}

/// Reads a message as the bridge does, and writes it as the bridge would pass it on. `None`: it is dropped. For fuzzing.
#[must_use]
pub fn respelled(bytes: &[u8]) -> Option<String> {
    // No mutation finds a valid id, so the parts behind that check get the whole input.
    if let Some(json) = Json::parse(bytes) {
        crate::slots::of(&json, "0");
        crate::values::spelled(&crate::values::shown(&json));
    }
    Some(match Message::parse(bytes)? {
        Message::Frontier(frontier) => frontier_message(&frontier),
        Message::Events(events) => {
            let lines = events.into_iter().flatten().map(|event| event.line);
            events_message(&lines.collect::<Vec<_>>())
        }
    })
}
