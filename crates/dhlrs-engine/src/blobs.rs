//! The blobs of this process's stores: answers requests from the disk, and fetches missing blobs from other processes.

mod download;
mod pruning;

use std::collections::BTreeMap;

use dhlrs_blob::{BlobId, PIECE_BYTES};
use dhlrs_path::{NodeName, Path, StoreAddress, StoreName};
use dhlrs_store::{Authority, Store};
use dhlrs_wire::access::Right;
use dhlrs_wire::{Answer, BlobReply, BlobRequest, Refusal, RefusalKind, Reply, Request};

use download::{Download, Step, Wanted};

use crate::port::Output;
use crate::requests::Router;
use crate::requests::origin::{BlobQuery, QueryKind, Requester};

/// Maximum number of requests that wait for the disk. Further requests are refused as `Overloaded`.
const REQUESTS_MAX: usize = 64;
/// Maximum number of blobs that are fetched from other processes at the same time.
pub const ARRIVALS_MAX: usize = 8;
/// Maximum number of [`Output::Blob`](crate::Output::Blob) jobs that still await their
/// [`Input::Blob`](crate::Input::Blob): requests, and pieces of blobs that are being fetched.
pub const BLOB_JOBS_MAX: usize = REQUESTS_MAX + ARRIVALS_MAX * 8;
/// Timeout in ms for a process to report whether it has a blob.
const FIND_TIMEOUT_MS: u64 = 4_000;
/// Timeout in ms for an outline or a piece. The reply may wait behind other replies on a slow link.
const PIECE_TIMEOUT_MS: u64 = 120_000;

/// Identifies a blob of one store.
type Key = (StoreName, BlobId);

#[derive(Debug, Default)]
pub(crate) struct Blobs {
    /// The unfinished disk jobs, keyed by job number.
    jobs: BTreeMap<u64, Job>,
    /// Blobs that are being fetched, each with its download id.
    downloads: BTreeMap<Key, (u64, Download)>,
    /// The id of the running prune request, which is also its job id. `None`: no pruning is in progress.
    pruning: Option<u64>,
    /// The last id assigned to a job or a download. The id distinguishes repeated downloads of the same blob.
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
        /// The blob that the request uploads. `None`: the request only reads.
        upload: Option<BlobId>,
        /// Whether the sender may learn that the disk has the blob. If not, it must upload the blob anyway.
        shows_presence: bool,
    },
    /// Read an already fetched piece. The fields are the blob, the download id, and the id of the request that gets the
    /// piece.
    Read(Key, u64, u64),
    /// Prepare the disk for a blob that is being fetched. The fields are the blob and the download id.
    Begin(Key, u64),
    /// Write a fetched piece: the blob, its download's number and the piece's index.
    Keep(Key, u64, u32),
}

