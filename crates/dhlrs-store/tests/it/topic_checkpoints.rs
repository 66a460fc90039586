//! Checkpoints stored in a topic that any client can write to.

use dhlrs_store::TopicCheckpoint;

use crate::mesh::Mesh;
use crate::rooted::let_the_root_mark;

/// The records of the checkpoint of a store with so many nodes, each with a value of 100 letters.
fn records(nodes: u64) -> Vec<Vec<u8>> {
    let mut mesh = Mesh::with_root(1, None);
    for number in 0..nodes {
        let letters = blake3::hash(&number.to_le_bytes()).to_hex().repeat(2);
        mesh.nodes[0].set(&format!("orders.o{number}"), &letters[..100]);
    }
    let_the_root_mark(&mut mesh);
    let store = &mesh.nodes[0].store;
    let mark = store.replica().control_log().unwrap().last_mark().unwrap();
    let (mark, bytes) = store.replica().checkpoint_of(mark).unwrap();
    TopicCheckpoint::records(&mark, bytes).unwrap().collect()
}

#[test]
fn a_checkpoint_is_taken_piece_by_piece() {
    let records = records(4_000);
    assert!(records.len() > 2, "{} records", records.len());
    let mut read = TopicCheckpoint::begin(&records[0]).unwrap();
    assert!(
        !read.take(&records[2]).unwrap(),
        "the second piece before the first"
    );
    for piece in &records[1..] {
        assert_eq!(read.base(), None);
        assert!(read.take(piece).unwrap());
    }
    assert!(read.base().is_some());
    assert!(
        !read.take(&records[1]).unwrap(),
        "a piece after the last one"
    );
}

#[test]
fn a_tampered_checkpoint_is_refused() {
    let records = records(10);
    for at in 0..records[0].len() {
        let mut changed = records[0].clone();
        changed[at] ^= 0x20;
        // The signer of the compaction point is checked against the store's root key, and the size with each piece.
        if let Ok(begun) = TopicCheckpoint::begin(&changed) {
            let original = TopicCheckpoint::begin(&records[0]).unwrap();
            let told = |read: &TopicCheckpoint| (read.mark().clone(), read.outline().clone());
            assert!(told(&begun) != told(&original), "byte {at}");
        }
        assert!(TopicCheckpoint::begin(&records[0][..at]).is_err());
    }
    let mut original = TopicCheckpoint::begin(&records[0]).unwrap();
    assert!(original.take(&records[1]).unwrap());
    let mut changed = records[1].clone();
    let mut harmless = 0;
    for at in 0..changed.len() {
        changed[at] ^= 0x20;
        let mut read = TopicCheckpoint::begin(&records[0]).unwrap();
        // Some bits of DEFLATE say nothing.
        if read.take(&changed) == Ok(true) {
            assert_eq!(read.base(), original.base(), "byte {at}");
            harmless += 1;
        }
        changed[at] ^= 0x20;
    }
    assert!(harmless < 5, "{harmless} changes were taken");
}
