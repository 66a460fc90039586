//! A process that lacks a blob fetches it from any process that has it, and rejects false data.

use dhlrs_blob::{BlobId, Outline, OutlineBuilder, PIECE_BYTES};
use dhlrs_engine::{ARRIVALS_MAX, CallId};
use dhlrs_wire::{BlobReply, BlobRequest, RefusalKind, Request};

use crate::wires::{Wires, no_blobs};

fn content(seed: u8, pieces: usize) -> Vec<u8> {
    let bytes = pieces * PIECE_BYTES - 100;
    (0..bytes).map(|at| (at / 1_021) as u8 ^ seed).collect()
}

fn outline(content: &[u8]) -> Outline {
    let mut outline = OutlineBuilder::new();
    for piece in content.chunks(PIECE_BYTES) {
        outline.push(piece).unwrap();
    }
    outline.finish()
}

fn keep(wires: &mut Wires, process: usize, content: &[u8]) -> BlobId {
    let outline = outline(content);
    let blobs = &mut wires.processes[process].blobs;
    blobs.begin(0, &outline).unwrap();
    for (index, piece) in content.chunks(PIECE_BYTES).enumerate() {
        blobs.put(0, outline.id(), index as u32, piece).unwrap();
    }
    outline.id()
}

fn ask_pieces(wires: &mut Wires, process: usize, id: BlobId, pieces: u32) -> Vec<CallId> {
    let fetch = true;
    (0..pieces)
        .map(|index| wires.ask(process, BlobRequest::Piece { id, index, fetch }))
        .collect()
}

#[track_caller]
fn come(wires: &Wires, process: usize, calls: &[CallId], content: &[u8]) {
    for (call, piece) in calls.iter().zip(content.chunks(PIECE_BYTES)) {
        let answer = wires.answer(process, *call).unwrap();
        assert!(answer == Ok(BlobReply::Piece(piece.to_vec())), "{call:?}");
    }
}

/// A line of processes, each linked to the next.
fn line(count: usize) -> Wires {
    let mut wires = Wires::default();
    for at in 0..count {
        wires.process();
        if at > 0 {
            wires.link(at - 1, at);
        }
    }
    wires.wait(100);
    wires
}

#[test]
fn pieces_come_over_processes_that_have_no_copy_and_keep_none() {
    let mut wires = line(5);
    let content = content(1, 7);
    let id = keep(&mut wires, 4, &content);
    let calls = ask_pieces(&mut wires, 0, id, 7);
    wires.run();
    come(&wires, 0, &calls, &content);
    assert!(wires.processes[0].blobs.has(id).unwrap());
    for between in &wires.processes[1..4] {
        assert!(!between.blobs.has(id).unwrap());
        let asked = &between.asked;
        assert!(asked.iter().all(|one| *one == BlobRequest::Find(id)));
    }
}

#[test]
fn a_lying_peer_costs_one_piece_and_is_reported_and_dropped() {
    let false_piece = |request: &BlobRequest, _| {
        let BlobRequest::Piece { .. } = request else {
            return match request {
                BlobRequest::Outline { .. } => Some(BlobReply::Outline(outline(&content(2, 6)))),
                _ => Some(BlobReply::Found),
            };
        };
        Some(BlobReply::Piece(vec![7; PIECE_BYTES]))
    };
    let false_outline = |request: &BlobRequest, _| {
        Some(match request {
            BlobRequest::Outline { .. } => BlobReply::Outline(outline(b"another")),
            _ => BlobReply::Found,
        })
    };
    for lie in [false_piece as fn(&_, _) -> _, false_outline] {
        let mut wires = line(3);
        let content = content(2, 6);
        let id = keep(&mut wires, 2, &content);
        wires.processes[1].lie = lie;
        let calls = ask_pieces(&mut wires, 0, id, 6);
        wires.run();
        come(&wires, 0, &calls, &content);
        let is_piece = |one: &&BlobRequest| matches!(one, BlobRequest::Piece { .. });
        let asked = wires.processes[1].asked.iter().filter(is_piece).count();
        assert!(asked <= 1, "{asked} pieces");
        let warnings = &wires.processes[0].warnings;
        assert_eq!(warnings.len(), 1, "{warnings:?}");
        assert!(warnings[0].starts_with("m1/p sent "), "{warnings:?}");
    }
}

