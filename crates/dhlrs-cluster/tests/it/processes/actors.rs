//! The host of an actor is killed in the middle of calls.

use std::time::Duration;

use dhlrs_cluster::{Cluster, ClusterErrorKind, actor};
use serde::{Deserialize, Serialize};

use super::crew::{note, signal, test_with};

#[derive(Default, Serialize, Deserialize)]
struct Ledger {
    calls: Vec<u64>,
}

#[actor(crate = dhlrs_cluster)]
impl Ledger {
    /// With `kills`, the host dies: in the method, or soon after it, while the state is on its way.
    fn enter(&mut self, call: u64, kills: bool) {
        self.calls.push(call);
        if kills {
            let kill = std::thread::spawn(|| signal(std::process::id(), "-KILL"));
            if call.is_multiple_of(2) {
                kill.join().unwrap();
            }
        }
    }

    fn calls(&self) -> Vec<u64> {
        self.calls.clone()
    }
}

fn kills(total: usize) {
    let host = async |cluster: &Cluster, _| {
        cluster.host::<Ledger>().await.unwrap();
        note("hosts");
    };
    test_with(host, async |mut crew| {
        let ledger = crew.start(3).await.actor::<Ledger>("l");
        let (mut answered, mut cut_off) = (Vec::new(), Vec::new());
        for call in 1.. {
            // One host at a time dies.
            while crew.journal().await.lines().count() < 3 + crew.deaths {}
            if crew.deaths >= total {
                break;
            }
            match ledger.enter(call, call % 3 == 0).await {
                Ok(()) => answered.push(call),
                Err(error) if error.kind() == ClusterErrorKind::OutcomeUnknown => {
                    cut_off.push(call)
                }
                Err(error) => assert_ne!(error.kind(), ClusterErrorKind::BadValue, "{error}"),
            }
        }
        let calls = loop {
            crew.journal().await;
            if let Ok(Ok(calls)) =
                tokio::time::timeout(Duration::from_secs(10), ledger.calls()).await
            {
                break calls;
            }
        };
        assert!(
            calls.is_sorted_by(|one, next| one < next),
            "a call has run twice: {calls:?}"
        );
        let certain: Vec<u64> = calls
            .into_iter()
            .filter(|call| !cut_off.contains(call))
            .collect();
        assert_eq!(certain, answered);
        assert!(!cut_off.is_empty() && !answered.is_empty());
    });
}

#[test]
fn the_state_has_each_answered_call_after_five_kills() {
    kills(5);
}

#[test]
#[ignore = "the long form"]
fn the_state_has_each_answered_call_after_fifty_kills() {
    kills(50);
}
