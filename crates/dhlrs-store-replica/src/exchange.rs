//! Replication between a replica and its neighbours. This module passes their messages to the anti-entropy state
//! machine of `dhlrs-feed` (the *feed exchange*), and executes its outputs.

use std::collections::VecDeque;

use dhlrs_feed::{
    AntiEntropy, ControlError, ControlErrorKind, ControlRecord, EventId, FeedInput, FeedOutput,
    NewRun,
};
use dhlrs_store_core::durable::record::{Left, Merged};
use dhlrs_store_core::port::{Output, Outputs};
use dhlrs_wire::{DraftCause, Refusal, RefusalKind};

use crate::control::joining::Join;
use crate::feed_closures::{PendingClosures, abandon_feed};
use crate::first_catch_up::note_caught_up;
use crate::recorder::Recorder;
use crate::replica::merging::Incoming;

/// A log record is closed once it contains this many bytes of received event batches. The last batch may exceed this
/// size.
const MERGED_BYTES_MAX: usize = 1 << 20;

/// The run-time state of the data that neighbours send.
#[derive(Debug, Default)]
pub(crate) struct Inbound {
    pub(crate) closures: PendingClosures,
    pub(crate) join: Join,
    /// The number of invalid messages from neighbours.
    pub(crate) refused_messages: u64,
}

/// Runs the feed exchange during one input of the store.
pub(crate) struct Exchange<'a, 'c> {
    pub(crate) recorder: Recorder<'a, 'c>,
    pub(crate) inbound: &'a mut Inbound,
    pub(crate) out: &'a mut Outputs,
}

impl<'a, 'c> Exchange<'a, 'c> {
    pub(crate) const fn new(
        recorder: Recorder<'a, 'c>,
        inbound: &'a mut Inbound,
        out: &'a mut Outputs,
    ) -> Self {
        Self {
            recorder,
            inbound,
            out,
        }
    }

    /// Calls the exchange of feeds, and executes its outputs.
    pub(crate) fn drive(
        &mut self,
        act: impl FnOnce(&mut AntiEntropy, &mut Vec<FeedOutput>) -> Result<(), ControlError>,
    ) -> Result<(), ControlError> {
        let Some(anti_entropy) = self.recorder.replica.feeds.anti_entropy_mut() else {
            return Ok(());
        };
        let mut outputs = Vec::new();
        let done = act(anti_entropy, &mut outputs);
        self.execute_all(outputs);
        done
    }

    /// Executes the outputs of the feed exchange, and any further outputs that they cause.
    pub(crate) fn execute_all(&mut self, outputs: Vec<FeedOutput>) {
        let mut inputs = VecDeque::new();
        self.execute_outputs(outputs, &mut inputs);
        self.handle_inputs(inputs);
    }

    pub(crate) fn handle_inputs(&mut self, mut inputs: VecDeque<FeedInput>) {
        let now = self.recorder.now;
        let recorder = &mut self.recorder;
        let catch_up = &mut recorder.merges.catch_up;
        catch_up.note_start(recorder.replica, recorder.cx.state, now);
        while let Some(input) = inputs.pop_front() {
            let Some(anti_entropy) = self.recorder.replica.feeds.anti_entropy_mut() else {
                return;
            };
            let mut outputs = Vec::new();
            anti_entropy.handle(now, input, &mut outputs);
            self.execute_outputs(outputs, &mut inputs);
        }
        let (replica, cx) = (&mut *self.recorder.replica, &mut *self.recorder.cx);
        let is_joining = self.inbound.join.is_fetching();
        let catch_up = &mut self.recorder.merges.catch_up;
        catch_up.note_progress(replica, cx.state, cx.neighbours, now, is_joining);
        note_caught_up(replica, cx.state, cx.neighbours, is_joining);
        if let Some((feed, _)) = replica.own.unheard
            && let Some(anti_entropy) = replica.feeds.anti_entropy_mut()
            && anti_entropy.unheard().is_none()
            && anti_entropy.is_heard(&feed)
        {
            self.recorder.set_unheard(None);
        }
    }

