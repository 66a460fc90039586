//! The blobs of this process's stores: answers requests from the disk, and fetches missing blobs from other processes.

mod arrival;
mod pruning;

use std::collections::{BTreeMap, VecDeque};

use dhlrs_blob::BlobId;
use dhlrs_clock::Time;
use dhlrs_path::{NodeName, StoreAddress, StoreName};
use dhlrs_store::Authority;
use dhlrs_wire::{BlobReply, BlobRequest, Refusal, RefusalKind, Reply, Request};

use arrival::{Arrival, Question, Step, Wanted};

use crate::compat::extended::Outputs;
use crate::engine::Engine;
use crate::port::Output;
use crate::requests::pending::Origin;

/// Maximum number of requests that wait for the disk. Further requests are refused as `Overloaded`.
const REQUESTS_MAX: usize = 64;
/// Maximum number of blobs that are fetched from other processes at the same time.
pub const ARRIVALS_MAX: usize = 8;
/// Maximum number of [`Output::Blob`] jobs without their [`Input::Blob`](crate::Input::Blob): requests, and pieces of blobs
/// that are being fetched.
pub const BLOB_JOBS_MAX: usize = REQUESTS_MAX + ARRIVALS_MAX * 8;
/// Timeout in ms for a process to say whether it has a blob.
const FIND_TIMEOUT_MS: u64 = 4_000;
/// Timeout in ms for an outline or a piece. It may have to wait behind others on a slow line.
const PIECE_TIMEOUT_MS: u64 = 120_000;

/// Identifies a blob of one store.
type Key = (StoreName, BlobId);

#[derive(Debug, Default)]
pub(crate) struct Blobs {
    /// Jobs of the disk without a result, by number.
    jobs: BTreeMap<u64, Job>,
    /// Blobs that are being fetched, each with the number of its arrival.
    arrivals: BTreeMap<Key, (u64, Arrival)>,
    /// Steps of arrivals that are still to be done. Some get their answer immediately, and the queue avoids recursion then.
    todo: VecDeque<(Key, u64, Step)>,
    /// Whether the steps in `todo` are being done at the moment.
    is_doing: bool,
    /// The request whose blobs are being pruned. Its number is that of the job. `None`: none are.
    pruning: Option<u64>,
    /// The last number of a job or an arrival. An arrival's number tells it from earlier ones of the same blob.
    last: u64,
}

/// The purpose of a disk job.
#[derive(Debug)]
enum Job {
    Request {
        id: u64,
        store: StoreName,
        /// The part to fetch from other processes if the disk does not have it. `None`: do not fetch.
        missing: Option<(BlobId, Wanted)>,
    },
    /// Read a piece that was fetched before: the blob, its arrival's number and the id of the request that gets the piece.
    Read(Key, u64, u64),
    /// Prepare the disk for a blob that is being fetched: the blob and its arrival's number.
    Begin(Key, u64),
    /// Write a fetched piece: the blob, its arrival's number and the piece's index.
    Keep(Key, u64, u32),
}

/// A question to another process about a blob that is being fetched.
#[derive(Clone, Debug)]
pub(crate) struct Errand {
    key: Key,
    number: u64,
    from: NodeName,
    question: Question,
}

impl Engine {
    /// Takes a request for a blob. `id` is the request's number.
    pub(crate) fn blob_asked(
        &mut self,
        now: Time,
        id: u64,
        source: &NodeName,
        store: StoreName,
        request: BlobRequest,
        out: &mut Outputs,
    ) {
        let missing = match request {
            BlobRequest::Outline { id, fetch: true } => Some((id, Wanted::Outline)),
            BlobRequest::Piece {
                id,
                index,
                fetch: true,
            } => Some((id, Wanted::Piece(index))),
            _ => None,
        };
        // Fetch only for this process and for clients, which announce no name. Other processes fetch blobs themselves.
        let missing = missing.filter(|_| self.routes.way(source).is_none());
        let job = Job::Request {
            id,
            store: store.clone(),
            missing,
        };
        self.blob_request(now, id, store, job, request, out);
    }

