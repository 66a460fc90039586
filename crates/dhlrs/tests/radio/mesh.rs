//! Nodes that know no address of each other.

use dhlrs::reticulum::Radio;
use dhlrs::{Node, ReticulumIdentity, StoreOptions};
use tokio::time::{sleep, timeout};

use crate::field::{HOUR, MINUTE, Site, become_equal, identity, travel_time};

/// Five nodes meet in pairs, two pairs at a time. Nodes 0 and 4 never meet. After each round, each node has exactly the values
/// that its meetings can have brought it.
async fn meet_in_pairs(seed: u64) {
    let (radio, air) = Radio::builder()
        .bit_per_s(1_200)
        .loss_percent(seed as u8 % 3, seed)
        .build();
    air.carry(async {
        let mut sites = Vec::new();
        for number in 0..5 {
            let site = Site::in_mesh(&radio, number, "").await;
            site.station.move_to(10 + u64::from(number));
            site.field.set(format!("n{number}"), 1).await.unwrap();
            sites.push(site);
            sleep(MINUTE * (seed as u32 % 13)).await;
        }
        let mut known = [1, 2, 4, 8, 16];
        for round in 0.. {
            let mut order = [0, 1, 2, 3, 4];
            order.sort_by_key(|node| {
                *blake3::hash(format!("{seed} {round} {node}").as_bytes()).as_bytes()
            });
            if order
                .chunks(2)
                .any(|pair| pair.contains(&0) && pair.contains(&4))
            {
                continue;
            }
            for (area, pair) in (0..).zip(order.chunks(2)) {
                let together = pair.iter().fold(0, |all, node| all | known[*node]);
                for node in pair {
                    sites[*node].station.move_to(area);
                    known[*node] = together;
                }
            }
            // Strangers need one announce, and that may be lost.
            sleep(150 * MINUTE).await;
            for (site, known) in sites.iter().zip(known) {
                for author in 0..5 {
                    let has = site
                        .field
                        .get(format!("n{author}"))
                        .await
                        .unwrap()
                        .is_some();
                    assert_eq!(
                        has,
                        known >> author & 1 == 1,
                        "seed {seed}, round {round}: n{author} at {}",
                        site.node.name()
                    );
                }
            }
            if known == [31; 5] {
                return become_equal(&Vec::from_iter(&sites)).await;
            }
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn five_nodes_that_meet_in_changing_pairs_converge() {
    for seed in 0..3 {
        meet_in_pairs(seed).await;
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "plays 50 schedules"]
async fn changing_pairs_converge_for_50_seeds() {
    for seed in 3..53 {
        meet_in_pairs(seed).await;
    }
}

#[tokio::test(start_paused = true)]
async fn ten_nodes_in_range_hold_few_links_and_outlast_the_best_linked_one() {
    let (radio, air) = Radio::builder().bit_per_s(3_125).build();
    air.carry(async {
        let mut sites = Vec::new();
        for number in 0..10 {
            sites.push(Site::in_mesh(&radio, number, "").await);
        }
        for label in ["before", "after"] {
            sleep(30 * MINUTE).await;
            sites[0].field.set(label, 1).await.unwrap();
            timeout(5 * MINUTE, become_equal(&Vec::from_iter(&sites)))
                .await
                .unwrap();
            let links = sites.iter().map(Site::links).sum::<usize>() / 2;
            assert!(links < 2 * sites.len(), "{links} links {label}");
            sites.sort_by_key(Site::links);
            sites.pop().unwrap().crash().await;
        }
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn a_restarted_node_is_linked_at_once_whichever_side_had_dialled() {
    for crashing in [0, 1] {
        let (radio, air) = Radio::builder().bit_per_s(1_200).build();
        air.carry(async {
            let mut sites = vec![
                Site::in_mesh(&radio, 0, "").await,
                Site::in_mesh(&radio, 1, "").await,
            ];
            sleep(10 * MINUTE).await;
            sites.remove(usize::from(crashing)).crash().await;
            let again = Site::in_mesh(&radio, crashing, "").await;
            assert!(travel_time(&again.field, &sites[0].field, "back").await < MINUTE);
        })
        .await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_without_the_store_does_not_part_two_copies() {
    let (radio, air) = Radio::builder().bit_per_s(1_200).build();
    air.carry(async {
        let station = radio.station();
        let relay = Node::builder("n0/main".parse().unwrap())
            .identity(identity(0))
            .allow_any();
        let relay = relay.transport("rns", identity(0).reticulum().on(station));
        let _relay = relay
            .listen("rns://radio?mesh=valley")
            .start()
            .await
            .unwrap();
        let copy = async |number| {
            Site::start(&radio, number, |node| {
                node.listen("rns://radio?mesh=valley")
                    .connect(crate::field::base_url())
                    .allow_any()
                    .store(StoreOptions::owned("own"))
            })
            .await
        };
        let (first, second) = (copy(1).await, copy(2).await);
        assert!(travel_time(&first.field, &second.field, "hello").await < 10 * MINUTE);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn no_link_leads_to_another_mesh_an_unlisted_key_or_an_unlisted_name() {
    let (radio, air) = Radio::builder().bit_per_s(1_200).build();
    air.carry(async {
        let strict = Site::start(&radio, 0, |node| {
            let node = node
                .allow(identity(1).key(), None)
                .allow(identity(2).key(), "other/name".parse().ok());
            node.listen("rns://radio?mesh=valley")
                .store(StoreOptions::owned("own"))
        })
        .await;
        let elsewhere = Site::in_mesh(&radio, 1, "-east").await;
        let (_misnamed, unlisted) = (
            Site::in_mesh(&radio, 2, "").await,
            Site::in_mesh(&radio, 3, "").await,
        );
        sleep(2 * HOUR).await;
        assert_eq!(
            (strict.links(), elsewhere.links(), unlisted.links()),
            (0, 0, 1)
        );
        assert_eq!(strict.problems().await, ["mesh_refusal"; 2]);
        assert_eq!(unlisted.problems().await, ["mesh_refusal"]);
        assert!(elsewhere.problems().await.is_empty());
    })
    .await;
}