impl Blobs {
    /// Handles a request for a blob. `id` is the request's number. `path` is that of a [`Request::File`].
    pub(crate) fn request(
        &mut self,
        router: &mut Router<'_>,
        id: u64,
        source: &NodeName,
        (store, path): (StoreName, Option<Path<'static>>),
        request: BlobRequest,
    ) {
        let file = path.as_ref().zip(router.stores.get_mut(&store));
        let shows_presence = match file.map_or(Ok(true), |(path, own)| {
            own.check_file(source, path, &request)
        }) {
            Ok(shows_presence) => shows_presence,
            Err(refusal) => return router.complete(id, Err(refusal)),
        };
        let missing = match request {
            BlobRequest::Outline { id, fetch: true } => Some((id, Wanted::Outline)),
            BlobRequest::Piece {
                id,
                index,
                fetch: true,
            } => Some((id, Wanted::Piece(index))),
            _ => None,
        };
        // A replica fetches only for this process, for clients, which announce no name, and for mirrors. Other processes
        // fetch blobs themselves.
        let is_client = || path.is_some() || router.peers.routes().next_hop(source).is_none();
        let fetches = |own: &Store| {
            own.fetches_from_source() || own.authority() == Authority::Replicated && is_client()
        };
        let missing = missing.filter(|_| router.stores.get(&store).is_some_and(fetches));
        let upload = match &request {
            BlobRequest::Offer(outline) => Some(outline.id()),
            BlobRequest::Put { id, .. } => Some(*id),
            _ => None,
        };
        let job = Job::Request {
            id,
            store: store.clone(),
            missing,
            upload: upload.filter(|_| path.is_none()),
            shows_presence,
        };
        self.start_request_job(router, id, store, job, request);
    }

    /// Handles the result of a disk job. `None`: the disk does not have the blob or the piece.
    pub(crate) fn job_done(
        &mut self,
        router: &mut Router<'_>,
        job: u64,
        result: Result<Option<BlobReply>, Refusal>,
    ) {
        let Some(job) = self.jobs.remove(&job) else {
            return;
        };
        let held = |result| match result {
            Ok(Some(BlobReply::Held { pieces })) => Ok(pieces),
            Err(refusal) => Err(refusal),
            Ok(_) => Err(Refusal::new(
                RefusalKind::Unavailable,
                "the blob is missing from the disk",
            )),
        };
        match job {
            Job::Request {
                id,
                store,
                missing,
                upload,
                shows_presence,
            } => match (result, missing) {
                (Ok(Some(_)), _) if !shows_presence => {
                    router.complete(id, Ok(Reply::Blob(Box::new(BlobReply::Held { pieces: 0 }))));
                }
                (Ok(Some(reply)), _) => {
                    // The disk works in order, so a prune that is still running may delete the blob.
                    if let (Some(blob), BlobReply::Held { pieces }) = (upload, &reply)
                        && u64::from(*pieces) * PIECE_BYTES as u64 >= blob.size_bytes.max(1)
                        && self.pruning.is_none()
                        && let Some(store) = router.stores.get_mut(&store)
                    {
                        store.note_upload(blob);
                    }
                    router.complete(id, Ok(Reply::Blob(Box::new(reply))));
                }
                (Err(refusal), _) => router.complete(id, Err(refusal)),
                (Ok(None), Some((blob, wanted))) => {
                    self.download_for(router, id, (store, blob), wanted);
                }
                (Ok(None), _) => {
                    let message = format!("{} has no such blob in store {store}", router.node());
                    let refusal = Refusal::new(RefusalKind::NoBlob, message);
                    router.complete(id, Err(refusal));
                }
            },
            Job::Read(key, number, id) => match result {
                Ok(Some(reply)) => router.complete(id, Ok(Reply::Blob(Box::new(reply)))),
                Err(refusal) => router.complete(id, Err(refusal)),
                Ok(None) => {
                    // The download fails, so that the requests for other pieces begin again too.
                    let message = "the blob was removed while it was being read: try again";
                    let refusal = Refusal::new(RefusalKind::Unavailable, message);
                    self.with_download(router, key, number, |download, steps| {
                        download.fail(&refusal, steps);
                    });
                    router.complete(id, Err(refusal));
                }
            },
            Job::Begin(key, number) => {
                self.with_download(router, key, number, |download, steps| {
                    download.begun(held(result), steps);
                })
            }
            Job::Keep(key, number, index) => {
                self.with_download(router, key, number, |download, steps| {
                    download.kept(index, held(result), steps);
                });
            }
        }
    }

    /// Handles another process's answer to a query of a download.
    pub(crate) fn answered(&mut self, router: &mut Router<'_>, query: BlobQuery, result: Answer) {
        let BlobQuery {
            key,
            number,
            from,
            kind,
        } = query;
        let result = result.and_then(|reply| match reply {
            Reply::Blob(reply) => Ok(*reply),
            _ => Err(Refusal::new(
                RefusalKind::Unsupported,
                format!("{from} does not support blobs"),
            )),
        });
        self.with_download(router, key, number, |download, steps| {
            download.answered(&from, kind, result, steps);
        });
    }

    /// Stops fetching a blob for a request that was cancelled or has timed out.
    pub(crate) fn forget(&mut self, router: &mut Router<'_>, id: u64) {
        for (_, download) in self.downloads.values_mut() {
            download.forget(id);
        }
        // On a slow link, the pieces in flight could take hours. The slices that have arrived are kept.
        let is_idle = |query: &BlobQuery| {
            self.downloads
                .get(&query.key)
                .is_some_and(|(_, download)| !download.is_wanted())
        };
        let unwanted = router
            .requests
            .pending()
            .blob_queries()
            .filter(|(_, query, _)| matches!(query.kind, QueryKind::Piece(_)) && is_idle(query));
        let unwanted: Vec<_> = unwanted.map(|(id, query, _)| (id, query.clone())).collect();
        for (id, query) in unwanted {
            router.cancel(id);
            self.with_download(router, query.key, query.number, |download, steps| {
                download.retry(&query.from, query.kind, steps)
            });
        }
    }

    /// After a change of routes, retries the queries whose next hop has changed. The retry does not wait for the old
    /// link's session to resume.
    pub(crate) fn reroute(&mut self, router: &mut Router<'_>) {
        let asked = router.requests.pending().blob_queries();
        let astray = asked.filter_map(|(id, query, peer)| {
            let next_hop = router.peers.next_hop(&query.from);
            (next_hop != Some(peer)).then(|| (id, query.clone(), next_hop.is_some()))
        });
        for (id, query, has_route) in astray.collect::<Vec<_>>() {
            router.cancel(id);
            let BlobQuery {
                key,
                number,
                from,
                kind,
            } = query;
            self.with_download(router, key, number, |download, steps| match has_route {
                true => download.retry(&from, kind, steps),
                false => {
                    let message = format!("{from} is unreachable");
                    let refusal = Refusal::new(RefusalKind::Unavailable, message);
                    download.answered(&from, kind, Err(refusal), steps);
                }
            });
        }
    }

    fn download_for(&mut self, router: &mut Router<'_>, id: u64, key: Key, wanted: Wanted) {
        // The request may have been cancelled while the disk was searched.
        if router.requests.pending().get(id).is_none() {
            return;
        }
        let present = self.downloads.get(&key);
        // A download with neither requests nor sources is replaced: it knows only the processes that were reachable
        // when it began.
        let present = present.filter(|(_, download)| download.is_wanted() || download.has_source());
        let number = match present {
            Some((number, _)) => *number,
            None => {
                self.downloads.remove(&key);
                if let Err(refusal) = self.make_room_for_download() {
                    return router.complete(id, Err(refusal));
                }
                self.begin_download(router, &key)
            }
        };
        router.lift_deadline(id);
        self.with_download(router, key, number, |download, steps| {
            download.want(id, wanted, steps);
        });
    }

    fn make_room_for_download(&mut self) -> Result<(), Refusal> {
        if self.downloads.len() < ARRIVALS_MAX {
            return Ok(());
        }
        let mut downloads = self.downloads.iter();
        let idle = downloads.find(|(_, (_, download))| !download.is_wanted());
        let Some(idle) = idle.map(|(key, _)| key.clone()) else {
            let message =
                format!("{ARRIVALS_MAX} blobs are being fetched: wait for a fetch to finish");
            return Err(Refusal::new(RefusalKind::Overloaded, message));
        };
        self.downloads.remove(&idle);
        Ok(())
    }

    /// Starts to fetch a blob. Returns the id of the new download.
    fn begin_download(&mut self, router: &Router<'_>, key: &Key) -> u64 {
        let routes = router.peers.routes().iter();
        let mut names: Vec<(u8, NodeName)> = routes
            .map(|(name, next_hop)| (next_hop.hops, name.clone()))
            .collect();
        names.sort_unstable();
        let unnamed = router
            .peers
            .unnamed()
            .filter(|peer| router.peers.has_store(peer, Right::Read, &key.0));
        let candidates = names
            .into_iter()
            .map(|(_, name)| name)
            .chain(unnamed.map(|peer| peer.name.clone()));
        let download = match router.stores.get(&key.0) {
            Some(store) if store.fetches_from_source() => {
                Download::of_mirror(key.1, store.source_of_file(key.1))
            }
            _ => Download::new(key.1, candidates),
        };
        self.last += 1;
        let number = self.last;
        self.downloads.insert(key.clone(), (number, download));
        number
    }

    /// Calls `update` on a download, then executes the steps that result. Does nothing if the download with this number has
    /// ended.
    fn with_download(
        &mut self,
        router: &mut Router<'_>,
        key: Key,
        number: u64,
        update: impl FnOnce(&mut Download, &mut Vec<Step>),
    ) {
        let Some((present, download)) = self.downloads.get_mut(&key) else {
            return;
        };
        if *present != number {
            return;
        }
        let mut steps = Vec::new();
        update(download, &mut steps);
        if steps.iter().any(|step| matches!(step, Step::End)) {
            self.downloads.remove(&key);
        }
        for step in steps {
            self.download_step(router, &key, number, step);
        }
    }

    fn download_step(&mut self, router: &mut Router<'_>, key: &Key, number: u64, step: Step) {
        let (store, id) = (key.0.clone(), key.1);
        match step {
            Step::Query(from, kind) => {
                let original = self
                    .downloads
                    .get(key)
                    .and_then(|(_, download)| download.original.clone());
                // The source of a mirror may lack the file too.
                let fetch = original.is_some();
                let (request, timeout_ms) = match kind {
                    QueryKind::Find => (BlobRequest::Find(id), FIND_TIMEOUT_MS),
                    QueryKind::Outline => (BlobRequest::Outline { id, fetch }, PIECE_TIMEOUT_MS),
                    QueryKind::Piece(index) => {
                        (BlobRequest::Piece { id, index, fetch }, PIECE_TIMEOUT_MS)
                    }
                };
                let request = Box::new(request);
                let (target, request) = match original {
                    Some((source, path)) => (source, Request::File { path, request }),
                    None => (
                        StoreAddress::new(from.clone(), store),
                        Request::Blob(request),
                    ),
                };
                let query = BlobQuery {
                    key: key.clone(),
                    number,
                    from,
                    kind,
                };
                router.request(
                    Requester::Download(Box::new(query)),
                    &target,
                    request,
                    timeout_ms,
                );
            }
            Step::Begin(outline) => {
                let job = Job::Begin(key.clone(), number);
                self.start_job(router, store, job, BlobRequest::Offer(outline));
            }
            Step::Keep(index, bytes) => {
                let job = Job::Keep(key.clone(), number, index);
                self.start_job(router, store, job, BlobRequest::Put { id, index, bytes });
            }
            Step::Read(request, index) => {
                let fetch = false;
                let read = BlobRequest::Piece { id, index, fetch };
                let job = Job::Read(key.clone(), number, request);
                self.start_request_job(router, request, store, job, read);
            }
            Step::Answer(request, result) => {
                let result = result.map(|reply| Reply::Blob(Box::new(reply)));
                router.complete(request, result);
            }
            Step::WarnOfMismatch(from, what) => {
                let via = router
                    .peers
                    .routes()
                    .next_hop(&from)
                    .map(|next_hop| next_hop.via.clone());
                let by_way = match via {
                    Some(via) if via != from => format!(" via {via}"),
                    _ => String::new(),
                };
                router.peers.count_refused();
                router.out.push(Output::Warning(format!(
                    "{from}{by_way} sent {what}: blob {} of store {store} will be fetched from other nodes",
                    id.hash
                )));
            }
            Step::End => {}
        }
    }

    /// Starts a disk job for a request, or refuses the request if [`REQUESTS_MAX`] requests already wait for the disk.
    fn start_request_job(
        &mut self,
        router: &mut Router<'_>,
        id: u64,
        store: StoreName,
        job: Job,
        request: BlobRequest,
    ) {
        let is_request = |job: &&Job| matches!(job, Job::Request { .. } | Job::Read(..));
        if self.jobs.values().filter(is_request).count() >= REQUESTS_MAX {
            let message = "too many blob requests are waiting for the disk: wait for answers";
            let refusal = Refusal::new(RefusalKind::Overloaded, message);
            return router.complete(id, Err(refusal));
        }
        self.start_job(router, store, job, request);
    }

    fn start_job(
        &mut self,
        router: &mut Router<'_>,
        store: StoreName,
        job: Job,
        request: BlobRequest,
    ) {
        self.last += 1;
        let number = self.last;
        self.jobs.insert(number, job);
        router.out.push(Output::Blob {
            store,
            job: number,
            request,
        });
    }
}
