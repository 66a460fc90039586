//! Internal to dhlrs: this crate promises no stable interface.
//!
//! Deterministic simulation of whole clusters in one thread, with faulty networks, disks and clocks.
//!
//! A [`Cluster`] drives the engines and logs of its nodes as `dhlrs-node` drives the engine and logs of one real
//! process. Time advances only from event to event, and every random choice derives from one seed. The same seed
//! therefore produces the same history, and any failure can be replayed.
//!
//! ```
//! use dhlrs_bag::Edit;
//! use dhlrs_sim::{Cluster, Loss};
//!
//! let mut cluster = Cluster::new(7);
//! let (laptop, base) = (cluster.add_node("laptop/cli"), cluster.add_node("base/main"));
//! cluster.add_store(base, "orders", |config| config.logged = true);
//! cluster.connect(laptop, base);
//! cluster.run_for(1_000);
//!
//! let edit = Edit::set("o1.status".parse()?, "paid");
//! let call = cluster.write(laptop, "base/main/orders", vec![edit.into()], 5_000);
//! cluster.run_for(1_000);
//! assert!(matches!(cluster.answer(call), Some(Ok(_))));
//!
//! cluster.crash(base, Loss::Unsynced);
//! cluster.restart(base);
//! cluster.run_for(1_000);
//! let tree = cluster.published(base, "orders").ok_or("no store")?;
//! assert_eq!(tree.get("o1.status").and_then(|value| value.as_text()), Some("paid"));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! [`storm`] generates a fault schedule from a seed, and checks invariants during and after the run. [`mesh`] does this
//! for replicated stores. No tokio, no sockets, no files, no threads.

mod author;
mod blobs;
mod calls;
mod cluster;
mod dice;
mod disk;
mod event;
mod harness;
pub mod mesh;
mod network;
mod node;
mod output_driver;
mod rules;
pub mod storm;
mod stranger;
mod topic;
mod trace;
mod turns;
mod wiring;

pub use author::{Author, run_message};
pub use calls::{Call, Fate};
pub use cluster::{Cluster, Happening};
pub use dice::Dice;
pub use network::{Traffic, Weather, WireId};
pub use node::{Loss, NodeIndex};
pub use rules::RuleCall;
pub use stranger::Stranger;
