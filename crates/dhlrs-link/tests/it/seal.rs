//! When a connection is sealed, and the frames of a sealed one.

use bytes::Bytes;
use dhlrs_link::{
    ChannelProperties, EndingKind, FRAME_BYTES_MAX, LinkId, LinkInput, MESSAGE_BYTES_MAX, Medium,
    SendError, Side,
};
use dhlrs_process_testkit::Random;

use crate::wire::{Faults, World, config, datagrams, key, links_with, open, pair, stream};

pub(crate) fn sealing() -> World {
    let mut world = pair();
    world.media = [Medium::Network; 2];
    world
}

fn sealed() -> (World, LinkId) {
    let mut world = sealing();
    let link = world.connect();
    world.run_for(10);
    assert_eq!(world.ends[1].links.is_sealed(link), Some(true));
    (world, link)
}

/// Changes the frames for one end.
fn relay(world: &mut World, to: usize, mut change: impl FnMut(Vec<u8>) -> Vec<u8> + 'static) {
    world.relay = Some(Box::new(move |at, frame| match at == to {
        true => vec![change(frame.to_vec()).into()],
        false => vec![frame],
    }));
}

fn kinds(world: &World, at: usize) -> Vec<u8> {
    world.ends[at]
        .frames_sent
        .iter()
        .map(|frame| frame[0])
        .collect()
}

#[test]
fn only_a_connection_that_is_local_for_both_sides_stays_plain() {
    let (local, network, slow) = (Medium::Local, Medium::Network, Medium::Slow);
    for (one, other, is_sealed) in [
        (network, network, true),
        (network, local, true),
        (slow, local, true),
        (local, local, false),
    ] {
        for media in [[one, other], [other, one]] {
            let mut world = pair();
            world.media = media;
            let link = world.connect();
            world.run_for(10);
            for at in 0..2 {
                assert_eq!(
                    world.ends[at].links.is_sealed(link),
                    Some(is_sealed),
                    "{media:?}"
                );
                world.send(at, "hello");
            }
            world.settle();
            assert!(world.ends.iter().all(|end| end.messages == ["hello"]));
        }
    }
}

#[test]
fn a_peer_that_states_no_medium_gets_no_plain_connection() {
    let mut world = pair();
    relay(&mut world, 1, |mut frame| {
        if let Some(at) = frame.windows(7).position(|bytes| bytes == b"dhlrs+s") {
            frame[at] = 0;
        }
        frame
    });
    world.connect();
    world.run_for(10);
    assert_eq!(kinds(&world, 1), [1], "a greeting, and no plain proof");
    assert_eq!(world.ends[1].links.peers().count(), 0);
}

#[test]
fn hello_and_key_are_plain_and_all_later_frames_are_sealed() {
    let (world, _) = sealed();
    for (at, key_bytes) in [(0, 32), (1, 48)] {
        assert_eq!(kinds(&world, at), [1, 7, 8]);
        let frames = &world.ends[at].frames_sent;
        assert!(frames[0].windows(8).any(|bytes| bytes == b"dhlrs+s\x01"));
        assert_eq!((frames[1][1], frames[1].len()), (0, 2 + key_bytes));
        // The kind, the number 0, and AUTH's 66 bytes with their tag.
        assert_eq!((frames[2][1], frames[2].len()), (0, 2 + 66 + 16));
    }
}

#[test]
fn each_connection_has_keys_of_its_own() {
    let (mut world, _) = sealed();
    world.cut();
    world.connect();
    world.run_for(10);
    assert_eq!(world.ups(1), [false, true]);
    for end in &world.ends {
        let keys: Vec<&Bytes> = end
            .frames_sent
            .iter()
            .filter(|frame| frame[0] == 7)
            .collect();
        assert_ne!(keys[0][..34], keys[1][..34]);
    }
}

#[test]
fn messages_around_the_size_of_a_piece_and_up_to_the_limit_arrive() {
    let (mut world, _) = sealed();
    let sizes = (65_510..65_525).chain([0, 2 * 65_519 - 3, MESSAGE_BYTES_MAX]);
    let message = |size| (0..size).map(|at| (at % 251) as u8).collect::<Vec<u8>>();
    let messages: Vec<Vec<u8>> = sizes.map(message).collect();
    for message in &messages {
        world.send(0, message.clone());
    }
    world.settle();
    assert!(world.ends[1].messages == messages);
    let frames = &world.ends[0].frames_sent;
    assert!(frames.iter().all(|frame| frame.len() <= FRAME_BYTES_MAX));

    let peer = world.peer(0);
    world.act(0, |links, now, outputs| {
        let long = vec![0; MESSAGE_BYTES_MAX + 1].into();
        let err = links.send(now, &peer, long, outputs).unwrap_err();
        assert!(matches!(err, SendError::TooLarge(_)));
        assert!(err.to_string().ends_with("limit 1048064"), "{err}");
    });
}

#[test]
fn a_frame_without_its_last_piece_is_refused() {
    let (mut world, _) = sealed();
    relay(&mut world, 1, |mut frame| {
        frame.truncate(2 + 65_535);
        frame
    });
    world.send(0, vec![7; 100_000]);
    world.run_for(10);
    world.ended(1, EndingKind::Malformed);
    assert!(world.ends[1].messages.is_empty());
}

