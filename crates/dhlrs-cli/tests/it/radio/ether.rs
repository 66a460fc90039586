//! One half-duplex channel between instances of Reticulum, which reach it over TCP.

use std::{
    io::{BufRead, BufReader, Write},
    net::{TcpListener, TcpStream},
    sync::{Arc, Mutex, mpsc},
    thread::{sleep, spawn},
    time::Duration,
};

/// HDLC's bytes between packets, and before an escaped byte.
const FLAG: u8 = 0x7E;
const ESCAPE: u8 = 0x7D;

pub(super) struct Ether {
    bit_per_s: u64,
    packets: mpsc::Sender<(usize, Vec<u8>)>,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    antennas: Vec<Option<TcpStream>>,
    /// The two antennas that hear each other.
    pair: [usize; 2],
    bytes: u64,
}

impl Ether {
    pub(super) fn new(bit_per_s: u64) -> Self {
        let (packets, queue) = mpsc::channel::<(usize, Vec<u8>)>();
        let state = Arc::new(Mutex::new(State::default()));
        let shared = state.clone();
        spawn(move || {
            for (sender, packet) in queue {
                let bytes = packet.iter().filter(|byte| **byte != ESCAPE).count() as u64;
                sleep(Duration::from_millis(bytes * 8_000 / bit_per_s));
                let mut state = shared.lock().unwrap();
                state.bytes += bytes;
                let hearer = state
                    .pair
                    .iter()
                    .find(|other| **other != sender && state.pair.contains(&sender));
                if let Some(mut antenna) =
                    hearer.and_then(|hearer| state.antennas.get(*hearer)?.as_ref())
                {
                    let _ = antenna.write_all(&[&[FLAG], &packet[..], &[FLAG]].concat());
                }
            }
        });
        Self {
            bit_per_s,
            packets,
            state,
        }
    }

    /// The interface for the next antenna. They are numbered from 0.
    pub(super) fn antenna(&self) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let (port, rate) = (listener.local_addr().unwrap().port(), self.bit_per_s);
        let (state, packets) = (self.state.clone(), self.packets.clone());
        let number = state.lock().unwrap().antennas.len();
        state.lock().unwrap().antennas.push(None);
        spawn(move || {
            let stream = listener.accept().unwrap().0;
            state.lock().unwrap().antennas[number] = stream.try_clone().ok();
            for packet in BufReader::new(stream)
                .split(FLAG)
                .map_while(Result::ok)
                .filter(|packet| !packet.is_empty())
            {
                let _ = packets.send((number, packet));
            }
        });
        format!(
            "[[ether]]\nenabled = yes\ntype = TCPClientInterface\ntarget_host = 127.0.0.1\ntarget_port = {port}\n\
             fixed_mtu = 500\nbitrate = {rate}\n"
        )
    }

    /// From now on, only these two are in range.
    pub(super) fn meet(&self, first: usize, second: usize) {
        self.state.lock().unwrap().pair = [first, second];
    }

    /// The bytes of all antennas since the last call.
    pub(super) fn take_bytes(&self) -> u64 {
        std::mem::take(&mut self.state.lock().unwrap().bytes)
    }
}
