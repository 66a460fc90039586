//! Synchronises the bag nodes below the bridged path with the log.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::time::{Duration, UNIX_EPOCH};

use dhlrs_bag::{Attributes, Name, Value};
use dhlrs_node_core::{Error, Reading, StoreHandle, Watch, WatchEvent};
use dhlrs_path::{Path, Step};
use dhlrs_wire::{RefusalKind, View};
use futures_util::FutureExt;
use futures_util::future::join_all;
use tokio::time::sleep;
use tracing::{info, warn};

use crate::BridgeError;
use crate::bridge::Shared;
use crate::event::Id;
use crate::log::Log;
use crate::slots::{self, SLOT_DEPTH, Slot};
use crate::values::{spelled, spelled_text};

/// The attribute that holds the id of the event that supplied a bag node's value.
const ATTRIBUTE: &str = "meshlog";

/// Maximum number of bag nodes that are examined at a time.
const BATCH_NODES_MAX: usize = 64;

/// The retry delay if the store is unreachable.
const RETRY_AFTER: Duration = Duration::from_secs(2);

/// The bridged path in its store.
#[derive(Debug)]
pub(crate) struct Showing {
    store: StoreHandle,
    base: Path<'static>,
    pub(crate) timeout: Duration,
    /// The watch on the bridged path; `None` after the watch has ended.
    watch: Option<Watch>,
    /// The labels of changed bag nodes. Each entry stands for all slots at and below that node.
    changed: BTreeSet<Slot>,
    unmarked: Unmarked,
    /// Whether the bridge is examining writes that it has not seen when they happened.
    is_catching_up: bool,
    /// The time of each field's last write before this catch-up, in ms since 1970. `None`: the history is not read yet.
    missed_writes: Option<BTreeMap<Slot, u64>>,
}

/// The fields whose value has been turned into an event, but whose attribute does not hold that event's id yet. Each
/// entry has the attribute's old id and the new event's id. Without this map, a user who writes the old value again
/// would seem to have changed nothing.
type Unmarked = BTreeMap<Slot, (Option<Id>, Id)>;

/// Why a round has stopped.
enum Stop {
    Store(Error),
    Log(BridgeError),
}

/// The difference between a bag node and the log.
enum Finding {
    Outdated(Mend),
    /// A user has written a field.
    Written(FieldWrite),
}

/// A write of a field that has no event yet.
struct FieldWrite {
    payload: String,
    /// The event that the field's attribute names.
    named: Option<Id>,
    /// The event whose value the write has replaced.
    seen: Option<Id>,
}

/// A write that updates a bag node to reflect an event.
struct Mend {
    id: Id,
    /// `None`: only the attribute is written.
    value: Option<Value>,
}

impl Showing {
    pub(crate) async fn open(
        store: StoreHandle,
        base: Path<'static>,
        timeout: Duration,
    ) -> Result<Self, Error> {
        let mut showing = Self {
            store,
            base,
            timeout,
            watch: None,
            changed: BTreeSet::new(),
            unmarked: Unmarked::new(),
            is_catching_up: true,
            missed_writes: None,
        };
        showing.watch_anew().await?;
        Ok(showing)
    }

    pub(crate) async fn run(mut self, shared: &Shared) -> Result<Infallible, BridgeError> {
        let mut is_failing = false;
        loop {
            let outcome = self.round(shared).await;
            match (
                &outcome,
                std::mem::replace(&mut is_failing, outcome.is_err()),
            ) {
                (Ok(()), true) => info!("{} is responding again", self.store.address()),
                (Err(Stop::Store(error)), false) => {
                    warn!(%error, "{} does not answer; trying again", self.store.address());
                }
                _ => {}
            }
            match outcome {
                Ok(()) => self.wait(shared).await,
                Err(Stop::Log(error)) => return Err(error),
                Err(Stop::Store(_)) => {
                    // The next watch examines everything.
                    self.watch = None;
                    sleep(RETRY_AFTER).await;
                }
            }
        }
    }

