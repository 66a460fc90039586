//! The engine, and the state that the driver shares with its tasks.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use dhlrs_blob::BlobId;
use dhlrs_clock::Time;
use dhlrs_engine::{CallId, Engine};
use dhlrs_engine::{Input, Output, Turn};
use dhlrs_feed::FeedId;
use dhlrs_link::{EndingKind, LinkId, LinkInput, Peer};
use dhlrs_path::StoreName;
use dhlrs_wire::{Answer, BlobRequest, Refusal, RefusalKind, Revision};
use uuid::{Builder, Uuid};

use crate::failure::{Failure, Result};
use crate::instruction::Instruction;
use crate::log::Log;

#[derive(Debug)]
pub(crate) struct Process {
    pub(crate) engine: Engine,
    pub(crate) now: Time,
    pub(crate) instructions: VecDeque<Instruction>,
    pub(crate) answers: BTreeMap<CallId, Answer>,
    /// The stream of each live query, keyed by query name.
    pub(crate) followed: BTreeMap<String, CallId>,
    /// The results of finished database jobs, keyed by job id.
    pub(crate) results: BTreeMap<u32, Result<Vec<Vec<u8>>>>,
    /// The server. `None`: there is no link.
    pub(crate) base: Option<Arc<Peer>>,
    /// Whether the console has the warning that the server has another protocol version.
    has_warned_of_version: bool,
    /// The failure of a log. Once this is set, nothing is logged or acknowledged.
    failure: Option<Failure>,
    /// Monotonic time in ms at which the first sleeping task wakes. `None`: no task is sleeping.
    pub(crate) wake_ms: Option<u64>,
    /// Whether a task has made progress, which may unblock another task.
    pub(crate) has_advanced: bool,
    kept: BTreeMap<StoreName, Kept>,
    /// The pending database jobs that write logs, each with the input that reports its success.
    log_jobs: BTreeMap<u32, Input>,
    /// The most recently assigned call or job id.
    last_id: u32,
    last_label_ms: u64,
    random: blake3::OutputReader,
}

/// The state of a store outside of the engine.
#[derive(Debug)]
pub(crate) struct Kept {
    pub(crate) log: Log,
    /// The last published revision.
    revision: Option<Revision>,
    /// The result of opening the store. `None`: the log is still being read.
    pub(crate) opened: Option<Result<()>>,
    /// The last event of each local feed that the server has acknowledged, as stored in the database.
    pub(crate) confirmed: BTreeMap<FeedId, u64>,
    /// The local attachments that the server may lack.
    pub(crate) uploads: BTreeSet<BlobId>,
    /// The attachments that are known to be in the database.
    pub(crate) stored: BTreeSet<BlobId>,
    /// The `uploads` that another node has started to fetch over the current link.
    pub(crate) fetched: BTreeSet<BlobId>,
    /// The upload that has a piece in flight. `None`: no piece is in flight.
    pub(crate) sending: Option<BlobId>,
    /// The blobs that a call is currently attaching. Other calls must not delete them.
    pub(crate) attaching: BTreeSet<BlobId>,
    /// The last refusal of an upload. `None`: the last round of uploads had no refusal.
    pub(crate) upload_failure: Option<Failure>,
    pub(crate) blob_jobs: VecDeque<(u64, BlobRequest)>,
}

impl Process {
    pub(crate) fn new(engine: Engine, entropy: &[u8]) -> Self {
        Self {
            engine,
            now: Time::default(),
            instructions: VecDeque::new(),
            answers: BTreeMap::new(),
            followed: BTreeMap::new(),
            results: BTreeMap::new(),
            base: None,
            has_warned_of_version: false,
            failure: None,
            wake_ms: None,
            has_advanced: false,
            kept: BTreeMap::new(),
            log_jobs: BTreeMap::new(),
            last_id: 0,
            last_label_ms: 0,
            random: blake3::Hasher::new_derive_key("dhlrs web labels 1")
                .update(entropy)
                .finalize_xof(),
        }
    }

    pub(crate) fn kept(&mut self, store: &StoreName) -> &mut Kept {
        self.kept.entry(store.clone()).or_insert_with(|| Kept {
            log: Log::new(store),
            opened: None,
            revision: None,
            confirmed: BTreeMap::new(),
            uploads: BTreeSet::new(),
            stored: BTreeSet::new(),
            fetched: BTreeSet::new(),
            sending: None,
            attaching: BTreeSet::new(),
            upload_failure: None,
            blob_jobs: VecDeque::new(),
        })
    }

    pub(crate) fn next_id(&mut self) -> u32 {
        self.last_id = self.last_id.wrapping_add(1);
        self.last_id
    }

    /// Generates a label. Each label uses a distinct millisecond, so that labels sort in the order of the calls.
    pub(crate) fn new_label(&mut self) -> Uuid {
        let mut random = [0; 10];
        self.random.fill(&mut random);
        self.last_label_ms = self.now.wall_ms.max(self.last_label_ms + 1);
        Builder::from_unix_timestamp_millis(self.last_label_ms, &random).into_uuid()
    }

    pub(crate) fn note_new_status(&mut self) {
        self.instructions.push_back(Instruction::new("changed", 0));
    }

    /// Starts a database job that commits the changes, and returns the job's id.
    pub(crate) fn commit(&mut self, changes: Vec<Instruction>) -> u32 {
        let job = self.next_id();
        self.instructions.extend(changes);
        self.instructions.push_back(Instruction::new("commit", job));
        job
    }

