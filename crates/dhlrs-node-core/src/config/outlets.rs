//! The outlets of a store: its forwards, and the topics that it publishes or consumes.

use std::collections::BTreeSet;

use dhlrs_path::{Pattern, PatternStep};
use dhlrs_store::{Forward, ForwardMode, TopicOptions};
use dhlrs_transport::TransportUrl;

use crate::config::store_options::StoreOptions;
use crate::error::{NodeError, NodeErrorKind};

/// The smallest allowed size limit for a backlog.
const BACKLOG_BYTES_MIN: u64 = 64 << 10;

impl StoreOptions {
    /// Limits the backlog of each forward and publication. The limit must be at least 64 KiB. The default is 4 GiB.
    /// Beyond the limit, or on a nearly full disk, the oldest changes are dropped, and
    /// [`backlogs`](crate::StoreHandle::backlogs) reports a gap. The limit is saved with the [`Setup`](crate::Setup).
    #[must_use]
    pub fn backlog_bytes_max(mut self, bytes: u64) -> Self {
        if bytes < BACKLOG_BYTES_MIN {
            let message = format!("the backlog limit must be at least 64KiB, not {bytes} bytes");
            self.mistake
                .get_or_insert(NodeError::new(NodeErrorKind::Config, message));
        }
        self.backlog_bytes_max = Some(bytes);
        self
    }

    /// Lets the forward that was added last begin without the present values, so that it sends only later changes. That
    /// forward must not be [exact](ForwardMode::Exact).
    #[must_use]
    pub fn starting_now(mut self) -> Self {
        let last = self.forwards.last().zip(self.outlets.modes.last());
        if let Some((forward, _)) = last.filter(|(_, mode)| **mode != ForwardMode::Exact) {
            self.outlets.starting_now.push(forward.clone());
        } else {
            let message =
                "`from=now` (`starting_now` in Rust) must belong to a forward that is not exact";
            self.mistake
                .get_or_insert(NodeError::new(NodeErrorKind::Config, message));
        }
        self
    }

    /// Adds a forward in the mode [`Keep`](ForwardMode::Keep) for the records that match `records`, such as `orders.*`. Removals
    /// inside a record are sent, so the target keeps each record as it was last written.
    #[must_use]
    pub fn forward_keeping(self, pattern: &str, address: &str, records: &str) -> Self {
        let mut options = self.forward_with(pattern, address, ForwardMode::Keep);
        let is_valid = |records: &Pattern| {
            records.query().is_none()
                && !records.as_str().contains('/')
                && records.steps().count() > 0
                && records.steps().all(|step| step != PatternStep::AnyDepth)
                && options.forwards.last().is_some_and(|forward| {
                    let covered = forward.covered();
                    covered.includes(records)
                        || covered.intersects_subtree(&records.literal_prefix())
                            && reaches_records(&covered, records)
                })
        };
        let parsed = Pattern::parse(records).ok().filter(is_valid);
        if parsed.is_none() {
            let message = format!(
                "cannot keep the records {records:?}: expected a pattern without a store and without `**`, such as \
                 `orders.*`. The forward's pattern {pattern:?} must match those records, as `orders.**` does"
            );
            options
                .mistake
                .get_or_insert(NodeError::new(NodeErrorKind::Config, message));
        }
        if let Some(last) = options.outlets.records.last_mut() {
            *last = parsed;
        }
        options
    }

    /// Changes nothing: each [consumed](Self::consume) value gets its time of arrival.
    #[doc(hidden)]
    #[must_use]
    pub const fn stamp_commands(self) -> Self {
        self
    }

    /// Each forward with its mode.
    pub(crate) fn forward_modes(&self) -> impl Iterator<Item = (&Forward, &ForwardMode)> {
        self.forwards.iter().zip(&self.outlets.modes)
    }

