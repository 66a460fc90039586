//! A simulated in-memory radio, for tests and measurements.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::LocalBoxFuture;
use futures_util::stream::FuturesUnordered;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep};

/// The maximum number of packets in the transmit queue, and in each antenna's receive queue. Further packets are lost.
const QUEUE_PACKETS_MAX: usize = 256;

/// Maximum number of stacks that wait to be started.
const STARTS_MAX: usize = 64;

/// Creates the future that runs a Reticulum stack.
pub(crate) type Start = Box<dyn FnOnce() -> LocalBoxFuture<'static, ()> + Send>;

/// A simulated radio frequency, shared by all its [`Station`]s. It carries one packet at a time, without collisions.
///
/// The radio uses tokio's clock, so with a paused clock a simulated day takes about a second. See the crate
/// documentation for an example.
#[derive(Clone, Debug)]
pub struct Radio(Arc<Shared>);

/// The options of a [`Radio`]. By default the radio has no delay and no loss.
#[derive(Clone, Debug, Default)]
#[must_use]
pub struct RadioBuilder {
    bit_per_s: Option<u64>,
    loss_percent: u8,
    seed: u64,
}

/// One node's attachment to the radio, in the role of its `rnsd`. A new station is in range.
#[derive(Clone, Debug)]
pub struct Station {
    shared: Arc<Shared>,
    state: Arc<StationState>,
}

#[derive(Debug, Default)]
struct StationState {
    is_away: AtomicBool,
    area: AtomicU64,
    sent_bytes: AtomicU64,
}

/// The driver of a [`Radio`]. Packets are delivered only during [`carry`](Self::carry).
pub struct Air {
    options: RadioBuilder,
    antennas: Arc<Antennas>,
    packets: mpsc::Receiver<Packet>,
    starts: mpsc::Receiver<Start>,
}

#[derive(Debug)]
struct Shared {
    bit_per_s: Option<u64>,
    antennas: Arc<Antennas>,
    packets: mpsc::Sender<Packet>,
    starts: mpsc::Sender<Start>,
    sent_bytes: AtomicU64,
    next_antenna: AtomicU64,
    built: Instant,
}

/// The inbox and the station of each antenna.
#[derive(Debug, Default)]
struct Antennas(Mutex<BTreeMap<u64, Ear>>);

type Ear = (mpsc::Sender<Arc<[u8]>>, Arc<StationState>);

/// The number of the sending antenna, its area, and the bytes.
type Packet = (u64, u64, Arc<[u8]>);

/// The interface of one stack at a station.
pub(crate) struct Antenna {
    station: Station,
    number: u64,
    heard: mpsc::Receiver<Arc<[u8]>>,
}

impl Radio {
    /// Returns a builder for configuring a radio.
    pub fn builder() -> RadioBuilder {
        RadioBuilder::default()
    }

    /// Adds a station.
    #[must_use]
    pub fn station(&self) -> Station {
        Station {
            shared: Arc::clone(&self.0),
            state: Arc::default(),
        }
    }

    /// Returns the total bytes transmitted by all stations, including Reticulum's headers and packets that no station
    /// received.
    #[must_use]
    pub fn sent_bytes(&self) -> u64 {
        self.0.sent_bytes.load(Relaxed)
    }
}

impl RadioBuilder {
    /// Sets the data rate in bit/s. The minimum is 1.
    pub fn bit_per_s(mut self, rate: u64) -> Self {
        self.bit_per_s = Some(rate.max(1));
        self
    }

    /// Sets the probability, in percent, that a receiver misses a packet. `seed` determines which packets are lost.
    pub fn loss_percent(mut self, percent: u8, seed: u64) -> Self {
        (self.loss_percent, self.seed) = (percent, seed);
        self
    }

    /// Builds the radio and its driver.
    #[must_use]
    pub fn build(self) -> (Radio, Air) {
        let (to_air, packets) = mpsc::channel(QUEUE_PACKETS_MAX);
        let (to_start, starts) = mpsc::channel(STARTS_MAX);
        let antennas = Arc::new(Antennas::default());
        let shared = Shared {
            bit_per_s: self.bit_per_s,
            antennas: Arc::clone(&antennas),
            packets: to_air,
            starts: to_start,
            sent_bytes: AtomicU64::new(0),
            next_antenna: AtomicU64::new(0),
            built: Instant::now(),
        };
        let air = Air {
            options: self,
            antennas,
            packets,
            starts,
        };
        (Radio(Arc::new(shared)), air)
    }
}

