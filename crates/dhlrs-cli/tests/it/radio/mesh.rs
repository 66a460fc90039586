//! Nodes with the same command, each with its own `rnsd`.

use std::path::Path;

use super::{
    ether::Ether,
    rnsd::{Rnsd, environment},
};
use crate::world::{Server, World};

pub(super) fn team(world: &World, bin: &Path, ether: &Ether, number: usize) -> (Server, Rnsd) {
    let rnsd = Rnsd::start(bin, true, &ether.antenna());
    let command = format!(
        "--name n{number}/main --data n{number} --store field=replicated --allow any --listen ws://127.0.0.1:0 --listen rns://{}?mesh=valley",
        rnsd.server()
    );
    (world.serve(&Vec::from_iter(command.split(' '))), rnsd)
}

/// Each node meets only the one before it and the one after it: first at its start, and again on the way back.
fn converge_in_pairs(nodes: usize) {
    let Some(bin) = environment("0.5.0") else {
        return;
    };
    let (world, ether, mut teams) = (World::new(), Ether::new(50_000), Vec::new());
    let gets = |(node, _): &(Server, Rnsd), author: usize| {
        node.dhlrs(
            &world,
            &["wait", &format!("//field/n{author}"), "--timeout", "20m"],
        )
        .ok()
    };
    for number in 0..nodes {
        ether.meet(number.saturating_sub(1), number);
        teams.push(team(&world, &bin, &ether, number));
        teams[number]
            .0
            .dhlrs(&world, &["set", &format!("//field/n{number}"), "1"])
            .ok();
        (0..number).for_each(|author| drop(gets(&teams[number], author)));
    }
    for number in (1..nodes).rev() {
        ether.meet(number - 1, number);
        (0..nodes).for_each(|author| drop(gets(&teams[number - 1], author)));
    }
    let status = teams[0].0.dhlrs(&world, &["status"]).ok();
    assert!(
        status.contains(" bytes sent in the last hour, "),
        "{status}"
    );
}

#[test]
fn two_nodes_find_each_other() {
    converge_in_pairs(2);
}

#[test]
#[ignore = "takes ten minutes"]
fn five_nodes_that_meet_in_changing_pairs_converge() {
    converge_in_pairs(5);
}