#[test]
fn a_plain_goodbye_ends_the_connection_but_not_the_session() {
    let mut plain = crate::wire::connected();
    plain.act(0, |links, now, outputs| links.shut_down(now, outputs));
    let bytes = plain.ends[0].frames_sent.pop().unwrap();
    assert_eq!(bytes[0], 6);

    let (mut world, link) = sealed();
    world.input(1, LinkInput::Frame { link, bytes });
    world.run_for(10);
    world.ended(1, EndingKind::Malformed);
    world.send(0, "kept");
    world.connect();
    world.settle();
    assert_eq!(world.ups(1), [false, true]);
    assert_eq!(world.ends[1].messages, ["kept"]);
}

#[test]
fn a_removed_offer_is_found() {
    for targets in [&[0][..], &[1], &[0, 1]] {
        // The first replacement removes the offer, and the second one claims that the channel is local.
        for replacement in [b"xxxxxxxx", b"dhlrs+s\0"] {
            let mut world = sealing();
            world.relay = Some(Box::new(move |to, frame| {
                let mut frame = frame.to_vec();
                let offer = frame.windows(7).position(|bytes| bytes == b"dhlrs+s");
                if let Some(at) = offer.filter(|_| targets.contains(&to)) {
                    frame[at..at + 8].copy_from_slice(replacement);
                }
                vec![frame.into()]
            }));
            world.connect();
            world.run_for(60_000);
            assert!(
                world.ups(0).is_empty() && world.ups(1).is_empty(),
                "{targets:?}"
            );
        }
    }
}

#[test]
fn a_channel_needs_room_for_the_seal() {
    for (frame_bytes_max, is_enough) in [(FRAME_BYTES_MAX - 1, false), (FRAME_BYTES_MAX, true)] {
        let mut world = World::new(links_with(1, 0, config(1)), links_with(2, 0, config(2)));
        let channel = ChannelProperties {
            frame_bytes_max,
            ..stream()
        };
        world.act(0, |links, now, outputs| {
            let opened = LinkInput::Opened {
                link: LinkId::new(1),
                capability: channel,
                side: Side::connected(),
                medium: Medium::Network,
            };
            links.handle(now, opened, outputs);
        });
        assert_eq!(kinds(&world, 0), if is_enough { [1] } else { [6] });
    }
}

#[test]
fn another_pattern_is_denied() {
    let mut world = sealing();
    relay(&mut world, 1, |mut frame| {
        if frame[0] == 7 {
            frame[1] = 1;
        }
        frame
    });
    world.connect();
    world.run_for(10);
    world.ended(0, EndingKind::Denied);
    world.ended(1, EndingKind::Denied);
}

#[test]
fn forged_frames_are_no_sign_of_life() {
    let mut world = sealing();
    let link = world.connect_as(0, &datagrams(), Side::connected(), open());
    world.run_for(100);
    let recorded = world.ends[0].frames_sent.clone();
    world.go_dead();
    for _ in 0..31 {
        for bytes in recorded.iter().cloned().chain([Bytes::from_static(&[5])]) {
            world.input(1, LinkInput::Frame { link, bytes });
        }
        world.run_for(1_000);
    }
    world.ended(1, EndingKind::Silent);
}

#[test]
fn the_seal_survives_lost_doubled_and_late_frames() {
    for seed in 0..100 {
        let mut configs = [config(1), config(2)];
        for config in &mut configs {
            (config.handshake_ms_max, config.silence_ms_max) = (3_600_000, 3_600_000);
        }
        let [near, far] = configs;
        let mut world = World::new(links_with(1, 0, near), links_with(2, 0, far));
        world.media = [Medium::Network; 2];
        world.random = Random::new(seed);
        world.faults = Faults {
            drop: 25,
            double: 20,
            reorder: 20,
        };
        let link = world.connect_as(0, &datagrams(), Side::connected(), open());
        while world.ups(0).is_empty() {
            assert!(world.step(600_000), "seed {seed}");
        }
        // These messages may overtake the proof.
        let messages: Vec<String> = (0..20).map(|number| number.to_string()).collect();
        for message in &messages {
            world.send(0, message.clone());
        }
        world.settle();
        assert_eq!(world.ends[1].messages, messages, "seed {seed}");
        assert_eq!(world.ends[1].links.is_sealed(link), Some(true));
    }
}

#[test]
fn any_key_is_admitted_but_reserved_names_stay_reserved() {
    for (reserved, is_admitted) in [("m9/p", true), ("m1/p", false)] {
        let mut world = sealing();
        let admission = world.ends[1].links.admission_mut();
        admission.allow_any();
        admission.allow(key(9), Some(reserved.parse().unwrap()));
        let closed = Side::Accepted { open: false };
        let link = world.connect_as(0, &stream(), Side::connected(), closed);
        world.run_for(10);
        assert_eq!(world.ups(1).len(), usize::from(is_admitted));
        assert_eq!(
            world.ends[1].links.approach(link),
            dhlrs_link::Approach::Unknown
        );
    }
}