    async fn watch_anew(&mut self) -> Result<(), Error> {
        self.watch = Some(self.store.watch(&self.base).timeout(self.timeout).await?);
        self.catch_up();
        Ok(())
    }

    fn catch_up(&mut self) {
        self.changed = [Slot::new()].into();
        self.is_catching_up = true;
        self.missed_writes = None;
    }

    /// Waits until there is work, and records the changes that the watch has reported.
    async fn wait(&mut self, shared: &Shared) {
        while let Some(watch) = &mut self.watch {
            let has_work = !(self.changed.is_empty() && shared.log().touched.is_empty());
            self.is_catching_up &= has_work;
            self.missed_writes.take_if(|_| !has_work);
            let event = match has_work {
                true => watch.next().now_or_never(),
                false => tokio::select! {
                    event = watch.next() => Some(event),
                    () = shared.arrival.notified() => None,
                },
            };
            match event {
                None => return,
                Some(Some(WatchEvent::Changes(revision))) => {
                    for change in revision.changes.iter().filter(|own| !own.autocreated) {
                        for path in [&change.path].into_iter().chain(&change.old_path) {
                            self.note_change(self.labels_of(path));
                        }
                    }
                }
                Some(Some(WatchEvent::Lagged { .. })) => self.catch_up(),
                Some(Some(WatchEvent::Ended(_)) | None) => self.watch = None,
            }
            if self.changed.len() >= BATCH_NODES_MAX {
                return;
            }
        }
    }

    fn note_change(&mut self, labels: Slot) {
        if let Some(missed) = &mut self.missed_writes {
            let later = missed.range(labels.clone()..).map(|(slot, _)| slot);
            let below = Vec::from_iter(later.take_while(|slot| slot.starts_with(&labels)).cloned());
            for slot in below {
                missed.remove(&slot);
            }
        }
        self.changed.insert(labels);
    }

    /// Examines one batch of bag nodes.
    async fn round(&mut self, shared: &Shared) -> Result<(), Stop> {
        if self.watch.is_none() {
            self.watch_anew().await.map_err(Stop::Store)?;
        }
        while let Some(labels) = self.changed.pop_first() {
            let fields = self.fields_below(&labels).await.map_err(Stop::Store)?;
            let mut log = shared.log();
            let won: Vec<Slot> = log.slots_below(&labels).cloned().collect();
            log.touched.extend(won.into_iter().chain(fields));
        }
        let slots: Vec<Slot> = {
            let mut log = shared.log();
            std::iter::from_fn(|| log.touched.pop_first())
                .take(BATCH_NODES_MAX)
                .collect()
        };
        let slots = slots
            .into_iter()
            .filter_map(|slot| Some((self.path_of(&slot)?, slot)));
        let slots: Vec<_> = slots.collect();
        let reads = slots.iter().map(|(path, _)| {
            let get = self.store.get(path).view(View::Stored);
            get.timeout(self.timeout).into_future()
        });
        let readings: Result<Vec<_>, _> = join_all(reads).await.into_iter().collect();
        let readings = readings.map_err(Stop::Store)?;
        let (mut writes, mut written) = (Vec::new(), Vec::new());
        for ((path, slot), reading) in slots.iter().zip(&readings) {
            let reading = reading.as_ref();
            let finding = examine(&mut shared.log(), &mut self.unmarked, slot, reading);
            match finding.map_err(Stop::Log)? {
                Some(Finding::Outdated(mend)) => writes.push((path, reading, mend)),
                Some(Finding::Written(write)) => {
                    let wall_ms = self.written_ms(path, slot).await.map_err(Stop::Store)?;
                    written.push((path, slot, reading, write, wall_ms));
                }
                None => {}
            }
        }
        {
            let mut log = shared.log();
            let now_ms = UNIX_EPOCH.elapsed().unwrap_or_default().as_millis();
            let now_ms = u64::try_from(now_ms).unwrap_or(u64::MAX);
            for (path, slot, reading, write, wall_ms) in written {
                let times_ms = (wall_ms.unwrap_or(now_ms).min(now_ms), now_ms);
                let Some(id) = log.set_field(slot, &write.payload, write.seen, times_ms) else {
                    warn!(
                        "the field {:?} is not sent: its event is over a limit",
                        path.as_str()
                    );
                    continue;
                };
                // If the event has lost, the next round shows the winner.
                self.unmarked.insert(slot.clone(), (write.named, id));
                writes.push((path, reading, Mend { id, value: None }));
            }
            log.sync().map_err(Stop::Log)?;
        }
        let writes = writes
            .into_iter()
            .map(|(path, reading, mend)| self.write(path, reading, mend));
        let written: Result<(), _> = join_all(writes).await.into_iter().collect();
        written.map_err(Stop::Store)
    }

