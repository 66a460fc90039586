//! A million events: whether each costs as much as the first, what they take, and how a process comes back to them.

use std::error::Error;
use std::path::Path;

use dhlrs_feed::{EventId, FeedId, FeedLimits, FeedSet, Run};
use dhlrs_identity::Ed25519Verifier;
use dhlrs_process_testkit::Random;
use dhlrs_reducer::{IMAGE_CHUNK_BYTES_MAX, Reducer, ReducerImage, ReducerReader};

use crate::replica::{NOW_MS, Writer, store};
use crate::{PATHS, Timer};

pub(crate) const EVENTS: [usize; 3] = [100_000, 300_000, 1_000_000];
const RUN_EVENTS: usize = 256;
/// Of opening and replaying: the best counts.
const ROUNDS: usize = 3;

struct Received {
    reducer: Reducer,
    event_us: [(usize, f64); 3],
    first: Option<Opened>,
}

/// A checkpoint in a file.
#[derive(Clone, Copy)]
pub(crate) struct Opened {
    /// To read the file.
    pub(crate) read_ns: f64,
    /// The same, and to make a reducer of it.
    pub(crate) opened_ns: f64,
}

/// The results.
pub(crate) struct Million {
    /// Microseconds to verify and reduce an event, up to so many of them.
    pub(crate) event_us: [(usize, f64); 3],
    /// Bytes of memory that the reducer has for each event, and once an image of it was written.
    pub(crate) event_bytes: [f64; 2],
    pub(crate) image_bytes: usize,
    pub(crate) image_take_us: f64,
    pub(crate) image_encode_ms: f64,
    pub(crate) open_ms: f64,
    /// Of the first of [`EVENTS`], which is what the peers are asked for too.
    pub(crate) first: Opened,
    /// Reading and reducing all runs again, without their signatures.
    pub(crate) replay_ms: f64,
    /// Reading them with their signatures, and reducing nothing.
    pub(crate) verify_ms: f64,
    pub(crate) is_alike: bool,
}

impl Million {
    pub(crate) fn run(paths: &[String]) -> Result<Self, String> {
        let (feed, runs) = written(paths)?;
        let mut received = Err(String::new());
        let counted = allocation_counter::measure(|| received = Self::receive(&feed, &runs));
        let Received {
            mut reducer,
            event_us,
            first,
        } = received?;
        let begun = Timer::begin();
        let image = reducer.image();
        let image_take_us = begun.elapsed_us();
        let begun = Timer::begin();
        let mut chunks = Ok(Vec::new());
        let packed = allocation_counter::measure(|| chunks = encoded(&image));
        let image_encode_ms = begun.elapsed_us() / 1e3;
        let chunks = chunks?;
        let image_bytes = chunks.iter().map(Vec::len).sum();
        drop(image);
        // As often as it takes to see each once.
        let shrunk = allocation_counter::measure(|| (0..100).for_each(|_| reducer.shrink()));
        let packed = packed.bytes_current - image_bytes as i64 + shrunk.bytes_current;
        let event_bytes =
            [0, packed].map(|more| (counted.bytes_current + more) as f64 / EVENTS[2] as f64);
        let hash = reducer.state_hash();
        let (mut open_ms, mut replay_ms, mut verify_ms) = (f64::MAX, f64::MAX, f64::MAX);
        let mut is_alike = true;
        for _ in 0..ROUNDS {
            let begun = Timer::begin();
            let mut opened = open(chunks.iter().map(Vec::as_slice))?;
            open_ms = open_ms.min(begun.elapsed_us() / 1e3);
            is_alike &= hash == opened.state_hash();
            drop(opened);
            let (mut again, ms) = replayed(&feed, &runs)?;
            replay_ms = replay_ms.min(ms);
            is_alike &= hash == again.state_hash();
            verify_ms = verify_ms.min(verified(&feed, &runs)?);
        }
        Ok(Self {
            event_us,
            event_bytes,
            image_bytes,
            image_take_us,
            image_encode_ms,
            open_ms,
            first: first.ok_or("there were too few events")?,
            replay_ms,
            verify_ms,
            is_alike,
        })
    }

