//! The outlets of a store: its forwards, and the topics that it publishes or consumes.

use std::collections::BTreeSet;

use dhlrs_path::Pattern;
use dhlrs_transport::TransportUrl;

use crate::config::store_options::StoreOptions;

impl StoreOptions {
    /// A line for each outlet. Options with equal lines share their cursors.
    #[doc(hidden)]
    #[must_use]
    pub fn outlets(&self) -> BTreeSet<String> {
        let forwards = self
            .forwards
            .iter()
            .map(|forward| format!("forward {} {}", forward.pattern, forward.to));
        let published = self.publications.iter().map(|topic| ("publish", topic));
        let topics = published.chain(self.consumed.iter().map(|topic| ("consume", topic)));
        forwards
            .chain(
                topics
                    .map(|(verb, (pattern, url))| format!("{verb} {pattern} {}", topic_name(url))),
            )
            .collect()
    }

    /// The patterns whose changes leave the store.
    #[doc(hidden)]
    pub fn sent_patterns(&self) -> impl Iterator<Item = &Pattern> {
        let forwarded = self.forwards.iter().map(|forward| &forward.pattern);
        forwarded.chain(self.publications.iter().map(|(pattern, _)| pattern))
    }
}

/// The name under which a store keeps the cursor of a topic. Further servers do not make it another topic.
pub(crate) fn topic_name(url: &str) -> String {
    match url.parse::<TransportUrl>() {
        Ok(url) if url.also().next().is_some() => url.without_also().to_string(),
        _ => url.to_owned(),
    }
}