impl Station {
    /// Moves the station into or out of range. A station out of range can neither receive nor be received.
    pub fn set_in_range(&self, is_in_range: bool) {
        self.state.is_away.store(!is_in_range, Relaxed);
    }

    /// Moves the station to an area. Only stations in the same area hear each other. A new station is in area 0. All
    /// areas share the airtime.
    pub fn move_to(&self, area: u64) {
        self.state.area.store(area, Relaxed);
    }

    /// This station's share of [`Radio::sent_bytes`].
    #[must_use]
    pub fn sent_bytes(&self) -> u64 {
        self.state.sent_bytes.load(Relaxed)
    }

    /// The time in ms since the radio was built.
    pub(crate) fn now_ms(&self) -> u64 {
        u64::try_from(self.shared.built.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    /// Lets the [`Air`] run a stack. If the `Air` no longer exists, the stack is dropped.
    pub(crate) async fn host(&self, start: Start) {
        let _ = self.shared.starts.send(start).await;
    }

    pub(crate) fn antenna(&self) -> Antenna {
        let (inbox, heard) = mpsc::channel(QUEUE_PACKETS_MAX);
        let number = self.shared.next_antenna.fetch_add(1, Relaxed);
        let ear = (inbox, Arc::clone(&self.state));
        self.shared.antennas.lock().insert(number, ear);
        Antenna {
            station: self.clone(),
            number,
            heard,
        }
    }
}

impl Air {
    /// Carries packets and runs the Reticulum stacks of all stations, until `work` is done. The future is not `Send`.
    pub async fn carry<T>(self, work: impl Future<Output = T>) -> T {
        let Self {
            options,
            antennas,
            mut packets,
            mut starts,
        } = self;
        let mut stacks = FuturesUnordered::new();
        let host = async {
            loop {
                tokio::select! {
                    Some(start) = starts.recv() => stacks.push(start()),
                    Some(()) = stacks.next() => {}
                    else => break,
                }
            }
        };
        let transmit = async {
            let mut losses = blake3::Hasher::new();
            let mut losses = losses.update(&options.seed.to_le_bytes()).finalize_xof();
            let mut is_lost = || {
                let mut number = [0; 4];
                losses.fill(&mut number);
                u32::from_le_bytes(number) % 100 < u32::from(options.loss_percent)
            };
            while let Some((sender, area, packet)) = packets.recv().await {
                if let Some(rate) = options.bit_per_s {
                    sleep(Duration::from_millis(packet.len() as u64 * 8_000 / rate)).await;
                }
                for (number, (inbox, station)) in antennas.lock().iter() {
                    let is_in_range =
                        !station.is_away.load(Relaxed) && station.area.load(Relaxed) == area;
                    if *number != sender && is_in_range && !is_lost() {
                        let _ = inbox.try_send(Arc::clone(&packet));
                    }
                }
            }
        };
        let both = async {
            tokio::join!(host, transmit);
            std::future::pending().await
        };
        tokio::select! {
            done = work => done,
            never = both => never,
        }
    }
}

impl fmt::Debug for Air {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Air").field(&self.options).finish()
    }
}

impl Antennas {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<u64, Ear>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Antenna {
    pub(crate) fn bit_per_s(&self) -> Option<u64> {
        self.station.shared.bit_per_s
    }

    pub(crate) fn transmit(&self, packet: &[u8]) {
        let Station { shared, state } = &self.station;
        state.sent_bytes.fetch_add(packet.len() as u64, Relaxed);
        shared.sent_bytes.fetch_add(packet.len() as u64, Relaxed);
        if !state.is_away.load(Relaxed) {
            let _ = shared
                .packets
                .try_send((self.number, state.area.load(Relaxed), packet.into()));
        }
    }

    pub(crate) async fn hear(&mut self) -> Option<Arc<[u8]>> {
        self.heard.recv().await
    }
}

impl Drop for Antenna {
    fn drop(&mut self) {
        self.station.shared.antennas.lock().remove(&self.number);
    }
}