    pub(crate) fn finish_job(&mut self, job: u32, result: Result<Vec<Vec<u8>>>) {
        match (self.log_jobs.remove(&job), result) {
            (None, result) => _ = self.results.insert(job, result),
            (Some(success), Ok(_)) => {
                self.step(success);
                self.note_new_status();
            }
            (Some(Input::Checkpointed { store, .. }), Err(_)) => self.step(Input::Checkpointed {
                store,
                is_written: false,
            }),
            (Some(_), Err(failure)) => self.stop(failure),
        }
    }

    /// Returns the failure of a log, once no other log can still accept a write.
    pub(crate) fn final_failure(&self) -> Option<Failure> {
        self.failure.clone().filter(|_| self.log_jobs.is_empty())
    }

    pub(crate) fn step(&mut self, input: Input) {
        let (mut inputs, mut outputs) = (VecDeque::from([input]), Vec::new());
        while let Some(input) = inputs.pop_front() {
            self.engine.step(self.now, input, Turn::Ends, &mut outputs);
            inputs.extend(outputs.drain(..).filter_map(|output| self.execute(output)));
        }
    }

    pub(crate) fn stop(&mut self, failure: Failure) {
        self.failure = Some(failure);
        self.instructions.push_back(Instruction::new("stopped", 0));
    }

    /// Executes an output of the engine. Returns the result if it is available immediately.
    fn execute(&mut self, output: Output) -> Option<Input> {
        let at_link = |kind, link: LinkId| Instruction::new(kind, link.get() as u32);
        let unsupported = || {
            Refusal::new(
                RefusalKind::Unsupported,
                "not supported in a browser replica",
            )
        };
        match output {
            Output::Send { link, frame } => {
                self.instructions
                    .push_back(at_link("send", link).with_bytes(frame.into()));
                // A page is not notified when a frame has been sent. The link's flow control bounds the browser's buffer.
                return Some(Input::Link(LinkInput::Sent { link, frames: 1 }));
            }
            Output::Close { link } => self.instructions.push_back(at_link("close", link)),
            Output::LinkUp { link, peer } => {
                self.base = Some(peer);
                self.instructions.push_back(at_link("up", link));
            }
            Output::LinkDown { link, ending, .. } => {
                self.base = None;
                self.kept.values_mut().for_each(|kept| kept.fetched.clear());
                if ending.kind == EndingKind::Version
                    && !std::mem::replace(&mut self.has_warned_of_version, true)
                {
                    self.instructions
                        .push_back(Instruction::new("warning", 0).with_text(ending.to_string()));
                }
                let key = match ending.kind {
                    EndingKind::Denied => "denied",
                    EndingKind::WrongKey => "other_base",
                    _ => "",
                };
                self.instructions.push_back(
                    at_link("down", link)
                        .with_key(key)
                        .with_text(ending.to_string()),
                );
            }
            Output::Persist { .. } | Output::Checkpoint { .. } if self.failure.is_some() => {}
            Output::Persist {
                store,
                commit_group,
                records,
                ..
            } => match self.kept(&store).log.append(commit_group, &records) {
                Ok(batch) => self.commit_to_log(
                    vec![batch],
                    Input::Durable {
                        store,
                        commit_group,
                    },
                ),
                Err(failure) => self.stop(failure),
            },
            Output::Checkpoint {
                store,
                commit_group,
                mut image,
            } => {
                image.drop_window();
                let Some(changes) = self.kept(&store).log.replace(commit_group, &image) else {
                    let is_written = false;
                    return Some(Input::Checkpointed { store, is_written });
                };
                let is_written = true;
                self.commit_to_log(changes, Input::Checkpointed { store, is_written });
            }
            Output::Blob {
                store,
                job,
                request,
            } => self.kept(&store).blob_jobs.push_back((job, request)),
            // Some reads publish the same tree again. If notified of these, a page that reads after each change would
            // loop forever.
            Output::Published {
                store, revision, ..
            } => {
                if self.kept(&store).revision.replace(revision) != Some(revision) {
                    self.instructions
                        .push_back(Instruction::new("changed", 0).with_key(store));
                }
            }
            Output::Answer { call, result } => _ = self.answers.insert(call, result),
            Output::Deliver { call, .. } => {
                let (name, _) = self.followed.iter().find(|(_, stream)| **stream == call)?;
                self.instructions
                    .push_back(Instruction::new("changed", 0).with_key(name));
            }
            Output::Warning(text) => {
                self.instructions
                    .push_back(Instruction::new("warning", 0).with_text(text));
                self.note_new_status();
            }
            Output::Work { store, work } => {
                return work.run().map(|worked| Input::Worked { store, worked });
            }
            Output::PruneBlobs { job, .. } => {
                return Some(Input::PrunedBlobs {
                    job,
                    result: Err(unsupported()),
                });
            }
            Output::Admin { id, .. } => {
                return Some(Input::Administered {
                    id,
                    result: Err(unsupported()),
                });
            }
            // Nothing to do: a checkpoint has replaced the log already, and the only neighbour is known.
            Output::Prune { .. }
            | Output::Announced { .. }
            | Output::Names(_)
            | Output::Roster(_) => {}
            // A browser replica has no resolvers, rules, topics, root keys, templates or strong stores.
            Output::Resolve { .. }
            | Output::CancelResolve { .. }
            | Output::Call { .. }
            | Output::Log { .. }
            | Output::Decided { .. }
            | Output::Topic { .. }
            | Output::CreateStore(_)
            | Output::Member { .. } => {}
        }
        None
    }

    fn commit_to_log(&mut self, changes: Vec<Instruction>, success: Input) {
        let job = self.commit(changes);
        self.log_jobs.insert(job, success);
    }
}
