//! The two messages of meshlog's exchange.

use std::collections::BTreeMap;

use dhlrs_transport_reticulum::RESOURCE_BYTES_MAX;

use crate::event::Event;
use crate::json::Json;

/// The last sequence number of each feed, keyed by the JSON token of the author's name.
pub(crate) type Frontier = BTreeMap<String, u64>;

#[derive(Debug)]
pub(crate) enum Message {
    Frontier(Frontier),
    /// `None` represents a malformed event.
    Events(Vec<Option<Event>>),
}

impl Message {
    /// Parses a message. Returns `None` if the message is malformed or too large.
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
                // Collapse consecutive malformed events: one report is enough, and a message can contain half a million
                // of them.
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

/// For fuzzing: parses a message, and re-encodes it as the bridge would forward it. Returns `None` if the bridge would
/// drop the message.
#[must_use]
pub fn respelled(bytes: &[u8]) -> Option<String> {
    // A fuzzer cannot guess a valid id, so pass the whole input directly to the code that follows the id check.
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
