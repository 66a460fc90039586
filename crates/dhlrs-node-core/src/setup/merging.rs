//! Merges the options of a start with the saved set-up.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use dhlrs_path::{NodeName, Pattern};
use dhlrs_storage::file_names::FORMAT;
use dhlrs_store::{Forward, ForwardMode};
use dhlrs_transport::TransportUrl;
use tokio::time::sleep;
use tracing::warn;

use crate::clock::ms;
use crate::config::store_kind::StoreKind;
use crate::config::store_options::StoreOptions;
use crate::error::{NodeError, NodeErrorKind};
use crate::setup::Setup;
use crate::setup::part::{Part, SavedMode, SetupKind, SetupPart};

/// The pause before another attempt to save the set-up.
const RETRY_TIME: Duration = Duration::from_secs(2);

/// The saved set-up of a node that is starting, and the options that were given.
#[derive(Clone, Debug)]
pub struct SetupMerge {
    /// `None`: the node has no data directory.
    pub(crate) dir: Option<PathBuf>,
    /// The set-up that the directory had before this start.
    pub saved: Setup,
    given: Vec<SetupPart>,
    /// The keys of the saved parts that this start replaces or ends.
    replaced: BTreeSet<(SetupKind, String)>,
}

impl SetupMerge {
    /// `listed` are the stores that the program has configured.
    pub fn new(dir: Option<PathBuf>, listed: &[StoreOptions]) -> Result<Self, NodeError> {
        let saved = dir.as_ref().map(Setup::read).transpose()?;
        // This option sends the names of users, so a store that is configured without it must not keep it.
        let replaced = listed
            .iter()
            .filter(|options| !matches!(options.kind, StoreKind::Stored))
            .filter_map(saved_name)
            .map(|store| SetupPart(Part::Principals { store }).key());
        let merge = Self {
            dir,
            saved: saved.unwrap_or_default(),
            given: Vec::new(),
            replaced: replaced.collect(),
        };
        listed
            .iter()
            .try_for_each(|options| merge.check_archives(options))?;
        Ok(merge)
    }

    /// Refuses a new archive whose records are ambiguous. One that may have a backlog starts, and its store pauses it.
    fn check_archives(&self, options: &StoreOptions) -> Result<(), NodeError> {
        let (Ok(store), None) = (&options.name, &options.mistake) else {
            return Ok(());
        };
        // The directories of 0.1 do not say which forwards they have.
        let is_upgraded = self.saved.name().is_none()
            && (self.dir.as_ref()).is_some_and(|dir| dir.join(FORMAT).is_file());
        for ((forward, mode), records) in options.forward_modes().zip(&options.outlets.records) {
            let part = forward_part(store.as_str(), forward, &forward.pattern, SavedMode::Keep);
            let has_run = is_upgraded || self.saved.parts.contains(&SetupPart(part));
            if *mode == ForwardMode::Keep
                && records.is_none()
                && !(has_run && saved_name(options).is_some())
                && let Some(message) = forward.ambiguity_of_records(store.as_str())
            {
                return Err(NodeError::new(NodeErrorKind::Config, message));
            }
        }
        Ok(())
    }

    /// Records the given options. A given topic gets the `?history` of the saved one, and a given forward its `keep`.
    pub(crate) fn take_given(
        &mut self,
        name: &NodeName,
        history: Option<Duration>,
        stores: &mut [StoreOptions],
    ) {
        let history = history.map(|time| Part::KeepHistory { ms: ms(time) });
        let name = name.to_string();
        let of_node = [Part::Name { name }].into_iter().chain(history);
        self.given = of_node.map(SetupPart).collect();
        for options in stores {
            let Some(store) = saved_name(options) else {
                continue;
            };
            self.take_topics(&store, options);
            self.keep_archives(&store, options);
            for forward in &options.forwards {
                // The forward continues the backlog of these spellings.
                let spellings = forward.other_spellings().into_iter();
                self.replaced.extend(spellings.map(|pattern| {
                    SetupPart(forward_part(&store, forward, &pattern, SavedMode::Plain)).key()
                }));
            }
            self.given
                .extend(other_parts(&store, options).map(SetupPart));
        }
        self.replaced.extend(self.given.iter().map(SetupPart::key));
        for part in &self.saved.parts {
            if self.replaced.contains(&part.key()) && !self.given.contains(part) {
                warn!(
                    "this start replaces the saved option {} {}",
                    part.kind(),
                    part.value()
                );
            }
        }
    }