#[test]
fn nobody_or_only_a_liar_has_it_and_the_answer_says_so() {
    let mut wires = line(3);
    let id = outline(&content(3, 2)).id();
    let call = ask_pieces(&mut wires, 0, id, 1)[0];
    wires.run();
    let (kind, message) = wires.answer(0, call).unwrap().unwrap_err();
    assert_eq!(kind, RefusalKind::NoBlob);
    assert!(message.contains(&id.hash.to_string()), "{message}");

    wires.processes[2].lie = |_, _| Some(BlobReply::Found);
    let call = ask_pieces(&mut wires, 0, id, 1)[0];
    wires.run();
    let (kind, message) = wires.answer(0, call).unwrap().unwrap_err();
    assert_eq!(kind, RefusalKind::NoBlob);
    assert!(message.starts_with("m2/p sent an outline"), "{message}");
}

#[test]
fn the_next_source_goes_on_where_the_first_was_lost() {
    let mut wires = Wires::default();
    for at in 0..3 {
        wires.process();
        if at > 0 {
            wires.link(0, at);
        }
    }
    wires.wait(100);
    let content = content(4, 9);
    let id = keep(&mut wires, 1, &content);
    keep(&mut wires, 2, &content);
    let calls = ask_pieces(&mut wires, 0, id, 9);
    while wires.answer(0, calls[3]).is_none() {
        assert!(wires.step());
    }
    let pieces_of = |wires: &Wires, at: usize| {
        let asked = wires.processes[at].asked.iter();
        let index = |one: &BlobRequest| match one {
            BlobRequest::Piece { index, .. } => Some(*index),
            _ => None,
        };
        asked.filter_map(index).collect::<Vec<u32>>()
    };
    let source = if pieces_of(&wires, 1).is_empty() {
        2
    } else {
        1
    };
    wires.cut_off(source);
    // This happens immediately, without waiting for the lost link's session to expire.
    wires.run();
    come(&wires, 0, &calls, &content);
    let pieces = pieces_of(&wires, 3 - source);
    assert!(pieces.iter().all(|index| *index >= 3), "{pieces:?}");
}

#[test]
fn pieces_that_were_asked_for_over_a_lost_link_are_asked_for_over_another() {
    let mut wires = line(3);
    wires.link(0, 2);
    wires.wait(100);
    let content = content(5, 9);
    let id = keep(&mut wires, 2, &content);
    let calls = ask_pieces(&mut wires, 0, id, 9);
    while wires.answer(0, calls[3]).is_none() {
        assert!(wires.step());
    }
    wires.cut(|one, other| one + other == 2 && one != other);
    // This happens immediately, without waiting for the lost link's session to expire.
    wires.run();
    come(&wires, 0, &calls, &content);
    // The expiry of that session is not mistaken for an answer.
    wires.wait(200_000);
    assert!(wires.processes[0].warnings.is_empty());
}

#[test]
fn a_peer_that_does_not_answer_in_time_may_still_have_the_blob() {
    let mut wires = line(3);
    let content = content(6, 2);
    let id = keep(&mut wires, 2, &content);
    wires.processes[2].is_busy = true;
    let call = ask_pieces(&mut wires, 0, id, 1)[0];
    // The asked process reports its own timeout, a little after that of the question.
    wires.wait(10_000);
    let (kind, message) = wires.answer(0, call).unwrap().unwrap_err();
    assert_eq!(kind, RefusalKind::Unavailable, "{message}");
    assert!(message.starts_with("m2/p "), "{message}");

    wires.processes[2].is_busy = false;
    let calls = ask_pieces(&mut wires, 0, id, 2);
    wires.run();
    come(&wires, 0, &calls, &content);
}

#[test]
fn a_retry_asks_the_peers_that_are_reachable_now() {
    let mut wires = line(2);
    let content = content(7, 2);
    let id = outline(&content).id();
    wires.processes[1].is_busy = true;
    let call = ask_pieces(&mut wires, 0, id, 1)[0];
    wires.run();
    wires.cancel(0, call);
    wires.wait(5_000);

    let late = wires.process();
    keep(&mut wires, late, &content);
    wires.link(0, late);
    wires.wait(100);
    let calls = ask_pieces(&mut wires, 0, id, 2);
    wires.run();
    come(&wires, 0, &calls, &content);
}