    /// Takes the result of a disk job. `None`: the disk does not have the blob or the piece.
    pub(crate) fn blob_done(
        &mut self,
        now: Time,
        job: u64,
        result: Result<Option<BlobReply>, Refusal>,
        out: &mut Outputs,
    ) {
        let Some(job) = self.blobs.jobs.remove(&job) else {
            return;
        };
        let held = |result| match result {
            Ok(Some(BlobReply::Held { pieces })) => Ok(pieces),
            Err(refusal) => Err(refusal),
            Ok(_) => Err(Refusal::new(
                RefusalKind::Unavailable,
                "the disk lost the blob",
            )),
        };
        match job {
            Job::Request { id, store, missing } => match (result, missing) {
                (Ok(Some(reply)), _) => {
                    self.answered(now, id, Ok(Reply::Blob(Box::new(reply))), out);
                }
                (Err(refusal), _) => self.answered(now, id, Err(refusal), out),
                (Ok(None), Some((blob, wanted))) if self.is_replicated(&store) => {
                    self.blob_wanted(now, id, (store, blob), wanted, out);
                }
                (Ok(None), _) => {
                    let message = format!("{} has no such blob in store {store}", self.node());
                    let refusal = Refusal::new(RefusalKind::NoBlob, message);
                    self.answered(now, id, Err(refusal), out);
                }
            },
            Job::Read(key, number, id) => match result {
                Ok(Some(reply)) => self.answered(now, id, Ok(Reply::Blob(Box::new(reply))), out),
                Err(refusal) => self.answered(now, id, Err(refusal), out),
                Ok(None) => {
                    // The arrival fails, so that the requests for other pieces begin again too.
                    let message = "the blob was removed while it was read: ask again";
                    let refusal = Refusal::new(RefusalKind::Unavailable, message);
                    self.arrival(now, key, number, out, |arrival, steps| {
                        arrival.fail(&refusal, steps);
                    });
                    self.answered(now, id, Err(refusal), out);
                }
            },
            Job::Begin(key, number) => self.arrival(now, key, number, out, |arrival, steps| {
                arrival.begun(held(result), steps);
            }),
            Job::Keep(key, number, index) => {
                self.arrival(now, key, number, out, |arrival, steps| {
                    arrival.kept(index, held(result), steps);
                });
            }
        }
    }

    /// Takes another process's answer to a question of an arrival.
    pub(crate) fn blob_answered(
        &mut self,
        now: Time,
        errand: Errand,
        result: Result<Reply, Refusal>,
        out: &mut Outputs,
    ) {
        let Errand {
            key,
            number,
            from,
            question,
        } = errand;
        let result = result.and_then(|reply| match reply {
            Reply::Blob(reply) => Ok(*reply),
            _ => Err(Refusal::new(
                RefusalKind::Unsupported,
                format!("{from} does not support blobs"),
            )),
        });
        self.arrival(now, key, number, out, |arrival, steps| {
            arrival.answered(&from, question, result, steps);
        });
    }

    /// A request was cancelled or has timed out: its blob is no longer fetched for it.
    pub(crate) fn blob_forgotten(&mut self, id: u64) {
        for (_, arrival) in self.blobs.arrivals.values_mut() {
            arrival.forget(id);
        }
    }

    /// After a change of routes, repeats the questions that went to another neighbour than the present route does. It does
    /// not wait for the old link's session to resume.
    pub(crate) fn ask_over_new_ways(&mut self, now: Time, out: &mut Outputs) {
        let asked = self.pending.blob_errands();
        let astray = asked.filter_map(|(id, errand, peer)| {
            let way = self.way_to(&errand.from);
            (way.as_ref() != Some(peer)).then(|| (id, errand.clone(), way.is_some()))
        });
        for (id, errand, has_way) in astray.collect::<Vec<_>>() {
            self.cancel(now, id, out);
            let Errand {
                key,
                number,
                from,
                question,
            } = errand;
            self.arrival(now, key, number, out, |arrival, steps| match has_way {
                true => arrival.ask_again(&from, question, steps),
                false => {
                    let message = format!("{from} is out of reach");
                    let refusal = Refusal::new(RefusalKind::Unavailable, message);
                    arrival.answered(&from, question, Err(refusal), steps);
                }
            });
        }
    }

    fn blob_wanted(&mut self, now: Time, id: u64, key: Key, wanted: Wanted, out: &mut Outputs) {
        // The request may have been cancelled while the disk was searched.
        if self.pending.get(id).is_none() {
            return;
        }
        let present = self.blobs.arrivals.get(&key);
        // An arrival without requests and sources is replaced: it knows only the processes that were reachable when it
        // began.
        let present = present.filter(|(_, arrival)| arrival.is_wanted() || arrival.has_source());
        let number = match present {
            Some((number, _)) => *number,
            None => {
                self.blobs.arrivals.remove(&key);
                if let Err(refusal) = self.make_room_for_arrival() {
                    return self.answered(now, id, Err(refusal), out);
                }
                self.begin_arrival(&key)
            }
        };
        self.arrival(now, key, number, out, |arrival, steps| {
            arrival.want(id, wanted, steps);
        });
    }

    fn make_room_for_arrival(&mut self) -> Result<(), Refusal> {
        if self.blobs.arrivals.len() < ARRIVALS_MAX {
            return Ok(());
        }
        let mut arrivals = self.blobs.arrivals.iter();
        let idle = arrivals.find(|(_, (_, arrival))| !arrival.is_wanted());
        let Some(idle) = idle.map(|(key, _)| key.clone()) else {
            let message = format!("{ARRIVALS_MAX} blobs are being fetched: wait for one");
            return Err(Refusal::new(RefusalKind::Overloaded, message));
        };
        self.blobs.arrivals.remove(&idle);
        Ok(())
    }