    /// Gives a forward without a mode or without records those of its saved archive.
    fn keep_archives(&self, store: &str, options: &mut StoreOptions) {
        let outlets = &mut options.outlets;
        let given = outlets.modes.iter_mut().zip(&mut outlets.records);
        for (forward, (mode, records)) in options.forwards.iter().zip(given) {
            if *mode == ForwardMode::Exact || records.is_some() {
                continue;
            }
            let mut spellings = [forward.pattern.clone()]
                .into_iter()
                .chain(forward.other_spellings());
            let saved = spellings.find_map(|pattern| {
                let key = SetupPart(forward_part(store, forward, &pattern, SavedMode::Plain)).key();
                self.saved.parts.iter().find(|part| part.key() == key)
            });
            let Some(part @ SetupPart(Part::Forward { mode: saved, .. })) = saved else {
                continue;
            };
            match saved {
                SavedMode::Plain | SavedMode::Exact => continue,
                SavedMode::Keep => {}
                SavedMode::KeepRecords(pattern) => *records = Pattern::parse(pattern).ok(),
            }
            if std::mem::replace(mode, ForwardMode::Keep) != ForwardMode::Keep {
                warn!(
                    "the saved option forward {} keeps its prefix, although this start omits it: end it with `dhlrs setup drop`",
                    part.value()
                );
            }
        }
    }

    fn take_topics(&mut self, store: &str, options: &mut StoreOptions) {
        let published = options.publications.iter_mut().map(|topic| (topic, true));
        let consumed = options.consumed.iter_mut().map(|topic| (topic, false));
        for ((pattern, url), is_published) in published.chain(consumed) {
            let part = |url: &String| {
                let (store, pattern, url) = (store.to_owned(), pattern.to_string(), url.clone());
                SetupPart(if is_published {
                    Part::Publish {
                        store,
                        pattern,
                        url,
                    }
                } else {
                    Part::Consume {
                        store,
                        pattern,
                        url,
                    }
                })
            };
            let key = part(url).key();
            let had_history = self.saved.parts.iter().any(|saved| match &saved.0 {
                Part::Publish { url, .. } | Part::Consume { url, .. } => {
                    saved.key() == key && has_history(url)
                }
                _ => false,
            });
            if had_history && !has_history(url) {
                url.push(if url.contains('?') { '&' } else { '?' });
                url.push_str("history");
            }
            self.given.push(part(url));
        }
    }

    /// The saved parts that this start does not give.
    pub(crate) fn omitted(&self) -> impl Iterator<Item = &SetupPart> {
        let parts = self.saved.parts.iter();
        parts.filter(|part| !self.replaced.contains(&part.key()))
    }

    /// Adds the omitted options to a store. Its forwards and topics are paused, and follow the given ones.
    pub(crate) fn complete(&self, mut options: StoreOptions) -> Result<StoreOptions, NodeError> {
        let Some(store) = saved_name(&options) else {
            return Ok(options);
        };
        let running = options.forwards.len();
        options.outlets.spares_unknown = self.dir.is_some() && !self.saved.has_removed_outlet;
        for part in self
            .omitted()
            .filter(|part| part.store() == Some(store.as_str()))
        {
            if part.kind() >= SetupKind::Forward {
                warn!(
                    "the saved option {} {} is paused, because this start omits it: give it again, or end it with `dhlrs setup drop`",
                    part.kind(),
                    part.value()
                );
            }
            options = with_part(options, &part.0);
        }
        options.outlets.paused = options.forwards.len() - running;
        match options.mistake.take() {
            Some(mistake) => Err(self.explain(mistake)),
            None => Ok(options),
        }
    }

    /// Names the saved options as a possible cause, if a store refuses its options.
    pub fn explain(&self, error: NodeError) -> NodeError {
        let has_omitted = self.omitted().any(|part| part.store().is_some());
        if error.kind() != NodeErrorKind::Config || !has_omitted {
            return error;
        }
        let message = format!(
            "{error}. The saved options of earlier starts apply too: `dhlrs setup list` shows them"
        );
        NodeError::caused_by(error.kind(), message, error)
    }

    /// Saves the given options. Call it once the stores have accepted them.
    pub async fn save(&self) -> Result<(), NodeError> {
        let merge = self.clone();
        save(self.dir.clone(), move |setup| {
            setup
                .parts
                .retain(|part| !merge.replaced.contains(&part.key()));
            setup.parts.extend(merge.given);
            setup.has_removed_outlet &= !merge.saved.has_removed_outlet;
        })
        .await
    }

