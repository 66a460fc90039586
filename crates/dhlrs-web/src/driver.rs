//! The interface to the page, and the tasks behind it.

use std::collections::VecDeque;
use std::pin::Pin;
use std::task::{Context, Waker};

use dhlrs_clock::Time;
use dhlrs_engine::Input;
use dhlrs_identity::PublicKey;
use dhlrs_link::{ChannelProperties, LinkId, LinkInput, Medium, Side};
use dhlrs_wire::RefusalKind;

use crate::failure::{Failure, Result};
use crate::handle::{Handle, Shared};
use crate::instruction::Instruction;
use crate::process::Process;
use crate::rejoin::{self, OldSettings};
use crate::settings::Settings;
use crate::{attachments, blob_disk, call, status};

/// The maximum number of concurrent calls. Further calls are queued in order.
const RUNNING_CALLS_MAX: usize = 128;

const WEB_SOCKET: ChannelProperties = ChannelProperties {
    frame_bytes_max: 1 << 20,
    ordered: true,
    reliable: true,
    acknowledged: false,
    replay: false,
    encrypted: false,
    point_to_point: true,
};

type Task = Pin<Box<dyn Future<Output = ()>>>;

/// Drives one browser replica. For each event, the page calls [`set_time`](Self::set_time), the method of the event and
/// [`run`](Self::run). The page then collects the resulting instructions.
#[cfg_attr(target_family = "wasm", wasm_bindgen::prelude::wasm_bindgen)]
pub struct Driver {
    shared: Shared,
    base: PublicKey,
    upkeep: Vec<Task>,
    running: Vec<Task>,
    waiting: VecDeque<Task>,
    /// The values read by the database job whose result the page is reporting.
    values: Vec<Vec<u8>>,
}

#[cfg_attr(target_family = "wasm", wasm_bindgen::prelude::wasm_bindgen)]
impl Driver {
    /// Starts the driver. `settings` must be JSON, and `entropy` must contain 32 random bytes.
    ///
    /// # Errors
    ///
    /// The settings are malformed.
    pub fn start(settings: &str, entropy: &[u8]) -> Result<Self, String> {
        Self::new(settings, entropy).map_err(|failure| failure.message)
    }

    /// Sets the wall clock and the monotonic clock, in ms.
    pub fn set_time(&mut self, wall_ms: f64, monotonic_ms: f64) {
        self.shared.with(|process| {
            process.now = Time {
                wall_ms: wall_ms as u64,
                monotonic_ms: monotonic_ms as u64,
            }
        });
    }

    /// Reports that a WebSocket to the server is open.
    pub fn connected(&mut self, link: u32) {
        let (link, side) = (
            LinkId::new(link.into()),
            Side::Connected {
                keys: vec![self.base],
                last: None,
            },
        );
        self.shared.with(|process| {
            process.step(Input::Link(LinkInput::Opened {
                link,
                capability: WEB_SOCKET,
                side,
                medium: Medium::Network,
            }));
        });
    }

    /// Delivers a message received on a WebSocket.
    pub fn received(&mut self, link: u32, frame: Vec<u8>) {
        self.shared.with(|process| {
            process.step(Input::Link(LinkInput::Frame {
                link: LinkId::new(link.into()),
                bytes: frame.into(),
            }))
        });
    }

    /// Reports that a WebSocket has closed.
    pub fn disconnected(&mut self, link: u32) {
        self.shared.with(|process| {
            process.step(Input::Link(LinkInput::Closed {
                link: LinkId::new(link.into()),
            }))
        });
    }

    /// Closes the link and its session, so that the server keeps no state for this process.
    pub fn shut_down(&mut self) {
        self.shared.with(|process| process.step(Input::ShutDown));
    }

    /// Adds a value to the result of the database job that [`done`](Self::done) will report next.
    pub fn found(&mut self, value: Vec<u8>) {
        self.values.push(value);
    }

