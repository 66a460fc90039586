//! A strong store archives the records of replaced sources, and lists its sources, through changes of its leader.

use dhlrs_node::{NodeBuilder, StoreOptions};
use dhlrs_storage::Survival;

use crate::lab::{Lab, wait_ms};

fn gateway(node: NodeBuilder) -> NodeBuilder {
    let days = StoreOptions::owned("days").forward_keeping("d.**", "shop/any/shop/days", "d.*");
    node.relay(false).store(days)
}

#[tokio::test(start_paused = true)]
async fn each_leader_moves_the_record_of_an_earlier_source_once() {
    let mut lab = Lab::of_three().await;
    for high in [-4, -19] {
        let (node, shop) = lab.outsider(&[0, 1, 2], gateway).await;
        let days = node.store("days").await.unwrap();
        days.set("d.mon.high", high).await.unwrap();
        wait_ms(10_000).await;
        let leader = lab.leader();
        lab.crash(leader, Survival::SyncedOnly).await;
        lab.start(leader).await;
        days.remove("d.mon").await.unwrap();
        days.set("d.mon.high", high + 1).await.unwrap();
        wait_ms(30_000).await;
        assert!(!shop.sources().await.unwrap()[0].is_silent);
    }
    for member in 0..3 {
        assert_eq!(lab.labels(member, "days"), ["mon-2", "mon"]);
        assert!(lab.problems(member).await.contains(&"records_moved"));
        let sources = &lab.report(member).await.stores[0].sources;
        assert_eq!(sources.len(), 1);
        assert_eq!(sources[0].problems, ["records_moved"]);
    }
}
