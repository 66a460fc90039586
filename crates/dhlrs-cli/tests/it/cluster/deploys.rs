//! All members are replaced under writes, by a deploy that knows only `/readyz` and SIGTERM.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use dhlrs::{Node, StoreHandle};
use dhlrs_broker_testkit::skip_without;
use dhlrs_process_testkit::{PATIENCE, poll};

use super::member::{Member, Site};
use crate::http::curl;

const DOCUMENT_BYTES: usize = 200_000;
const PLACES: usize = 6;

struct Deploy {
    site: Site,
    /// The cluster port of each slot, followed by the HTTP port of each slot.
    ports: [u16; 2 * PLACES],
    members: [Option<Member>; PLACES],
}

impl Deploy {
    fn url(&self, place: usize) -> String {
        format!("ws://127.0.0.1:{}", self.ports[place])
    }

    fn start(&mut self, places: &[usize]) {
        let peers: Vec<String> = (0..PLACES).map(|place| self.url(place)).collect();
        let http = |place: usize| format!("127.0.0.1:{}", self.ports[PLACES + place]);
        for &place in places {
            let options = format!(
                "--peer {} --listen {} --http {} --data d{place} --drain-timeout 60s",
                peers.join(","),
                peers[place],
                http(place)
            );
            self.members[place] = Some(Member::of(
                &mut self.site.serve(&options.split(' ').collect::<Vec<_>>()),
            ));
        }
        for &place in places {
            let is_ready = || {
                curl(
                    &self.site.world,
                    &format!("{}/readyz || {{ sleep 0.1; false; }}", http(place)),
                )
                .code
                    == 0
            };
            let ready = poll(PATIENCE, || is_ready().then_some(()));
            assert!(
                ready.is_some(),
                "{}",
                self.members[place].as_ref().unwrap().printed()
            );
        }
    }

    fn retire(&mut self, places: &[usize]) {
        let old: Vec<Member> = places
            .iter()
            .map(|place| self.members[*place].take().unwrap())
            .collect();
        old.iter().for_each(|member| member.signal("-TERM"));
        for (member, place) in old.into_iter().zip(places) {
            assert_eq!(member.exit_code(), Some(0));
            std::fs::remove_dir_all(self.site.world.path(&format!("d{place}"))).unwrap();
        }
    }
}

fn document(number: usize) -> String {
    format!("{number:08}").repeat(DOCUMENT_BYTES / 8)
}

async fn write(store: StoreHandle, acknowledged: Arc<Mutex<Vec<String>>>) {
    for label in (0..).map(|number| format!("w{number}")) {
        if store.set(["log", &label], 1).await.is_ok() {
            acknowledged.lock().unwrap().push(label);
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// Each turn replaces all members in each of three ways.
fn replaces(megabytes: usize, turns: usize) {
    let (site, ports) = (Site::new(), dhlrs_broker_testkit::free_ports().unwrap());
    let mut deploy = Deploy {
        site,
        ports,
        members: Default::default(),
    };
    let (documents, acknowledged) = (
        0..megabytes * 1_000_000 / DOCUMENT_BYTES,
        Arc::new(Mutex::new(Vec::new())),
    );
    deploy.start(&[0, 1, 2]);
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let client = (1..PLACES).fold(Node::client(deploy.url(0)).unwrap(), |node, place| {
        node.connect(deploy.url(place))
    });
    let client = runtime.block_on(client.start()).unwrap();
    let store = runtime.block_on(client.store("shop/any/shop")).unwrap();
    for number in documents.clone() {
        let write = store
            .set(format!("docs.d{number}"), document(number))
            .timeout(PATIENCE);
        runtime.block_on(write.into_future()).unwrap();
    }
    let writer = runtime.spawn(write(store.clone(), acknowledged.clone()));
    let writes_go_on = || {
        let before = acknowledged.lock().unwrap().len();
        poll(PATIENCE, || {
            (acknowledged.lock().unwrap().len() > before).then_some(())
        })
        .unwrap();
    };
    for _ in 0..turns {
        for place in 0..3 {
            deploy.start(&[place + 3]);
            deploy.retire(&[place]);
        }
        writes_go_on();
        deploy.start(&[0, 1, 2]);
        deploy.retire(&[3, 4, 5]);
        writes_go_on();
        for place in 0..3 {
            deploy.retire(&[place]);
            deploy.start(&[place]);
        }
        writes_go_on();
    }
    writer.abort();
    let acknowledged = acknowledged.lock().unwrap().clone();
    runtime.block_on(async {
        let log = store
            .get_into::<serde_json::Value>("log")
            .timeout(PATIENCE)
            .await
            .unwrap()
            .unwrap();
        assert_eq!(acknowledged.iter().find(|label| log[label] != 1), None);
        for number in documents {
            let found = store
                .get_into::<String>(format!("docs.d{number}"))
                .timeout(PATIENCE)
                .await;
            assert!(
                found.unwrap() == Some(document(number)),
                "document {number}"
            );
        }
    });
}

#[test]
fn all_members_are_replaced_one_by_one_and_at_once() {
    if skip_without(&["curl"]) {
        return;
    }
    replaces(5, 1);
}

#[test]
#[ignore = "the long form"]
fn all_members_are_replaced_three_times_in_each_way_with_50_megabytes() {
    if skip_without(&["curl"]) {
        return;
    }
    replaces(50, 3);
}