    /// Returns a line of text for each outlet, and for each mode of a forward. Options with equal lines share their
    /// cursors.
    #[doc(hidden)]
    #[must_use]
    pub fn outlets(&self) -> BTreeSet<String> {
        let forwards = self
            .forwards
            .iter()
            .map(|forward| format!("forward {} {}", forward.pattern, forward.to));
        let published = self.publications.iter().map(|topic| ("publish", topic));
        let topics = published.chain(self.consumed.iter().map(|topic| ("consume", topic)));
        let modes = self
            .forward_modes()
            .filter(|(_, mode)| **mode != ForwardMode::Plain)
            .map(|(forward, mode)| format!("{mode:?} {} {}", forward.pattern, forward.to));
        let records =
            self.forwards
                .iter()
                .zip(&self.outlets.records)
                .filter_map(|(forward, records)| {
                    Some(format!("records {} {}", records.as_ref()?, forward.to))
                });
        forwards
            .chain(modes)
            .chain(records)
            .chain(
                topics
                    .map(|(verb, (pattern, url))| format!("{verb} {pattern} {}", topic_name(url))),
            )
            .collect()
    }

    /// The publications that have a cursor and a backlog in the store. MQTT gets only the latest values.
    pub(crate) fn logged_publications(&self) -> impl Iterator<Item = &(Pattern, String)> {
        self.publications.iter().filter(|(_, url)| !is_mqtt(url))
    }

    /// The patterns whose changes are forwarded or published.
    #[doc(hidden)]
    pub fn sent_patterns(&self) -> impl Iterator<Item = &Pattern> {
        let forwarded = self.forwards.iter().map(|forward| &forward.pattern);
        forwarded.chain(self.publications.iter().map(|(pattern, _)| pattern))
    }
}

/// Whether a forward sends the records themselves. If it sent only their fields, the removal of a record would arrive as removals
/// inside it, and empty the archived record.
fn reaches_records(forwarded: &Pattern, records: &Pattern) -> bool {
    let mut below = forwarded
        .steps()
        .skip_while(|step| *step != PatternStep::AnyDepth);
    let depth = forwarded
        .steps()
        .take_while(|step| *step != PatternStep::AnyDepth)
        .count();
    depth <= records.steps().count() && below.all(|step| step == PatternStep::AnyDepth)
}

/// Returns the options that a store needs to publish to a topic. The node has checked the URL.
pub(crate) fn topic_options(url: &str) -> TopicOptions {
    let url = url.parse::<TransportUrl>().ok();
    TopicOptions {
        shown: url.as_ref().map(ToString::to_string).unwrap_or_default(),
        keeps_history: url.as_ref().is_some_and(TransportUrl::history),
    }
}

pub(crate) fn is_mqtt(url: &str) -> bool {
    url.starts_with("mqtt://") || url.starts_with("mqtt+tls://")
}

/// Returns the name under which a store keeps the cursor of a topic. Additional servers and `?history` in the URL do
/// not change the name.
pub(crate) fn topic_name(url: &str) -> String {
    // Printing the parsed URL would reorder the other options, and so rename a stored cursor.
    let (topic, options) = url.split_once('?').unwrap_or((url, ""));
    let options = Vec::from_iter(options.split('&').filter(|option| *option != "history"));
    let url = match options.join("&").as_str() {
        "" => topic.to_owned(),
        options => format!("{topic}?{options}"),
    };
    match url.parse::<TransportUrl>() {
        Ok(url) if url.also().next().is_some() => url.without_also().to_string(),
        _ => url,
    }
}

#[cfg(test)]
mod tests {
    use super::{StoreOptions, topic_name};

    #[test]
    fn an_archive_of_records_needs_a_forward_that_matches_them() {
        let is_accepted = |pattern| {
            StoreOptions::owned("s")
                .forward_keeping(pattern, "a/b/c", "orders.*")
                .mistake
                .is_none()
        };
        assert!(
            ["**", "orders.**", "orders.*.**", "orders.o1.**"]
                .into_iter()
                .all(is_accepted)
        );
        assert!(
            !["orders.*.*", "orders.*.lines.**", "**.total", "users.**"]
                .into_iter()
                .any(is_accepted)
        );
    }

    #[test]
    fn a_topic_keeps_its_cursor_when_it_becomes_a_history() {
        assert_eq!(topic_name("nats://a/t?history"), "nats://a/t");
        assert_eq!(
            topic_name("redis://a/t?lists&history&db=1"),
            "redis://a/t?lists&db=1"
        );
    }
}
