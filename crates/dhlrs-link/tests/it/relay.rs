//! A relay between two ends that alters, shortens, drops, repeats and forges frames, and records them all.

use bytes::Bytes;
use dhlrs_link::{ChannelProperties, Medium, Side};
use dhlrs_process_testkit::Random;

use crate::seal::sealing;
use crate::wire::{Relay, World, datagrams, open, stream};

const SECRET: &[u8] = b"the combination is ";
const MESSAGES: usize = 60;
const SEEDS: u64 = 60;

#[derive(Debug, Default, PartialEq)]
struct Findings {
    /// Runs in which an end got a message that was not sent, or not at this place.
    forged: u64,
    /// Runs in which a frame showed a message.
    shown: u64,
}

fn relay(seed: u64) -> Relay {
    let mut random = Random::new(seed);
    let mut recorded: Vec<Bytes> = Vec::new();
    Box::new(move |_, frame| {
        recorded.push(frame.clone());
        let mut changed = frame.to_vec();
        let at = random.below(frame.len());
        match random.roll(60) {
            0 => changed[at] ^= 1 << random.roll(8),
            1 => changed.truncate(at),
            2 => changed.push(0),
            3 => return Vec::new(),
            4 => return vec![frame.clone(), frame],
            // An earlier frame, of either direction and of any connection.
            5 => {
                return vec![recorded[random.below(recorded.len())].clone(), frame];
            }
            // A plain message with a likely number.
            6 => {
                let head = [3, 1 + random.roll(MESSAGES as u64) as u8, 0];
                return vec![[&head[..], b"forged"].concat().into(), frame];
            }
            // The same message under the kind and the number of this frame.
            7 => {
                return vec![
                    [&frame[..frame.len().min(2)], &[3, 1, 0], b"forged"]
                        .concat()
                        .into(),
                    frame,
                ];
            }
            _ => {}
        }
        vec![changed.into()]
    })
}

fn reconnect(world: &mut World, channel: &ChannelProperties) {
    if world.ends.iter().any(|end| end.open.is_empty()) {
        world.cut();
        let last = world.ends[0].links.peers().next().cloned();
        world.connect_as(
            0,
            channel,
            Side::Connected {
                keys: Vec::new(),
                last,
            },
            open(),
        );
    }
}

/// Sends messages in both directions through the relay. Returns whether all arrived once it had gone.
fn run(medium: Medium, channel: &ChannelProperties, seed: u64, findings: &mut Findings) -> bool {
    let mut world = sealing();
    world.media = [medium; 2];
    reconnect(&mut world, channel);
    world.run_for(10);
    world.relay = Some(relay(seed));
    let mut sent = [Vec::new(), Vec::new()];
    for number in 0..MESSAGES {
        for (at, sent) in sent.iter_mut().enumerate() {
            if world.ends[at].links.peers().next().is_some() {
                let message = [SECRET, format!("{at}-{number}").as_bytes()].concat();
                sent.push(Bytes::from(message.clone()));
                world.send(at, message);
            }
        }
        world.run_for(20);
        reconnect(&mut world, channel);
    }
    world.relay = None;
    for _ in 0..60 {
        world.run_for(1_000);
        reconnect(&mut world, channel);
    }
    let got = [&world.ends[1].messages, &world.ends[0].messages];
    let is_in_order = |(got, sent): (&&Vec<Bytes>, &Vec<Bytes>)| {
        let mut sent = sent.iter();
        got.iter().all(|message| sent.any(|own| own == message))
    };
    findings.forged += u64::from(!got.iter().zip(&sent).all(is_in_order));
    let mut frames = world.ends.iter().flat_map(|end| &end.frames_sent);
    let shows = |frame: &Bytes| frame.windows(SECRET.len()).any(|bytes| bytes == SECRET);
    findings.shown += u64::from(frames.any(shows));
    got.iter()
        .zip(&sent)
        .all(|(got, sent)| *got == sent && sent.len() == MESSAGES)
}

#[test]
fn no_message_is_forged_shown_or_lost() {
    let mut findings = Findings::default();
    for channel in [stream(), datagrams()] {
        for seed in 0..SEEDS {
            let has_arrived = run(Medium::Network, &channel, seed, &mut findings);
            assert!(has_arrived, "seed {seed}, {channel:?}");
        }
    }
    assert_eq!(findings, Findings::default());
}

/// The planted fault: both ends take the channel for a local one, and so leave the seal off.
#[test]
fn without_the_seal_the_same_relay_forges_and_reads_messages() {
    for channel in [stream(), datagrams()] {
        let mut findings = Findings::default();
        for seed in 0..SEEDS {
            run(Medium::Local, &channel, seed, &mut findings);
        }
        assert!(findings.forged > 0, "{findings:?}");
        assert_eq!(findings.shown, SEEDS);
    }
}
