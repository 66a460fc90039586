//! Simulates the turns of `dhlrs-node`: calls and frames that are queued together are handled as one batch, followed by
//! a tick if a tick is due.

use dhlrs_engine::{Input, Turn};
use dhlrs_link::LinkInput;

use crate::cluster::Cluster;
use crate::node::NodeIndex;

/// The possible limits on the number of calls and frames in a turn. The seed picks one limit for each turn.
const TURN_INPUTS: [u64; 6] = [1, 2, 3, 5, 12, 32];

impl Cluster {
    /// Passes an input to a running node. Calls and frames are collected into a batch (a turn). A batch that is not
    /// full ends at the node's next input of another kind, before simulated time advances.
    pub(crate) fn handle(&mut self, node: NodeIndex, input: impl Into<Input>) {
        let input = input.into();
        let Some(process) = self.nodes.get_mut(node.0) else {
            return;
        };
        if process.paused {
            return process.backlog.push_back(input);
        }
        if !is_gathered(&input) {
            match input {
                // A real node queues these inputs together with calls and frames.
                Input::Link(_) => {}
                Input::Tick => process.turn_room = None,
                _ => self.end_turn(node),
            }
            return self.execute(node, input, Turn::Ends);
        }
        let drawn = || self.turn_dice.pick(&TURN_INPUTS).copied();
        let room = process.turn_room.or_else(drawn).unwrap_or(1);
        process.turn_room = Some(room.saturating_sub(1));
        self.execute(node, input, Turn::Continues);
        if room <= 1 {
            self.end_turn(node);
        }
    }

    /// Ends the open turn of a node, unless the node is paused.
    pub(crate) fn end_turn(&mut self, node: NodeIndex) {
        if let Some(process) = self.nodes.get_mut(node.0)
            && !process.paused
            && process.turn_room.take().is_some()
            && process.wants_wake_ms().is_some_and(|at| at <= self.now_ms)
        {
            self.execute(node, Input::Tick, Turn::Ends);
        }
    }
}

fn is_gathered(input: &Input) -> bool {
    matches!(
        input,
        Input::Request { .. }
            | Input::Write { .. }
            | Input::Watch { .. }
            | Input::WatchSearch { .. }
            | Input::Close
            | Input::Link(LinkInput::Frame { .. })
    )
}