    fn execute_outputs(&mut self, outputs: Vec<FeedOutput>, inputs: &mut VecDeque<FeedInput>) {
        let recorder = &mut self.recorder;
        let (mut parts, mut incoming, mut bytes) = (Vec::new(), Incoming::default(), 0);
        for output in outputs {
            match output {
                // The message joins the commit group, so everything that it refers to is on disk before it is sent.
                FeedOutput::Send { link, bytes } => {
                    recorder.cx.state.commit_groups.send(link, bytes)
                }
                FeedOutput::Store(new) => {
                    leave_if_overtaken(recorder, &new);
                    bytes += new.run.bytes().len();
                    parts.push(Merged::Run {
                        feed: *new.run.feed(),
                        bytes: new.run.bytes().to_vec(),
                    });
                    incoming.runs.push(new);
                    if bytes > MERGED_BYTES_MAX {
                        bytes = 0;
                        recorder.merge_received(&mut parts, &mut incoming);
                    }
                }
                FeedOutput::StoreProof(proof) => self.inbound.closures.add_proof(proof),
                FeedOutput::Closed(closed) => self.inbound.closures.add(closed),
                FeedOutput::Read {
                    ticket,
                    feed,
                    after,
                } => {
                    // The signed event batches that have just arrived may include the requested batch, or remove it. So
                    // the lookup is done before and after those batches are merged.
                    let run = recorder.replica.runs.after(&feed, &after);
                    recorder.merge_received(&mut parts, &mut incoming);
                    let run = run.or_else(|| recorder.replica.runs.after(&feed, &after));
                    inputs.push_back(FeedInput::Read { ticket, run });
                }
                FeedOutput::OwnAhead { feed, end } => {
                    // In a store without a root key, a new event batch signed by our own key has already made us
                    // abandon the feed.
                    if recorder.replica.is_rooted() && recorder.replica.own.feed() == Some(feed) {
                        recorder.merge_received(&mut parts, &mut incoming);
                        abandon_feed(recorder, feed, DraftCause::Overtaken, end.seq + 1);
                    }
                }
                FeedOutput::StoreRecord(record) => {
                    // The control record may withdraw event batches that have just arrived, so those batches are merged
                    // first. The withdrawal follows from the record, and is not logged separately.
                    if !incoming.runs.is_empty() {
                        recorder.merge_received(&mut parts, &mut incoming);
                    }
                    parts.push(Merged::Control {
                        bytes: record.bytes().to_vec(),
                        is_own: recorder.replica.feeds.keeps_control(),
                    });
                    incoming.records.push(record);
                }
                FeedOutput::StoreAsk(ask) => {
                    recorder.replica.own.last_ask = Some(ask.nonce);
                    parts.push(Merged::Asked(ask));
                }
                FeedOutput::StoreControlFork(proof) => {
                    self.out.push(Output::Warning(format!(
                        "the root key was used in two places: the control records differ from number {} on, and a \
                         replica that has the other records needs a new invitation. See `dhlrs control show`",
                        proof.number()
                    )));
                    parts.push(Merged::ControlFork(Box::new(proof)));
                }
                FeedOutput::Cut(cut) => {
                    if !incoming.runs.is_empty() {
                        recorder.merge_received(&mut parts, &mut incoming);
                    }
                    if recorder.replica.has_own_above(&cut.feed, cut.at) {
                        let left = Left {
                            feed: cut.feed,
                            why: recorder.replica.membership().why_ended(&cut.feed),
                            void_from: cut.at + 1,
                        };
                        parts.push(Merged::Left(left));
                        incoming.left = Some(left);
                    }
                    incoming.cuts.push(cut);
                }
                FeedOutput::Compacted { link, mark } => {
                    self.inbound.join.begin(recorder, link, mark, self.out);
                }
                FeedOutput::OwnRefused(error) => {
                    self.out.push(Output::Warning(format!(
                        "events of this process are not sent to other replicas: {error}"
                    )));
                }
                FeedOutput::Refused { link, reason } => {
                    self.inbound.refused_messages += 1;
                    if let Some(met) = recorder.cx.neighbours.get(&link) {
                        let name = &met.neighbour.node;
                        let warning = format!("refused replica data from {name}: {reason}");
                        self.out.push(Output::Warning(warning));
                    }
                }
            }
        }
        recorder.merge_received(&mut parts, &mut incoming);
        self.inbound.closures.apply_due(recorder);
    }

    /// Writes a control record with the root key. A failure is also reported as a warning.
    pub(crate) fn write_record(&mut self, record: ControlRecord) -> Result<(), Refusal> {
        let now = self.recorder.now;
        let keeper = self.recorder.replica.replication.keeper.clone();
        let keeper = keeper.ok_or_else(Refusal::no_root)?;
        let written = self.drive(|anti_entropy, outputs| {
            let signed = anti_entropy.write_record(now, record, &*keeper.signer, outputs);
            signed.map(drop)
        });
        written.map_err(|error| {
            let (kind, remedy) = match error.kind() {
                ControlErrorKind::Full => (
                    RefusalKind::StoreFull,
                    ": export the store, and import it into a new one",
                ),
                _ => (RefusalKind::Unavailable, ""),
            };
            let message = format!("cannot write a control record: {error}{remedy}");
            self.out.push(Output::Warning(message.clone()));
            Refusal::new(kind, message)
        })
    }

    pub(crate) fn adopt(&mut self, number: u64, id: EventId) -> Result<(), Refusal> {
        let adopted = self.drive(|anti_entropy, _| anti_entropy.adopt(number, &id));
        if let Err(error) = adopted {
            let kind = match error.kind() {
                ControlErrorKind::NotAdopted => RefusalKind::PreconditionFailed,
                _ => RefusalKind::Unavailable,
            };
            return Err(Refusal::new(kind, error));
        }
        self.recorder.log_part(Merged::Adopted(Some((number, id))));
        Ok(())
    }
}

/// Abandons our feed if another replica has events in it that are unknown here. This means that the machine was
/// cloned while running or, in a store with a root key, that a backup was restored. Our events that no neighbour
/// has seen would fork the feed.
fn leave_if_overtaken(recorder: &mut Recorder<'_, '_>, new: &NewRun) {
    let (feed, first) = (*new.run.feed(), new.run.claim().header.first);
    let replica = &*recorder.replica;
    let is_own = match replica.is_rooted() || replica.own.continued == Some(feed) {
        true => replica.has_own_above(&feed, first - 1),
        false => replica.own.written_to(&feed).is_some(),
    };
    if is_own {
        abandon_feed(recorder, feed, DraftCause::Overtaken, first);
    }
}
