//! A replica whose log was damaged: what is whole is kept, the rest comes back from a peer.
//!
//! The full size is `DHLRS_FLIP_EVERY=1`.

use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use dhlrs_storage::{
    Log, LogOptions, MemoryVfs, RecoverFrom, Recovered as Piece, Salvaged, StorageError,
};
use dhlrs_store::{Salvage, Store};

use crate::bench::resolvers;
use crate::mesh::{Mesh, replicated};

pub(crate) const DIR: &str = "log";
const FLIPPED_BYTES_MIN: usize = 64 << 10;
/// Records of so many bytes make a segment of that size.
const RECORD_BYTES: usize = 47 << 10;
/// Flips of one replica and its peer: both remember each of its lives.
const FLIPS_OF_ONE: usize = 1_000;
/// Every so many bytes one is flipped; `DHLRS_FLIP_EVERY=1` flips all.
const FLIP_EVERY: usize = 499;

/// One batch a record, in one segment.
pub(crate) fn disk_of(records: &[Vec<u8>]) -> MemoryVfs {
    disk_of_batches(records.chunks(1))
}

pub(crate) fn disk_of_batches<'a>(batches: impl Iterator<Item = &'a [Vec<u8>]>) -> MemoryVfs {
    let vfs = MemoryVfs::new();
    let options = LogOptions {
        segment_bytes_max: u64::MAX,
    };
    let mut log = Log::open(vfs.clone(), DIR, [1; 16], options).unwrap();
    for batch in batches {
        log.append(batch).unwrap();
        log.sync().unwrap();
    }
    vfs
}

pub(crate) fn read(vfs: &MemoryVfs) -> Result<Vec<Vec<u8>>, StorageError> {
    let log = Log::open(vfs.clone(), DIR, [1; 16], LogOptions::default())?;
    let mut recovery = log.recover(RecoverFrom::Oldest)?;
    let mut records = Vec::new();
    while let Some(piece) = recovery.next_piece()? {
        if let Piece::Batch { records: batch, .. } = piece {
            records.extend(batch.map(<[u8]>::to_vec));
        }
    }
    Ok(records)
}

/// Repairs a damaged log in the same way as a store's driver.
pub(crate) fn heal(vfs: &MemoryVfs, of: &Store, author: u8) -> Vec<Vec<u8>> {
    let replication = replicated(author, true).replication.unwrap();
    let mut salvage = Salvage::new(of.id(), replication);
    Log::salvage(vfs, Path::new(DIR), |piece| match piece {
        Salvaged::Chunk(chunk) => salvage.chunk(chunk),
        Salvaged::Record { bytes, is_covered } => salvage.record(bytes, is_covered),
    })
    .unwrap();
    let (batches, _) = salvage.finish(77).unwrap();
    Log::begin_anew(vfs, Path::new(DIR), &[2; 16], batches).unwrap();
    read(vfs).unwrap()
}

/// Two replicas that have written and met, and the log of the first.
fn met(min_bytes: usize) -> (Mesh, Vec<Vec<u8>>) {
    let mut mesh = Mesh::of(2);
    mesh.link(0, 1);
    let mut n = 0;
    while mesh.nodes[0].disk.iter().map(Vec::len).sum::<usize>() < min_bytes {
        for _ in 0..20 {
            n += 1;
            mesh.nodes[0].set(&format!("a.n{}.v", n % 40), n);
            mesh.nodes[1].set(&format!("b.n{}.v", n % 40), n);
        }
        mesh.settle();
    }
    mesh.assert_equal();
    let disk = mesh.nodes[0].disk.clone();
    (mesh, disk)
}

#[test]
#[expect(
    clippy::disallowed_methods,
    reason = "an environment variable sets the size of the test"
)]
fn each_flipped_byte_is_reported_and_its_events_come_back_from_a_peer() {
    let every = std::env::var("DHLRS_FLIP_EVERY").ok();
    let every = every.map_or(FLIP_EVERY, |every| every.parse().unwrap());
    let next = AtomicUsize::new(0);
    let (flips, bytes) = thread::scope(|scope| {
        let threads = [(); 2].map(|()| scope.spawn(|| flip_in_turn(every, &next)));
        let done = threads.map(|thread| thread.join().unwrap());
        (done[0].0 + done[1].0, done[0].1)
    });
    println!("{flips} of {bytes} bytes flipped, one at a time: all reported, all healed");
    assert_eq!(flips, bytes.div_ceil(every));
}

/// Takes the next flips until there are none left; how many it had, and of how many bytes.
fn flip_in_turn(every: usize, next: &AtomicUsize) -> (usize, usize) {
    let (mut flips, mut bytes) = (0, usize::MAX);
    loop {
        let from = next.fetch_add(FLIPS_OF_ONE * every, Ordering::Relaxed);
        if from >= bytes {
            return (flips, bytes);
        }
        let (done, length) = flip_from(from, every);
        (flips, bytes) = (flips + done, length);
    }
}

fn flip_from(from: usize, every: usize) -> (usize, usize) {
    let (mut mesh, disk) = met(RECORD_BYTES);
    let whole = disk_of(&disk);
    let incarnation = mesh.nodes[0].revision().incarnation;
    let hash = mesh.nodes[1].store.state_hash();
    let segment = Path::new(DIR).join("00000000000000000001.log");
    let content = whole.read(&segment).unwrap();
    assert!(content.len() >= FLIPPED_BYTES_MIN);
    let all = (from..content.len()).step_by(every);
    let mut flips = 0;
    for at in all.take(FLIPS_OF_ONE) {
        let vfs = whole.duplicate();
        let mut flipped = content.clone();
        flipped[at] ^= 1 << (at % 8);
        vfs.overwrite(&segment, flipped).unwrap();
        let error = read(&vfs).unwrap_err();
        assert!(error.is_damage(), "byte {at}: {error}");
        mesh.nodes[0].disk = heal(&vfs, &mesh.nodes[0].store, 1);
        mesh.restart(0);
        assert_ne!(mesh.nodes[0].revision().incarnation, incarnation);
        mesh.settle();
        assert_eq!(mesh.nodes[0].store.state_hash(), hash, "byte {at}");
        flips += 1;
    }
    mesh.assert_equal();
    // It writes on, in a feed of its own.
    mesh.nodes[0].set("after", 1);
    mesh.settle();
    mesh.assert_equal();
    assert_eq!(mesh.nodes[1].shown("after").as_deref(), Some("1"));
    (flips, content.len())
}

#[test]
fn writes_that_no_peer_has_yet_are_kept_as_drafts_or_events() {
    let (mut mesh, _) = met(4_000);
    mesh.cut(0, 1);
    for n in 0..10 {
        mesh.nodes[0].set(&format!("alone.n{n}"), n);
        mesh.nodes[0].now = mesh.nodes[0].now.plus_ms(7);
    }
    let vfs = disk_of(&mesh.nodes[0].disk);
    let path = Path::new(DIR).join("00000000000000000001.log");
    let mut content = vfs.read(&path).unwrap();
    // Early in the log: the own chain cannot be followed from there on.
    content[2_000] ^= 1;
    vfs.overwrite(&path, content).unwrap();
    mesh.nodes[0].disk = heal(&vfs, &mesh.nodes[0].store, 1);
    let mut config = replicated(1, true);
    config.entropy = [5; 32];
    mesh.nodes[0].restart_as(config, resolvers());
    mesh.link(0, 1);
    mesh.settle();
    mesh.assert_equal();
    mesh.nodes[0].set("after", 1);
    mesh.settle();
    mesh.assert_equal();
}