    /// Returns the time at which a field was last written, in ms since 1970. `None`: just now, or the store does not know.
    async fn written_ms(
        &mut self,
        path: &Path<'static>,
        slot: &Slot,
    ) -> Result<Option<u64>, Error> {
        let events = self.store.history(path).siblings().limit(1);
        let found = match events.timeout(self.timeout).await {
            Ok(events) => Ok(events.first().map(|event| event.stamp.wall_ms())),
            // The store is not replicated. It replays its log for this read, so a write that was just seen does without.
            Err(error) if self.is_catching_up && !is_transient(&error) => {
                self.missed_write_ms(slot).await
            }
            Err(error) => Err(error),
        };
        match found {
            Err(error) if !is_transient(&error) => Ok(None),
            found => found,
        }
    }

    /// Looks a field up in the store's history, which is read once for each catch-up.
    async fn missed_write_ms(&mut self, slot: &Slot) -> Result<Option<u64>, Error> {
        if self.missed_writes.is_none() {
            let mut missed = BTreeMap::new();
            let changes = self.store.change_log(&self.base).timeout(self.timeout);
            let mut pages = changes.pages()?;
            while let Some(page) = pages.next().await? {
                for change in page.iter().filter(|change| change.attribute.is_none()) {
                    let labels = self.labels_of(&change.path);
                    missed.entry(labels).or_insert(change.wall_ms);
                }
            }
            self.missed_writes = Some(missed);
        }
        Ok((self.missed_writes.as_ref()).and_then(|missed| missed.get(slot).copied()))
    }

    /// Writes, unless the bag node has changed since it was read. The watch then reports that change.
    async fn write(
        &self,
        path: &Path<'static>,
        reading: Option<&Reading>,
        mend: Mend,
    ) -> Result<(), Error> {
        let mut attributes = reading.map_or_else(Attributes::new, |own| own.attributes().clone());
        attributes.insert(Name::new(ATTRIBUTE)?, mend.id.to_string().as_str().into());
        let set = match mend.value {
            Some(value) => self.store.set(path, value),
            None => self.store.touch(path),
        };
        let set = match reading {
            Some(reading) => set.if_revision(reading.revision),
            None => set.if_missing(),
        };
        let Err(error) = set.attributes(attributes).timeout(self.timeout).await else {
            return Ok(());
        };
        match error.refusal() {
            _ if is_transient(&error) => return Err(error),
            None | Some(RefusalKind::PreconditionFailed) => {}
            // The path contains labels chosen by untrusted peers.
            Some(kind) => warn!(
                "the store refuses event {} at {:?} as {}: {:?}",
                mend.id,
                path.as_str(),
                kind.name(),
                error.message()
            ),
        }
        Ok(())
    }

