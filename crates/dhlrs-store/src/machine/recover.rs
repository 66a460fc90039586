//! Recovery: rebuilds head from a checkpoint and the log after it. The checkpoint is the newest one that still lets the
//! window be refilled.

use std::sync::Arc;

use dhlrs_bag::{Changes, Meta};
use dhlrs_clock::Time;
use dhlrs_trigger::Inside;

use crate::durable::checkpoint::Checkpointing;
use crate::durable::image::{ImageReader, Restored};
use crate::durable::lost::Lost;
use crate::durable::record::Record;
use crate::durable::ticket::{Batch, Trees};
use crate::error::{StoreError, StoreErrorKind};
use crate::kinds::Authority;
use crate::machine::Store;
use crate::port::extended::Outputs;
use crate::port::{Output, Recovered};
use crate::state::head::Head;
use crate::state::{Core, State};

impl Store {
    pub(crate) fn recovered(&mut self, now: Time, chunk: Recovered, last: bool, out: &mut Outputs) {
        let core = &mut self.core;
        let first_time = !core.was_open;
        let (State::Opening(reader) | State::Fenced { reader, .. }) = &mut core.state else {
            return;
        };
        let mut reader = std::mem::take(reader);
        if reader.is_broken {
            // After an invalid part, the rest of this reading is skipped. The next attempt begins after its end.
            reader.is_broken = !last;
            core.read_on(reader);
            return;
        }
        match core.take_chunk(&mut reader, chunk, first_time) {
            Ok(batches) => {
                for batch in batches {
                    core.tickets.tell(batch);
                }
            }
            Err(error) => return core.give_up_reading(&error, last, out),
        }
        if !last {
            core.read_on(reader);
            return;
        }
        let no_record = reader.restored.is_none();
        match reader.restored(core.config.replication.as_ref()) {
            Ok(restored) => {
                let Restored { head, authority } = std::mem::take(restored);
                if first_time && no_record {
                    core.begin_history(&head, &authority);
                }
                core.head = head;
                self.authority.take_up(authority);
            }
            Err(error) => return core.give_up_reading(&error, last, out),
        }
        self.open(now, first_time, out);
    }

    fn open(&mut self, now: Time, first_time: bool, out: &mut Outputs) {
        if let Err(error) = self.check_authority() {
            return self.core.give_up_reading(&error, true, out);
        }
        let core = &mut self.core;
        core.state = State::Open;
        core.was_open = true;
        core.emitted.take_back(core.head.revision);
        core.forget_resolved(now, out);
        let is_new = core.head.incarnation.is_none();
        if is_new {
            self.opened_for_the_first_time();
        }
        let core = &mut self.core;
        if core.config.restored {
            let incarnation = core.new_incarnation();
            // Until the new incarnation is on disk, the log has that of the backup.
            let is_backup = core.head.incarnation != Some(incarnation);
            if is_backup {
                core.log_and_replay(Record::Incarnation(incarnation));
                core.watches.begin_history(core.head.revision);
            }
            // If the log is new, the root's key may have been moved here without the control log that it has signed.
            if is_new || is_backup {
                self.authority.restored(core, now, out);
            }
        }
        if first_time {
            core.derivations.show_all(&mut core.head.bag);
            core.derives = true;
            // These records were on disk before they were handed over, so the tree can be published at once.
            core.published.tree = core.head.bag.snapshot();
            core.published.revision = core.head.revision;
            let (tree, revision) = (core.published.tree.clone(), core.revision());
            out.push(Output::Published { tree, revision });
        } else {
            core.reads.note_new_tree(&core.published.tree);
        }
        let mut head = std::mem::take(&mut core.head);
        let again = core.derive_again(&mut head);
        core.head = head;
        if let Some(again) = again {
            core.tickets.tell(again);
        }
        self.authority.opened(core, now, out);
        core.begin_forwards(now, first_time, out);
        self.show(Vec::new(), out);
    }

    /// Whether the log is one of the configured authority, name and root. If it is not, the store does not open.
    #[must_use]
    pub fn is_as_asked(&self) -> bool {
        self.check_authority().is_ok()
    }

    fn check_authority(&self) -> Result<(), StoreError> {
        if self.core.head.incarnation.is_none() {
            return Ok(());
        }
        let (found, asked) = (self.authority.as_str(), self.core.asked());
        if let Some(asked) = asked.filter(|asked| *asked != found) {
            let what = format!(
                "the store is {found} and cannot be opened as {asked}: copy its tree into a new store with `dhlrs \
                 export` and `dhlrs import`"
            );
            return Err(StoreError::new(StoreErrorKind::Config, what));
        }
        let Some(replica) = self.authority.replica() else {
            return Ok(());
        };
        // Without a configured authority, the store is opened as the log says.
        if asked.is_none() || replica.id == self.core.config.store_id() {
            return Ok(());
        }
        let log = replica.feeds.set().control();
        let what = match log.map(|log| log.root()) {
            Some(root) => format!(
                "the store was made with the root {root}, or under another name: open it with root={root} and the name \
                 that it was made with"
            ),
            None => {
                "the store was made under another name, or without a root: open it as it was made. To change either, \
                 export the store, delete its folder in stores/, and import it"
                    .to_owned()
            }
        };
        Err(StoreError::new(StoreErrorKind::Config, what))
    }
}