    /// Starts to fetch a blob. Returns the number of the new arrival.
    fn begin_arrival(&mut self, key: &Key) -> u64 {
        let ways = self.routes.ways();
        let mut names: Vec<(u8, NodeName)> =
            ways.map(|(name, way)| (way.hops, name.clone())).collect();
        names.sort_unstable();
        let candidates = names.into_iter().map(|(_, name)| name);
        let arrival = Arrival::new(key.1, candidates);
        self.blobs.last += 1;
        let number = self.blobs.last;
        self.blobs.arrivals.insert(key.clone(), (number, arrival));
        number
    }

    /// Calls `tell` on an arrival, then carries out the steps that result. Does nothing if the arrival with this number has
    /// ended.
    fn arrival(
        &mut self,
        now: Time,
        key: Key,
        number: u64,
        out: &mut Outputs,
        tell: impl FnOnce(&mut Arrival, &mut Vec<Step>),
    ) {
        let Some((present, arrival)) = self.blobs.arrivals.get_mut(&key) else {
            return;
        };
        if *present != number {
            return;
        }
        let mut steps = Vec::new();
        tell(arrival, &mut steps);
        if steps.iter().any(|step| matches!(step, Step::End)) {
            self.blobs.arrivals.remove(&key);
        }
        let steps = steps.into_iter().map(|step| (key.clone(), number, step));
        self.blobs.todo.extend(steps);
        if std::mem::replace(&mut self.blobs.is_doing, true) {
            return;
        }
        while let Some((key, number, step)) = self.blobs.todo.pop_front() {
            self.arrival_step(now, &key, number, step, out);
        }
        self.blobs.is_doing = false;
    }

    fn arrival_step(&mut self, now: Time, key: &Key, number: u64, step: Step, out: &mut Outputs) {
        let (store, id) = (key.0.clone(), key.1);
        match step {
            Step::Ask(from, question) => {
                let (request, timeout_ms) = match question {
                    Question::Find => (BlobRequest::Find(id), FIND_TIMEOUT_MS),
                    Question::Outline => {
                        let fetch = false;
                        (BlobRequest::Outline { id, fetch }, PIECE_TIMEOUT_MS)
                    }
                    Question::Piece(index) => {
                        let fetch = false;
                        (BlobRequest::Piece { id, index, fetch }, PIECE_TIMEOUT_MS)
                    }
                };
                let target = StoreAddress::new(from.clone(), store);
                let errand = Errand {
                    key: key.clone(),
                    number,
                    from,
                    question,
                };
                let request = Request::Blob(Box::new(request));
                let ask = self.ask(Origin::Blob(Box::new(errand)), &target, request, timeout_ms);
                self.start(now, ask, out);
            }
            Step::Begin(outline) => {
                let job = Job::Begin(key.clone(), number);
                self.blob_job(store, job, BlobRequest::Offer(outline), out);
            }
            Step::Keep(index, bytes) => {
                let job = Job::Keep(key.clone(), number, index);
                self.blob_job(store, job, BlobRequest::Put { id, index, bytes }, out);
            }
            Step::Read(request, index) => {
                let fetch = false;
                let read = BlobRequest::Piece { id, index, fetch };
                let job = Job::Read(key.clone(), number, request);
                self.blob_request(now, request, store, job, read, out);
            }
            Step::Answer(request, result) => {
                let result = result.map(|reply| Reply::Blob(Box::new(reply)));
                self.answered(now, request, result, out);
            }
            Step::Accuse(from, what) => {
                let via = self.routes.way(&from).map(|way| way.via.clone());
                let by_way = match via {
                    Some(via) if via != from => format!(" by way of {via}"),
                    _ => String::new(),
                };
                self.refused_messages += 1;
                out.push(Output::Warning(format!(
                    "{from}{by_way} sent {what}: blob {} of store {store} is fetched from other nodes",
                    id.hash
                )));
            }
            Step::End => {}
        }
    }

    /// Starts a disk job for a request, or refuses the request if [`REQUESTS_MAX`] of them wait for the disk.
    fn blob_request(
        &mut self,
        now: Time,
        id: u64,
        store: StoreName,
        job: Job,
        request: BlobRequest,
        out: &mut Outputs,
    ) {
        let is_request = |job: &&Job| matches!(job, Job::Request { .. } | Job::Read(..));
        if self.blobs.jobs.values().filter(is_request).count() >= REQUESTS_MAX {
            let message = "too many blob requests wait for the disk: wait for answers";
            let refusal = Refusal::new(RefusalKind::Overloaded, message);
            return self.answered(now, id, Err(refusal), out);
        }
        self.blob_job(store, job, request, out);
    }

    fn blob_job(&mut self, store: StoreName, job: Job, request: BlobRequest, out: &mut Outputs) {
        self.blobs.last += 1;
        let number = self.blobs.last;
        self.blobs.jobs.insert(number, job);
        out.push(Output::Blob {
            store,
            job: number,
            request,
        });
    }

    fn is_replicated(&self, store: &StoreName) -> bool {
        let store = self.stores.get(store);
        store.is_some_and(|store| store.authority() == Authority::Replicated)
    }
}
