//! A TCP line between processes, which a test can measure, slow down and cut.

use std::collections::BTreeMap;
use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, mpsc};
use std::thread;
use std::time::{Duration, Instant};

const SEGMENT_BYTES_MAX: usize = 64 << 10;
/// Segments in flight in one direction of a connection.
const QUEUE_SEGMENTS_MAX: usize = 1_024;

/// Forwards the connections to a loopback port. It listens until this process ends, even if it is dropped.
#[derive(Clone, Debug)]
pub struct Relay {
    address: SocketAddr,
    state: Arc<Mutex<State>>,
}

#[derive(Debug, Default)]
struct State {
    /// `None`: the line is cut.
    target: Option<SocketAddr>,
    delay: Duration,
    /// `None`: no limit.
    bytes_per_s: Option<usize>,
    bytes: u64,
    accepted: usize,
    /// Both sockets of each open connection, by its number.
    connections: BTreeMap<usize, [Arc<TcpStream>; 2]>,
}

impl Relay {
    /// Listens on a free port. The line is cut until [`open`](Self::open).
    ///
    /// # Errors
    ///
    /// When no port is free.
    pub fn new() -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let relay = Self {
            address: listener.local_addr()?,
            state: Arc::default(),
        };
        let accepting = relay.clone();
        thread::spawn(move || {
            for near in listener.incoming().flatten() {
                accepting.connect(near);
            }
        });
        Ok(relay)
    }

    /// The address at which the relay listens.
    #[must_use]
    pub const fn address(&self) -> SocketAddr {
        self.address
    }

    /// The address as the URL of a WebSocket.
    #[must_use]
    pub fn url(&self) -> String {
        format!("ws://{}", self.address)
    }

    /// Forwards new connections to `target`.
    pub fn open(&self, target: SocketAddr) {
        self.state().target = Some(target);
    }

    /// Closes all connections, and each new one until [`open`](Self::open).
    pub fn cut(&self) {
        let mut state = self.state();
        state.target = None;
        for socket in state.connections.values().flatten() {
            let _ = socket.shutdown(Shutdown::Both);
        }
    }

    /// Adds this latency to each direction of new connections.
    pub fn delay(&self, delay: Duration) {
        self.state().delay = delay;
    }

    /// Limits each direction of new connections to this rate, which must be positive.
    pub fn throttle(&self, bytes_per_s: usize) {
        self.state().bytes_per_s = Some(bytes_per_s);
    }

    /// The bytes forwarded so far, in both directions together.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.state().bytes
    }

    /// The number of open connections.
    #[must_use]
    pub fn connections(&self) -> usize {
        self.state().connections.len()
    }

    /// The number of connections so far, including closed ones.
    #[must_use]
    pub fn accepted(&self) -> usize {
        self.state().accepted
    }

    fn connect(&self, near: TcpStream) {
        // The lock is held throughout, so that `cut` misses no connection.
        let mut state = self.state();
        let Some(Ok(far)) = state.target.map(TcpStream::connect) else {
            return;
        };
        state.accepted += 1;
        let State {
            accepted: number,
            delay,
            bytes_per_s,
            ..
        } = *state;
        let sockets = [near, far].map(Arc::new);
        state.connections.insert(number, sockets.clone());
        let relay = self.clone();
        thread::spawn(move || {
            let [near, far] = &sockets;
            thread::scope(|scope| {
                scope.spawn(|| relay.forward(near, far, delay, bytes_per_s));
                relay.forward(far, near, delay, bytes_per_s);
            });
            relay.state().connections.remove(&number);
        });
    }

    fn forward(
        &self,
        mut from: &TcpStream,
        mut to: &TcpStream,
        delay: Duration,
        bytes_per_s: Option<usize>,
    ) {
        let _ = to.set_nodelay(true);
        let (queue, arrivals) = mpsc::sync_channel(QUEUE_SEGMENTS_MAX);
        thread::scope(|scope| {
            scope.spawn(move || {
                // A throttled line delivers ten segments a second.
                let mut segment =
                    vec![0; bytes_per_s.map_or(SEGMENT_BYTES_MAX, |rate| rate.div_ceil(10))];
                while let Ok(length @ 1..) = from.read(&mut segment) {
                    if let Some(rate) = bytes_per_s {
                        thread::sleep(Duration::from_secs_f64(length as f64 / rate as f64));
                    }
                    let due = Instant::now() + delay;
                    if queue.send((due, segment[..length].to_vec())).is_err() {
                        break;
                    }
                }
            });
            let _ = arrivals.into_iter().try_for_each(|(due, segment)| {
                thread::sleep(due.saturating_duration_since(Instant::now()));
                self.state().bytes += segment.len() as u64;
                to.write_all(&segment)
            });
            // A peer that has closed only its sending side still gets its answer.
            let _ = to.shutdown(Shutdown::Write);
            // After a failed write, this ends the reader.
            let _ = from.shutdown(Shutdown::Read);
        });
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