impl Core {
    fn read_on(&mut self, reader: Box<ImageReader>) {
        if let State::Opening(own) | State::Fenced { reader: own, .. } = &mut self.state {
            *own = reader;
        }
    }

    /// Notes the checkpoint at which this process begins.
    fn begin_history(&mut self, head: &Head, authority: &Authority) {
        self.watches.begin_history(head.revision);
        self.forwards.begin_history(head.revision);
        self.checkpoint.history_bytes = authority.history_bytes();
    }

    /// Notes that a checkpoint covers the records that were read so far. Without this, each start would write another one,
    /// and a node that restarts often would never prune.
    pub(crate) fn found_checkpoint(&mut self) {
        let (State::Opening(reader) | State::Fenced { reader, .. }) = &self.state else {
            return;
        };
        let Some(Restored { head, authority }) = reader.restored.as_ref() else {
            return;
        };
        self.checkpoint = Checkpointing {
            history_bytes: authority.history_bytes(),
            newest: Some(head.revision),
            is_inherited: true,
            ..Checkpointing::default()
        };
    }

    fn give_up_reading(&mut self, error: &StoreError, last: bool, out: &mut Outputs) {
        let mut reader = Box::<ImageReader>::default();
        reader.is_broken = !last;
        self.state = State::Fenced {
            why: error.to_string(),
            reader,
        };
        self.tickets.fail();
        self.derives = false;
        if !self.was_open {
            self.forwards.forget_queues();
            self.backlog = Default::default();
        }
        out.push(Output::Warning(self.why_unavailable()));
    }

    /// Applies a part of the log. At the first opening, its changes fill the window, and no subscriber is told of them.
    /// After a fence, subscribers are told of the changes that are not published yet.
    fn take_chunk(
        &mut self,
        reader: &mut ImageReader,
        chunk: Recovered,
        first_time: bool,
    ) -> Result<Vec<Batch>, StoreError> {
        let records = match chunk {
            Recovered::Image(chunk) => {
                reader.push(&chunk)?;
                return Ok(Vec::new());
            }
            Recovered::Records(records) => records,
        };
        let is_first_record = reader.restored.is_none();
        let replication = self.config.replication.as_ref();
        let Restored { head, authority } = reader.restored(replication)?;
        if first_time && is_first_record {
            self.begin_history(head, authority);
        }
        let mut untold = Vec::new();
        for bytes in records {
            let record = Record::decode(&bytes)?;
            let revision = record.changes_to();
            let is_change = revision.is_some();
            if let Some(revision) = revision
                && !first_time
                && revision > self.published.revision
            {
                untold.extend(self.derive_again(head));
            }
            let before = (is_change && self.wants_trees()).then(|| head.bag.snapshot());
            let replication = self.config.replication.as_ref();
            let Some((mut changes, lost)) = authority.replay(head, replication, record)? else {
                continue;
            };
            if self.derives {
                let followed = self.derivations.follow(&mut head.bag, &changes);
                changes.list.extend(followed);
            }
            let trees = before.map(|before| Trees {
                before: Some(before),
                after: head.bag.snapshot(),
            });
            let inside = lost.inside(&changes, &head.bag);
            let changes = Arc::new(changes);
            if first_time {
                self.checkpoint.bytes_since += bytes.len();
                self.checkpoint.changes_since += changes.list.len();
                self.forwards.take(head, &changes, trees.as_ref());
                if let Some(trees) = trees.filter(|_| self.may_be_read) {
                    self.keep_for_rules(&changes, trees);
                }
                let before = self.reads.replaced;
                self.reads
                    .replaced
                    .note(&changes, lost.bytes, head.bag.len());
                let replaced = (before, self.reads.replaced);
                self.watches
                    .refill(changes, lost.departed, inside, replaced);
            } else if changes.meta.revision > self.published.revision {
                // A subscriber may need the tree after this revision.
                let trees = trees.or_else(|| {
                    let wanted = self.triggers.wants_tree(&changes);
                    wanted.then(|| Trees {
                        before: None,
                        after: head.bag.snapshot(),
                    })
                });
                untold.push(Batch {
                    changes,
                    trees,
                    inside,
                    lost,
                });
            }
        }
        Ok(untold)
    }

    /// Shows the derived values on a head that was read again after a fence, before the first revision that subscribers were
    /// not told of. Returns the changes of overlays since the published tree. `None`: the values show already, or no overlay
    /// has changed.
    fn derive_again(&mut self, head: &mut Head) -> Option<Batch> {
        if std::mem::replace(&mut self.derives, true) {
            return None;
        }
        let derived = self.derivations.show_all(&mut head.bag);
        let mut list = self.overlays_gone(&head.bag);
        list.extend(self.differences(derived));
        let meta = Meta {
            revision: head.revision,
            ..Meta::default()
        };
        let changes = Changes {
            meta,
            list,
            transaction: false,
        };
        let trees = self.triggers.wants_tree(&changes).then(|| Trees {
            before: None,
            after: head.bag.snapshot(),
        });
        (!changes.list.is_empty()).then(|| Batch {
            changes: Arc::new(changes),
            trees,
            inside: Inside::default(),
            lost: Lost::default(),
        })
    }
}