    /// Repeats [`save`](Self::save) until it succeeds, so that a node can start on a full disk.
    pub async fn save_later(self) {
        loop {
            sleep(RETRY_TIME).await;
            if self.save().await.is_ok() {
                return;
            }
        }
    }
}

/// Changes the set-up in `dir` on another thread. `None`: the node has no data directory.
pub(crate) async fn save(
    dir: Option<PathBuf>,
    change: impl FnOnce(&mut Setup) + Send + 'static,
) -> Result<(), NodeError> {
    let Some(dir) = dir else { return Ok(()) };
    let saving = tokio::task::spawn_blocking(move || {
        Setup::update(&dir, |setup| {
            change(setup);
            Ok(())
        })
    });
    saving.await.map_err(|error| {
        let message = "saving the set-up was interrupted";
        NodeError::caused_by(NodeErrorKind::Storage, message, error)
    })?
}

/// Returns the name of a store whose options are saved. `None`: the store is kept in memory.
fn saved_name(options: &StoreOptions) -> Option<String> {
    let is_durable = !options.in_memory || options.kind.cluster().is_some();
    let name = options.name.as_ref().ok().filter(|_| is_durable);
    name.map(ToString::to_string)
}

/// Returns the parts that say which history and files a replica keeps, and whether it shares principals.
fn replica_parts(store: &str, options: &StoreOptions) -> Vec<Part> {
    let store = || store.to_owned();
    let parts = [
        options.retains_all.then(|| Part::Retain { store: store() }),
        (options.fetches_attachments).then(|| Part::Attachments { store: store() }),
        (options.shares_principals).then(|| Part::Principals { store: store() }),
    ];
    parts.into_iter().flatten().collect()
}

/// Returns the parts of a store, apart from its published and consumed topics.
fn other_parts(store: &str, options: &StoreOptions) -> impl Iterator<Item = Part> {
    let checks = options.checks.iter().map(|check| Part::Check {
        store: store.to_owned(),
        pattern: check.pattern_text().to_owned(),
        formula: check.formula_text().to_owned(),
    });
    let forwards = options.forward_modes().zip(&options.outlets.records);
    let forwards = forwards.map(|((forward, mode), records)| {
        let mode = match (mode, records) {
            (_, Some(records)) => SavedMode::KeepRecords(records.to_string()),
            (ForwardMode::Keep, None) => SavedMode::Keep,
            (ForwardMode::Exact, None) => SavedMode::Exact,
            _ => SavedMode::Plain,
        };
        forward_part(store, forward, &forward.pattern, mode)
    });
    let topics = options.topics.iter().map(|url| Part::Topic {
        store: store.to_owned(),
        url: url.clone(),
    });
    let limit = options.backlog_bytes_max.map(|bytes| Part::BacklogMax {
        store: store.to_owned(),
        bytes,
    });
    let own = replica_parts(store, options).into_iter().chain(limit);
    own.chain(checks).chain(forwards).chain(topics)
}

fn forward_part(store: &str, forward: &Forward, pattern: &Pattern, mode: SavedMode) -> Part {
    Part::Forward {
        store: store.to_owned(),
        pattern: pattern.to_string(),
        target: forward.to.to_string(),
        mode,
    }
}

fn with_part(options: StoreOptions, part: &Part) -> StoreOptions {
    match part {
        Part::Name { .. } | Part::KeepHistory { .. } => options,
        Part::Retain { .. } => options.retain_all(),
        Part::Attachments { .. } => options.fetch_attachments(),
        Part::Principals { .. } => options.share_principals(),
        Part::BacklogMax { bytes, .. } => options.backlog_bytes_max(*bytes),
        Part::Check {
            pattern, formula, ..
        } => options.check(pattern, formula),
        Part::Forward {
            pattern,
            target,
            mode,
            ..
        } => match mode {
            SavedMode::Plain => options.forward(pattern, target),
            SavedMode::Exact => options.forward_with(pattern, target, ForwardMode::Exact),
            SavedMode::Keep => options.forward_with(pattern, target, ForwardMode::Keep),
            SavedMode::KeepRecords(records) => options.forward_keeping(pattern, target, records),
        },
        Part::Publish { pattern, url, .. } => options.publish(pattern, url),
        Part::Consume { pattern, url, .. } => options.consume(pattern, url),
        Part::Topic { url, .. } => options.topic(url),
    }
}

fn has_history(url: &str) -> bool {
    url.parse::<TransportUrl>().is_ok_and(|url| url.history())
}