    /// Reports that a database job has succeeded.
    pub fn done(&mut self, job: u32) {
        self.shared
            .with(|process| process.finish_job(job, Ok(std::mem::take(&mut self.values))));
    }

    /// Reports that a database job has failed, and has changed nothing.
    pub fn failed(&mut self, job: u32, is_full: bool, message: &str) {
        let kind = if is_full {
            RefusalKind::StoreFull
        } else {
            RefusalKind::Unavailable
        };
        self.shared
            .with(|process| process.finish_job(job, Err(Failure::refused(kind, message))));
    }

    /// Begins a call of the application. `content` is an attachment's content, or the seed that an invitation enrols.
    pub fn call(&mut self, id: u32, json: String, content: Vec<u8>) {
        let shared = self.shared.clone();
        self.waiting.push_back(Box::pin(async move {
            let answer = Box::pin(call::execute(&shared, &json, content)).await;
            let answer = answer.unwrap_or_else(|failure| {
                Instruction::new("error", 0).with_text(failure.to_json())
            });
            shared.with(|process| {
                process.instructions.push_back(Instruction { id, ..answer });
                process.has_advanced = true;
            });
        }));
    }

    /// Runs all tasks until they wait. Returns the monotonic time in ms at which to call `run` again. `None`: no call
    /// is needed until the next event.
    pub fn run(&mut self) -> Option<f64> {
        self.shared.with(|process| {
            if process
                .engine
                .next_wake_ms()
                .is_some_and(|at| at <= process.now.monotonic_ms)
            {
                process.step(Input::Tick);
            }
        });
        let mut context = Context::from_waker(Waker::noop());
        loop {
            self.shared
                .with(|process| (process.has_advanced, process.wake_ms) = (false, None));
            let room = self
                .waiting
                .len()
                .min(RUNNING_CALLS_MAX - self.running.len());
            self.running.extend(self.waiting.drain(..room));
            for tasks in [&mut self.upkeep, &mut self.running] {
                tasks.retain_mut(|task| task.as_mut().poll(&mut context).is_pending());
            }
            if !self.shared.with(|process| process.has_advanced) {
                break;
            }
        }
        self.shared
            .with(|process| {
                process
                    .wake_ms
                    .into_iter()
                    .chain(process.engine.next_wake_ms())
                    .min()
            })
            .map(|ms| ms as f64)
    }

    /// Returns the next instruction, or `None` if the queue is empty.
    pub fn next_instruction(&mut self) -> Option<Instruction> {
        self.shared.with(|process| process.instructions.pop_front())
    }
}

impl Driver {
    fn new(settings: &str, entropy: &[u8]) -> Result<Self> {
        let settings: Settings = serde_json::from_str(settings).map_err(Failure::corrupt)?;
        let engine = settings.engine(entropy.try_into().map_err(Failure::usage)?)?;
        let addresses = Vec::from_iter(engine.stores().map(|store| store.address().clone()));
        let shared = Shared::new(Process::new(engine, entropy));
        let upkeep = addresses
            .into_iter()
            .flat_map(|address| {
                let old = settings.uncompared(address.store());
                let shared = shared.clone();
                upkeep(Handle { shared, address }, old)
            })
            .collect();
        Ok(Self {
            shared,
            base: settings.base()?,
            upkeep,
            running: Vec::new(),
            waiting: VecDeque::new(),
            values: Vec::new(),
        })
    }
}

fn upkeep(store: Handle, old: Vec<OldSettings>) -> [Task; 4] {
    [
        Box::pin(blob_disk::serve(store.clone())),
        Box::pin(attachments::upload_all(store.clone())),
        Box::pin(status::follow(store.clone())),
        Box::pin(async move {
            let opened = rejoin::recover(&store, &old).await;
            if let Err(failure) = &opened
                && failure.is(RefusalKind::Unavailable)
            {
                store.shared.with(|process| process.stop(failure.clone()));
            }
            store.with_kept(|kept| kept.opened = Some(opened));
        }),
    ]
}