#[test]
fn all_waiters_are_notified_when_a_blob_is_removed_during_its_download() {
    let mut wires = line(2);
    let id = keep(&mut wires, 1, &content(8, 8));
    let fetch = true;
    let piece = |index| BlobRequest::Piece { id, index, fetch };
    let waits = wires.ask(0, piece(6));
    while wires.processes[0].blobs.piece(id, 1).unwrap().is_none() {
        assert!(wires.step());
    }
    wires.processes[1].is_busy = true;
    wires.run();
    assert!(wires.answer(0, waits).is_none());

    wires.processes[0].blobs = no_blobs();
    let reads = wires.ask(0, piece(0));
    wires.run();
    for call in [reads, waits] {
        let (kind, _) = wires.answer(0, call).unwrap().unwrap_err();
        assert_eq!(kind, RefusalKind::Unavailable);
    }
}

#[test]
fn a_process_fetches_for_clients_and_not_for_other_processes() {
    let mut wires = line(3);
    let client = wires.client();
    wires.link(client, 0);
    wires.wait(100);
    let content = content(9, 1);
    let id = keep(&mut wires, 2, &content);
    let (index, fetch) = (0, true);
    let piece = BlobRequest::Piece { id, index, fetch };
    let call = wires.ask_of(0, 1, piece.clone());
    wires.run();
    let (kind, _) = wires.answer(0, call).unwrap().unwrap_err();
    assert_eq!(kind, RefusalKind::NoBlob);
    assert!(!wires.processes[1].blobs.has(id).unwrap());

    // Also for one that is not its own neighbour.
    let call = wires.ask_of(client, 1, piece);
    wires.run();
    come(&wires, client, &[call], &content);
    assert!(wires.processes[1].blobs.has(id).unwrap());
}

#[test]
fn only_so_many_blobs_come_at_once() {
    let mut wires = line(2);
    let ids: Vec<BlobId> = (0..=ARRIVALS_MAX as u8)
        .map(|seed| keep(&mut wires, 1, &content(seed, 2)))
        .collect();
    wires.processes[1].is_busy = true;
    let calls: Vec<CallId> = ids
        .iter()
        .map(|id| ask_pieces(&mut wires, 0, *id, 1)[0])
        .collect();
    wires.run();
    let (last, first) = calls.split_last().unwrap();
    assert!(first.iter().all(|call| wires.answer(0, *call).is_none()));
    let (kind, _) = wires.answer(0, *last).unwrap().unwrap_err();
    assert_eq!(kind, RefusalKind::Overloaded);
}

#[test]
fn only_so_many_requests_wait_for_the_disk() {
    let mut wires = line(2);
    let id = keep(&mut wires, 0, &content(1, 2));
    wires.processes[0].is_busy = true;
    let calls: Vec<CallId> = (0..65)
        .map(|_| wires.ask(0, BlobRequest::Find(id)))
        .collect();
    wires.run();
    let (last, first) = calls.split_last().unwrap();
    assert!(first.iter().all(|call| wires.answer(0, *call).is_none()));
    let (kind, _) = wires.answer(0, *last).unwrap().unwrap_err();
    assert_eq!(kind, RefusalKind::Overloaded);
}

#[test]
fn the_file_of_a_forward_is_refused_where_its_route_becomes_a_radio_link() {
    let mut wires = line(2);
    wires.is_slow = true;
    wires.process();
    wires.link(1, 2);
    wires.wait(30_000);
    let request = Box::new(BlobRequest::Offer(outline(b"a photo")));
    let offer = Request::File {
        path: "photo".parse().unwrap(),
        request,
    };
    let [near, far] = [1, 2].map(|target| wires.request(0, target, offer.clone()));
    wires.wait(100);
    assert_eq!(
        wires.answer(0, near),
        Some(Ok(BlobReply::Held { pieces: 0 }))
    );
    let refusal = (
        RefusalKind::Invalid,
        "m1/p forwards no files by radio".to_owned(),
    );
    assert_eq!(wires.answer(0, far), Some(Err(refusal)));
}