    /// Returns the fields that the store has at and below these labels.
    async fn fields_below(&self, labels: &Slot) -> Result<Vec<Slot>, Error> {
        if !slots::leads_to_fields(labels) {
            return Ok(Vec::new());
        }
        if labels.len() == SLOT_DEPTH {
            return Ok(vec![labels.clone()]);
        }
        let mut at = match labels.is_empty() {
            true => vec!["records".to_owned()],
            false => labels.clone(),
        };
        let (top, mut fields) = (at.len(), Vec::new());
        let Some(path) = self.path_of(&at) else {
            return Ok(fields);
        };
        let read = self.store.read(path).view(View::Stored);
        let mut rows = read
            .depth((SLOT_DEPTH - top) as u16)
            .timeout(self.timeout)
            .await?;
        while let Some(row) = rows.next().await? {
            if row.depth > 0 {
                at.truncate(top + usize::from(row.depth) - 1);
                at.push(row.name);
                fields.extend(slots::field(&at).map(|_| at.clone()));
            }
        }
        Ok(fields)
    }

    fn path_of(&self, slot: &Slot) -> Option<Path<'static>> {
        let path = Path::from_labels(slot).and_then(|below| self.base.join(&below));
        path.inspect_err(|error| warn!(%error, "{slot:?} cannot be stored below {}", self.base))
            .ok()
    }

    /// Returns the labels of the slot, or of the bag, that a change concerns.
    fn labels_of(&self, path: &Path<'_>) -> Slot {
        let below = path.strip_prefix(&self.base).unwrap_or_default();
        let labels = below.steps().take(SLOT_DEPTH).map_while(|step| match step {
            Step::Label(label) => Some(label.to_string()),
            _ => None,
        });
        labels.collect()
    }
}

/// Whether a retry of the failed request may succeed.
fn is_transient(error: &Error) -> bool {
    use RefusalKind::{NoRoute, NoStore, Overloaded, Timeout, Unavailable, UnknownSession};
    matches!(
        error.refusal(),
        None | Some(NoRoute | NoStore | Timeout | Unavailable | Overloaded | UnknownSession)
    )
}

/// Compares a bag node with the winning event of its slot.
fn examine(
    log: &mut Log,
    unmarked: &mut Unmarked,
    slot: &Slot,
    reading: Option<&Reading>,
) -> Result<Option<Finding>, BridgeError> {
    let named = reading.and_then(|own| Id::parse(own.attributes().get(ATTRIBUTE)?.as_text()?));
    if named.is_some_and(|id| !log.has(id)) {
        // Another bridge wrote this bag node, or the directory is new. The event will come from the mesh.
        return Ok(None);
    }
    if unmarked.get(slot).is_some_and(|(then, _)| *then != named) {
        unmarked.remove(slot);
    }
    let (present, field) = (reading.and_then(Reading::value), slots::field(slot));
    let seen = unmarked.get(slot).map(|(_, own)| *own).or(named);
    if let Some(id) = log.winner(slot) {
        let value = log.value(id, slot)?;
        if present == value.as_ref() {
            return Ok((named != Some(id)).then_some(Finding::Outdated(Mend { id, value: None })));
        }
        let shown = seen.map(|id| log.value(id, slot)).transpose()?.flatten();
        let is_unchanged = shown.is_some() && shown.as_ref() == present;
        if reading.is_none() || field.is_none() || is_unchanged {
            return Ok(Some(Finding::Outdated(Mend { id, value })));
        }
    }
    let (Some((record, field)), Some(_)) = (field, reading) else {
        return Ok(None);
    };
    let Some(value) = present.and_then(spelled) else {
        let found = present.map_or("bag", Value::type_name);
        warn!(
            "field {field:?} of record {record:?} is not sent: the mesh cannot represent this {found}"
        );
        return Ok(None);
    };
    let (name, record_id) = (spelled_text(field), spelled_text(record));
    let payload = format!(r#"{{"field":{name},"record_id":{record_id},"value":{value}}}"#);
    Ok(Some(Finding::Written(FieldWrite {
        payload,
        named,
        seen,
    })))
}