    fn receive(feed: &FeedId, runs: &[Vec<u8>]) -> Result<Received, String> {
        let mut feeds = FeedSet::new(store(), FeedLimits::default());
        let mut reducer = Reducer::without_root();
        let mut event_us = EVENTS.map(|events| (events, 0.0));
        let (mut events, mut us, mut first) = (0, 0.0, None);
        for run in runs {
            let begun = Timer::begin();
            let accepted = feeds.accept(feed, None, run, &Ed25519Verifier);
            let accepted = accepted.map_err(|error| error.to_string())?;
            let new: Vec<_> = (accepted.runs.into_iter())
                .flat_map(|run| run.events)
                .collect();
            events += new.len();
            reducer.reduce(new, [], NOW_MS);
            us += begun.elapsed_us();
            for (upto, told) in &mut event_us {
                if *told == 0.0 && events >= *upto {
                    *told = us / events as f64;
                }
            }
            if first.is_none() && events >= EVENTS[0] {
                first = Some(Opened::of(&reducer)?);
            }
        }
        Ok(Received {
            reducer,
            event_us,
            first,
        })
    }
}

impl Opened {
    fn of(reducer: &Reducer) -> Result<Self, String> {
        let chunks = encoded(&reducer.image())?;
        let file = std::env::temp_dir().join(format!("dhlrs-bench-feed-{}", std::process::id()));
        let measured = Self::from_file(&file, &chunks);
        _ = std::fs::remove_file(&file);
        measured.map_err(|error| format!("{}: {error}", file.display()))
    }

    fn from_file(file: &Path, chunks: &[Vec<u8>]) -> Result<Self, Box<dyn Error>> {
        std::fs::write(file, chunks.concat())?;
        let (mut read_ns, mut opened_ns) = (f64::MAX, f64::MAX);
        for _ in 0..ROUNDS {
            let begun = Timer::begin();
            let bytes = std::fs::read(file)?;
            read_ns = read_ns.min(begun.elapsed_us() * 1e3);
            drop(bytes);
            let begun = Timer::begin();
            let bytes = std::fs::read(file)?;
            open(bytes.chunks(IMAGE_CHUNK_BYTES_MAX))?;
            opened_ns = opened_ns.min(begun.elapsed_us() * 1e3);
        }
        Ok(Self { read_ns, opened_ns })
    }
}

fn encoded(image: &ReducerImage) -> Result<Vec<Vec<u8>>, String> {
    let chunks: Result<Vec<_>, _> = image.chunks().collect();
    chunks.map_err(|error| error.to_string())
}

fn open<'a>(chunks: impl IntoIterator<Item = &'a [u8]>) -> Result<Reducer, String> {
    let mut reader = ReducerReader::default();
    for chunk in chunks {
        reader.push(chunk).map_err(|error| error.to_string())?;
    }
    reader.finish().map_err(|error| error.to_string())
}

fn written(paths: &[String]) -> Result<(FeedId, Vec<Vec<u8>>), String> {
    let mut writer = Writer::new(RUN_EVENTS, paths)?;
    let mut order = Random::new(1);
    for n in 0..EVENTS[2] {
        writer.write(&paths[order.below(PATHS)], n as i64)?;
    }
    Ok((*writer.feed(), writer.sealed()))
}

fn verified(feed: &FeedId, runs: &[Vec<u8>]) -> Result<f64, String> {
    let begun = Timer::begin();
    let mut prev = EventId::NONE;
    for run in runs {
        let read = Run::read(&store(), feed, &prev, &EventId::NONE, run, &Ed25519Verifier);
        prev = read.map_err(|error| error.to_string())?.0.claim().last;
    }
    Ok(begun.elapsed_us() / 1e3)
}

fn replayed(feed: &FeedId, runs: &[Vec<u8>]) -> Result<(Reducer, f64), String> {
    let begun = Timer::begin();
    let mut reducer = Reducer::without_root();
    let mut prev = EventId::NONE;
    for run in runs {
        let read = Run::read_own(&store(), feed, &prev, run);
        let (run, events) = read.map_err(|error| error.to_string())?;
        prev = run.claim().last;
        reducer.reduce(events, [], NOW_MS);
    }
    Ok((reducer, begun.elapsed_us() / 1e3))
}
