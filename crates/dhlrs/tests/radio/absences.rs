//! Nodes that restart, depart, or miss a packet.

use dhlrs::reticulum::Radio;
use dhlrs::{Node, ReticulumIdentity, StoreOptions};
use tokio::time::{Instant, sleep};

use crate::field::{HOUR, MINUTE, Site, become_equal, identity, travel_time, until};

#[tokio::test(start_paused = true)]
async fn nodes_that_restart_out_of_range_find_each_other_before_the_next_announce() {
    let (radio, air) = Radio::builder().bit_per_s(1_200).build();
    let dir = tempfile::tempdir().unwrap();
    let stations = [radio.station(), radio.station()];
    let start = async |number: u8| {
        let station = stations[usize::from(number)].clone();
        let node = Node::builder(format!("n{number}/main").parse().unwrap())
            .identity(identity(number))
            .data_dir(dir.path().join(number.to_string()))
            .store(StoreOptions::owned("own").in_memory())
            .transport("rns", identity(number).reticulum().on(station))
            .listen("rns://radio?mesh=ridge")
            .allow(identity(1 - number).key(), None);
        node.start().await.unwrap()
    };
    air.carry(async {
        for area in [0, 1] {
            stations[0].move_to(area);
            let nodes = [start(0).await, start(1).await];
            sleep(5 * MINUTE).await;
            stations[0].move_to(0);
            let met = Instant::now();
            let first = dhlrs::NodeHandle::from(&nodes[0]);
            until("a link", async || first.links().len() == 1).await;
            assert!(met.elapsed() < 10 * MINUTE);
            for node in nodes {
                node.shutdown().await;
            }
            sleep(MINUTE).await;
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn two_nodes_stay_in_touch_when_the_third_departs() {
    for options in ["", "&budget=5kB/h"] {
        for departing in 0..3 {
            let (radio, air) = Radio::builder().bit_per_s(1_200).build();
            air.carry(async {
                let mut sites = Vec::new();
                for number in 0..3 {
                    sites.push(Site::in_mesh(&radio, number, options).await);
                    sleep(3 * MINUTE).await;
                }
                sleep(4 * HOUR).await;
                sites.remove(departing).crash().await;
                for turn in 0..3 {
                    let path = format!("w{turn}");
                    let took = travel_time(&sites[0].field, &sites[1].field, &path).await;
                    assert!(
                        took < 20 * MINUTE,
                        "{options} without n{departing}: {took:?}"
                    );
                    sites.reverse();
                    sleep(20 * MINUTE).await;
                }
            })
            .await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn departed_nodes_do_not_slow_the_search_for_a_neighbour() {
    let (radio, air) = Radio::builder().bit_per_s(3_125).build();
    air.carry(async {
        let mut sites = Vec::new();
        for number in 0..8 {
            sites.push(Site::in_mesh(&radio, number, "").await);
        }
        sites[0].field.set("hello", 1).await.unwrap();
        become_equal(&Vec::from_iter(&sites)).await;
        for site in sites.split_off(2) {
            site.crash().await;
        }
        for trip in 0..3 {
            sleep(HOUR).await;
            sites[1].station.set_in_range(false);
            sleep(3 * HOUR).await;
            sites[1].station.set_in_range(true);
            let took = travel_time(&sites[1].field, &sites[0].field, &format!("t{trip}")).await;
            assert!(took < 22 * MINUTE, "trip {trip}: {took:?}");
        }
    })
    .await;
}
