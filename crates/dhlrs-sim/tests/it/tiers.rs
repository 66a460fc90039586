//! Hubs in tiers: one at the top, two below it, and many copies at each of these.

use dhlrs_sim::{Cluster, Loss};
use dhlrs_store::Authority;

use crate::replicas::{FIELD, Field};
use crate::world::set;

const HUBS: usize = 3;

/// There are so many routes that the hubs pause between their announcements.
#[test]
fn all_copies_converge_and_reach_each_other_although_each_hub_dies() {
    let (mut cluster, count) = (Cluster::new(1), HUBS + 60);
    let nodes = Vec::from_iter((0..count).map(|at| cluster.add_node(&format!("n{at}/p"))));
    let hub_of = |at| if at < HUBS { 0 } else { 1 + at % 2 };
    let wires = (1..count)
        .map(|at| cluster.connect(nodes[at], nodes[hub_of(at)]))
        .collect();
    for node in &nodes {
        cluster.add_store(*node, FIELD, |config| {
            (config.logged, config.authority) = (true, Some(Authority::Replicated))
        });
    }
    let mut field = Field {
        cluster,
        nodes,
        wires,
    };
    for hub in 0..HUBS {
        field.cluster.run_for(3_000);
        (HUBS + hub..count)
            .step_by(6)
            .for_each(|at| field.write(at, set(&format!("v{at}"), 1)));
        field.cluster.run_for(20);
        field.cluster.crash(field.nodes[hub], Loss::Unsynced);
        field.cluster.run_for(500);
        field.cluster.restart(field.nodes[hub]);
    }
    field.cluster.run_for(30_000);
    let across = field.cluster.write(
        field.nodes[HUBS],
        &format!("n{}/p/{FIELD}", count - 1),
        vec![set("across", 1)],
        5_000,
    );
    field.cluster.run_for(10_000);
    assert!(matches!(field.cluster.answer(across), Some(Ok(_))));
    field.assert_equal();
    assert_eq!(
        field
            .cluster
            .published(field.nodes[0], FIELD)
            .unwrap()
            .len(),
        31
    );
}
