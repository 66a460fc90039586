//! The port through which a Raft group drives a strong store, and talks to the other members.

use std::collections::{BTreeMap, BTreeSet};

use dhlrs_engine::{MemberInput, MemberOutput};
use dhlrs_path::StoreName;
use dhlrs_store::{RightsView, StrongOutput};
use tokio::sync::{mpsc, watch};

use crate::config::store_options::StoreOptions;

/// The capacity of the queue from all Raft groups to the driver.
const INPUTS_MAX: usize = 256;
/// The capacity of one group's message queue. Messages from other members may fill half of it.
const OUTPUTS_MAX: usize = 8_192;

/// The pair of channels between a node and the Raft group of one strong store.
#[doc(hidden)]
#[derive(Debug)]
pub struct StrongPort {
    /// The name of the store, which each input carries.
    pub store: StoreName,
    /// A line for each outlet of the store, including the paused ones.
    pub outlets: BTreeSet<String>,
    /// A line for each check of the store, including the saved ones.
    pub checks: BTreeSet<String>,
    /// Messages to the node.
    pub inputs: mpsc::Sender<(StoreName, MemberInput)>,
    /// Messages from the node. The channel closes when the node stops, or when its reader is too slow.
    pub outputs: mpsc::Receiver<MemberOutput>,
}

/// The driver's ends of all ports.
#[derive(Debug)]
pub(crate) struct StrongPorts {
    pub(crate) inputs: mpsc::Receiver<(StoreName, MemberInput)>,
    outputs: BTreeMap<StoreName, mpsc::Sender<MemberOutput>>,
    pub(crate) rights: watch::Sender<Option<RightsView>>,
}

impl StrongPorts {
    pub(crate) fn new<'a>(
        stores: impl Iterator<Item = &'a StoreOptions>,
    ) -> (Self, Vec<StrongPort>) {
        let (to_driver, inputs) = mpsc::channel(INPUTS_MAX);
        let (mut senders, mut ports) = (BTreeMap::new(), Vec::new());
        for (store, options) in
            stores.filter_map(|options| Some((options.name.clone().ok()?, options)))
        {
            let (sender, outputs) = mpsc::channel(OUTPUTS_MAX);
            senders.insert(store.clone(), sender);
            ports.push(StrongPort {
                store,
                outlets: options.outlets(),
                checks: options.checks.iter().map(ToString::to_string).collect(),
                inputs: to_driver.clone(),
                outputs,
            });
        }
        let outputs = senders;
        let rights = watch::Sender::default();
        (
            Self {
                inputs,
                outputs,
                rights,
            },
            ports,
        )
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.outputs.is_empty()
    }

    /// Passes an output to its Raft group. If the group is far behind, a message from another member is dropped, and
    /// that member's call fails. No other output may be lost, so a full port is closed, which stops this member.
    pub(crate) fn send(&mut self, store: &StoreName, output: MemberOutput) {
        if let MemberOutput::Store(StrongOutput::Rights(view)) = output {
            self.rights.send_replace(Some(view));
            return;
        }
        let Some(sender) = self.outputs.get(store) else {
            return;
        };
        if matches!(output, MemberOutput::Received { .. }) && sender.capacity() < OUTPUTS_MAX / 2 {
            return;
        }
        if sender.try_send(output).is_err() {
            self.outputs.remove(store);
        }
    }
}
